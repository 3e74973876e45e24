"""`FileCode`: the code of a notebook or script with its modules and settings, and when two are one version."""

from __future__ import annotations

import ast
from collections.abc import Mapping
from functools import lru_cache
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.core.dag.cells import Prompts
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.syntax import lines_of, tree_bytes
from hexdag_lab.lab.source_check import begins_with

from .own_calls import sort_cells
from .settings import UNKNOWN, FileSettings, changed_between, read_by_only_one


class FileCode(NamedTuple):
    """The code of a file.

    Attributes:
        cells: A notebook's code cells by position, or a script as the cell 1.
        modules: The user's modules, by their path from the file's folder.
        prompts: By cell, the number that Jupyter showed beside it.
        is_partial: Whether it ends at the score and lacks its secrets, as a study of release 0.4 has kept it.
        settings: What else its run has read. Only a run can tell.
    """

    path: Path
    cells: Mapping[int, str]
    modules: Mapping[str, str]
    prompts: Prompts = ()
    is_partial: bool = False
    settings: FileSettings = UNKNOWN

    def masked(self) -> FileCode:
        """Return it with "<hidden>" for each secret."""
        cells = {number: _mask(text) for number, text in self.cells.items()}
        modules = {name: _mask(text) for name, text in self.modules.items()}
        return self._replace(cells=cells, modules=modules, settings=self.settings.masked())

    def with_settings_of(self, earlier: FileCode | None) -> FileCode:
        """Return code that has not run with the settings files of an earlier version, as they are now."""
        if self.settings.is_known or earlier is None or not earlier.settings.is_known:
            return self
        settings = earlier.settings.on_disk(self.path.parent)
        is_whole = settings.is_whole and has_same_statements(earlier, self)  # other code may read other files
        return self._replace(settings=settings._replace(is_whole=is_whole))


def _mask(text: str) -> str:
    masked = masked_code(text, keep_lines=True)
    return text if masked.split() == text.split() else masked  # masking also changes line endings


def is_same_version(code: FileCode, other: FileCode) -> bool:
    """Return whether only outputs, prose, comments, layout, the bounds of cells, or our own calls differ."""
    return has_same_statements(code, other) and not changed_settings(code, other)


def changed_settings(old: FileCode, new: FileCode) -> list[str]:
    """Return the settings that differ. One that comes or goes counts only if no other change explains that."""
    if changed := changed_between(old.settings, new.settings):
        return changed
    one_sided = read_by_only_one(old.settings, new.settings)
    return one_sided if one_sided and has_same_statements(old, new) else []


def settings_texts(old: FileCode | None, new: FileCode) -> dict[str, tuple[str, str]]:
    """Return both texts of each settings file of the new version, unless the old one is not known."""
    before = {} if old is None else old.settings.texts
    texts = {}
    for name, text in new.settings.texts.items():
        is_new = old is None or (old.settings.is_known and name not in old.settings.digests)
        if name in before or is_new:
            texts[name] = (before.get(name, ""), text)
    return texts


def has_same_statements(code: FileCode, other: FileCode) -> bool:
    """Return whether two versions differ at most in their settings."""
    if code.is_partial or other.is_partial:
        return _begin_alike(code.masked(), other.masked())
    return statement_keys(code.cells) == statement_keys(other.cells) and not changed_modules(code, other)


def _begin_alike(code: FileCode, other: FileCode) -> bool:
    """Whether two versions agree as far as the partial one goes. It may end in a function, so lines are compared."""
    lines = code_lines(code.cells)
    other_lines = code_lines(other.cells)
    sides = ((code, lines), (other, other_lines))
    length = min(len(its_lines) for side, its_lines in sides if side.is_partial)
    is_long_enough = len(other_lines) >= length
    return is_long_enough and begins_with(lines, other_lines[:length]) and not changed_modules(code, other)


def code_lines(cells: Mapping[int, str]) -> list[str]:
    """Return the user's lines that are neither blank nor comments."""
    lines = []
    for number, cell in sort_cells(cells).items():
        numbered = enumerate(lines_of(cells[number]), 1)
        lines += [line.rstrip() for at, line in numbered if at not in cell.our_lines and not is_prose(line)]
    return lines


def is_prose(line: str) -> bool:
    """Return whether a line is blank or a comment."""
    return line.strip()[:1] in ("", "#")


def changed_modules(old: FileCode, new: FileCode) -> list[str]:
    """Return the modules that both have, with other code. One that comes or goes does so by an import."""
    shared = sorted(old.modules.keys() & new.modules.keys())
    return [name for name in shared if not is_same_text(old.modules[name], new.modules[name])]


def is_same_text(text: str, other: str) -> bool:
    """Return whether two modules or scripts have the same statements."""
    return text == other or statement_keys({1: text}) == statement_keys({1: other})


def statement_keys(cells: Mapping[int, str]) -> list[bytes]:
    """Return what identifies each of the statements, in their order."""
    return [key for keys in keys_by_cell(cells).values() for key in keys]


def keys_by_cell(cells: Mapping[int, str]) -> dict[int, tuple[bytes, ...]]:
    """Return what identifies each of the statements, by cell."""
    return dict(_keys_by_cell(tuple(cells.items())))


@lru_cache(maxsize=64)  # one version is compared with many
def _keys_by_cell(cells: tuple[tuple[int, str], ...]) -> dict[int, tuple[bytes, ...]]:
    sorted_cells = sort_cells(dict(cells))
    return {number: tuple(map(statement_key, cell.user_statements)) for number, cell in sorted_cells.items()}


def statement_key(statement: ast.stmt) -> bytes:
    """Return what identifies a statement, whatever its layout, comments and docstrings are."""
    # A function that is not the root of the tree keeps its decorators.
    return tree_bytes(ast.Interactive([statement]))
