"""`FinishedCase`: one run of a case, real or dry, as ratings and tests see it."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple

from hexdag_lab.core.machine.queues.archive import WholeCase
from hexdag_lab.core.machine.steps.record import StepEntry, receives_in
from hexdag_lab.core.runs.action_diff import ActionCall, is_same_but_for_prose
from hexdag_lab.core.runs.cases import StageResult
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.pickling.ship import facts_in
from hexdag_lab.worker.steps.arguments import describe, digest_of

ReadValue = Callable[[ValueRef], Any]


class CaseCall(NamedTuple):
    """A call of a marked tool by the stage `node`. Its fields are those of `RecordedStep`.

    `result` is a stored value, until a test gets the call. `digest` and `is_whole` are as in `ActionCall`.
    `inner` has the actions that the tool itself has called; None if a dry run cannot know them.
    """

    node: str
    name: str
    arguments: dict[str, Any]
    is_action: bool = True
    result: Any = None
    error: str | None = None
    digest: str = ""
    is_whole: bool = True
    inner: tuple[CaseCall, ...] | None = ()

    def for_diff(self) -> ActionCall:
        return ActionCall(self.name, self.arguments, self.digest or digest_of(self.name, self.arguments), self.is_whole)


class FinishedCase(NamedTuple):
    """It has only stored values, so it can travel to a worker.

    Attributes:
        source: The name under which tests get its `value`.
        calls: Its actions and lookups, in order.
        tools: The marked tools of its version, as far as they are known.
        messages: Those that it has received.
    """

    key: str
    source: str
    value: ValueRef | None
    results: Mapping[str, StageResult]
    calls: tuple[CaseCall, ...] = ()
    tools: frozenset[str] = frozenset()
    messages: tuple[ValueRef, ...] = ()

    @classmethod
    def of(cls, case: WholeCase, source: str, tools: frozenset[str] = frozenset()) -> FinishedCase:
        row = case.row
        return cls(row.key, source, row.value, row.results, calls_in(case.steps), tools, messages_in(case.steps))

    @property
    def actions(self) -> list[CaseCall]:
        return [call for call in self.calls if call.is_action]

    @property
    def all_calls(self) -> list[CaseCall]:
        return _flatten(self.calls)

    @property
    def why_incomplete(self) -> str:
        unknown = (call.name for call in self.calls if call.inner is None)
        return next((f"a dry run cannot see the actions inside a new call of {name}" for name in unknown), "")

    def with_inner_actions(self, recorded: FinishedCase) -> FinishedCase:
        """A dry run enters no action, so only the recording tells what happens inside one."""
        calls = (call._replace(inner=call.inner or _recorded_inner(call, recorded)) for call in self.calls)
        return self._replace(calls=tuple(calls))

    @property
    def known_tools(self) -> frozenset[str]:
        return self.tools.union(call.name for call in self.all_calls)

    def result_data(self, stage: str, read: ReadValue) -> Any:
        """Return a result as JSON data, in which dataclasses and models are dicts; None if there is none."""
        kept = self.results[stage].value
        return None if kept is None else describe(read(kept), is_strict=False)


def _recorded_inner(call: CaseCall, recorded: FinishedCase) -> tuple[CaseCall, ...] | None:
    of_tool = [past for past in recorded.calls if past.name == call.name]
    for past in of_tool:
        if past.digest == call.digest and is_same_but_for_prose(past.arguments, call.arguments):
            return past.inner
    return None if any(past.inner for past in of_tool) else ()


def calls_in(steps: Iterable[StepEntry], scope: str = "") -> tuple[CaseCall, ...]:
    """Return the calls that ran or were planned, once each: those of the stages, or those in the scope of a tool."""
    taken = list(filter(_is_tool_call, steps))
    own = {step.origin: step for step in taken if step.intent.place.scope == (scope or step.intent.place.root)}
    calls: list[CaseCall] = []
    for step in own.values():
        intent, outcome = step.intent, step.outcome
        inside = calls_in(taken, f"{intent.place.scope}/{step.call or intent.key}")
        call = CaseCall(
            step.node,
            intent.name,
            json.loads(step.arguments or "{}"),
            is_action=intent.kind != "read_only",
            result=outcome.value if outcome and step.state == "done" else None,
            error=outcome.error if outcome and step.state != "done" else None,
            is_whole=bool(step.arguments) and not intent.is_cut,
            inner=tuple(action for action in _flatten(inside) if action.is_action),
        )
        if not call.is_whole:  # otherwise the arguments identify it, also if an approver has corrected them
            call = call._replace(digest=intent.digest)
        calls = [tried for tried in calls if tried.error is None or tried.for_diff() != call.for_diff()]
        calls.append(call)
    return tuple(calls)


def messages_in(steps: Iterable[StepEntry]) -> tuple[ValueRef, ...]:
    outcomes = (step.outcome for step in receives_in(steps) if step.intent.message)
    return tuple(outcome.value for outcome in outcomes if outcome is not None and outcome.value is not None)


def _is_tool_call(step: StepEntry) -> bool:
    is_tool = step.intent.kind in ("action", "planned", "read_only")
    return is_tool and step.state not in ("waiting", "rejected", "dropped")


def _flatten(calls: Iterable[CaseCall]) -> list[CaseCall]:
    return [each for call in calls for each in (call, *(call.inner or ()))]


def tools_in(codes: Iterable[bytes]) -> frozenset[str]:
    """Return the marked tools that the packed code of some stages reaches, without loading it."""
    return frozenset(fact.shown for code in codes for fact in facts_in(code) if fact.kind == "tool")
