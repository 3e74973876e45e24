"""Reads what tidying has to know of the user's file and its project, once, when a study opens."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from itertools import islice
from pathlib import Path

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.dag.cells import is_notebook
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.syntax import lines_of
from hexdag_lab.core.studies.plan_parts import WholeFile
from hexdag_lab.judge.file_changes.pulling.changed_cells import read_cells
from hexdag_lab.lab.pull.notebook_json import cells_of

from .kinds import ALL_KINDS, mentions
from .stale import lines_about_models

MAX_FILES = 2_000  #: of the user's project that are read
MAX_PROSE_LINES = 200
_ROOT_MARKS = (".git", "pyproject.toml", "setup.py", "requirements.txt")
_SAVED_FILE = re.compile(r"[\w-]+\.(?:pkl|pickle|joblib|sav|skops|bin|model|dill|p)\b(?=['\"])")
_KEY = re.compile(r"""['"]([^'"\n]+?)(?:__\w+)?['"]|named_steps\.(\w+)|(\w+?)__\w+=|\.(\w+)\.\w""")


def read_whole_file(path: Path, cells: Mapping[int, str], modules: Mapping[str, str], *, is_limited: bool) -> WholeFile:
    """Return the `WholeFile` of some cells that have run, and of the `modules` that may change."""
    prose: list[tuple[int, str]] = []
    if is_notebook(path.name):
        masked = {number: masked_code(text) for number, text in cells.items()}
        secret = [number for number in cells if masked[number] != cells[number]]
        with suppress(HexdagError, OSError, ValueError):  # it is not saved yet
            prose += islice(_prose_of(path), MAX_PROSE_LINES)
    else:
        script = re.sub(r"\r\n?", "\n", cells[1])
        masked = {1: masked_code(script, keep_lines=True)}
        pairs = zip(lines_of(script), lines_of(masked[1]), strict=False)
        secret = [number for number, (line, shown) in enumerate(pairs, 1) if line != shown]
    names, keys = _shared_words(path, cells, modules)
    own_words = set(re.findall(r"\w+", " ".join([*masked.values(), *map(masked_code, modules.values())])))
    shared_names = tuple(sorted({*_of_models(names), *(names & own_words)}))
    return WholeFile(tuple(masked.items()), tuple(secret), is_limited, tuple(prose), shared_names, _of_models(keys))


def _prose_of(notebook: Path) -> Iterator[tuple[int, str]]:
    for number, cell in enumerate(cells_of(notebook), 1):
        if cell.get("cell_type") == "markdown":
            yield from ((number, line) for line in lines_about_models("".join(cell.get("source", ""))))


def _shared_words(path: Path, cells: Mapping[int, str], modules: Mapping[str, str]) -> tuple[set[str], set[str]]:
    """Return the names and the keys in the other code that may depend on this file."""
    stems = "|".join(re.escape(Path(name).stem) for name in (path.name, *modules))
    imports = re.compile(rf"(?m)^\s*(from|import|%run|%load)\b.*\b({stems})\b|import_module\(.*\b({stems})\b")
    saved = set(_SAVED_FILE.findall("\n".join([*cells.values(), *modules.values()])))
    own = {path.resolve(), *((path.parent / name).resolve() for name in modules)}
    users = _below_improve_call(path, cells)
    loaders = []
    for other in islice(_project_files(path), MAX_FILES):
        code = "" if other.resolve() in own else "\n".join(_code_of(other).values())
        if imports.search(code):
            users.append(code)
        elif any(name in code for name in saved):
            loaders.append(code)
    names = {name for code in users for name in re.findall(r"\w+", re.sub(r"#.*", "", masked_code(code)))}
    keys = {"".join(groups) for code in (*users, *loaders) for groups in _KEY.findall(masked_code(code))}
    return names, keys


def _below_improve_call(path: Path, cells: Mapping[int, str]) -> list[str]:
    """Return the code below the call of `hx.improve`. It has not run, so no check would cover an edit of it."""
    saved = _code_of(path)
    if is_notebook(path.name):
        return [text for number, text in saved.items() if number > max(cells) and text not in cells.values()]
    return ["".join(lines_of(saved.get(1, ""))[len(lines_of(cells[1])) :])]


def _of_models(words: Iterable[str]) -> tuple[str, ...]:
    return tuple(sorted(word for word in words if len(word) < 100 and any(mentions(word, ALL_KINDS))))


def _code_of(path: Path) -> dict[int, str]:
    try:
        return read_cells(path)
    except HexdagError, OSError, ValueError:
        return {}


def _project_files(path: Path) -> Iterator[Path]:
    """Yield the notebooks and scripts of the user's project, without those of environments and hidden folders."""
    near = [folder for folder in path.resolve().parents[:3] if folder != Path.home()]
    root = next((folder for folder in near if any((folder / mark).exists() for mark in _ROOT_MARKS)), path.parent)
    for folder, folders, files in islice(os.walk(root), MAX_FILES):
        if "pyvenv.cfg" in files or "conda-meta" in folders:
            folders.clear()
        folders[:] = sorted(name for name in folders if name[0] != "." and name != "node_modules")
        yield from (Path(folder, name) for name in sorted(files) if name.endswith((".py", ".ipynb")))
