"""Finds the code and the settings of the programs that a file starts. What these read is not seen in its run."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path

from hexdag_lab.core.dag.cells import statements_of
from hexdag_lab.judge.file_changes.history.settings import path_of, read_settings, text_of

MAX_FILES = 100
_STARTS_PROGRAM = re.compile(
    r"subprocess\.\w+|os\.(system|popen)|check_(call|output)|Popen|get_ipython\(\)\.(system|getoutput)"
)
_SHELL_CELL = re.compile(r"get_ipython\(\)\.run_cell_magic\('(bash|sh|script)'")
_ONLY_SHOWS = re.compile(r"\(\[?'(cat|head|tail|ls|wc|git|pip|echo)\b[^>|;&]*$")
_WORD = re.compile(r"[\w./-]+")
#: Other files that a program names may just as well be its data or its output.
_CODE_OR_SETTINGS = re.compile(r".*\.(py|ipynb|sh|sql|[rR]|ya?ml|toml|ini|cfg)|.*(param|conf|setting).*\.json|Makefile")


def files_of_programs(texts: Iterable[str], directory: Path) -> list[Path]:
    """Return the files that the commands of some cells name, such as `!python prepare.py`, and what these name."""
    found: list[Path] = []
    waiting = [(command, directory) for text in texts for command in _commands(text)]
    while waiting and len(found) < MAX_FILES:
        text, folder = waiting.pop()
        for path in _named_files(text, [directory, folder]):
            if path not in found:
                found.append(path)
                waiting.append((text_of(read_settings(path) or b""), path.parent))
    return found


def _commands(text: str) -> Iterator[str]:
    """Yield the code of each call or shell command that starts another program."""
    if not re.search(r"subprocess|system|popen|[!%]", text):
        return
    with suppress(SyntaxError, ValueError, RecursionError):
        calls = (node for top in statements_of(text) for node in ast.walk(top) if isinstance(node, ast.Call))
        for call in calls:
            command = ast.unparse(call)
            is_program = _STARTS_PROGRAM.fullmatch(ast.unparse(call.func)) or _SHELL_CELL.match(command)
            if is_program and not _ONLY_SHOWS.search(command):
                yield command.replace("\\n", "\n")


def _named_files(text: str, folders: Iterable[Path]) -> Iterator[Path]:
    words = dict.fromkeys(_WORD.findall(text))
    modules = re.findall(r"(?:\bimport|\bfrom|-m)[ ',]+([\w.]+)", text)
    names = [*words, *(f"{module.replace('.', '/')}.py" for module in modules), *(["Makefile"] * ("make" in words))]
    for folder in dict.fromkeys(folders):
        for name in filter(_CODE_OR_SETTINGS.fullmatch, names):
            with suppress(OSError):  # a word may be too long for a name
                if path_of(name, folder).is_file():
                    yield path_of(name, folder)
