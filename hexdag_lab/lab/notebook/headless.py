"""Finds the notebook that nbconvert, papermill or nbclient executes. They do not tell the kernel.

The notebook is on the command line of the program that started the kernel, and has the cells that have run so far.
"""

from __future__ import annotations

import glob
import os
from collections.abc import Iterable
from contextlib import suppress
from functools import cache
from itertools import pairwise
from pathlib import Path
from typing import Any

import psutil

from hexdag_lab.lab.pull.notebook_json import cells_of

HEADLESS = "-headless"  #: ends the name of a notebook that only looks like a saved one
_INJECTED = "# Parameters"  # begins the cell that papermill adds


def inherited(variable: str) -> bool:
    """Whether an environment variable comes from another kernel, as when one notebook executes another one."""
    if variable not in os.environ:
        return False
    with suppress(psutil.Error):
        for parent in psutil.Process().parents():
            if parent.environ().get(variable) != os.environ[variable]:
                break
            if "ipykernel_launcher" in parent.cmdline() or "ipykernel" in parent.cmdline():
                return True
    return False


@cache
def executed_notebook(shell: Any) -> str:
    """Return the name of the notebook that this kernel executes, or an empty string if it cannot be told."""
    ran = {source.strip() for source in shell.history_manager.input_hist_raw if not source.startswith(_INJECTED)} - {""}

    def matching(files: Iterable[Path]) -> list[Path]:
        return [file for file in dict.fromkeys(files) if ran and ran <= _sources(file)]

    words, folders = _command()
    named = matching(_notebooks_in(words, folders))
    if len(named) == 1 or (named and any("papermill" in Path(word).name for word in words[:3])):
        return str(named[0])  # papermill's second notebook is its output
    if not named and len(nearby := matching(Path.cwd().glob("*.ipynb"))) == 1:
        # A notebook that exists only in memory may begin with the same cells, so this is not the file's own run.
        return str(nearby[0].with_stem(nearby[0].stem + HEADLESS))
    return ""


def _sources(notebook: Path) -> set[str]:
    return {"".join(cell.get("source", "")).strip() for cell in cells_of(notebook)}


def _command() -> tuple[list[str], list[str]]:
    """The command line of the program that started this kernel, and the folders that its paths may be relative to."""
    try:
        program = psutil.Process(int(os.environ.get("JPY_PARENT_PID") or os.getppid()))
        return program.cmdline(), [program.cwd(), *filter(None, [program.environ().get("PWD")])]  # papermill --cwd
    except psutil.Error, ValueError:
        return [], []


def _notebooks_in(words: list[str], folders: list[str]) -> list[Path]:
    """The notebooks that a command reads. nbconvert also takes patterns, and names without their suffix."""
    found = list[Path]()
    for before, word in pairwise(words):
        if before not in ("--output", "-m", "-c") and not word.startswith("-"):
            name = f"{word.removesuffix('.ipynb')}.ipynb"
            found += next(filter(None, (_files(name, folder) for folder in folders)), [])
    return found


def _files(pattern: str, folder: str) -> list[Path]:
    names = glob.glob(glob.escape(pattern), root_dir=folder) or glob.glob(pattern, root_dir=folder)  # noqa: PTH207
    return [Path(folder, name).resolve() for name in names]
