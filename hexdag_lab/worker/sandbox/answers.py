"""Runs the code of a `CodeAnswer`. Nothing else does, and this does so only through `Scratch`."""

from __future__ import annotations

import json
from contextlib import suppress
from dataclasses import replace
from functools import partial
from hashlib import sha256
from typing import Any, get_type_hints

from pydantic import ConfigDict, PydanticUserError, TypeAdapter, ValidationError

from hexdag_lab.core.base.errors import NoRetry, SchemaError
from hexdag_lab.core.base.secrets import masked_text, masked_words
from hexdag_lab.core.dag.answer import REPAIR, steer_call
from hexdag_lab.core.dag.code.proposed_text.answer_function import parameters_in, python_name
from hexdag_lab.core.dag.deciding import assumptions_of
from hexdag_lab.core.runs.failure import OPTION_FAILED, Failure
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.serialization import stored, values
from hexdag_lab.serialization.answer_output import AnswerOutput
from hexdag_lab.worker.context import CodeBlob, RunContext, context
from hexdag_lab.worker.failures import ExplainedFailure, failure_of
from hexdag_lab.worker.files.watch import note_sandbox_files
from hexdag_lab.worker.services import WorkerServices, current_services

from .answer_inputs import inputs_for_code
from .job import SMALL
from .scratch import CodeOutcome, Scratch


def run_answer(inputs: dict[str, Any]) -> Any:
    """The `run` function of a node whose answer stands. No model is asked."""
    ctx = context()
    assert ctx.task.computation is not None
    assert ctx.task.computation.answer is not None
    ctx.notes()  # after this look, a further note makes the node start again, and its agent is asked
    services = current_services.get()
    code_inputs = inputs_for_code(ctx, inputs)
    scratch = Scratch(ctx.task, services, code_inputs.values, code_inputs.sources)
    outcome = call_answer(ctx, scratch, ctx.task.computation.answer.source)
    if outcome.error and ctx.task.is_reading:
        raise ExplainedFailure(Failure(OPTION_FAILED, masked_text(outcome.error)))
    if outcome.error:
        fix = steer_call(ctx.task.run, ctx.node, REPAIR)
        error = SchemaError(f"the code of {ctx.node} has failed: {outcome.error}; to ask for a repair, call {fix}")
        raise ExplainedFailure(replace(failure_of(NoRetry(error)), trace=masked_text(outcome.trace)))
    note_sandbox_files(outcome.files)
    ctx._output = stored_output(ctx, services, outcome)
    return outcome.value


def stored_output(ctx: RunContext, services: WorkerServices, outcome: CodeOutcome) -> ValueRef | None:
    """Store the warnings and figures of a function's call, as the output of its node; None if it has none."""
    output = AnswerOutput(tuple(map(masked_words, outcome.warnings)), outcome.plots)
    if ctx._scope.attempt.is_private:
        output = output.without_data()
    if not (items := output.to_items()):
        return None
    reference = values.kept("json", json.dumps(items).encode())
    return reference if reference.size <= SMALL else stored.as_blob(reference, partial(keep_blob, ctx, services))


def keep_blob(ctx: RunContext, services: WorkerServices, data: bytes) -> str:
    """Write a blob, also from a worker that cannot reach the blob store, and return its name."""
    if services.keep is not None:
        return services.keep(data)
    digest = sha256(data).hexdigest()
    ctx._send(CodeBlob(digest, data))  # the lab stores it before it reads the next report
    return digest


def call_answer(ctx: RunContext, scratch: Scratch, source: str) -> CodeOutcome:
    """Call an answer's function in the sandbox. Its value has to fit the node's return annotation."""
    assert ctx.task.computation is not None
    answer = ctx.task.computation.answer
    # The run may have got an input with the name of an assumption since, which must not pass for its option.
    assumptions = assumptions_of(answer, ctx.node) if answer is not None and answer.source == source else {}
    parameters = tuple(each.name for each in parameters_in(source, ctx.node) if each.name not in assumptions)
    outcome = scratch.call_function(source, python_name(ctx.node), parameters)
    if outcome.error:
        return outcome
    try:
        return outcome._replace(value=_fitted(outcome.value, return_type(ctx)))
    except ValidationError as error:
        return outcome._replace(error=f"Its value does not fit the return type of {ctx.node}: {error}")


def return_type(ctx: RunContext) -> Any:
    """The type that a node's result must have; `Any` if it names none."""
    if ctx.returns is not None:
        return ctx.returns
    with suppress(NameError, TypeError):  # an annotation may contain names that do not exist here
        return get_type_hints(ctx.asked).get("return", Any)
    return Any


def _fitted(value: Any, kind: Any) -> Any:
    if kind is Any:
        return value
    try:
        adapter = TypeAdapter(kind, config=ConfigDict(arbitrary_types_allowed=True))
    except PydanticUserError:  # a model or a dataclass has its own configuration
        adapter = TypeAdapter(kind)
    return adapter.validate_python(value)
