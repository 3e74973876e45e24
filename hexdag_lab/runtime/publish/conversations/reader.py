"""`ConversationReader`: follows the conversation of one node or item, in the run or in a trial."""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import cache, partial
from typing import Any, TypeGuard

from hexdag_lab.core.base.errors import HexdagError, SchemaError
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.machine.answers import computes
from hexdag_lab.core.machine.explain import dry_runs
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.steps.record import StepEntry
from hexdag_lab.core.runs.computation import PRESENT_CODE, TRY_NAMES
from hexdag_lab.core.runs.run import NodeRecord, NodeState
from hexdag_lab.core.runs.value import DATA_CODECS, ValueRef
from hexdag_lab.model_calls.formats.format import ModelAnswer
from hexdag_lab.runtime.publish.call_list import ModelCall
from hexdag_lab.runtime.publish.case_passes import was_stage
from hexdag_lab.runtime.publish.item_cells import plain_data, shown_text
from hexdag_lab.runtime.publish.item_list import ItemReader, ReadBatch
from hexdag_lab.runtime.publish.latest_passes import PassEntry
from hexdag_lab.runtime.publish.replay_notes import end_in_scope
from hexdag_lab.runtime.publish.run_view import RunView, case_view, preview_in, step_reader, why_no_text
from hexdag_lab.runtime.publish.step_list import RecordedStep, describe_receive
from hexdag_lab.runtime.publish.step_reader import StepReader
from hexdag_lab.runtime.publish.trial_reader import TrialReader
from hexdag_lab.serialization.shown_fields import read_fields

from .call_content import CallContent, ContentReader
from .conversation import ConversationTurn, RecordedConversation
from .lab_prompts import with_lab_prompts
from .rewinds import edited_step
from .transcript import Transcript
from .tries import as_try, without_replay_marks

MAX_RESULT = 2_000_000  #: bytes of a tool's result that are read
NO_CONTENT = CallContent(ModelAnswer())
DRY_RUN = "No action has run in this trial. Their results come from dry_run=."


