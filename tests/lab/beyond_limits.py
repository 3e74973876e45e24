"""Brings a lab far more than it takes, in a process with little memory and processor time."""

import resource
from functools import reduce
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.models.recordings import Tape
from hexdag_lab.core.base import limits
from hexdag_lab.lab.admin.storage_admin import _head_of

MEMORY, SECONDS = 1536 * 2**20, 60


def load(data=None):
    return 1


def refused(why):
    return pytest.raises(hx.HexdagError, match=why)


def changes(run):
    def propose(data, reason=""):
        run.propose(hx.Changeset.on(run.dag).add_node(hx.NodeSpec("more", load, params={"data": data})), reason=reason)

    row = [0.0] * 100_000
    for data in (row * 200, [row] * 100_000, {"rows": [row] * 100_000}, "x" * 20_000_000):
        with refused("more: the parameter data has a length of at least"):
            propose(data)
    with refused("more: data is nested deeper than 64 levels"):
        propose(reduce(lambda inner, _: [inner], range(100_000), []))
    with refused("make the change smaller"):
        text, count = "x" * limits.MOST_PARAM, limits.MOST_CHANGE // limits.MOST_PARAM + 1
        specs = [hx.NodeSpec(f"n{number}", load, params={"data": text}) for number in range(count)]
        run.propose(reduce(hx.Changeset.add_node, specs, hx.Changeset.on(run.dag)))
    with refused("the reason has 20,000,000 characters"):
        propose(1, "x" * 20_000_000)
    assert not run.proposals
    propose(1)
    assert run.wait(60) == {"load": 1, "more": 1}


def graphs(lab):
    spec = hx.NodeSpec("any", load)  # its code is read once: that would take most of the time
    specs = [spec.but(name=f"n{number}") for number in range(limits.MOST_NODES + 1)]
    with refused("two nodes are named 'n200000'"):
        hx.Dag.of(*specs, specs[-1])
    with refused("the graph would have 200,001 nodes"):
        lab.start(hx.Dag.of(*specs))


def files():
    keys = ", ".join(f'"k{number}": 1' for number in range(200_000))
    for read in (hx.Dag.from_json, hx.Dag.from_yaml):
        with refused("the limit is 268,435,456 bytes"):
            read(bytes(limits.MOST_FILE + 1))
        with refused("nested deeper than .* flatten it"):
            read("[" * 1_000_000)
        with refused("the key 'k199999' twice"):
            read(f'{{{keys}, "k199999": 2}}')
    with (data := Path("data.csv")).open("wb") as file:
        file.truncate(10 * limits.MOST_FILE)  # takes no room on the disk
    for read in (_head_of, lambda path: Tape(path).play("what?")):
        with refused("data.csv: the file has a size of 2,684,354,560"):
            read(data)


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_DATA, (MEMORY, MEMORY))
    resource.setrlimit(resource.RLIMIT_CPU, (SECONDS, SECONDS))
    with hx.Lab(pool="inline", store="sqlite:///lab.db", owner="dana", threads=2) as lab:
        changes(lab.start(hx.Dag.of(load)))
        files()
        graphs(lab)
