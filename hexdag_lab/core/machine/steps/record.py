"""`StepRecord`: the part of a run's state that has the steps of its scopes. The ledger has the model calls' figures."""

from __future__ import annotations

import json
from collections.abc import Iterable
from dataclasses import replace
from typing import Any, Literal, NamedTuple

from hexdag_lab.core.base.codec import named_fields, record
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.persistent.overlay import LayeredMap
from hexdag_lab.core.base.persistent.packed import PackedMap
from hexdag_lab.core.base.speedups import wide
from hexdag_lab.core.runs.action_diff import is_same_but_for_prose
from hexdag_lab.core.runs.model_calls import CallReceipt
from hexdag_lab.core.runs.reuse import Made
from hexdag_lab.core.runs.steps import Arrival, SkipCause, StepIntent, StepOutcome, StepPlace

from .replay_rules import RestartCounts

StepState = Literal["waiting", "running", "done", "raised", "unknown", "rejected", "dropped"]
MAY_HAVE_ACTED = ("running", "done", "unknown")
MAX_EARLIER_ACTIONS = 2000  #: that a new run is told of; they are in the first row of its journal

PassId = tuple[int, int, int]
"""The fence of the attempt, how often the pool has repeated that, and the number of the pass. Later ones are larger."""

Mark = tuple[str, str]
"""A step that has ended: its key, and the id of the step that first had its result. Equal marks mean a replay."""


@record
class StepEntry:
    """A tool call or a question in one pass.

    Attributes:
        key: That of its intent. For a question, the id of that.
        origin: The id of the step that first had its result: its own, unless it is a replay.
        request: The id of the proposal or question that it waits for, or that has decided it.
        call: The idempotency key of an action.
        before: The steps that have led to it, back to the action or answer before.
        asked_by: The answer of a model that has asked for it, if that has asked for several tools.
        previous: The id of the step that had its key in the record before.
        is_superseded: Whether people have let its scope go on without it.
        at: When its state was decided, in unix seconds.
        new_key: For an inherited action, the id of its item's key, if that was renamed.
        ran_as: For the replay of an action that had other arguments, the call that really ran.
        repeats: The id of the try in doubt that it repeats unasked.
        answer: In the task of an `LLMAgent`, the origin of the answer that has asked for it, alone or among others.
    """

    node: str
    intent: StepIntent
    key: str
    state: StepState
    origin: str
    outcome: StepOutcome | None = None
    request: str = ""
    call: str = ""
    approved_by: tuple[str, ...] = ()
    stamp: RestartCounts = RestartCounts()
    pass_id: PassId = (0, 0, 0)
    before: tuple[Mark, ...] = ()
    asked_by: str = ""
    previous: str = ""
    is_superseded: bool = False
    worker: str = ""
    version: int = 0
    seq: int = 0
    at: float = 0.0
    new_key: str = ""
    ran_as: StepIntent | None = None
    repeats: str = ""
    answer: str = ""

    @property
    def id(self) -> str:
        return self.intent.id

    @property
    def is_replay(self) -> bool:
        return self.origin != self.id

    @property
    def arguments(self) -> str:
        """Those with which it really runs or ran, in the form of `StepIntent.arguments`."""
        ran = self.ran_as or self.intent
        return ran.arguments if ran.correction is None else ran.correction.applied_to(ran.arguments)

    @property
    def action_key(self) -> str:
        """The key under which it ran. All wordings of an action have the same."""
        return self.key if self.ran_as is None else self.ran_as.key

    @property
    def is_taken_as_done(self) -> bool:
        """Whether people have given it the result of another call in this pass."""
        return self.action_key != self.key and bool(self.request)

    @property
    def has_result(self) -> bool:
        return self.state == "done" and self.outcome is not None and self.outcome.value is not None

    @property
    def may_have_acted(self) -> bool:
        return self.intent.kind == "action" and (self.state in MAY_HAVE_ACTED or self.has_raised_in_doubt)

    @property
    def has_raised_in_doubt(self) -> bool:
        return self.outcome is not None and bool(self.outcome.doubt)

    def is_retried_by(self, later: StepIntent, *, by_model: bool) -> bool:
        """Whether a later call of the same pass is another try of this one, which has raised."""
        own = self.intent
        if later.name != own.name or later.key == own.key:
            return False
        is_same_case = later.is_keyed or later.has_subject_of(own)
        if not is_same_case or (later.is_idempotent and not later.has_exact_subject_of(own)):
            return False
        if later.digest == own.digest or (own.identity and later.identity == own.identity):
            return True
        if not (self.has_raised_in_doubt and own.arguments and later.arguments):
            return False
        if later.is_idempotent and not by_model:  # under the old key, the other side would drop a second message
            return False
        return is_same_but_for_prose(json.loads(own.arguments), json.loads(later.arguments))


