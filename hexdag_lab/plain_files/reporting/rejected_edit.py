"""Says that an idea was tried on top of a rejected edit, so that it is not blamed for the loss of that."""

from __future__ import annotations

from collections.abc import Hashable

from ...lab.history.code import FileCode, statement_keys
from ...lab.history.history import FileHistory
from ...lab.history.version import FileVersion


def find_rejected_edit(version: FileVersion, base: int, history: FileHistory) -> int | None:
    """Return the first version since the base that was "worse", if its whole edit is still there beside a new one."""
    base_code = history.version(base).stored_code
    edit = _difference(base_code, version.stored_code)
    for earlier in history:
        if base < earlier.number < version.number and (earlier.verdict, earlier.base) == ("worse", base):
            rejected = _difference(base_code, earlier.stored_code)
            if rejected and rejected < edit:
                return earlier.number
    return None


def _difference(old: FileCode | None, new: FileCode | None) -> set[Hashable]:
    if old is None or new is None:
        return set()
    return _parts_of(old) ^ _parts_of(new)


def _parts_of(code: FileCode) -> set[Hashable]:
    """Return its statements, and the lines of its settings."""
    parts: set[Hashable] = set(statement_keys(code.cells))
    for name, text in code.modules.items():
        parts.update((name, key) for key in statement_keys({1: text}))
    for name, text in code.settings.texts.items():
        parts.update((name, line) for line in text.splitlines())
    return parts
