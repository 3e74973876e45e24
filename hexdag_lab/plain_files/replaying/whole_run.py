"""The last check of a proposal: the changed file runs as she will run it, with her own split, and skips nothing."""

from __future__ import annotations

import ast

from ...core.dag.cells import is_notebook
from ..running import Leniency, Names, attempt
from ..source import CellStatement, PlainFile
from .program import SideStatement
from .replay import ProgramReplay


class WholeRun(ProgramReplay):
    """A run on the true labels. An error's text may quote them, so its sentences name only the kind of error.

    Attributes:
        broken: A sentence for each cell that fails although the score does not need it.
        blocker: The first of those that would end her run above the score.
    """

    deals = False
    broken: tuple[str, ...] = ()
    blocker = ""

    def statements_to_run(self, indexes: list[int]) -> set[int]:
        """Return all statements."""
        return set(indexes)

    def on_failure(self, statement: CellStatement, error: BaseException, side: SideStatement | None) -> None:
        """Note the failure of a statement that experiments skip, or that has already given the score."""
        if side is None and self.predicted is None:
            raise error
        lacks_something = isinstance(error, OSError) or (bool(self.broken) and isinstance(error, NameError))
        sentence = _sentence(self.code.file, statement, error, lacks_something=lacks_something)
        self.broken = tuple(dict.fromkeys((*self.broken, sentence)))
        if side is not None and side.is_essential and not lacks_something:
            self.blocker = self.blocker or sentence

    def run_later_cells(self) -> list[str]:
        """Run the statements below the score that have worked, and return a sentence for each cell that fails."""
        later = self.code.statements[self.code.end :]
        failing = self.program.excused | self.program.omitted
        working = [statement for statement in later if ast.dump(statement.node) not in failing]
        left_out = self.start.names.left_out if self.start.names else {}
        return broken_cells(self.code.file, working, self.names, left_out)


def broken_cells(file: PlainFile, later: list[CellStatement], names: Names, left_out: dict[str, str]) -> list[str]:
    """Run some statements, and return a sentence for each cell that fails."""
    sentences: dict[int, str] = {}
    leniency = Leniency()
    for statement in later:
        if statement.cell in sentences or (error := attempt(statement, names)) is None:
            continue
        if sentences and not is_notebook(file.name):
            break
        lacks_something = isinstance(error, OSError) or (isinstance(error, NameError) and error.name in left_out)
        sentences[statement.cell] = _sentence(file, statement, error, lacks_something=lacks_something)
        if lacks_something and not leniency.excuses(statement, error, names):
            break
    return list(sentences.values())


def _sentence(file: PlainFile, statement: CellStatement, error: BaseException, *, lacks_something: bool) -> str:
    where = file.place(statement)
    kind = type(error).__name__
    if lacks_something:
        return f"Not checked: {where} cannot run in the sandbox ({kind}). Run it after the pull."
    attribute = f" for {error.name}" if isinstance(error, AttributeError | NameError) and error.name else ""
    return f"With this change, {where} fails: {kind}{attribute[:60]}. Adapt it."
