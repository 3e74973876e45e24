"""The cell of `Study.inspect` as a node's parameter. Its first line says whose it is, so no result is shared."""

from __future__ import annotations

_OWNERS = "# the owner's cell\n"
_AGENTS = "# an agent's cell\n"
FOLD_IS_HIDDEN = "Note: the labels of the rows that act as test rows are hidden or shuffled; their score means nothing."


def mark_look(text: str, *, is_owners: bool) -> str:
    """Return the parameter for a cell."""
    return (_OWNERS if is_owners else _AGENTS) + text


def split_look(parameter: str) -> tuple[bool, str]:
    """Return whether a cell is the owner's, and its text."""
    if parameter.startswith(_OWNERS):
        return True, parameter.removeprefix(_OWNERS)
    return False, parameter.removeprefix(_AGENTS)
