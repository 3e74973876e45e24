"""The order of tests when the time may not suffice for all. The same base and diff give the same order."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Mapping
from hashlib import sha256
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from tests.selection.changes import Change, changes_since
from tests.selection.imports import find_importers

GROUPS = (
    "changed tests and pages",
    "tests of changed code",
    "tests of what imports changed code",
    "tests of moved or reworded files",
    "other tests",
)
FIRST, OF_CHANGED_CODE, OF_IMPORTERS, OF_REWORDED, OTHER = range(len(GROUPS))
JUDGE_CODE, JUDGE_TESTS = "extensions/judge/src/hexdag_lab/judge/", "extensions/judge/tests"
#: The tests of `hexdag_lab/a/b` are in `tests/a/b`, or else in `tests/a`. These paths have further ones.
ALSO_TESTED_IN = {
    ".ci/": ("tests/selection",),
    "Makefile": ("tests/selection",),
    "extensions/jupyterlab/": ("tests/browser", "tests/extensions"),
    "extensions/tools/": ("tests/browser", "tests/extensions"),
    "extensions/wheel/": ("tests/browser", "tests/extensions"),
    "hexdag_lab/agents/models/": ("tests/agents/llm", "tests/agents/llm/working"),
    "hexdag_lab/agents/prompts/": ("tests/agents/llm", "tests/agents/llm/computing", "tests/agents/llm/proposing"),
    "hexdag_lab/core/": ("tests/lab", "tests/laws"),
    "hexdag_lab/core/machine/case_tests/": ("tests/queues",),
    "hexdag_lab/core/machine/queues/": ("tests/queues",),
    "hexdag_lab/core/machine/steps/": ("tests/tools",),
    f"{JUDGE_CODE}built_in_agents/feature_finder/": (f"{JUDGE_TESTS}/feature_finder",),
    f"{JUDGE_CODE}built_in_agents/prompt_writer/": (f"{JUDGE_TESTS}/prompts",),
    f"{JUDGE_CODE}built_in_agents/tuner/": (f"{JUDGE_TESTS}/tuner",),
    f"{JUDGE_CODE}plain_files/prompts/": (f"{JUDGE_TESTS}/prompts",),
    "hexdag_lab/lab/notebook/": ("tests/notebooks",),
    "hexdag_lab/mcp": ("tests/agents/assistants",),
    "hexdag_lab/pickling/": ("tests/worker",),
    "hexdag_lab/runtime/": ("tests/conformance",),
    "hexdag_lab/scores/": ("tests/worker",),
    "hexdag_lab/serialization/": ("tests/worker",),
    "hexdag_lab/views/": ("tests/browser",),
    f"{JUDGE_CODE}views/": (f"{JUDGE_TESTS}/browser",),
    f"{JUDGE_CODE}cli/": (f"{JUDGE_TESTS}/demo",),
    "hexdag_lab/worker/maps/": ("tests/maps",),
    "hexdag_lab/worker/queues/": ("tests/queues",),
    "hexdag_lab/worker/steps/": ("tests/tools",),
}
#: Whole programs, which tests get as parameters.
PROGRAMS = ("docs/*.md", "extensions/judge/docs/*.md", "README.md")
#: One generated or new file must not outweigh all other changes.
MAX_LINES = 200
#: Neighbours stay together, because they share fixtures such as a JupyterLab. Whole files would make a slice narrow.
BATCH_SIZE = 5

#: The group and the weight of a file, or of a test such as `tests/lab/test_run.py::test_it`. xdist can send this type.
Ranks = dict[str, tuple[int, float]]


class Priority(NamedTuple):
    """The lowest runs first."""

    group: int
    turn: float


def rank_by_diff(root: Path, base: str) -> Ranks:
    """Return the ranks of all that the changes since a commit concern."""
    changes = changes_since(root, base)
    tests = _TestFinder(root)
    weights = {group: defaultdict[str, float](float) for group in (OF_REWORDED, OF_IMPORTERS, OF_CHANGED_CODE)}
    for path, change in changes.items():
        if not change.lines:
            tests.share(1, path, weights[OF_REWORDED])
            continue
        lines = min(change.lines, MAX_LINES)
        tests.share(lines, path, weights[OF_CHANGED_CODE])
        importers = sorted(tests.importers[path] - tests.runnable)
        for importer in importers:
            tests.share(lines / len(importers), importer, weights[OF_IMPORTERS])
    # The more urgent groups come later, and overwrite the others.
    ranks = {file: (group, weight) for group in weights for file, weight in weights[group].items()}
    return ranks | dict.fromkeys(_first_tests(changes), (FIRST, 1.0))


def _first_tests(changes: Mapping[str, Change]) -> list[str]:
    found = [f"{path}::{name}" for path, change in changes.items() for name in change.tests]
    found += [path for path, change in changes.items() if change.lines and path.endswith(".md")]
    return found


class _TestFinder:
    """Finds what tests a file: test files, and the pages that tests run."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self._by_folder = defaultdict[str, list[str]](list)
        self.importers = find_importers(root)
        self.runnable = set(_paths(root, *PROGRAMS))
        for file in _paths(root, "tests/**/test_*.py", f"{JUDGE_TESTS}/**/test_*.py"):
            self._by_folder[file.rpartition("/")[0]].append(file)
            self.runnable.add(file)

    def share(self, weight: float, path: str, weights: defaultdict[str, float]) -> None:
        """Share a weight among the tests of a path, so that one of two importers gets more than one of 200."""
        circles: list[Collection[str]] = [self.importers[path] & self.runnable]
        if path in self.runnable:
            circles.append([path])
        else:
            circles += [self._by_folder[folder] for folder in self._test_folders(path)]
        for files in circles:
            for file in files:
                weights[file] += weight / len(files)

    def _test_folders(self, path: str) -> list[str]:
        found = {folder for start, folders in ALSO_TESTED_IN.items() if path.startswith(start) for folder in folders}
        mirror = PurePosixPath("tests", path.removeprefix("hexdag_lab/").removeprefix("tests/"))
        if path.startswith((JUDGE_CODE, JUDGE_TESTS)):
            mirror = PurePosixPath(path.replace(JUDGE_CODE, f"{JUDGE_TESTS}/"))
        nearest = next(folder for folder in mirror.parents if (self._root / folder).is_dir())
        return sorted({*found, str(nearest)})


def _paths(root: Path, *patterns: str) -> list[str]:
    return sorted(file.relative_to(root).as_posix() for pattern in patterns for file in root.glob(pattern))


def priorities(tests: Mapping[str, Collection[str]], ranks: Ranks, seed: str) -> dict[str, Priority]:
    """Return the priority of each test. `tests` has their ids, each with the pages or programs that it runs."""
    found = {}
    earlier = Counter[tuple[str, int]]()
    for test, programs in tests.items():
        file, name, *_ = test.partition("[")[0].split("::")
        candidates = [ranks[key] for key in (f"{file}::{name}", file, *programs) if key in ranks]
        group, weight = min(candidates, key=lambda rank: (rank[0], -rank[1]), default=(OTHER, 1.0))
        batch = earlier[file, group] // BATCH_SIZE
        earlier[file, group] += 1
        turn = draw(f"{seed} {file} {batch}") / weight
        if group == FIRST:
            turn += batch  # one long table must not take the time of all other changed files
        found[test] = Priority(group, turn)
    return found


def draw(text: str) -> float:
    """Return a number from 0 to below 1 that looks random, and is the same in each process."""
    return int.from_bytes(sha256(text.encode()).digest()[:4]) / 2**32
