"""`Tries`: the tool `run_python`. Each call runs in a clean sandbox, and is a step that replays."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from inspect import Parameter
from typing import Any, NamedTuple, NotRequired, TypedDict

from pydantic_ai import RunContext as ToolContext
from pydantic_ai import Tool
from pydantic_ai.messages import ModelResponse
from pydantic_ai.toolsets import FunctionToolset, ToolsetTool, WrapperToolset

from hexdag_lab.agents.llm.working.tool_results import LabResult
from hexdag_lab.agents.prompts.context import framed_whole
from hexdag_lab.agents.prompts.data_text import cut, pictures_in, value_text
from hexdag_lab.agents.prompts.shown_pictures import ShownPicture
from hexdag_lab.core.base.codec import decode, encode
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.secrets import masked_text, masked_words
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.dag.assumptions import assumptions_in
from hexdag_lab.core.dag.code.proposed_text.answer_function import (
    function_in,
    names_defined_in,
    parameters_in,
    python_name,
    reads_any,
    tries_to_define,
)
from hexdag_lab.core.dag.deciding import options_in_force, source_in_force
from hexdag_lab.core.machine.volatile import moment_of_try
from hexdag_lab.core.runs.computation import PRESENT_CODE, TRY_TOOL, Computation, TryOutput
from hexdag_lab.core.runs.files import NO_FILES, Files
from hexdag_lab.core.runs.run import NodeState, Tried
from hexdag_lab.scores.metrics import numbers_to_json
from hexdag_lab.serialization import stored, values
from hexdag_lab.serialization.original import plain_original
from hexdag_lab.serialization.picture import Picture
from hexdag_lab.serialization.preview import preview_of
from hexdag_lab.worker.context import RunContext
from hexdag_lab.worker.files.watch import with_declared_files
from hexdag_lab.worker.sandbox.answer_inputs import CodeInputs
from hexdag_lab.worker.sandbox.answers import call_answer, keep_blob, stored_output
from hexdag_lab.worker.sandbox.scratch import CodeOutcome, SandboxFault, Scratch
from hexdag_lab.worker.services import WorkerServices
from hexdag_lab.worker.steps.invocation import keyed_by_inputs
from hexdag_lab.worker.steps.tool import tool
lazy from hexdag_lab.worker.sandbox.secret_masks import SecretMasks

from . import prompts
from .assumption_checks import assumption_faults
from .replayed_results import renew_blobs

MAX_PLOTS = 3  #: of one try
MAX_PRINTED = 4000  #: characters of what a try has printed, and of its error
_UNDEFINED = re.compile(r"NameError: name '(\w+)' is not defined")

TryPlace = tuple[int, int]  #: of a try: the number of the model's answer, and of the call in that


class TryRecord(TypedDict):
    """The result of a try's step. It is stored, so it has only plain data."""

    text: str  #: all that the model reads
    pictures: list[Picture]
    source: str | None  #: the function that it has defined; empty if the try has failed, and None if it has none
    outcome: str  #: the end of `text`, which is about the lab's call of that function
    tried: Any  #: the encoded `Tried` of that call; None unless it has worked
    output: TryOutput
    is_mute: NotRequired[bool]  #: that function has returned None, and has drawn nothing
    figures_digest: NotRequired[str]
    lost_files: NotRequired[list[str]]  #: those that the try or that function has written
    read_files: NotRequired[Any]  #: the encoded `Files` that the try has read


class TriedFunction(NamedTuple):
    """A function that a try has defined, and what the lab's call of it has given."""

    source: str
    outcome: str  #: its value or its error, for the model
    pictures: tuple[ShownPicture, ...]
    tried: Tried | None  #: None if it has failed
    figures_digest: str = ""  #: see `CodeAnswer`


