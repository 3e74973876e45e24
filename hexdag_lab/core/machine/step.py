"""One decision in the making: the state as it becomes, and the events and effects so far."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import Any

from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.structure.levels import reached
from hexdag_lab.core.runs.run import NodeRecord
from hexdag_lab.core.runs.value import ValueRef

from . import effects as ef
from . import events as ev
from .evolve import evolve
from .state import RunState

LATE = 1.0  #: seconds of delay or clock difference after which an event also records when it happened

Sign = Callable[[ValueRef], ValueRef]
"""Signs a value with the lab's key, which the core does not have. It is a pure function."""

TakesParams = Callable[[str, NodeSpec], bool]
"""Says whether an operation accepts a node's parameters. That needs the catalog, which the core does not have."""


def unsigned(value: ValueRef) -> ValueRef:
    return value


def without_catalog(operation: str, spec: NodeSpec) -> bool:
    return False


class Step:
    """A scratch pad for `decide`: `emit` records an event and evolves the state, `act` adds an effect."""

    def __init__(
        self,
        state: RunState,
        at: float,
        earliest: float = 0.0,
        sign: Sign = unsigned,
        takes_params: TakesParams = without_catalog,
    ) -> None:
        """Begin the step that handles a message with the timestamp `at`.

        No event gets a time before `earliest`, which keeps the run's time going after the clock was set back. `sign`
        and `takes_params` stand in for the lab's key and its catalog, which the pure core does not have.
        """
        self.state = state
        #: the time of the step's events. The times in a journal never go back, even if a message's clock does
        self.at = max(at, state.at, earliest)
        self.happened = at if self.at - at >= LATE else None  #: the message's own time, if the message came late
        self.sign = sign
        self.takes_params = takes_params
        self.events: list[ev.AnyEvent] = []
        self.effects: list[ef.Effect] = []
        self.exceeds_budget = False  #: set when the budget cannot pay for the next node

    def emit(self, kind: Callable[..., ev.AnyEvent], **fields: Any) -> None:
        event = kind(seq=self.state.seq + 1, at=self.at, happened=self.happened, **fields)
        self.state = evolve(self.state, event)
        self.events.append(event)

    def act(self, effect: ef.Effect) -> None:
        self.effects.append(effect)

    def reply(self, value: Any) -> None:
        self.effects.append(ef.Reply(value))

    def record(self, node: str) -> NodeRecord | None:
        return self.state.nodes.get(node)

    def current(self, report: Any) -> NodeRecord | None:
        """The record that a report is about, or None if the report is stale, or comes after the attempt's result."""
        rec = self.record(report.node)
        if rec is None or not rec.submitted or rec.fence != report.fence:
            return None
        return None if self.state.resting or report.node in self.state.held else rec

    def submitted_below(self, names: Iterable[str]) -> tuple[str, ...]:
        """Everything downstream of some nodes that was submitted on the strength of them, wave by wave."""
        dag, nodes = self.state.dag, self.state.nodes
        start = [name for name in names if name in dag]
        below = reached(start, lambda name: (down for down in dag.dependents(name) if nodes[down].submitted))
        return tuple(sorted(below, key=lambda name: (dag.level(name), name)))

    def recall(self, names: Iterable[str]) -> None:
        """Take submitted attempts back from the pool (the state is changed by the event that follows)."""
        attempts = tuple((n, fence) for n in names if (rec := self.state.nodes[n]).submitted for fence in rec.fences)
        if attempts:
            self.act(ef.Recall(attempts))

    def hold(self) -> None:
        """Stop submitted attempts from starting, or from starting again. Each is taken back when the pool confirms
        it."""
        given = sorted(n for n, rec in self.state.nodes.items() if rec.submitted and n not in self.state.held)
        attempts = tuple((n, fence) for n in given for fence in self.state.nodes[n].fences)
        if attempts:
            self.act(ef.Hold(attempts))

    def take_back_below(self, node: str, why: str) -> None:
        """Take back submissions that relied on an attempt without a result."""
        self._take_back(self.submitted_below([node]), why)

    def take_back(self, nodes: Sequence[str], why: str) -> None:
        """Take back some submissions, and those that rely on them."""
        self._take_back(sorted({*nodes, *self.submitted_below(nodes)}), why)

    def take_back_chained(self, node: str, why: str) -> None:
        """Take back submissions that wait in the pool for the result of a node, directly or through other nodes.
        Submissions that got that result from the journal continue."""
        dag, nodes = self.state.dag, self.state.nodes

        def chained_to(name: str) -> list[str]:
            passes_on = name == node or not nodes[name].submitted
            return [down for down in dag.dependents(name) if passes_on and nodes[down].chained]

        chained = [name for name in reached([node], chained_to) if nodes[name].submitted]
        self._take_back(sorted({*chained, *self.submitted_below(chained)}, key=lambda n: (dag.level(n), n)), why)

    def _take_back(self, names: Sequence[str], why: str) -> None:
        if names:
            self.recall(names)
            self.emit(ev.AttemptsWithdrawn, nodes=tuple(names), why=why)
