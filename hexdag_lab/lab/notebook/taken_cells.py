"""Notices that the owner has taken an approved version, and saves running the cell with the imports again.

That cell often opens the lab, too.
"""

from __future__ import annotations

import ast
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from hexdag_lab.core.dag.cells import statements_of
from hexdag_lab.core.dag.code.syntax import ImportStatement, single_imports


class TakenCells:
    """The edits of *Take this version*.

    Attributes:
        offered: The cells of the latest offer, each as it was run and as it should be.
        replaced: The new text of each cell whose new imports were run for it, by its old text.
    """

    def __init__(self) -> None:
        self.offered: Sequence[tuple[str, str]] = ()
        self.replaced: dict[str, str] = {}

    def cell_begins(self, text: str, namespace: dict[str, Any]) -> None:
        """If a cell has the offered text, run the imports that the offer adds to cells which it otherwise leaves."""
        if not text.strip() or all(text.rstrip() != new.rstrip() for _, new in self.offered):
            return
        edits, self.offered = self.offered, ()
        for old, new in edits:
            if new.rstrip() != text.rstrip() and (imports := new_imports(old, new)) is not None:
                with suppress(ImportError):  # the node then fails, and names what it lacks
                    exec("\n".join(imports), namespace)
                    self.replaced = {was: new if now == old else now for was, now in self.replaced.items()} | {old: new}
                    if imports:
                        print(f"ran the new imports of the version that you took: {'; '.join(imports)}")


def new_imports(old: str, new: str) -> list[str] | None:
    """Return the imports that an edit adds to a cell; None if it changes more than imports."""
    try:
        (old_imports, old_code), (imports, code) = _split(old), _split(new)
    except SyntaxError:
        return None
    return [text for text in imports if text not in old_imports] if code == old_code else None


def _split(cell: str) -> tuple[list[str], list[str]]:
    """Return a cell's imports of one name each, and its other statements."""
    statements = statements_of(cell)
    imports = [
        text for part in statements if isinstance(part, ImportStatement) for text in single_imports(part).values()
    ]
    return imports, [ast.dump(part) for part in statements if not isinstance(part, ImportStatement)]
