"""Checks the journal of a simulated run after its end, independently of the core.

- Each accepted result is from the attempt that was submitted for it, from the current definition of the node (or an
  older one that a change allowed to finish), and from results that were accepted upstream.
- The states that a node saves at its safe points advance by one step each, on whatever worker.
- A node has one accepted result, unless an event in between re-opened it.
- A reused result was accepted before for the same code and inputs, from a node that permits it. A study's
  result was made by the node's code, of the accepted results. One that a person keeps was the node's own, and is stale.
- No change lost much more work of running nodes than its voters were shown.
- No node is submitted below one that an agent holds, unless a proposal waits for nodes.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from hexdag_lab.core.base.persistent.merkle import MerkleMap
from hexdag_lab.core.base.persistent.overlay import LayeredMap
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.state import RunState

ResultNotes = Mapping[Any, Mapping[str, Any]]


def differences(a: RunState, b: RunState) -> list[str]:
    """The differences of two states, as sentences."""
    found = []
    for name in RunState._fields:
        one, two = getattr(a, name), getattr(b, name)
        if isinstance(one, MerkleMap | LayeredMap):
            one, two = dict(one.items()), dict(two.items())
        if isinstance(one, dict):
            keys = sorted(key for key in one.keys() | two.keys() if one.get(key) != two.get(key))
            found += [f"{name}[{key!r}] differs" for key in keys]
        elif one != two:
            found.append(f"{name}: {one!r} is not {two!r}")
    return found


def audit(events: Iterable[ev.AnyEvent], notes: ResultNotes, sent: Mapping[tuple[str, int], int]) -> list[str]:
    """The errors in a journal as sentences; empty if there are none."""
    events = list(events)
    return [*_WorldAudit(notes, sent).walk(events), *broken_holds(events)]


def broken_holds(events: Iterable[ev.AnyEvent]) -> Iterator[str]:
    """The submissions in a journal of nodes that an agent held, as sentences."""
    dag = Dag.of()
    holds = dict[tuple[str, int], str]()
    delayed = set[str]()
    for event in events:
        match event:
            case ev.RunStarted():
                dag = event.dag
            case ev.VersionCommitted():
                dag = dag.apply(event.changeset)
            case ev.ProposalMade() if event.proposal.apply_from != "now":
                delayed.add(event.proposal.id)
            case ev.HoldBegan():
                holds[event.agent, event.event] = event.node
            case ev.HoldAnswered() if event.proposal in delayed:
                holds.pop((event.agent, event.event), None)
            case ev.HoldRenewed() if (event.agent, event.event) in holds:
                holds[event.agent, event.seq] = holds.pop((event.agent, event.event))
            case ev.HoldEnded():
                holds.pop((event.agent, event.event), None)
            case ev.RunFinished() | ev.RunEnding():
                holds.clear()
            case ev.AttemptsSubmitted():
                held = dag.below(*(node for node in holds.values() if node in dag))
                yield from (f"{name} was submitted while an agent held it" for name, _ in event.nodes if name in held)


class _WorldAudit:
    def __init__(self, notes: ResultNotes, sent: Mapping[tuple[str, int], int]) -> None:
        self.notes, self.sent = notes, sent
        self.dag = Dag.of()
        self.accepted: dict[str, tuple[int, str]] = {}
        self.removed: dict[str, tuple[int, str]] = {}
        self.intended: dict[tuple[str, int], bytes] = {}
        self.let_end: set[str] = set()
        self.fences: dict[str, int] = {}
        self.made: set[tuple[Any, ...]] = set()
        self.steps: dict[str, int] = {}
        self.void: set[str] = set()
        self.began: dict[str, float] = {}
        self.shown: dict[str | None, float] = {}
        self.own_results: set[tuple[str, str]] = set()
        self.keeping: set[str] = set()

    def walk(self, events: Iterable[ev.AnyEvent]) -> Iterator[str]:  # noqa: C901
        seq = 0
        for event in events:
            if event.seq != seq + 1:
                yield f"event {event.seq} follows event {seq}"
            seq = event.seq
            self._timed(event)
            match event:
                case ev.RunStarted():
                    self.dag = event.dag
                case ev.RunAttached():
                    self._reopen(event.again)
                case ev.NodeRetrying():
                    self._reopen([event.node])
                case ev.AttemptsSubmitted():
                    for name, fence in event.nodes:
                        self.intended[name, fence] = self.dag.nodes[name].digest
                        self.let_end.discard(name)
                        self.fences[name] = fence
                case ev.VersionCommitted():
                    yield from self._lost(event)
                    self._committed(event)
                case ev.NodeCheckpointed() if event.saved is not None:
                    yield from self._checkpointed(event, self.notes[event.saved.sha256])
                case ev.NodeMoved() if event.afresh:
                    self.steps.pop(event.node, None)
                case ev.NodeSuspended() if event.saved is not None:
                    yield from self._made_of(event.node, self.notes[event.saved.sha256], "what it saved")
                case ev.NodeSkipped():
                    self.void.add(event.node)
                case ev.NodeFailed() if self.dag.nodes[event.node].may_fail:
                    self.void.add(event.node)
                case ev.NodeSucceeded():
                    yield from self._succeeded(event)
                    self.accepted[event.node] = (event.fence, event.result.sha256)
                    self.own_results.add((event.node, event.result.sha256))
                case ev.NoteMissed() if event.result is not None:
                    self.own_results.add((event.node, event.result.sha256))
                case ev.QuestionAnswered() if event.value == '"keep its result"':
                    self.keeping.add(event.node)
                case ev.NodeReused():
                    yield from self._reused(event)
                    self.accepted[event.node] = (self.fences.get(event.node, 0), event.made.result.sha256)

    def _checkpointed(self, event: ev.NodeCheckpointed, note: Mapping[str, Any]) -> Iterator[str]:
        name, done = event.node, self.steps.get(event.node, 0)
        if note["steps"] != done + 1:
            yield f"{name} saved step {note['steps']} after step {done}"
        if note["fence"] != event.fence:
            yield f"{name}#{event.fence} was let past a safe point of attempt {note['fence']}"
        self.steps[name] = note["steps"]
        yield from self._made_of(name, note, "what it saved")

    def _timed(self, event: ev.AnyEvent) -> None:
        """Track the start times of running nodes, and the losses that voters were shown."""
        match event:
            case ev.NodeStarted():
                self.began[event.node] = event.at
            case ev.RunAttached():
                self.began.clear()
            case ev.AttemptsWithdrawn() | ev.AttemptsSubmitted():
                for name in event.nodes:
                    self.began.pop(name if isinstance(name, str) else name[0], None)
            case ev.ProposalMade() if event.proposal.effect is not None:
                self.shown[event.proposal.id] = event.proposal.effect.lost
            case ev.ProposalRevised():
                self.shown[event.proposal] = event.effect.lost
            case ev.TrialProgressed() | ev.ShardChanged():
                pass
            case _ if event.node and not isinstance(event, ev.NodeMoving | ev.NodeCheckpointed | ev.ItemsReported):
                self.began.pop(event.node, None)

    def _lost(self, event: ev.VersionCommitted) -> Iterator[str]:
        handling = event.changeset.handling
        cut = {name for name in event.changeset.removed if name in handling and handling[name].running == "restart"}
        names = {*event.restarted, *cut}
        lost = sum(event.at - self.began.pop(name) for name in names if name in self.began)
        shown = self.shown.get(event.proposal, 0.0)
        if lost > shown + 60 and lost > 1.25 * shown:
            yield f"{event.proposal} threw away {lost:.0f} s of work, and its voters were shown {shown:.0f} s"

    def _reopen(self, names: Iterable[str]) -> None:
        for name in names:
            self.accepted.pop(name, None)
            self.void.discard(name)

    def _committed(self, event: ev.VersionCommitted) -> None:
        change = event.changeset
        self.dag = self.dag.apply(change)
        self.removed |= {name: self.accepted[name] for name in change.removed if name in self.accepted}
        self._reopen((*event.restarted, *event.rerun, *change.removed))
        for name in (*event.restarted, *event.rerun, *change.removed):
            self.steps.pop(name, None)
        for name, outcome in change.results.items():
            if outcome is not None and outcome.result is not None:
                self.accepted[name] = (self.fences.get(name, 0), outcome.result.sha256)
            elif outcome is not None:
                self._reopen([name])
                self.void.add(name)
        for name, handling in change.handling.items():
            if handling.running == "finish_old":
                self.let_end.add(name)

    def _succeeded(self, event: ev.NodeSucceeded) -> Iterator[str]:
        name, fence = event.node, event.fence
        note = self.notes[event.result.sha256]
        if "steady" in note and (name, fence) not in self.notes:
            yield f"a result was accepted for {name}#{fence}, which made none: the fence is open"
            return
        note = self.notes[name, fence] if "steady" in note else note
        if name in self.accepted:
            yield f"{name} has two accepted results, of attempts {self.accepted[name][0]} and {fence}"
        if (note["node"], note["fence"]) != (name, fence):
            yield f"a result of {note['node']}#{note['fence']} was accepted for {name}#{fence}: the fence is open"
        if (name, fence) not in self.intended:
            yield f"{name}#{fence} was accepted, but its submission is not in the journal"
            return
        if note["serial"] != self.sent.get((name, fence)):
            yield f"{name}#{fence} was accepted from another attempt than the one that was sent"
        if note["definition"] != self.intended[name, fence].hex():
            yield f"{name}#{fence} ran another definition than the one it was submitted with"
        if note["definition"] != self.dag.nodes[name].digest.hex() and name not in self.let_end:
            yield f"{name}#{fence} was accepted, though {name} had been changed since"
        self.steps.pop(name, None)
        yield from self._made_of(name, note, "its result")
        self.made.add((note["code"], *sorted((up, sha) for up, _, sha in note["inputs"]), event.result.sha256))

    def _reused(self, event: ev.NodeReused) -> Iterator[str]:
        name, spec = event.node, self.dag.nodes[event.node]
        if name in self.accepted:
            yield f"{name} has a result, and was given another one"
        if name in self.keeping:
            self.keeping.remove(name)
            if (name, event.made.result.sha256) not in self.own_results or not event.stale:
                yield f"{name} has kept a result that it never had, or that is not marked as stale"
            return
        if event.why.startswith("tried by"):
            yield from self._made_of(name, self.notes[event.made.result.sha256], "its result in the trial")
            return
        ups = [(up, self.accepted[up][1]) for up in sorted(self.dag.dependencies(name)) if up in self.accepted]
        if "study" in (note := self.notes[event.made.result.sha256]):
            if (note["code"], note["params"], note["inputs"]) != (spec.blob or "", dict(spec.data), [*map(list, ups)]):
                yield f"{name} was given a result that a study made of other code or other inputs"
            return
        if spec.effects or not spec.cache:
            yield f"{name} was given a result that it must make itself"
        if any(up not in self.accepted and not self._is_void(up) for up in self.dag.dependencies(name)):
            yield f"{name} was given a result before its upstreams had theirs"
        if (spec.code.digest.hex(), *ups, event.made.result.sha256) not in self.made:
            yield f"{name} was given a result that was never made of its code and its inputs"

    def _is_void(self, name: str) -> bool:
        """Whether a node has no result but does not block others: it or an upstream was skipped, or may fail."""
        return name in self.void or any(self._is_void(up) for up in self.dag.dependencies(name))

    def _made_of(self, name: str, note: Mapping[str, Any], what: str) -> Iterator[str]:
        for up, fence, sha in note["inputs"]:
            if (fence, sha) not in (self.accepted.get(up), self.removed.get(up)):
                yield f"{name}: {what} was made from {up}#{fence}, which is not what was accepted of {up}"
