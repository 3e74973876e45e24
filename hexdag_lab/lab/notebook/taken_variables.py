"""Whether a notebook's variables still have the values that its questions took.

A question keeps its values until its cell runs again, so its answer is then no longer "on the present data"."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, NamedTuple

from hexdag_lab.core.dag.code.slicing import bound_by, changed_by
from hexdag_lab.core.dag.magics import translate_cell
from hexdag_lab.core.runs.value import ValueRef

if TYPE_CHECKING:
    from IPython.core.interactiveshell import InteractiveShell


class _Reading(NamedTuple):
    object_id: int  #: the object itself would stay in memory
    sha256: str


class TakenVariables:
    """What each variable held when a question last took it. Hashing large tables after every cell would be too slow."""

    def __init__(self, shell: InteractiveShell) -> None:
        self._namespace = shell.user_ns
        self._readings: dict[str, _Reading | None] = {}  # None once a cell has changed the variable

    def note_taken(self, values: Mapping[str, ValueRef]) -> bool:
        """Note the values that a question has just taken. Return whether any of them is news."""
        readings = {name: _Reading(id(self._namespace[name]), value.sha256) for name, value in values.items()}
        is_news = not readings.items() <= self._readings.items()
        self._readings |= readings
        return is_news

    def note_cell(self, text: str) -> bool:
        """Note the variables that a cell has assigned, or visibly changed in place. Return whether there are any."""
        readings = {name: reading for name, reading in self._readings.items() if reading is not None}
        changed = {name for name, reading in readings.items() if id(self._namespace.get(name)) != reading.object_id}
        if any(name in text for name in readings):
            changed |= _written_by(text) & readings.keys()
        self._readings |= dict.fromkeys(changed)
        return bool(changed)

    def outdated(self, values: Mapping[str, ValueRef]) -> tuple[str, ...]:
        """Return the variables that a cell has changed since they had these values."""
        readings = {name: self._readings[name] for name in values if name in self._readings}
        return tuple(name for name, reading in readings.items() if not reading or reading.sha256 != values[name].sha256)


def _written_by(text: str) -> set[str]:
    """Return the names that a cell binds or changes in place. A new object can have the id of the one it replaces."""
    try:
        _, tree = translate_cell(text)
    except SyntaxError, ValueError:  # the cell has not run
        return set()
    return {name for statement in tree.body for name in changed_by(statement) | bound_by(statement)}
