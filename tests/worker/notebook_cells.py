"""A real IPython shell for tests of how a notebook's globals reach workers."""

import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

Cells = Callable[..., dict[str, Any]]


def new_notebook(monkeypatch: pytest.MonkeyPatch, folder: Path) -> Cells:
    """Return a function that runs cells, raises their errors, and returns the globals."""
    from IPython.core.interactiveshell import InteractiveShell
    from traitlets.config import Config

    monkeypatch.setenv("IPYTHONDIR", str(folder / "ipython"))
    monkeypatch.setitem(sys.modules, "__main__", sys.modules["__main__"])  # the shell replaces it
    shell = InteractiveShell(config=Config(HistoryManager={"enabled": False}))

    def run(*texts: str) -> dict[str, Any]:
        for text in texts:
            shell.run_cell(text, store_history=True).raise_error()
        return shell.user_ns

    run("import asyncio, os, threading\nimport hexdag_lab as hx")
    return run
