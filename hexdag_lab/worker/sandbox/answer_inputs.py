"""What an agent's code may read: its inputs, and the files and databases that a person has given with them.

An input with a secret is withheld, and a node that cannot do without it fails.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import NoRetry, SchemaError
from hexdag_lab.core.dag.code.proposed_text.answer_function import parameters_in
from hexdag_lab.core.dag.tasks import ESCAPED_INPUTS, do_task
from hexdag_lab.core.runs.inputs import names_no_input, taken_by_parameter
from hexdag_lab.serialization.data_sources import PathOrDatabase
from hexdag_lab.serialization.data_values import (
    SecretPlace,
    is_lazy_table,
    is_plain_table,
    is_table,
    leaves_of,
    sources_in,
)
from hexdag_lab.worker.code_inputs import Secret, secret_in, variable_names
from hexdag_lab.worker.context import RunContext


class CodeInputs(NamedTuple):
    """What an agent's code gets of a node's inputs."""

    values: dict[str, Any]  #: by variable
    withheld: dict[str, Secret]  #: by the name of the input
    sources: dict[str, list[PathOrDatabase]]  #: by variable: the paths and databases that the code may open


def inputs_for_code(ctx: RunContext, inputs: Mapping[str, Any]) -> CodeInputs:
    """Return all inputs but a task's own text, and those that hold a secret. Fail if the answer needs one of these."""
    variables = variable_names(inputs, is_task=ctx.asked is do_task)
    secrets = {name: secret for name in variables if (secret := secret_in(name, inputs[name])) is not None}
    values = {variable: inputs[name] for name, variable in variables.items() if name not in secrets}
    for name, secret in secrets.items():
        is_data = secret.place is not None and not _is_for_others(ctx, name, secret.place, values)
        if _is_needed(ctx, name, variables[name], is_data=is_data):
            raise NoRetry(SchemaError(f"the input {secret.problem(name)}; {secret.fix}"))
    given = [variable for name, variable in variables.items() if variable in values and _is_given(ctx, name)]
    sources = {variable: group for variable in given if (group := sources_in(values[variable]))}
    return CodeInputs(values, secrets, sources)


def _is_given(ctx: RunContext, name: str) -> bool:
    """Whether a person has given an input to this task. A task's agent gets a few inputs under other names."""
    assert ctx.task.computation is not None
    parameters = (name, ESCAPED_INPUTS.get(name), name.removeprefix("result of "))
    return any(parameter in ctx.task.computation.given for parameter in parameters)


def _is_for_others(ctx: RunContext, name: str, place: SecretPlace, values: Mapping[str, Any]) -> bool:
    """Whether a table has logins that a task only meets because it gets all inputs. One stray cell makes no logins."""
    if place.position is not None or not names_no_input(ctx.dag.entries[ctx.node]):
        return False
    has_other_table = any(map(is_plain_table, values.values()))
    has_other_table |= any(is_table(leaf) or is_lazy_table(leaf) for leaf in leaves_of(values))
    return has_other_table or any(taken_by_parameter(entry, {name: None}) for entry in ctx.dag.entries.values())


def _is_needed(ctx: RunContext, name: str, variable: str, *, is_data: bool) -> bool:
    """Whether a node's result could be wrong without an input."""
    computation = ctx.task.computation
    assert computation is not None
    if (answer := computation.answer) is None:
        return is_data
    if variable not in (parameter.name for parameter in parameters_in(answer.source, ctx.node)):
        return is_data and not computation.is_answered
    # A parameter with a default may stand for an input that was withheld when the code was written, too.
    earlier_digest, _ = answer.inputs.get(name, ("", 0))
    is_same = bool(earlier_digest) and name in computation.inputs and computation.inputs[name].sha256 == earlier_digest
    return is_data or not is_same
