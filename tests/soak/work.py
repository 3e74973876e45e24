"""What the nodes of a soak do. Each execution leaves a line that no journal knows of, and returns its own value."""

from __future__ import annotations

import json
from collections import defaultdict
from itertools import pairwise
from pathlib import Path
from random import Random
from typing import Any, NamedTuple

import hexdag_lab as hx

from .desk import desk

BY_HAND = "by hand"  #: how a value begins that a person has set
MAP, ITEMS, AT_ONCE = "papers", 200, 4  #: the map of each run: its name, its items, and how many run at once


def read(item: int, witness: str, seconds: float = 0.02) -> int:
    """Work on one item of a map."""
    import time

    with open(f"{witness}.items", "a") as file:  # noqa: PTH123
        file.write(f"{item}\n")
    time.sleep(seconds)
    return -item


def step(witness: str, name: str, seconds: float = 0.0, fails: int = 0, size: int = 0, **given: Any) -> str:
    """Work for some seconds. The first attempts fail, `fails` of them. `size`: characters of the result."""
    import json
    import os
    import time

    import hexdag_lab as hx

    at, attempt = time.monotonic(), hx.context().attempt
    token = f"{name}-{os.getpid()}-{at}"
    given = {up: str(value).partition("|")[0] for up, value in given.items()}
    row = {"node": name, "token": token, "at": at, "attempt": attempt, "given": given}
    handle = os.open(witness, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
    try:
        os.write(handle, json.dumps(row).encode() + b"\n")
    finally:
        os.close(handle)
    time.sleep(seconds)
    if attempt <= fails:
        raise RuntimeError(f"attempt {attempt} is one of those that fail")
    return f"{token}|{'x' * size}"


def node(witness: Path, name: str, draw: Random, *ups: str) -> hx.NodeSpec:
    """A node with a character of its own: most are short, some fail at first, some have large results or effects."""
    params = {
        "witness": str(witness), "name": name, "seconds": round(draw.expovariate(30), 3),
        "fails": draw.choice((0,) * 18 + (1, 2)), "size": draw.choice((0,) * 15 + (100_000,)),
    }  # fmt: skip
    return hx.NodeSpec(
        name, step, params=params, retries=draw.choice((0, 0, 1)), backoff=0.1, effects=draw.random() < 0.05
    ).after(*ups)


def pipeline(witness: Path, draw: Random, width: int = 24, layers: int = 8) -> hx.Dag:
    """Layers of nodes, each after two of the layer before, and two maps."""
    params = {"item": list(range(ITEMS)), "witness": str(witness)}
    nodes = [hx.NodeSpec(MAP, read, params=params, each="item", concurrency=AT_ONCE), desk(witness)]
    for layer in range(layers):
        for k in range(width):
            ups = {f"n{layer - 1}_{(k + more) % width}" for more in (0, 1)} if layer else ()
            nodes.append(node(witness, f"n{layer}_{k}", draw, *sorted(ups)))
    return hx.Dag.of(*nodes)


class Execution(NamedTuple):
    """One execution of a node: its value, which attempt it was, the process that it was in, and when it began."""

    token: str
    attempt: int
    process: str
    at: float


class Witness:
    """What the executions of one run have written down."""

    def __init__(self, file: Path) -> None:
        self.made: dict[str, list[Execution]] = defaultdict(list)  #: by node
        self.given: dict[str, set[str]] = defaultdict(set)  #: by node, what others were given as its result
        self._last: dict[str, float] = {}  # when each process has begun its last execution
        for line in file.read_text().splitlines() if file.exists() else ():
            row = json.loads(line)
            process = row["token"].rsplit("-", 2)[1]
            self.made[row["node"]].append(Execution(row["token"], row["attempt"], process, row["at"]))
            self._last[process] = max(row["at"], self._last.get(process, 0.0))
            for up, token in row["given"].items():
                self.given[up].add(token)

    def tokens(self, node: str) -> set[str]:
        """The values that a node has had."""
        return {execution.token for execution in self.made[node]}

    def repeated(self, node: str) -> int:
        """How often an attempt of a node ran again after the process where it had run was gone."""
        found = sorted(self.made[node], key=lambda execution: (execution.attempt, execution.at))
        return sum(one.attempt == more.attempt and self._last[one.process] < more.at for one, more in pairwise(found))
