"""`StepReader`: makes `RecordedStep`s of a run's record, with the text that their reader may see."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import cached_property
from typing import Any

from hexdag_lab.core.base.errors import HexdagError, SchemaError
from hexdag_lab.core.base.wording import size
from hexdag_lab.core.machine.model_calls.ledger import CallEntry
from hexdag_lab.core.machine.queues.table import graph_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.steps.passes import pass_id_of
from hexdag_lab.core.machine.steps.record import StepEntry, actions_that_ran
from hexdag_lab.core.runs.model_calls import CallReceipt, CallSource
from hexdag_lab.core.runs.question import Question
from hexdag_lab.core.runs.run import NodeRecord
from hexdag_lab.core.runs.steps import StepOutcome
from hexdag_lab.core.runs.value import DATA_CODECS
from hexdag_lab.serialization.shown_fields import read_fields

from .call_list import CallList, ModelCall, WhyHidden
from .case_passes import CasePasses, was_stage
from .item_cells import plain_data, shown_text
from .item_list import ReadBatch
from .latest_passes import LatestPasses, PassEntry, entries_in
from .step_list import RecordedStep

MAX_CALLS_AHEAD = 20  #: that are searched for the result of an unmarked tool, which may call a model itself
NO_TEXT = "the lab has Models(text=False)"


class StepReader:
    """Reads the steps of one state. Keep it to read those of many items.

    Args:
        previews: Whether a large or pickled result is given as the beginning of its text, as screens need it.
        known: May return an equal call whose text was read before.
    """

    def __init__(
        self,
        state: RunState,
        read: ReadBatch,
        why_hidden: WhyHidden,
        *,
        previews: bool = False,
        known: Callable[[ModelCall], ModelCall] = lambda call: call,
    ) -> None:
        self._known = known
        self._state, self._read, self._why_hidden, self._previews = state, read, why_hidden, previews
        self._calls = CallList(read=read, why_hidden=why_hidden)
        self._passes: dict[str, LatestPasses] = {}

    def passes(self, node: str) -> LatestPasses:
        if node not in self._passes:
            rec = self._state.nodes.get(node) or self._state.gone.get(node) or NodeRecord()
            kind = CasePasses if was_stage(self._state, node) else LatestPasses
            self._passes[node] = kind(self._state, node, rec, self._read)
        return self._passes[node]

    def steps(self, node: str, item: Any = None) -> list[RecordedStep]:
        """Return the steps of an item; without one, those of the node and of all its items."""
        passes, spec = self.passes(node), self._state.dag.nodes.get(node)
        keys: list[str | None] = [None]
        if spec is None or spec.each is not None or isinstance(passes, CasePasses):
            keys = [None, *passes.keys()] if item is None else [passes.key_of(item)]
        elif item is not None:
            raise SchemaError(f"{node} has no items, because it has no each=; leave out the item")
        found = ((key, step) for key in keys for step in self.of_pass(passes.entries(key)))
        return [replace(step, item=passes.item_of(key, step.item)) for key, step in found]

    def actions(self, ids: Sequence[str] | None = None) -> list[RecordedStep]:
        """Return the actions that have started, in all passes, in their order. `ids` chooses among the steps."""
        by_id = self._state.steps.entries
        chosen = by_id.values() if ids is None else [by_id[id_] for id_ in dict.fromkeys(ids) if id_ in by_id]
        found = []
        for entry in actions_that_ran(chosen):
            step = self._tool(entry)
            passes = self.passes(entry.node)
            found.append(replace(step, item=passes.item_of(passes.key_of_scope(entry.intent.place.root), step.item)))
        return found

    def of_pass(self, entries: Sequence[PassEntry]) -> Iterator[RecordedStep]:
        """Yield the steps of a pass, with the unmarked tools, and with the steps inside tools."""
        steps = [self._step(entry) for entry in entries]
        for index, (entry, step) in enumerate(zip(entries, steps, strict=True)):
            yield step
            if isinstance(entry, StepEntry) and step.kind == "tool":
                yield from self._inside(entry)
            elif isinstance(entry, CallEntry) and not entry.source.agent:  # an agent's tool is the form of its answer
                yield from self._unmarked(entry, step, steps[index + 1 :])

    def _step(self, entry: PassEntry) -> RecordedStep:
        """Converts any entry of a pass to a `RecordedStep`: a model call, a question, a message or a tool call."""
        if isinstance(entry, CallEntry):
            return _model_step(self._known(self._calls.call_of(entry)))
        if isinstance(entry, Question):
            return _question_step(entry, self._why_no_text(entry.node, self._state.version, is_private=False))
        if entry.intent.kind == "receive":
            return self._receive(entry)
        if entry.intent.kind != "question":
            return self._tool(entry)
        why = self._why_no_text(entry.node, entry.version, is_private=entry.intent.is_private)
        step = _question_step(self._state.questions[entry.request], why)
        state = "dropped" if entry.state == "dropped" else step.state
        step = replace(step, speaker=entry.intent.speaker)
        return replace(step, id=entry.id, item=entry.intent.place.item, replayed=entry.is_replay, state=state)

    def _receive(self, entry: StepEntry) -> RecordedStep:
        """The `RecordedStep` of a `ctx.receive`. Its message is a case's value, so as private as the first stage."""
        intent = entry.intent
        first_stage = graph_of(self._state, entry.version).stages[0]
        why = self._why_no_text(entry.node, entry.version, is_private=intent.is_private)
        why = why or self._why_no_text(first_stage, entry.version, is_private=False)
        step = RecordedStep(
            node=entry.node,
            item=intent.place.item,
            kind="receive",
            name=intent.name,
            arguments={} if intent.seconds is None else {"seconds": intent.seconds},
            replayed=entry.is_replay,
            seconds=0.0 if entry.outcome is None or entry.is_replay else entry.outcome.seconds,
            id=entry.id,
            why_no_text=why if intent.message else "",
            message=intent.message,
            speaker=intent.speaker,
        )
        step = replace(step, began=entry.at - step.seconds, ended=entry.at, waited=step.seconds)
        if why or not intent.message or entry.outcome is None or entry.outcome.value is None:
            return step
        if not self._previews:
            return self._with_result(step, entry.outcome)
        kept = entry.outcome.value
        if (fields := read_fields(kept)) is not None:
            return replace(step, result=shown_text(fields.data))
        if kept.inline is None or kept.codec not in DATA_CODECS:
            return replace(step, result=f"<a value of {size(kept.size)}>")
        return replace(step, result=shown_text(self._read(kept)))

    def _why_no_text(self, node: str, version: int, *, is_private: bool) -> str:
        """Why a step's text is hidden, by the rules for a model call in its place; empty if it is shown."""
        call = CallEntry(0, 0.0, version, CallSource(node), CallReceipt("", "", is_private=is_private))
        return self._why_hidden(call) or ("" if self._state.ledger.models.text else NO_TEXT)

    def _tool(self, entry: StepEntry) -> RecordedStep:
        """The `RecordedStep` of a tool call, without its arguments and result if the reader may not see them."""
        intent, outcome = entry.intent, entry.outcome
        why = self._why_no_text(entry.node, entry.version, is_private=intent.is_private)
        why = why or ("" if entry.arguments else "its text was not stored")
        step = RecordedStep(
            node=entry.node,
            item=intent.place.item,
            kind="tool",
            name=intent.name,
            arguments={} if why else json.loads(entry.arguments),
            proposed_arguments=None
            if why or intent.arguments in ("", entry.arguments)
            else json.loads(intent.arguments),
            corrected_by="" if intent.correction is None else intent.correction.by,
            injected={} if why else json.loads(intent.injected or "{}"),
            changing=() if why else intent.changing_fields,
            replayed=entry.is_replay,
            seconds=0.0 if outcome is None or entry.is_replay else outcome.seconds,
            approved_by=entry.approved_by,
            state=entry.state,
            is_action=intent.kind in ("action", "planned"),
            is_planned=intent.kind == "planned",
            is_refused=intent.kind == "refused",
            is_sent=intent.kind == "sent",
            needs_vote=intent.needs_vote,
            id=entry.id,
            request=entry.request,
            speaker=intent.speaker,
            repeat_warning=self._repeat_warning(entry),
            why_no_text=why,
        )
        step = self._with_times(step, entry)
        if outcome is None:
            return step
        if outcome.state != "done" or step.is_sent:
            return replace(step, error=outcome.fault if why else outcome.error)
        return step if why else self._with_result(step, outcome)

    def _repeat_warning(self, entry: StepEntry) -> str:
        request = self._state.proposals.get(entry.request)
        if request is None or request.call is None or request.call.repeat is None:
            return ""
        return f"{request.call.repeat.warning}."

    def _with_times(self, step: RecordedStep, entry: StepEntry) -> RecordedStep:
        """A call that needs a vote begins with its request."""
        request = None if entry.is_replay else self._state.proposals.get(entry.request)
        began = entry.at if request is None else min(request.at, entry.at)
        if entry.state == "waiting":
            return replace(step, began=began)
        ended = None if entry.state == "running" else entry.at + step.seconds
        return replace(step, began=began, ended=ended, waited=entry.at - began)

    def _with_result(self, step: RecordedStep, outcome: StepOutcome) -> RecordedStep:
        """Returns `step` with its stored result or a preview of it, or with the reason why it has none."""
        kept = outcome.value
        if kept is None:
            return replace(step, why_no_text=f"its result was not stored: {outcome.error}".removesuffix(": "))
        if self._previews and (fields := read_fields(kept)) is not None:
            return replace(step, result=plain_data(fields.data))
        if self._previews and (kept.inline is None or kept.codec not in DATA_CODECS):
            return replace(step, result=outcome.preview)
        try:
            return replace(step, result=self._read(kept))
        except (HexdagError, OSError) as error:
            return replace(step, why_no_text=f"its result cannot be read: {error}")

    def _inside(self, entry: StepEntry) -> Iterator[RecordedStep]:
        """Yields the steps that ran inside a tool call, one level deeper."""
        record = self._state.steps
        scope = record.scope(entry.node, f"{entry.intent.place.scope}/{entry.call or entry.key}")
        origin = record.entries.get(entry.origin, entry)
        place = origin.intent.place
        ran_in = pass_id_of(self._state, origin.node, place) if place.stage else origin.pass_id  # before any take-over
        if scope.pass_id < ran_in:  # those of an earlier, equal call
            return
        for step in self.of_pass(entries_in(self._state, scope)):
            inner = replace(step, depth=step.depth + 1)
            yield replace(inner, replayed=True, seconds=0.0, cost=0.0) if entry.is_replay else inner

    @cached_property
    def _marked(self) -> set[tuple[str, str]]:
        record = self._state.steps
        announced = {
            (node, name) for node, own in record.nodes.items() for name in own.marked
        }  # also by archived cases
        return announced | {(entry.node, entry.intent.name) for entry in record.entries.values()}

    def _unmarked(self, entry: CallEntry, step: RecordedStep, later: Sequence[RecordedStep]) -> Iterator[RecordedStep]:
        """Yields steps for the tools without `@hx.tool` that a model asked for, with results from its later prompts."""
        call = step.call
        assert call is not None
        asked = call.tool_calls or [{"name": name, "arguments": {}} for name in entry.receipt.tools]
        renamed = list(_renamed_tools(later, {tool["name"] for tool in asked}))
        for index, tool in enumerate(asked):
            arguments = tool["arguments"] if isinstance(tool["arguments"], dict) else {"input": tool["arguments"]}
            is_renamed = any(
                arguments.items() <= (other.proposed_arguments or other.arguments).items() for other in renamed
            )
            if (step.node, tool["name"]) in self._marked or is_renamed:
                continue
            results = _results_of(call, later)
            yield RecordedStep(
                node=step.node,
                item=step.item,
                kind="tool",
                name=tool["name"],
                arguments=arguments,
                result=results[index] if results else None,
                recorded=False,
                speaker=step.speaker,
                id=f"{call.id}/{index}",
                why_no_text=call.why_no_text,
            )


