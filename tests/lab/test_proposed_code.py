"""The diff of a node's proposal has the code that would run, also where the worker cannot read it from a file."""

from __future__ import annotations

import linecache
from typing import Any

import pytest

import hexdag_lab as hx
from tests.runtime.kit import until

CELL = """\
import functools
import hexdag_lab as hx

STYLE = "briefly"

class Note:
    def words(self):
        return "a method's text"

def logged(function):
    @functools.wraps(function)
    def wrapper(*args, **kwargs):
        return function(*args, **kwargs)
    return wrapper

@logged
def helper():
    return "a helper's text"

@hx.node
def read(number: int = 0):
    return f"Summarise paper {number} {STYLE}", Note(), helper()

def fetch():
    token = "abcdef1234567890"
    return "a text beside a secret", token

@hx.node
def plan(start):
    def nested():
        return "a nested text"

    ctx = hx.context()
    change = hx.Changeset.on(ctx.dag).add_node(nested).add_node(fetch)
    change = change.add_node(hx.NodeSpec("up", lambda start: start + 1))
    change = change.add_node(hx.NodeSpec("down", lambda start: start - 1))
    for reader in read.sweep(number=range(3)):
        change = change.add_node(reader)
    ctx.wait_for(ctx.propose(change, "read them all"))
"""
FILE = "<a cell with a planner>"


@pytest.mark.parametrize("text_on_worker", ["", CELL.replace("Summarise", "Forget")], ids=["missing", "edited"])
def test_a_planners_diff_has_the_code_that_was_sent(text_on_worker: str, monkeypatch: pytest.MonkeyPatch) -> None:
    def remember(text: str) -> None:
        monkeypatch.setitem(linecache.cache, FILE, (len(text), None, text.splitlines(keepends=True), FILE))

    remember(CELL)
    cell: dict[str, Any] = {"__name__": "__main__"}
    exec(compile(CELL, FILE, "exec", dont_inherit=True), cell)
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        run = lab.start(hx.Dag.of(hx.question("start", "Which number?", [1, 2]), cell["plan"]))
        question = until(lab.inbox)[0]
        remember(text_on_worker)
        question.answer("dana", 1)
        diff = until(lambda: list(run.proposals.values()))[0].diff
        run.cancel()
    wanted = ["Summarise paper", 'STYLE = "briefly"', "a method's text", "@logged", "a helper's text", "a nested text"]
    wanted += ["a text beside a secret", "up = lambda start: start + 1", "down = lambda start: start - 1"]
    assert [text for text in wanted if text not in diff] == []
    assert [text for text in ("no source", "Forget", "abcdef1234567890") if text in diff] == []