def actions_that_ran(steps: Iterable[StepEntry]) -> list[StepEntry]:
    """Return the actions among some steps that have started, in all passes, in their order."""
    entries = sorted({entry.id: entry for entry in steps}.values(), key=lambda entry: (entry.seq, entry.at))
    confirmed = {entry.origin: entry.outcome for entry in entries if entry.is_replay and entry.state == "done"}
    actions = []
    for entry in filter(_has_run, entries):
        if entry.state != "done" and entry.id in confirmed:  # people have said that it was done
            actions.append(replace(entry, state="done", outcome=confirmed[entry.id]))
        else:
            actions.append(entry)
    return actions


def receives_in(steps: Iterable[StepEntry]) -> list[StepEntry]:
    """Return the calls of `receive` among the steps of a case, in their order, and without their repeats."""
    return list({step.origin: step for step in steps if step.intent.kind == "receive"}.values())


def _has_run(entry: StepEntry) -> bool:
    has_raised = entry.intent.kind == "action" and entry.state == "raised"
    return (entry.may_have_acted or has_raised) and not entry.is_replay


class LatestResult(NamedTuple):
    """The step of a pass whose result has come last.

    Attributes:
        has_rivals: Whether others were under way then.
        may_have_rivals: Whether the pass may have other tasks all the same.
    """

    key: str = ""
    at: float = 0.0
    has_rivals: bool = False
    may_have_rivals: bool = False


@wide
class PassProgress(NamedTuple):
    """How far a pass has come.

    Attributes:
        steps: The ids of its steps, in order. Those of model calls are in the ledger.
        seen: The origin of each step that it has taken, by key.
        recent: What will have led to its next step: see `StepEntry.before`. `asked_by` is as there.
        rejected: The ids of its rejected calls, by their digests.
        rejected_in_a_row: How many calls were rejected since its last approved one.
        asked_tools: Those that the latest answer of a model has asked for.
        failed: The ids of its actions that have raised, and that it has not tried again.
        reworded: By the key of an action, the key of the call in other words that has got its result.
        skipped: Why calls of an `LLMAgent` did not begin, by the ids of their intents.
    """

    steps: tuple[str, ...] = ()
    seen: LayeredMap[str] = LayeredMap({})
    recent: tuple[Mark, ...] = ()
    asked_by: str = ""
    rejected: FrozenDict[str] = FrozenDict()
    rejected_in_a_row: int = 0
    asked_tools: tuple[str, ...] = ()
    failed: tuple[str, ...] = ()
    reworded: LayeredMap[str] = LayeredMap({})
    latest: LatestResult = LatestResult()
    skipped: FrozenDict[SkipCause] = FrozenDict()

    def after_call(self, receipt: CallReceipt, key: str, origin: str) -> PassProgress:
        """Return the progress after a model call has ended."""
        progress = self._replace(steps=(*self.steps, receipt.id))
        if receipt.error:
            return progress
        return progress._replace(
            seen=self.seen.set(key, origin),
            recent=(*self.recent, (key, origin)),
            asked_by=origin if len(receipt.tools) > 1 else "",
            asked_tools=receipt.tools,
        )


