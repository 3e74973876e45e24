"""Says why the test score of changed code may be a leak."""

from __future__ import annotations

from collections.abc import Collection, Iterable


def source_leak(sources: Iterable[str], loaded: Collection[str], text: str, unchanged: str) -> str:
    """Return a reason if changed code opens or newly names something that gives the true labels; else ""."""
    for name in sources:
        if name in loaded or text.count(name) > unchanged.count(name):
            source = name.removesuffix("(")
            return f"The changed code uses {source}, which also gives the test rows and their labels. Do without it."
    return ""