def _renamed_tools(later: Sequence[RecordedStep], asked: set[str]) -> Iterator[RecordedStep]:
    """Yields the next tool calls that are not named in `asked`. A framework may have renamed them for the model."""
    for step in later:
        if step.kind == "model":
            return
        if step.kind == "tool" and not (step.is_refused or step.is_sent) and step.name not in asked:
            yield step


def _results_of(call: ModelCall, later: Sequence[RecordedStep]) -> list[str]:
    calls = [step.call for step in later if step.call is not None][:MAX_CALLS_AHEAD]
    return next(filter(None, (other.results_for(call) for other in calls)), [])


def _model_step(call: ModelCall) -> RecordedStep:
    return RecordedStep(
        node=call.node or "",
        item=call.item,
        kind="model",
        name=call.model,
        arguments={},
        result=None if call.fault else call.answer,
        error=call.error,
        replayed=call.replayed,
        seconds=call.seconds,
        cost=call.cost,
        call=call,
        state="raised" if call.fault else "done",
        id=call.id,
        speaker=call.speaker or "",
        began=call.at - call.seconds,
        ended=call.at,
        why_no_text=call.why_no_text,
    )


def _question_step(question: Question, why_no_text: str) -> RecordedStep:
    ask = question.ask
    waited = (question.answered_at or question.at) - question.at
    step = RecordedStep(
        node=question.node,
        item=ask.item,
        kind="question",
        name=question.id,
        arguments={},
        seconds=waited,
        began=question.at,
        ended=question.answered_at if question.by else None,
        waited=waited,
        approved_by=(question.by,) if question.by else (),
        state="done" if question.by else "waiting",
        id=question.id,
        request=question.id,
        why_no_text=why_no_text,
    )
    if why_no_text:
        return step
    step = replace(step, name=ask.text, arguments={"text": ask.text, "options": list(ask.options)})
    if not question.by:
        return step
    return replace(step, result=ask.default if question.value is None else json.loads(question.value))
