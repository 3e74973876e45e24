"""Which of a node's inputs an agent's code gets, and under which names."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from hexdag_lab.core.dag.code.proposed_text.answer_function import python_names
from hexdag_lab.core.dag.code.secrets import masked
from hexdag_lab.core.dag.tasks import ESCAPED_INPUTS, TEXT
from hexdag_lab.serialization.data_values import has_secret_cells, is_table, leaves_of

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


def holds_secret(name: str, value: Any, depth: int = 0) -> bool:
    """Whether a value has a secret: as its text, among its items, in the cells of a table, or as an attribute."""
    if masked(name, value) is not value:
        return True
    for leaf in leaves_of(value):
        if is_table(leaf):
            if has_secret_cells(leaf):
                return True
        elif depth < MAX_DEPTH and holds_secret("", dict(getattr(leaf, "__dict__", {})), depth + 1):
            return True
    return False