@wide
class ScopeRecord(NamedTuple):
    """One scope, and its latest pass.

    Attributes:
        item: The position or key that its item had in that pass. `content` is as in `StepPlace`.
        tools: By key, the id of the latest tool call that has run or was replayed.
        requests: By key, the id of the latest question, and of each call that waits or was rejected.
        expected: The keys of the actions that the pass has to repeat before it is on the record.
        pinned: The origins of the steps that had led to an action or an answer when the pass began.
        saved: The progress at the node's checkpoint. `is_resumed` is whether the pass continues from there.
        diverged_in: The latest pass that has gone on without repeating a step. No older yes stands.
        expected_calls: The ids of the model calls that its unchanged code should send again, to get their answers.
        passed_over: The keys of the actions that were taken as done, or superseded with no call in their place.
        arrivals: By key, for the steps that ran side by side. They follow from the events, also in old journals.
        votes: By the digest of a call, the steps in all passes that have waited for a vote on it, or used one.
        unrun: By `name_of_call`, the stamps of the calls that were not run because an action before them had failed.
        turns: For each turn of an `LLMAgent`'s conversation, the key of its latest answer, and that of its step.
    """

    item: Any = None
    tools: LayeredMap[str] = LayeredMap({})
    requests: LayeredMap[str] = LayeredMap({})
    pass_id: PassId = (0, 0, 0)
    stamp: RestartCounts = RestartCounts()
    began: float = 0.0
    progress: PassProgress = PassProgress()
    expected: tuple[str, ...] = ()
    pinned: frozenset[str] = frozenset()
    saved: PassProgress | None = None
    is_resumed: bool = False
    diverged_in: PassId = (0, 0, 0)
    expected_calls: tuple[str, ...] = ()
    passed_over: tuple[str, ...] = ()
    content: str = ""
    arrivals: LayeredMap[Arrival] = LayeredMap({})
    votes: LayeredMap[tuple[str, ...]] = LayeredMap({})
    unrun: FrozenDict[RestartCounts] = FrozenDict()
    turns: LayeredMap[tuple[str, ...]] = LayeredMap({})

    def name_of_call(self, key: str) -> str:
        """Identify a call by its key, and by the model's latest answer, which has asked for it among others."""
        return f"{self.progress.asked_by} {key}"

    def after_result(self, key: str, at: float, seconds: float, *, has_rivals: bool) -> ScopeRecord:
        """A step has got a new result, after it has worked for some `seconds`. `has_rivals`: others are under way."""
        latest = self.progress.latest
        is_race = has_rivals or latest.has_rivals or at - seconds < latest.at
        arrivals = self.arrivals
        if latest.key and latest.key != key and (is_race or latest.may_have_rivals):
            arrivals = arrivals.set(key, Arrival(latest.key, at, seconds if is_race else 0.0, is_race))
        elif key in arrivals:
            arrivals = arrivals.delete(key)
        progress = self.progress._replace(latest=LatestResult(key, at, has_rivals, may_have_rivals=is_race))
        return self._replace(arrivals=arrivals, progress=progress)

    def after_replay(self, key: str, *, has_rivals: bool) -> ScopeRecord:
        """Replays are journaled as they are asked for, and so keep the time of their first result."""
        arrival = self.arrivals.get(key)
        at = 0.0 if arrival is None else arrival.at
        if at < self.progress.latest.at:
            return self
        # A replay takes no time, so it may end before a step that runs beside it has begun.
        latest = LatestResult(key, at, has_rivals, may_have_rivals=True)
        return self._replace(progress=self.progress._replace(latest=latest))


class CaseMatch(NamedTuple):
    """The actions that a node may adopt, from the answer "same cases" until it succeeds.

    Attributes:
        causes: What the answer was about, in the form of `NodeSteps.released`.
        nodes: Those in which the actions ran.
        actions: Their ids, by each of these: the scope of the item, its position, the key, the digest and the tool.
        taken: By the id of an action, that of the copy which an equal call has got.
    """

    causes: frozenset[str] = frozenset()
    nodes: tuple[str, ...] = ()
    actions: FrozenDict[tuple[str, ...]] = FrozenDict()
    taken: LayeredMap[str] = LayeredMap({})


@wide
class NodeSteps(NamedTuple):
    """The steps of one node.

    Attributes:
        stamp: Its counts. `item_reruns` adds those of single items, by scope.
        acted: The node's own scope, or its items, if they have acted: the version in which they first did.
        released: The gone items, other nodes and moved calls about which people need not be asked any more.
        has_asked: Whether people have decided any of its steps.
        marked: The names of the tools that it has announced.
        unmarked: The other tools that its models have asked for, with the seq of the event that has shown that.
        sub_agents: The tools that are agents themselves, and need no mark.
        renamed: By the id of a dict's key, the scope of its item, if that is not the id itself.
        replaced: The gone items that have acted, and in whose place new ones have come.
    """

    scopes: PackedMap[ScopeRecord] = PackedMap()
    stamp: RestartCounts = RestartCounts()
    item_reruns: FrozenDict[RestartCounts] = FrozenDict()
    acted: LayeredMap[int] = LayeredMap({})
    released: frozenset[str] = frozenset()
    has_asked: bool = False
    marked: frozenset[str] = frozenset()
    unmarked: FrozenDict[int] = FrozenDict()
    renamed: FrozenDict[str] = FrozenDict()
    match: CaseMatch | None = None
    replaced: frozenset[str] = frozenset()
    sub_agents: frozenset[str] = frozenset()