class Tries:
    """The tries of one attempt. Each has `inputs` as its variables."""

    def __init__(self, ctx: RunContext, services: WorkerServices, inputs: CodeInputs) -> None:
        assert ctx.task.computation is not None
        self._ctx, self._services = ctx, services
        named = [name for name in ctx.dag.nodes[ctx.node].input_order if name in inputs.values]
        self._name, self._variables = python_name(ctx.node), list(dict.fromkeys([*named, *inputs.values]))
        self.scratch = Scratch(ctx.task, services, inputs.values, inputs.sources)
        self.given = self.scratch.given_files()  #: as they are when the conversation begins
        self._hide_secrets = SecretMasks(self.scratch).hide if any(inputs.sources.values()) else str
        # By place, since the calls of one answer run side by side.
        self._definitions: dict[TryPlace, TriedFunction] = {}
        self._steps: dict[TryPlace, TryRecord] = {}
        self._codes: dict[TryPlace, str] = {}
        self._present_code = ""
        self._keep = partial(keep_blob, ctx, services)
        self._computation = ctx.task.computation
        self.matter = _matter_of(ctx.task.computation, self.given.files)
        self._is_sandboxed = ctx.task.computation.sandbox is not None
        self._has_fault = False
        self._new_results: list[Tried] = []  # those that this attempt has stored

    @property
    def toolset(self) -> _RecordingToolset:
        """The model's tool. It is not kept here, because that cycle would hold the inputs in memory."""

        def run_python(code: str) -> Any:  # pydantic-ai would warn that a `TryRecord` has no schema
            return self._take_step(TRY_TOOL, self._run, code)

        return _RecordingToolset(FunctionToolset([Tool(run_python, description=prompts.TOOL)]), self)

    @property
    def first_line(self) -> str:
        return f"def {self._name}({', '.join(self._variables)}):"

    @property
    def definitions(self) -> list[TriedFunction]:
        """Those of all tries so far, the latest last."""
        return [self._definitions[place] for place in sorted(self._definitions)]

    @property
    def read_files(self) -> Files:
        """The files that the tries have read, each as it was at first. Words without code rest on them all."""
        steps = (self._steps[place] for place in sorted(self._steps, reverse=True))
        reads: list[Files] = [decode(step["read_files"]) for step in steps if "read_files" in step]
        if self.given.paths:  # the model has read their description, also if it has made no try
            reads.append(self.given.files)
        stamps = {(stamp.path, stamp.kind): stamp for files in reads for stamp in files.stamps}
        filtered_tables = tuple(sorted({table for files in reads for table in files.filtered_tables}))
        first = next((files for files in reads if files.folder), NO_FILES)
        return replace(first, stamps=tuple(stamps[key] for key in sorted(stamps)), filtered_tables=filtered_tables)

    def call_present_code(self, source: str) -> TriedFunction:
        """Run the code that the node has already. This is a step too."""
        self._present_code = self._in_force(source)
        return _definition_of(self._take_step(PRESENT_CODE, self._call, source))

    def without_code(self, value: Any) -> TriedFunction:
        """Store the value of an answer in words alone, which then stands in for a function."""
        files = self.read_files
        if self._computation.has_server:  # no code can renew these words, so they say how old they are
            files = replace(files, ran_at=self._computation.asked_at)
        outcome = CodeOutcome(printed="", plots=(), value=value, error="", trace="", seconds=0.0, files=files)
        return TriedFunction(source="", outcome="", pictures=(), tried=self._stored(outcome))

    def result_to_propose(self, definition: TriedFunction) -> Tried:
        """Return a function's result. The function runs again if its try was replayed, and the result is gone."""
        assert definition.tried is not None
        if definition.tried in self._new_results or renew_blobs(definition.tried, self._services.fetch, self._keep):
            return definition.tried
        step = self._call(definition.source)
        if (tried := _definition_of(step).tried) is None:
            problem = f"the result of {self._ctx.node} is no longer stored, and its code now fails"
            raise SchemaError(f"{problem}: {step['output']['error']}")
        return tried

    def reads_no_input(self, definition: TriedFunction) -> bool:
        if definition.tried is None or not definition.source or not self._variables:
            return False
        return not reads_any(definition.source, self._ctx.node, self._variables)

    def begin(self, code: str, place: TryPlace) -> None:
        self._codes[place] = code

    def record(self, step: TryRecord, place: TryPlace) -> LabResult:
        """Note the outcome of a try, also of one that replays. Return what the model sees of it."""
        self._steps[place] = step
        lines = [step["text"], *self._name_from_earlier_try(step, place)]
        # Only earlier answers count, since the calls of this one may end in another order in a replay.
        earlier_steps = [each for (number, _), each in self._steps.items() if number < place[0]]
        if self._is_new_and_mute(step) and not any(map(self._is_new_and_mute, earlier_steps)):
            lines.append(prompts.RETURNS_NONE)
        if (files := step.get("lost_files")) and not any(each.get("lost_files") for each in earlier_steps):
            lines += [prompts.LOSES_FILES, framed_whole(", ".join(files), TRY_TOOL)]
        if step["source"] is not None:
            definition = self._definitions[place] = _definition_of(step)
            earlier = (each for (number, _), each in self._definitions.items() if number < place[0])
            told_faults = {fault for each in earlier for fault in self._faults_of(each)}
            lines += self._replaced_defaults(self._codes[place]) if definition.tried is not None else []
            lines += (fault for fault in self._faults_of(definition) if fault not in told_faults)
        return LabResult("\n".join(lines), _shown(step["pictures"]))

    def _faults_of(self, definition: TriedFunction) -> list[str]:
        """Each is told once, with its try. So it costs no call, and the words are written after the repair."""
        if not definition.source:
            return []
        faults = [prompts.READS_NO_INPUT] if self.reads_no_input(definition) else []
        return faults + assumption_faults(definition.source, self._ctx.node, self._variables, self._computation)

    def _in_force(self, code: str) -> str:
        """Return a try with the options that people have chosen, so that its own calls of its function use them too."""
        return source_in_force(code, self._ctx.node, self._computation.assumptions)

    def _replaced_defaults(self, code: str) -> list[str]:
        written = assumptions_in(code, self._ctx.node)
        options = options_in_force(code, self._ctx.node, self._computation.assumptions)
        replaced = {name: option for name, option in options.items() if option != written[name].option}
        return [prompts.RUNS_WITH.format(name=name, option=option) for name, option in replaced.items()]

    def _is_new_and_mute(self, step: TryRecord) -> bool:
        """Code that stands already may return None for new data, as when no order is late."""
        return step.get("is_mute", False) and step["source"] != self._present_code

    def _name_from_earlier_try(self, step: TryRecord, place: TryPlace) -> list[str]:
        undefined = _UNDEFINED.search(step["output"]["error"])
        if undefined is None or undefined[1] in self._variables:
            return []
        earlier_codes = [self._present_code, *(code for other, code in self._codes.items() if other < place)]
        is_forgotten = any(undefined[1] in names_defined_in(code) for code in earlier_codes)
        return [prompts.FORGOTTEN_NAME.format(name=undefined[1])] if is_forgotten else []

    def _take_step(self, name: str, run: Callable[[str], TryRecord], code: str) -> TryRecord:
        """Run some code as a step of the node, or replay that step."""

        def step(code: str) -> TryRecord:
            try:
                return run(self._in_force(code))
            except SandboxFault:
                self._has_fault = True
                raise

        keyed_by_inputs.add(step)
        key = [self._in_force(code), *self.matter, *moment_of_try(self._computation, code)]
        marked = tool(step, name=name, read_only=True, key=lambda code: key)
        while True:
            try:
                return marked(code)
            except SandboxFault:
                # After a note, errors replay too. The machine may have been repaired, so then the code runs again.
                if self._has_fault:
                    raise

    def _run(self, code: str) -> TryRecord:
        outcome = self.scratch.run_cell(code)
        printed = _excerpt(self._hide_secrets(outcome.printed))
        error = _excerpt(self._hide_secrets(outcome.traceback))
        output = "\n".join(filter(None, [printed, error]))
        step = self._new_record(None, "", error=error)
        source = function_in(code, self._ctx.node, self._variables)
        if outcome.error and tries_to_define(code, self._ctx.node):
            step["source"] = ""
        elif source is not None and not outcome.error:
            step = self._call(source)
        # A try that calls its own function has drawn the same chart.
        pictures = step["pictures"] or list(outcome.plots)
        lines = [framed_whole(output, TRY_TOOL)] if output else []
        if step["outcome"]:
            lines.append(step["outcome"])
        if step["tried"] is not None and outcome.plots and not step["pictures"]:
            lines.append(prompts.PLOTS_OF_TRY.format(name=self._name))
        if len(pictures) > MAX_PLOTS:
            lines.append(prompts.MORE_PLOTS.format(most=MAX_PLOTS, count=len(pictures)))
        step["text"] = "\n".join(lines) or prompts.NO_OUTPUT
        step["pictures"] = pictures[:MAX_PLOTS]
        step["lost_files"] = sorted({*step.get("lost_files", ()), *map(masked_text, outcome.lost_files)})
        if outcome.files is not None and (outcome.files.stamps or outcome.files.filtered_tables):
            step["read_files"] = encode(outcome.files)
        step["output"]["printed"] = printed
        step["output"]["seconds"] += outcome.seconds
        return step

    def _call(self, source: str) -> TryRecord:
        name = self._name
        if unknown := self._unknown_parameters(source):
            text = prompts.UNKNOWN_PARAMETER.format(name=name, parameter=unknown[0], first_line=self.first_line)
            return self._new_record(source, text, error=text)
        outcome = call_answer(self._ctx, self.scratch, source)
        if outcome.error:
            error = masked_text(cut(self._hide_secrets(outcome.traceback), MAX_PRINTED))
            text = prompts.CALL_FAILS.format(name=name, error=framed_whole(error, TRY_TOOL))
            return self._new_record(source, text, error=error, seconds=outcome.seconds)
        value = value_text(outcome.value, self._hide_secrets)
        lines = [prompts.VALUE.format(name=name, value=framed_whole(value, TRY_TOOL))]
        if outcome.plots:
            lines.append(prompts.DRAWS.format(figures=counted(len(outcome.plots), "figure")))
        if warnings := masked_words(self._hide_secrets("\n".join(outcome.warnings))):
            lines.append(prompts.WARNS.format(warnings=framed_whole(warnings, TRY_TOOL)))
            value += f"\n{warnings}"
        step = self._new_record(source, "\n".join(lines), value=value, seconds=outcome.seconds)
        step["pictures"] = [*pictures_in(outcome.value), *outcome.plots]
        step["is_mute"] = outcome.value is None and not outcome.plots
        step["lost_files"] = [*map(masked_text, outcome.lost_files)]
        tried = self._stored(outcome)
        step["tried"] = encode(tried)
        if outcome.plots and tried.output is not None:
            step["figures_digest"] = tried.output.sha256
        return step

    def _new_record(
        self, source: str | None, text: str, *, value: str = "", error: str = "", seconds: float = 0.0
    ) -> TryRecord:
        output = TryOutput(printed="", value=value, error=error, seconds=seconds, is_sandboxed=self._is_sandboxed)
        return TryRecord(text=text, pictures=[], source=source, outcome=text, tried=None, output=output)

    def _unknown_parameters(self, source: str) -> list[str]:
        parameters = parameters_in(source, self._ctx.node)
        required = [each.name for each in parameters if not each.has_default and each.kind != Parameter.VAR_KEYWORD]
        return [name for name in required if name not in self._variables]

    def _stored(self, outcome: CodeOutcome) -> Tried:
        """Store a result as its node would, so that a yes can keep it."""
        original = plain_original(outcome.value)
        result = original.kept() if original.size <= values.INLINE else stored.write(original, self._keep)
        shown = preview_of(outcome.value)
        # JSON has no NaN, and a pickle would need a signature.
        preview = stored.keep(shown._asdict() | numbers_to_json(shown.metrics, shown.curves), self._keep)
        files = with_declared_files(self._ctx.task, outcome.files)
        output = stored_output(self._ctx, self._services, outcome)
        tried = Tried(
            NodeState.SUCCEEDED, 0, seconds=outcome.seconds, result=result, preview=preview, files=files, output=output
        )
        self._new_results.append(tried)
        return tried


