"""Spells an input that consists of paths as Python, for an exported module."""

from __future__ import annotations

from pathlib import Path
from typing import Any


def path_expression(value: Any) -> str | None:
    """Return the code of a path, or of a list or a dict of paths; None for any other value. It needs `pathlib`."""
    if isinstance(value, Path):
        return f"pathlib.Path({str(value)!r})"
    if type(value) not in (list, dict) or not value:
        return None
    items = value.values() if isinstance(value, dict) else value
    if not all(isinstance(item, Path) for item in items):
        return None
    if isinstance(value, list):
        return f"[{', '.join(f'{path_expression(path)}' for path in value)}]"
    if not all(type(key) in (str, int) for key in value):
        return None
    return f"{{{', '.join(f'{key!r}: {path_expression(path)}' for key, path in value.items())}}}"
