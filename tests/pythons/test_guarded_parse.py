"""Parses survive a finalizer that parses too. Without our guard, CPython 3.11.7 raises `SystemError`."""

from __future__ import annotations

import ast
import gc
import os
import pickle
import subprocess
import sys
from pathlib import Path

import pytest

from hexdag_lab.core.base.guarded_parse import guarded

TEXT = "x = [f(a + b * c) for a in range(3)]\n" * 300


class ParsesWhenCollected:
    def __init__(self) -> None:
        self.cycle = self

    def __del__(self) -> None:
        ast.parse("1 + 1")


def test_a_parse_survives_a_finalizer_that_parses() -> None:
    for _ in range(5):
        ParsesWhenCollected()
        assert len(ast.parse(TEXT).body) == 300


def test_the_collector_is_off_during_a_parse_and_afterwards_as_it_was() -> None:
    assert guarded(gc.isenabled)() is False
    with pytest.raises(SyntaxError):
        guarded(ast.parse)("(")
    assert gc.isenabled()
    gc.disable()
    try:
        guarded(ast.parse)("1")
        assert not gc.isenabled()
    finally:
        gc.enable()


def test_a_parse_that_another_thread_has_disturbed_is_repeated() -> None:
    errors = [SystemError("AST constructor recursion depth mismatch")]

    def parse() -> str:
        if errors:
            raise errors.pop()
        return "tree"

    assert guarded(parse)() == "tree"


def test_the_parser_still_travels_by_its_name() -> None:
    assert pickle.loads(pickle.dumps(ast.parse)) is ast.parse


#: When a failed task that nobody has awaited is collected, asyncio logs its traceback, whose lines Python parses.
NOTEBOOK = r"""
import asyncio, gc
from IPython.core.interactiveshell import InteractiveShell

async def fail():
    task = asyncio.current_task()  # a cycle, through the traceback
    return 1 / 0

async def forget():
    asyncio.create_task(fail())
    await asyncio.sleep(0)

def leave_garbage(info):
    gc.collect()
    gc.set_threshold(2000)  # so the next collection comes while the cell's tree is built
    asyncio.run(forget())

shell = InteractiveShell.instance()
shell.run_cell("import hexdag_lab").raise_error()
shell.events.register("pre_run_cell", leave_garbage)
shell.run_cell("if False: x = f(a + b * c)\n" * 500).raise_error()
gc.collect()
"""


@pytest.mark.process
def test_a_cell_survives_the_collection_of_a_failed_task(tmp_path: Path) -> None:
    environment = {**os.environ, "IPYTHONDIR": str(tmp_path)}
    program = tmp_path / "notebook.py"  # a traceback has only the lines of files
    program.write_text(NOTEBOOK)
    command = [sys.executable, program]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "Task exception was never retrieved" in done.stderr
