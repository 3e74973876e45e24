"""Which of a node's inputs an agent's code gets, and under which names."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import NoRetry, SchemaError
from hexdag_lab.core.base.secrets import is_secret_name
from hexdag_lab.core.dag.code.proposed_text.answer_function import parameters_in, python_names
from hexdag_lab.core.dag.code.secrets import masked
from hexdag_lab.core.dag.tasks import ESCAPED_INPUTS, TEXT, do_task
from hexdag_lab.core.runs.inputs import names_no_input, taken_by_parameter
from hexdag_lab.serialization.data_values import SecretPlace, is_records, is_table, leaves_of, secret_place

from .context import RunContext

MAX_DEPTH = 2  #: levels of objects whose attributes are searched: a client, and its settings
#: how a task's agent gets an input or a node that is called "task". Code has no use for the task's text
_ESCAPED_NAMES = (ESCAPED_INPUTS[TEXT], f"result of {TEXT}")


def variable_names(inputs: Mapping[str, Any], *, is_task: bool) -> dict[str, str]:
    """Return the variable for each of the `inputs` that an agent's `run` gets, apart from the text of a task."""
    names = {name: name for name in inputs if not is_task or name != TEXT}
    escaped_names = [name for name in _ESCAPED_NAMES if name in names]
    if is_task and escaped_names:
        names[escaped_names[0]] = TEXT
    identifiers = python_names(names.values())
    return {name: identifiers[plain_name] for name, plain_name in names.items()}


class Secret(NamedTuple):
    """A secret in an input."""

    place: SecretPlace | None = None  #: None if it is in no table

    def problem(self, name: str) -> str:
        where = "" if self.place is None else f" in {self.place}"
        return f"{name} holds a key or a password{where}, which no model may see"

    @property
    def fix(self) -> str:
        if self.place is None:
            return "leave it out, or pass a copy without the secret"
        if self.place.position is None:
            return "pass a copy without that column"
        return "pass a copy without that column, or with such cells cleared"


def secret_in(name: str, value: Any, depth: int = 0) -> Secret | None:
    """Find a secret in a value: as its text, among its items, in the cells of a table, or as an attribute."""
    if is_records(value) and not is_secret_name(name):
        if (place := secret_place(value)) is not None:
            return Secret(place)
    elif masked(name, value) is not value:
        return Secret()
    for leaf in leaves_of(value):
        if is_table(leaf):
            if (place := secret_place(leaf)) is not None:
                return Secret(place)
        elif depth < MAX_DEPTH and secret_in("", dict(getattr(leaf, "__dict__", {})), depth + 1) is not None:
            return Secret()
    return None


class CodeInputs(NamedTuple):
    """What an agent's code gets of a node's inputs."""

    values: dict[str, Any]  #: by variable
    withheld: dict[str, Secret]  #: by the name of the input


def inputs_for_code(ctx: RunContext, inputs: Mapping[str, Any]) -> CodeInputs:
    """Return all inputs but a task's own text, and those that hold a secret. Fail if the answer needs one of these."""
    variables = variable_names(inputs, is_task=ctx.asked is do_task)
    secrets = {name: secret for name in variables if (secret := secret_in(name, inputs[name])) is not None}
    values = {variable: inputs[name] for name, variable in variables.items() if name not in secrets}
    for name, secret in secrets.items():
        is_data = secret.place is not None and not _is_for_others(ctx, name, secret.place, values)
        if _is_needed(ctx, name, variables[name], is_data=is_data):
            raise NoRetry(SchemaError(f"the input {secret.problem(name)}; {secret.fix}"))
    return CodeInputs(values, secrets)


def _is_for_others(ctx: RunContext, name: str, place: SecretPlace, values: Mapping[str, Any]) -> bool:
    """Whether a table has logins that a task only meets because it gets all inputs. One stray cell makes no logins."""
    if place.position is not None or not names_no_input(ctx.dag.entries[ctx.node]):
        return False
    has_other_table = any(map(is_records, values.values())) or any(map(is_table, leaves_of(values)))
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
