"""Reads the present code of a file, and of the user's modules that it imports. Nothing runs."""

from __future__ import annotations

import ast
import os
import sys
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.dag.cells import Prompts, statements_of
from hexdag_lab.core.dag.code.own_code import THIS, is_library_file, package_of
from hexdag_lab.core.dag.code.syntax import attribute_chain, string_of
from hexdag_lab.judge.file_changes.pulling.changed_cells import read_cells

from .code import FileCode
from .paired import present_cells

MAX_MODULES = 500  #: beyond that, a folder on `sys.path` holds libraries and not the user's project


def read_code(path: Path, prompts: Prompts = ()) -> FileCode:
    """Return the whole saved file, also below a cell that calls us, with its modules. Raises `Refused`."""
    path = path.resolve()
    cells = present_cells(path).cells
    return FileCode(path, cells, read_modules(path, cells.values()), prompts)


def read_modules(path: Path, texts: Iterable[str]) -> dict[str, str]:
    """Return the modules that some code of a file imports, directly or not, by their path from its folder."""
    roots = _roots_of(path)
    modules: dict[Path, str] = {}
    todo = [(path, list(texts))]
    for importer, its_texts in todo:  # grows during the loop
        nodes = list(_nodes_of(its_texts))
        roots += [folder for folder in _added_to_path(nodes, importer.parent) if folder not in roots]
        for module in _imported_files(nodes, importer, roots):
            if module in modules or module == path or len(modules) >= MAX_MODULES:
                continue
            with suppress(HexdagError, OSError):  # Python could not import it either
                modules[module] = read_cells(module)[1]
                todo.append((module, [modules[module]]))
    by_name = {Path(os.path.relpath(file, path.parent)).as_posix(): text for file, text in modules.items()}
    return dict(sorted(by_name.items()))


def _roots_of(path: Path) -> list[Path]:
    """Return the folders from which the file may import: its own, those above its package, and the user's path.

    The project may be installed in editable mode, or be named by PYTHONPATH.
    """
    roots = [path.parent]
    while (roots[-1] / "__init__.py").exists() and roots[-1].parent != roots[-1]:
        roots.append(roots[-1].parent)
    # The first entry is that of our own program. Python's folder is known by the name that it has before any link.
    entries = (Path(entry).resolve() for entry in sys.path[1:] if entry and not is_library_file(f"{entry}/"))
    project_folders = (
        entry for entry in entries if not is_library_file(f"{entry}/") and not any(entry.glob("*.dist-info"))
    )
    return [*roots, *project_folders]


def _nodes_of(texts: Iterable[str]) -> Iterator[ast.AST]:
    for text in texts:
        with suppress(SyntaxError, ValueError, RecursionError):
            for statement in statements_of(text):
                yield from ast.walk(statement)


def _added_to_path(nodes: Iterable[ast.AST], folder: Path) -> Iterator[Path]:
    """Guess what `sys.path.append(…)` adds: the folders that its texts name, from here or from above."""
    for node in nodes:
        if not isinstance(node, ast.Call) or attribute_chain(node.func)[:2] != ("sys", "path"):
            continue
        literals = (part for part in ast.walk(node) if isinstance(part, ast.Constant) and string_of(part))
        parts = [str(part.value) for part in sorted(literals, key=lambda part: (part.lineno, part.col_offset))]
        for start in (folder, folder.parent):
            with suppress(OSError, ValueError):
                added = start.joinpath(*parts).resolve()
                if added.is_dir() and not is_library_file(f"{added}/"):
                    yield added


def _imported_files(nodes: Iterable[ast.AST], importer: Path, roots: list[Path]) -> Iterator[Path]:
    for node in nodes:
        if isinstance(node, ast.Import):
            for alias in node.names:
                yield from _files_of(alias.name, roots)
        elif isinstance(node, ast.ImportFrom):
            folders = list(importer.parents)[node.level - 1 : node.level] if node.level else roots
            for alias in node.names:
                yield from _files_of(f"{node.module or ''}.{alias.name}".lstrip("."), folders)


def _files_of(dotted: str, roots: Iterable[Path]) -> list[Path]:
    """Return the files that an import runs: those of its packages, and its own. The first root that has any wins."""
    if package_of(dotted) == THIS:
        return []
    for root in roots:
        files = []
        base = root
        for part in dotted.split("."):
            base /= part
            candidates = (base / "__init__.py", base.with_name(f"{part}.py"))  # a package wins over a module
            files += [file for file in candidates if os.path.isfile(file)][:1]  # noqa: PTH113
        if files:
            return files
    return []
