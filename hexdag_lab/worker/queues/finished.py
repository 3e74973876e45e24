"""`FinishedCase`: one run of a case, real or dry, as ratings and tests see it."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from ...core.machine.queues.archive import WholeCase
from ...core.machine.steps.record import StepEntry
from ...core.runs.action_diff import ActionCall
from ...core.runs.cases import StageResult
from ...core.runs.value import Kept
from ...pickling.ship import facts_in
from ..steps.arguments import describe, digest_of

ReadValue = Callable[[Kept], Any]


class CaseCall(NamedTuple):
    """A call of a marked tool by the stage `node`. Its fields are those of `RecordedStep`.

    `result` is a stored value, until a test gets the call. `digest` and `is_whole` are as in `ActionCall`.
    """

    node: str
    name: str
    arguments: dict[str, Any]
    is_action: bool = True
    result: Any = None
    error: str | None = None
    digest: str = ""
    is_whole: bool = True

    def for_diff(self) -> ActionCall:
        return ActionCall(self.name, self.arguments, self.digest or digest_of(self.name, self.arguments), self.is_whole)


class FinishedCase(NamedTuple):
    """It has only stored values, so it can travel to a worker.

    Attributes:
        source: The name under which tests get its `value`.
        calls: Its actions and lookups, in order.
        tools: The marked tools of its version, as far as they are known.
    """

    key: str
    source: str
    value: Kept | None
    results: Mapping[str, StageResult]
    calls: tuple[CaseCall, ...] = ()
    tools: frozenset[str] = frozenset()

    @classmethod
    def of(cls, case: WholeCase, source: str, tools: frozenset[str] = frozenset()) -> FinishedCase:
        return cls(case.row.key, source, case.row.value, case.row.results, calls_in(case.steps), tools)

    @property
    def actions(self) -> list[CaseCall]:
        return [call for call in self.calls if call.is_action]

    @property
    def known_tools(self) -> frozenset[str]:
        return self.tools.union(call.name for call in self.calls)

    def result_data(self, stage: str, read: ReadValue) -> Any:
        """Return a result as JSON data, in which dataclasses and models are dicts; None if there is none."""
        kept = self.results[stage].value
        return None if kept is None else describe(read(kept), is_strict=False)


def calls_in(steps: Iterable[StepEntry]) -> tuple[CaseCall, ...]:
    """Return the calls that ran or were planned, once each. A dry run has none inside a tool, so these are left out."""
    calls: list[CaseCall] = []
    for step in {step.origin: step for step in _own_tool_steps(steps)}.values():
        intent, outcome = step.intent, step.outcome
        call = CaseCall(
            step.node,
            intent.name,
            json.loads(step.arguments or "{}"),
            is_action=intent.kind != "read_only",
            result=outcome.value if outcome and step.state == "done" else None,
            error=outcome.error if outcome and step.state != "done" else None,
            is_whole=bool(step.arguments) and not intent.is_cut,
        )
        if not call.is_whole:  # otherwise the arguments identify it, also if an approver has corrected them
            call = call._replace(digest=intent.digest)
        calls = [tried for tried in calls if tried.error is None or tried.for_diff() != call.for_diff()]
        calls.append(call)
    return tuple(calls)


def _own_tool_steps(steps: Iterable[StepEntry]) -> Iterator[StepEntry]:
    for step in steps:
        place = step.intent.place
        is_tool = step.intent.kind in ("action", "planned", "read_only")
        if is_tool and place.scope == place.root and step.state not in ("waiting", "rejected", "dropped"):
            yield step


def tools_in(codes: Iterable[bytes]) -> frozenset[str]:
    """Return the marked tools that the packed code of some stages reaches, without loading it."""
    return frozenset(fact.shown for code in codes for fact in facts_in(code) if fact.kind == "tool")
