"""`ScopePass`: one pass of a scope, and what the earlier ones mean for it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace
from functools import lru_cache
from hashlib import sha256
from typing import NamedTuple

from hexdag_lab.core.machine.queues.table import leased_case, queue_of, waiting_steps
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.steps import StepIntent, StepPlace

from .record import NEW_SCOPE, Mark, PassId, PassProgress, ScopeRecord, StepEntry
from .replay_rules import RULES, UNCHANGED, Keeps, Restart, RestartCounts, restart_between

MAX_SEARCHED = 16  #: of the latest steps of a pass, for one that is under way


def short_digest(*parts: str | int) -> str:
    return sha256(ascii(parts).encode()).hexdigest()[:24]


def code_of(state: RunState, node: str) -> str:
    """Identify the code and the parameters of a node's latest attempt."""
    return _code_digest(state.nodes[node].code, state.dag.nodes[node].digest)


@lru_cache(maxsize=256)
def _code_digest(code: str, spec: bytes) -> str:
    return short_digest(code, spec.hex())


@lru_cache(maxsize=256)
def _shared_stamp(of_node: RestartCounts, code: str, item_failures: int) -> RestartCounts:
    """The restart counts for an item of a map, as one object that its items share."""
    return replace(of_node, code=code, failures=(of_node.failures[0], item_failures))


def pass_id_of(state: RunState, node: str, place: StepPlace) -> PassId:
    if place.stage:
        return place.lease, 0, place.number
    rec = state.nodes[node]
    return rec.fence, rec.repeats, place.number


def stamp_of(state: RunState, node: str, place: StepPlace) -> RestartCounts:
    """The counts of retries, reruns and other restarts that apply to the scope at `place` now."""
    if place.stage:  # a case gets other code only by a retry, and that keeps what has led to its actions
        case = queue_of(state).case(place.item)
        retries = 0 if case is None else case.retries
        return RestartCounts(failures=(retries, place.failures), retries=retries)
    steps = state.steps.of_node(node)
    stamp = _shared_stamp(steps.stamp, code_of(state, node), place.failures)
    if not steps.item_reruns or (own := steps.item_reruns.get(place.root)) is None:
        return stamp
    return replace(stamp, reruns=stamp.reruns + own.reruns, action_reruns=stamp.action_reruns + own.action_reruns)


def has_caller(state: RunState, entry: StepEntry) -> bool:
    """Whether the attempt that has announced a step still runs."""
    if entry.intent.place.stage:
        return leased_case(state, entry.intent.place) is not None
    rec = state.nodes[entry.node]
    return rec.submitted and rec.fence == entry.pass_id[0]


def restart_ahead(state: RunState, entry: StepEntry) -> Restart:
    """Return what the next pass of a step's scope will find to have happened since."""
    return restart_between(entry.stamp, stamp_of(state, entry.node, entry.intent.place))


def may_be_outdated(state: RunState, request: str) -> bool:
    """Whether the node of a request has new code or inputs, and has not yet come to that step again."""
    waiting = (state.steps.entries[id_] for id_ in state.steps.awaited.get(request, ()))
    left_behind = (entry for entry in waiting if entry.node in state.nodes and not has_caller(state, entry))
    # A node that has given up its attempt needs the decision in order to start again.
    starting = (entry for entry in left_behind if entry.node not in state.steps.given_up)
    return any(restart_ahead(state, entry) not in UNCHANGED for entry in starting)