class ConversationReader:
    """Keep it while a conversation grows: it reads each call once, and keeps each message once.

    Attributes:
        steps: Those of the latest reading. `state` is the run that it has read, or the trial as a run.
        values: The whole results of its tools by step id, if they are plain data; of other objects, their fields.
    """

    state: RunState

    def __init__(self, node: str, *, trial: str = "") -> None:
        self._node, self._trial = node, trial
        self._items = ItemReader()
        self._calls: dict[ModelCall, tuple[ModelCall, CallContent]] = {}
        self._contents = ContentReader()
        self._mask = cache(masked_words)  # a screen reads all turns again after each new one
        self._transcript = Transcript()
        self._read_steps: list[tuple[object, ...]] = []
        self.steps: list[RecordedStep] = []
        self.values: dict[str, Any] = {}
        self._objects = set[str]()

    def items(self, view: RunView) -> ItemReader:
        """Return the node's items as they are now."""
        if not self._trial:
            view.node(self._node)
        self.state = TrialReader(view, self._trial, view._read).state if self._trial else view.state
        self._items.update(self._record, _batches_of(view))
        return self._items

    @property
    def _record(self) -> NodeRecord:
        return self.state.nodes.get(self._node) or self.state.gone[self._node]

    def read(self, view: RunView, item: Any = None) -> RecordedConversation:
        """Raises `UnknownNode`, or `SchemaError` if there is no such item."""
        case = None
        if was_stage(view.state, self._node) and not self._trial:
            if item is None:
                raise SchemaError(f"each case has its own conversation in {self._node}; give its key as the item")
            case = view.cases.find(item)
            view = case_view(case)
        node, items = self._node, self.items(view)
        steps = StepReader(self.state, _batches_of(view), partial(why_no_text, view), previews=True, known=self._known)
        passes = steps.passes(node)
        passes.rows = items
        if case is None:
            self._check(item)
        key = None if item is None else passes.key_of(item)
        entries = passes.entries(key)
        self.steps = list(steps.of_pass(entries))
        self._transcribe(view)
        turns = with_lab_prompts(self.state, node, self._with_tries(self._transcript.turns, entries), self.values)
        if end := end_in_scope(view, passes.scope(key)):
            call, why = end
            warning = why[0].upper() + why[1:]
            turns = [replace(turn, warning=warning) if turn.step_id == call.receipt.id else turn for turn in turns]
        if self._trial and (edited := edited_step(self.state.trial_records[self._trial])):
            turns = [replace(turn, notes=["edited"]) if turn.step_id == edited else turn for turn in turns]
        if not self._trial and self.state.trial_records:
            from .checks import check_turns  # few runs have a reviewer that runs code

            turns = [*turns, *check_turns(self.state, node)]
        if case is None:
            title = node if key is None else f"Item {key} of {node}"
            result, error = self._outcome(view, key, passes.positions)
        else:
            title = f"Case {key} in {node}"
            result = case.result_texts.get(node, "")
            error = (case.error or "") if case.stage == node else ""
        return RecordedConversation(
            title=dry_runs.marked(title, self.state.dry_run),
            turns=[_without_keys(turn, self._mask) for turn in turns],
            totals=self._transcript.totals,
            notes=self._notes(),
            result=result,
            error=error,
        )

    def _check(self, item: Any) -> None:
        spec = self.state.dag.nodes.get(self._node)
        if spec is not None and spec.each is None and item is not None:
            raise SchemaError(f"{self._node} has no items, because it has no each=; leave out the item")
        if spec is not None and spec.each is not None and item is None:
            raise SchemaError(f"each item of {self._node} has its own conversation; choose an item")

    def _known(self, call: ModelCall) -> ModelCall:
        if call.is_withheld:
            return call
        if call not in self._calls:
            light, texts = call.split_off_texts()
            if texts is None:  # the store may be back next time
                return call
            self._calls[light] = light, self._contents.read(texts)
        return self._calls[call][0]

    def _transcribe(self, view: RunView) -> None:
        """Rebuilds the transcript from the steps, if they have changed since the last time."""
        read_steps: list[tuple[object, ...]] = [(one.id, one.state, one.why_no_text, one.cost) for one in self.steps]
        if read_steps == self._read_steps:
            return
        transcript = Transcript()
        for index, step in enumerate(self.steps):
            if step.call is not None:
                content = NO_CONTENT if step.why_no_text else self._calls[step.call][1]
                transcript.add_call(index, step, self.state.ledger.entries[step.id].receipt, content)
            elif step.kind == "question":
                transcript.add_question(index, step, None if step.result is None else result_text(step.result))
            elif step.kind == "receive":
                outcome = describe_receive(self.state.steps.entries[step.id])
                is_read = bool(step.message) and self._has_value(view, step)
                message = shown_text(self.values[step.id]) if is_read else step.result
                transcript.add_receive(index, step, outcome, message)
            else:
                self._add_tool(view, transcript, index, step)
        self._transcript, self._read_steps = transcript, read_steps

    def _add_tool(self, view: RunView, transcript: Transcript, index: int, step: RecordedStep) -> None:
        if self._has_value(view, step):
            transcript.add_tool(index, step, result_text(self.values[step.id]))
        else:
            transcript.add_tool(index, step, step.result, is_preview=step.result is not None)

    def read_tools(self, view: RunView, *, last: int = 0) -> list[ConversationTurn]:
        """Return only the node's own calls of tools, or the `last` few. It is quick, since it reads no prompt."""
        self.state = view.state
        steps = step_reader(view)
        entries = [entry for entry in steps.passes(self._node).entries(None) if _is_tool(entry)]
        transcript = Transcript()
        for index, step in enumerate(steps.of_pass(entries[-last:])):
            if not step.depth:
                self._add_tool(view, transcript, index, step)
        turns = self._with_tries(transcript.turns, entries)
        return [_without_keys(turn, self._mask) for turn in turns if turn.step_id]

    def _with_tries(self, turns: list[ConversationTurn], entries: Sequence[PassEntry]) -> list[ConversationTurn]:
        spec = self.state.dag.nodes.get(self._node)
        if spec is None or not computes(self.state, spec):
            return turns
        if not self._trial:
            turns = list(map(without_replay_marks, turns))
        tools = list(filter(_is_tool, entries))
        tries = (entry.id for entry in tools if entry.intent.name in TRY_NAMES)
        numbers = {id_: number for number, id_ in enumerate(tries, 1)}
        numbers |= {entry.id: 0 for entry in tools if entry.intent.name == PRESENT_CODE}
        return [
            as_try(turn, numbers[turn.step_id], self.values.get(turn.step_id)) if turn.step_id in numbers else turn
            for turn in turns
        ]

    def has_plain_result(self, step: RecordedStep) -> bool:
        """Whether a tool's result is plain data. The fields of an object are only shown, and cannot stand in for it."""
        return step.id in self.values and step.id not in self._objects

    def _has_value(self, view: RunView, step: RecordedStep) -> bool:
        """Read the result of a tool. Of a pickle, which would run code, only the stored fields are read."""
        entry = self.state.steps.entries.get(step.id)
        kept: ValueRef | None = entry.outcome.value if entry and entry.outcome else None
        if kept is None or step.why_no_text or step.state != "done":
            return False
        if step.id not in self.values and (fields := read_fields(kept)) is not None:
            self.values[step.id] = plain_data(fields.data)
            self._objects.add(step.id)
        if step.id not in self.values and kept.codec in DATA_CODECS and kept.size <= MAX_RESULT:
            try:
                self.values[step.id] = _batches_of(view)(kept)
            except HexdagError, OSError:
                return False
        return step.id in self.values

    def _notes(self) -> tuple[str, ...]:
        """The remarks to show with the conversation: hidden text, a dry run or a reused result."""
        # The reason why a text cannot be read names its blob, so one of each kind is enough.
        reasons = {step.why_no_text.partition(":")[0]: step.why_no_text for step in self.steps if step.why_no_text}
        notes = [f"Some text is not shown: {why}" for why in reasons.values()]
        if self.state.dry_run:
            notes.append(dry_runs.DRY_RUN)
        elif self._trial and self.state.trials[self._trial].nodes[self._node].used_dry_run:
            notes.append(DRY_RUN)
        if not self.steps and self._record.reuse.origin:
            notes.append(f"Its result was reused from {self._record.reuse.origin}.")
        return tuple(notes)

    def _outcome(self, view: RunView, key: str | None, positions: dict[str, int]) -> tuple[str, str]:
        """The result and the error of the node, or of its item `key`, as texts; both are empty while it runs."""
        row = None if key is None else self._items.rows.get(positions.get(key, -1))
        if row is not None and row.state != "running":
            return row.result, row.error
        rec = self._record
        if self._trial:
            trial = self.state.trials[self._trial]
            tried = trial.nodes[self._node]
            if trial.over and tried.result is None:
                return "", tried.why
            rec = rec._replace(preview=tried.preview)
        if key is None and rec.state is NodeState.SUCCEEDED:
            return preview_in(view, self._node, rec).text, ""
        return "", str(rec.failure or "") if rec.state is NodeState.FAILED else ""


def _is_tool(entry: PassEntry) -> TypeGuard[StepEntry]:
    return isinstance(entry, StepEntry) and entry.intent.kind not in ("question", "receive")


def _without_keys(turn: ConversationTurn, mask: Callable[[str], str]) -> ConversationTurn:
    """A prompt has the real keys of its task, notes and goal, and a model may repeat them."""
    texts = {name: getattr(turn, name) for name in ("text", "thinking", "told", "result", "error")}
    masks: dict[str, Any] = {name: mask(text) for name, text in texts.items() if text and mask(text) != text}
    return replace(turn, **masks) if masks else turn


def _batches_of(view: RunView) -> ReadBatch:
    return partial(view._read, "a step", 0)


def result_text(value: Any) -> str:
    """Return text as it is, and other data as JSON; or as Python, if JSON would change it."""
    if isinstance(value, str):
        return value
    try:
        text = json.dumps(value, ensure_ascii=False)
    except TypeError, ValueError:
        return repr(value)
    return text if json.loads(text) == value else repr(value)
