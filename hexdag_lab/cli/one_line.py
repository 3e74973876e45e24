"""A node's result in one line of a terminal."""

from __future__ import annotations

from itertools import islice
from typing import Any

from hexdag_lab.core.base.wording import dots_more

LONGEST = 160  #: characters of a value that is not taken apart
ITEMS = 12  #: that are shown of a dict, a list or a tuple
DEPTH = 2  #: levels of them that are taken apart


def one_line(value: Any, depth: int = DEPTH) -> str:
    """Return a value's `repr`, with only the size of each table and long list, so that its numbers stay in sight."""
    kind = type(value)
    if kind is dict and depth:
        items = [f"{one_line(key, 0)}: {one_line(item, depth - 1)}" for key, item in islice(value.items(), ITEMS)]
        items += [dots_more(len(value) - ITEMS)] if len(value) > ITEMS else []
        return "{" + ", ".join(items) + "}"
    if kind in (list, tuple) and depth and 1 < len(value) <= ITEMS:
        text = ", ".join(one_line(item, depth - 1) for item in value)
        return f"[{text}]" if kind is list else f"({text})"
    text = repr(value)
    if len(text) <= LONGEST and "\n" not in text:
        return text
    shape = getattr(value, "shape", None)
    if isinstance(shape, tuple) and shape:
        return f"<{kind.__name__} of {' x '.join(map(str, shape))}>"
    if isinstance(value, dict | list | tuple | set):
        return f"<{kind.__name__} of {len(value):,}>"
    text = " ".join(text.split())
    return text if len(text) <= LONGEST else f"{text[: LONGEST - 1]}…"
