"""The names under which an agent's code gets a node's inputs, and the secrets in those."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from hexdag_lab.core.base.secrets import is_secret_name
from hexdag_lab.core.dag.code.proposed_text.answer_function import python_names
from hexdag_lab.core.dag.code.secrets import masked
from hexdag_lab.core.dag.tasks import ESCAPED_INPUTS, TEXT
from hexdag_lab.serialization.data_values import (
    SecretPlace,
    is_lazy_table,
    is_plain_table,
    is_table,
    leaves_of,
    secret_place,
)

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
    if is_plain_table(value) and not is_secret_name(name):
        if (place := secret_place(value)) is not None:
            return Secret(place)
    elif masked(name, value) is not value:
        return Secret()
    for leaf in leaves_of(value):
        if is_table(leaf) or is_lazy_table(leaf):
            if (place := secret_place(leaf)) is not None:
                return Secret(place)
        elif depth < MAX_DEPTH and secret_in("", dict(getattr(leaf, "__dict__", {})), depth + 1) is not None:
            return Secret()
    return None