class ScopePass(NamedTuple):
    """A pass of the latest attempt of a node. `scope` is the record as it is once that pass has begun."""

    state: RunState
    node: str
    place: StepPlace
    scope: ScopeRecord

    @classmethod
    def at(cls, state: RunState, node: str, place: StepPlace, now: float) -> ScopePass:
        found = cls(state, node, place, state.steps.scope(node, place.scope))
        if found.scope.pass_id < pass_id_of(state, node, place):
            found = found._begin(now)
        if place.is_resumed and not found.scope.is_resumed:
            found = found._resume()
        return found

    def _begin(self, now: float) -> ScopePass:
        """Starts a new pass, and works out which earlier actions and model calls it is expected to repeat."""
        scope = self.scope._replace(
            item=self.place.item,
            content=self.place.content,
            pass_id=pass_id_of(self.state, self.node, self.place),
            stamp=stamp_of(self.state, self.node, self.place),
            began=now,
            progress=PassProgress(),
            is_resumed=False,
        )
        begun = self._replace(scope=scope)
        if self.scope is NEW_SCOPE:
            return begun
        actions = list(begun.actions())
        answers = [entry for entry in begun.requests() if begun.keeps(entry) == "all"]
        expected = tuple(entry.key for entry in actions if not entry.is_superseded)
        scope = scope._replace(expected=expected, pinned=begun._leading_to([*actions, *answers]))
        return begun._replace(scope=scope._replace(expected_calls=self._calls_kept_for(scope)))

    def _calls_kept_for(self, later: ScopeRecord) -> tuple[str, ...]:
        restart, ledger = restart_between(self.scope.stamp, later.stamp), self.state.ledger
        if restart not in UNCHANGED or not ledger.models.replay:
            return ()
        calls = filter(None, map(ledger.entries.get, self.scope.progress.steps))
        answers = filter(None, (ledger.answers.get(call.key) for call in calls))
        return tuple(each.call for each in answers if RULES[restart].results == "all" or each.origin in later.pinned)

    def _resume(self) -> ScopePass:
        saved, own = self.scope.saved or PassProgress(), self.scope.progress
        progress = saved._replace(steps=saved.steps + own.steps, seen=saved.seen.update(dict(own.seen.items())))
        return self._replace(scope=self.scope._replace(progress=progress, is_resumed=True))

    def _leading_to(self, entries: list[StepEntry]) -> frozenset[str]:
        origins = set[str]()
        while entries:
            for key, origin in entries.pop().before:
                if origin not in origins:
                    origins.add(origin)
                    entries += filter(None, [self.request(key)])
        return frozenset(origins)

    @property
    def is_outdated(self) -> bool:
        """Whether a later pass has begun, so that the step comes from a thread that was left behind."""
        return self.scope.pass_id != pass_id_of(self.state, self.node, self.place)

    def stored(self, scope: ScopeRecord) -> RunState:
        """Return the state with another record of this scope."""
        return self.state._replace(steps=self.state.steps.with_scope(self.node, self.place.scope, scope))

    # -- the record

    def tool(self, key: str) -> StepEntry | None:
        return self.state.steps.entries.get(self.scope.tools.get(key, ""))

    def action(self, key: str) -> StepEntry | None:
        """Return the latest call with this key that may have acted, if it counts."""
        entry = self.state.steps.last_action(self.scope.tools.get(key, ""))
        if entry is None or RULES[self.restart_since(entry)].actions == "none":
            return None
        return entry

    def request(self, key: str) -> StepEntry | None:
        entry = self.state.steps.entries.get(self.scope.requests.get(key, ""))
        return None if entry is None or entry.state == "dropped" else entry

    def requests(self) -> Iterator[StepEntry]:
        return filter(None, map(self.request, self.scope.requests))

    def actions(self) -> list[StepEntry]:
        """Return the actions that count, in their order."""
        found = filter(None, map(self.action, self.scope.tools))
        return sorted(found, key=lambda entry: entry.seq)

    def failed_try(self, intent: StepIntent) -> StepEntry | None:
        """Return the action of this pass that has raised, and that a loop or a model now tries again."""
        failed = (self.state.steps.entries[id_] for id_ in reversed(self.scope.progress.failed))
        by_model = bool(self.scope.progress.asked_tools)
        return next((entry for entry in failed if entry.is_retried_by(intent, by_model=by_model)), None)

    def has_open_steps(self, *, besides: str = "") -> bool:
        """Whether any of its model calls or tool calls is under way, other than the one with this id."""
        entries = filter(None, map(self.state.steps.entries.get, self.scope.progress.steps[-MAX_SEARCHED:]))
        if any(entry.state in ("waiting", "running") and entry.id != besides for entry in entries):
            return True
        places = filter(None, (call.place for call in self.state.ledger.open.values()))
        return any(place.scope == self.place.scope and place == self.place for place in places)

    def owns(self, entry: StepEntry) -> bool:
        return entry.pass_id == self.scope.pass_id

    # -- the rules

    def restart_since(self, entry: StepEntry) -> Restart:
        return restart_between(entry.stamp, self.scope.stamp)

    def keeps(self, entry: StepEntry) -> Keeps:
        """Return the cell of `RULES` for an earlier step."""
        rule = RULES[self.restart_since(entry)]
        if entry.state == "rejected" or entry.id in self.state.steps.waits:
            return rule.votes
        if entry.intent.kind == "question":
            is_draft = self.state.dry_run is not None and rule.results == "all"  # or each edit would ask again
            return "all" if is_draft else rule.answers
        if entry.state == "raised" and (entry.intent.kind == "action" or rule.results == "all"):
            return rule.errors
        return rule.actions if entry.intent.kind == "action" else rule.results

    def counts(self, entry: StepEntry) -> bool:
        """Whether the rules keep an earlier step."""
        keeps = self.keeps(entry)
        return keeps == "all" or (keeps == "pinned" and entry.origin in self.scope.pinned)

    def stands(self, entry: StepEntry) -> bool:
        """Whether what people have said to a step, or will say, holds for this pass."""
        if self.owns(entry):
            return True
        if self.state.dry_run is not None:  # nothing acts on the answer, so it need not matter what has led to it
            return self.counts(entry)
        return self.counts(entry) and entry.pass_id >= self.scope.diverged_in and self.has_repeated(entry)

    def has_repeated(self, entry: StepEntry) -> bool:
        """Whether this pass has had the very results that had led to an earlier step."""
        seen = self.scope.progress.seen
        return all(seen.get(key) == origin for key, origin in self._causes(entry))

    def has_skipped(self, entry: StepEntry) -> bool:
        """Whether unchanged code has come to a step without those before it, as from a checkpoint of its own."""
        if self.restart_since(entry) not in UNCHANGED:
            return False
        causes = self._causes(entry)
        models = self.state.ledger.models
        if not (models.replay and models.text):  # fresh answers lead to other requests
            causes = causes[:1]
        unseen = (key for key, _ in causes if key not in self.scope.progress.seen)
        return any(not self.taken_by(self.tool(key)) for key in unseen)

    def _causes(self, entry: StepEntry) -> list[Mark]:
        if not self.is_side_by_side(entry):
            return list(entry.before)
        return [mark for mark in entry.before if not self.is_side_by_side(self.state.steps.entries.get(mark[1]))]

    def is_side_by_side(self, entry: StepEntry | None) -> bool:
        """Whether the latest answer of a model has asked for a step among others. Those come in any order."""
        asked_by = self.scope.progress.asked_by
        return entry is not None and bool(asked_by) and entry.asked_by == asked_by

    def left_out(self) -> list[StepEntry]:
        """Return the earlier actions that this pass has not reached. With any, a new one needs a person."""
        missing = (key for key in self.scope.expected if not self._has_reached(key))
        entries = self.unreached(filter(None, map(self.action, missing)))
        return [entry for entry in entries if not self.is_side_by_side(entry)]

    def unreached(self, actions: Iterable[StepEntry]) -> list[StepEntry]:
        """Return those that this pass has reached in none of their wordings, each in its last one."""
        latest = {entry.action_key: entry for entry in actions}
        return [entry for entry in latest.values() if not self.taken_by(entry) and not self._has_reached(entry.key)]

    def taken_by(self, action: StepEntry | None) -> str:
        """Return the key of the call that has got an action's result in this pass; empty if none has."""
        if action is None:
            return ""
        progress, key = self.scope.progress, action.action_key
        return key if key in progress.seen else progress.reworded.get(key, "")

    def _has_reached(self, key: str) -> bool:
        if key in self.scope.progress.seen:
            return True
        request = self.request(key)
        return request is not None and self.owns(request)

    def unclaimed_inside(self, key: str) -> list[StepEntry]:
        """Return the requests of earlier attempts inside its tools, except in the call with this key."""
        own = self.tool(key)
        inside = f"{self.place.scope}/"
        unclaimed = []
        for entry in self._waiting():
            scope = entry.intent.place.scope
            is_earlier = entry.node == self.node and entry.pass_id[:2] < self.scope.pass_id[:2]
            if is_earlier and scope.startswith(inside) and not (own and scope.startswith(inside + own.call)):
                unclaimed.append(entry)
        return unclaimed

    def _waiting(self) -> Iterable[StepEntry]:
        if self.place.stage:  # a thousand other cases may wait
            return waiting_steps(self.state, queue_of(self.state).cases[self.place.item])
        return map(self.state.steps.entries.__getitem__, sorted(self.state.steps.node_waits))

    def unclaimed(self) -> list[StepEntry]:
        """Return the open requests of earlier passes that this one has not reached."""
        waiting = (entry for entry in self.requests() if entry.id in self.state.steps.waits)
        return [entry for entry in waiting if not self.owns(entry) and not self.is_side_by_side(entry)]
