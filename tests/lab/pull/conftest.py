"""A project in a folder of its own, with a run of its graph."""

import importlib
import json
import linecache
import sys
from pathlib import Path
from textwrap import dedent

import pytest

import hexdag_lab as hx
from hexdag_lab.core.dag.code_change import same_graph

PIPELINE = '''\
"""Sums."""

import math

import hexdag_lab as hx

SCALE = 2  # keep it small


def double(x):
    return SCALE * x


@hx.node
def load():
    return [1, 2, 3]


# the heart of it
@hx.node(retries=2)
def fit(load, depth=1):
    return double(sum(load)) + depth


@hx.node
def report(fit):
    return math.floor(fit)


dag = hx.Dag.of(load, fit, report)  # all of them
'''
OLD = "    return double(sum(load)) + depth\n"
NEW = "    return double(max(load)) * depth\n"
FIT = f"def fit(load, depth=1):\n{NEW}"


class Folder:
    def __init__(self, home, lab):
        self.home, self.lab, self.file = home, lab, home / "pipe.py"

    def start(self, text=PIPELINE, **others):
        for name, content in {"pipe": text, **others}.items():
            data = content if isinstance(content, bytes) else dedent(content).encode()
            (self.home / f"{name}.py").write_bytes(data)
        self.run = self.lab.start(self.module().dag, run_id="r")
        self.run.wait(30)
        return self.run

    def module(self, name="pipe"):
        """A module as a new process would import it."""
        self.forget()
        linecache.clearcache()
        importlib.invalidate_caches()
        return importlib.import_module(name)

    def forget(self):
        for path in self.home.glob("*.py"):
            sys.modules.pop(path.stem, None)

    @property
    def text(self):
        return self.file.read_text()

    def edit(self, old, new, file="pipe.py"):
        text = (self.home / file).read_text()
        assert old in text
        (self.home / file).write_text(text.replace(old, new))

    def approve(self, proposal):
        if proposal.state == "OPEN":
            proposal.vote(self.lab.owner, "approve")
        assert proposal.wait(30) == "APPLIED", proposal
        self.run.wait(30)

    def rewrite(self, node, text, **how):
        self.approve(self.run.rewrite(node, dedent(text), by="claude", **how))

    def replace(self, node, spec=None, **options):
        spec = spec or self.run.dag.nodes[node].but(**options)
        return hx.Changeset.on(self.run.dag).replace_node(node, spec, finished="rerun")

    def colleague(self, *edits):
        """A copy of the file with some edits, imported."""
        text = self.text
        for old, new in edits:
            assert old in text
            text = text.replace(old, new)
        name = f"copy{len(self.run.versions)}"
        (self.home / f"{name}.py").write_text(text)
        return self.module(name)

    def pulled(self, target=None):
        """Pull, and check that the file is the run's graph, gives its results, and needs no second pull."""
        diff = self.run.pull(target or self.file)
        dag = self.module().dag
        assert self.lab.start(dag).wait(30) == self.run.wait(30), self.text
        assert same_graph(self.run.dag, dag), self.text
        assert self.run.pull(target or self.file) == ""
        return diff

    def refusal(self, target=None):
        """The error of a pull, which must write nothing."""
        before = {path: path.read_bytes() for path in self.home.iterdir() if path.is_file()}
        with pytest.raises(hx.Refused) as refused:
            self.run.pull(target or self.file)
        assert {path: path.read_bytes() for path in self.home.iterdir() if path.is_file()} == before
        return str(refused.value)


@pytest.fixture
def folder(lab, tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    lab.add_agent(hx.Agent("claude"))
    made = Folder(tmp_path, lab)
    yield made
    made.forget()


def notebook_of(*sources):
    cells = [
        {"cell_type": "code", "execution_count": 1, "id": f"c{index}", "metadata": {}, "outputs": [], "source": lines}
        for index, lines in enumerate(source.splitlines(keepends=True) for source in sources)
    ]
    return {"cells": cells, "metadata": {}, "nbformat": 4, "nbformat_minor": 5}


def sources_in(path: Path):
    return ["".join(cell["source"]) for cell in json.loads(path.read_text("utf-8-sig"))["cells"]]
