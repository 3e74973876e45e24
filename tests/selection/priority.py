"""The order of the slow tests when the time may not suffice for all. The same commit always gives the same order."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from hashlib import sha256
from typing import NamedTuple

from tests.selection.changes import Changes

GROUPS = ("changed tests", "tests of changed folders", "other tests")
CHANGED, IN_CHANGED_FOLDER, OTHER = range(len(GROUPS))
#: Neighbours stay together, because they share fixtures such as a JupyterLab. Whole files would make a slice narrow.
BATCH_SIZE = 5


class Priority(NamedTuple):
    """The lowest runs first."""

    group: int
    turn: float


def priorities(tests: Iterable[str], changes: Changes, seed: str) -> dict[str, Priority]:
    """Return the priority of each test by its id."""
    found = {}
    earlier = Counter[tuple[str, int]]()
    for test in tests:
        file, name, *_ = test.partition("[")[0].split("::")
        lines = changes.lines[file.rpartition("/")[0]]
        if name in changes.tests_in(file):
            group = CHANGED
        elif lines:
            group = IN_CHANGED_FOLDER
        else:
            group = OTHER
        batch = earlier[file, group] // BATCH_SIZE
        earlier[file, group] += 1
        turn = draw(f"{seed} {file} {batch}")
        if group == CHANGED:
            turn += batch  # one long table must not take the time of all other changed files
        elif group == IN_CHANGED_FOLDER:
            turn /= lines  # many commits touch nearly every folder, so a test's chance grows with the change
        found[test] = Priority(group, turn)
    return found


def draw(text: str) -> float:
    """Return a number from 0 to below 1 that looks random, and is the same in each process."""
    return int.from_bytes(sha256(text.encode()).digest()[:4]) / 2**32