@record
class FailedRunAction:
    """An action of an earlier run that had the same inputs, and that has failed or was given up."""

    run: str
    entry: StepEntry


@record
class InheritedNo:
    """A call that a person has rejected in the run that this one was forked from. `text` says who, and why."""

    node: str
    intent: StepIntent
    text: str


class NoteRestarts(NamedTuple):
    """What was at stake when notes started a node again. A note is given as the version that has brought it."""

    actions: FrozenDict[int] = FrozenDict()  #: by the id of an action that the node had begun, the note
    repeat_due: int = 0  #: the note for which a node with `effects=True` is about to run again
    result: Made | None = None  #: what it had made before, which a person may keep instead


NEW_NODE = NodeSteps()
NEW_SCOPE = ScopeRecord()


@wide
class StepRecord(NamedTuple):
    """All steps of a run.

    Attributes:
        entries: The tool calls and questions of all passes, by id.
        waits: By the id of a step, the request whose decision it has not used yet.
        running: By the id of an action without an outcome, its node.
        actors: The nodes that have acted, with the version in which they first did.
        parked: The nodes whose attempts wait in place, and do nothing else.
        given_up: The nodes that wait without an attempt, until any of their requests is decided.
        latest_actions: The digests of its latest actions. `earlier_actions` has those of other runs, with the run.
        without_slot: By node, the fence of an attempt that has found no slot, and why.
        by_key: By node and key, the id of the latest action in any of its scopes.
        awaited: By request, the steps in `waits` that have it. `node_waits` has those that belong to no case.
        voted: Outside queues, `ScopeRecord.votes` for the whole run: by the digest of a call, the steps of each node.
        note_restarts: By node, for those that had begun actions or effects when a note started them again.
        inherited_noes: In a fork, by the digest of their calls.
        flagged: By `_call_in_root`, the id of each action whose latest try has ended with MCP's `isError`.
    """

    entries: LayeredMap[StepEntry] = LayeredMap({})
    nodes: LayeredMap[NodeSteps] = LayeredMap({})
    waits: FrozenDict[str] = FrozenDict()
    running: FrozenDict[str] = FrozenDict()
    actors: FrozenDict[int] = FrozenDict()
    parked: frozenset[str] = frozenset()
    given_up: frozenset[str] = frozenset()
    latest_actions: tuple[str, ...] = ()
    earlier_actions: FrozenDict[str] = FrozenDict()
    without_slot: FrozenDict[tuple[int, str]] = FrozenDict()
    by_key: LayeredMap[str] = LayeredMap({})
    awaited: LayeredMap[frozenset[str]] = LayeredMap({})
    node_waits: frozenset[str] = frozenset()
    voted: LayeredMap[FrozenDict[tuple[str, ...]]] = LayeredMap({})
    note_restarts: FrozenDict[NoteRestarts] = FrozenDict()
    #: By `StepIntent.identity`, those whose results no call of this run has got.
    failed_run_actions: LayeredMap[tuple[FailedRunAction, ...]] = LayeredMap({})
    inherited_noes: FrozenDict[tuple[InheritedNo, ...]] = FrozenDict()
    flagged: LayeredMap[str] = LayeredMap({})

    def of_node(self, node: str) -> NodeSteps:
        return self.nodes.get(node, NEW_NODE)

    def scope(self, node: str, scope: str) -> ScopeRecord:
        return self.of_node(node).scopes.get(scope, NEW_SCOPE)

    def last_action(self, id_: str) -> StepEntry | None:
        """Return the latest call that may have acted: this one, or an equal one before it.

        A repeat that raises has not undone the call that it repeats."""
        entry = self.entries.get(id_)
        while entry is not None and not (entry.may_have_acted or self._has_acted_inside(entry)):
            entry = self.entries.get(entry.previous)
        return entry

    def equal_action(self, node: str, key: str) -> StepEntry | None:
        """Return the latest action with this key in any scope of a node."""
        return self.last_action(self.by_key.get(f"{node} {key}", ""))

    def flagged_call(self, node: str, intent: StepIntent) -> StepEntry | None:
        """Return the latest equal call of the same node or item, also inside its tools, if it was flagged."""
        return self.entries.get(self.flagged.get(_call_in_root(node, intent), ""))

    def _has_acted_inside(self, entry: StepEntry) -> bool:
        """Whether a tool has raised after it has called another action."""
        if entry.state != "raised" or not entry.call:
            return False
        inside = self.scope(entry.node, f"{entry.intent.place.scope}/{entry.call}")
        return any(map(self.last_action, inside.tools.values()))

    def waiting_in(self, node: str) -> list[StepEntry]:
        """Return the steps of a node that wait for people, the oldest first."""
        found = (self.entries[id_] for id_ in self.waits)
        return sorted((entry for entry in found if entry.node == node), key=lambda entry: entry.seq)

    def arrival(self, node: str, place: StepPlace | None, key: str) -> Arrival | None:
        return None if place is None else self.scope(node, place.scope).arrivals.get(key)

    def with_node(self, node: str, **changes: Any) -> StepRecord:
        return self._replace(nodes=self.nodes.set(node, self.of_node(node)._replace(**changes)))

    def with_scope(self, node: str, name: str, scope: ScopeRecord) -> StepRecord:
        return self.with_node(node, scopes=self.of_node(node).scopes.set(name, scope))

    def with_entry(self, entry: StepEntry) -> StepRecord:
        """Return the record with a new or changed entry, and with its lists up to date."""
        record = self._without_wait(entry.id)
        running = self.running
        if entry.state == "waiting" and not entry.intent.ends_attempt:
            record = record._with_wait(entry)
        if entry.state == "running" and entry.intent.kind == "action":
            running = running.updated({entry.id: entry.node})
        elif entry.id in running:
            running = running.without({entry.id})
        by_key = self.by_key
        if entry.may_have_acted and entry.state != "running":
            by_key = by_key.set(f"{entry.node} {entry.key}", entry.id)
        entries = self.entries.set(entry.id, entry)
        return record._replace(entries=entries, running=running, by_key=by_key, flagged=self._flagged_after(entry))

    def _flagged_after(self, entry: StepEntry) -> LayeredMap[str]:
        if entry.outcome is None or entry.state == "rejected":
            return self.flagged
        call = _call_in_root(entry.node, entry.intent)
        if entry.outcome.is_flagged:
            return self.flagged.set(call, entry.id)
        return self.flagged.delete(call) if call in self.flagged else self.flagged

    def with_vote(self, entry: StepEntry) -> StepRecord:
        """Return the record that lists a step among those whose call was put to the vote."""
        steps_by_node = self.voted.get(entry.intent.digest) or FrozenDict()
        ids = steps_by_node.get(entry.node, ())
        if entry.intent.place.stage or entry.id in ids:
            return self
        steps_by_node = steps_by_node.updated({entry.node: (*ids, entry.id)})
        return self._replace(voted=self.voted.set(entry.intent.digest, steps_by_node))

    def _with_wait(self, entry: StepEntry) -> StepRecord:
        ids = frozenset({entry.id, *self.awaited.get(entry.request, ())})
        return self._replace(
            waits=self.waits.updated({entry.id: entry.request}),
            awaited=self.awaited.set(entry.request, ids),
            node_waits=self.node_waits if entry.intent.place.stage else self.node_waits | {entry.id},
        )

    def _without_wait(self, id_: str) -> StepRecord:
        if (request := self.waits.get(id_)) is None:
            return self
        others = self.awaited[request] - {id_}
        awaited = self.awaited.update({request: others or None})
        return self._replace(waits=self.waits.without({id_}), awaited=awaited, node_waits=self.node_waits - {id_})


def _call_in_root(node: str, intent: StepIntent) -> str:
    return f"{node} {intent.place.root} {intent.whole_digest}"


named_fields(ScopeRecord, PassProgress, LatestResult)  # stored in archives, so the fields keep their names