def _excerpt(text: str) -> str:
    return masked_text(cut(text.rstrip(), MAX_PRINTED))


def _matter_of(computation: Computation, given: Files) -> list[str]:
    """Return what decides a try's outcome besides its code. Without it, a try would replay with earlier data.

    An upstream's result counts by its fence, since it may get its digest between two attempts."""
    marks = (f"{name} {mark.fence or mark.sha256}" for name, mark in sorted(computation.inputs.items()))
    return [computation.question, *marks, *(stamp.digest for stamp in given.stamps)]


def _definition_of(step: TryRecord) -> TriedFunction:
    tried = None if step["tried"] is None else decode(step["tried"])
    figures_digest = step.get("figures_digest", "")
    return TriedFunction(step["source"] or "", step["outcome"], _shown(step["pictures"]), tried, figures_digest)


def _shown(pictures: list[Picture]) -> tuple[ShownPicture, ...]:
    return tuple(ShownPicture(picture.png) for picture in pictures)


@dataclass
class _RecordingToolset(WrapperToolset[None]):
    """Stands outside of the step, so that it also sees the tries that replay."""

    tries: Tries

    async def call_tool(
        self, name: str, tool_args: dict[str, Any], ctx: ToolContext[None], tool: ToolsetTool[None]
    ) -> LabResult:
        responses = [message for message in ctx.messages if isinstance(message, ModelResponse)]
        call_ids = [call.tool_call_id for call in responses[-1].tool_calls]
        place = (len(responses), call_ids.index(ctx.tool_call_id or ""))
        self.tries.begin(tool_args["code"], place)
        step = await super().call_tool(name, tool_args, ctx, tool)
        return self.tries.record(step, place)
