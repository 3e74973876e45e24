"""Which target runs a test. Each test is in exactly one tier, by its folder and by what it starts."""

from __future__ import annotations

from collections.abc import Set
from typing import Literal

Tier = Literal["cheap", "required", "slow"]

#: the marks of tests that start something
STARTS = frozenset({"browser", "dask", "kernel", "process", "server"})
#: Most tests here run whole labs, load large libraries or start processes, also without a mark.
COSTLY_FOLDERS = (
    "tests/agent_tools/",
    "tests/agents/",
    "tests/browser/",
    "tests/cli/",
    "tests/demo/",
    "tests/docs/",
    "tests/judge/feature_finder/",
    "tests/judge/file_changes/",
    "tests/lab/",
    "tests/notebooks/",
    "tests/judge/plain_files/",
    "tests/judge/prompts/",
    "tests/queues/",
    "tests/released/",
    "tests/runtime/pools/",
    "tests/simulation/",
    "tests/tools/",
    "tests/judge/tuner/",
    "tests/views/",
    "tests/worker/sandbox/",
)
COSTLY_FILES = ("tests/worker/test_cell_history.py", "tests/worker/test_rebuilt_globals.py")
#: `make test` runs the quick tests of these files, whatever they start.
JOURNEYS = (
    "tests/agents/test_released_tapes.py",
    "tests/lab/test_proposals.py",
    "tests/lab/test_run.py",
    "tests/judge/plain_files/test_small_study.py",
    "tests/queues/test_tested_proposals.py",
    "tests/queues/test_walking.py",
    "tests/released/test_released.py",
    "tests/tools/test_planned_actions.py",
    "tests/tools/test_restarts.py",
    "tests/tools/test_votes.py",
)
#: CI also runs the slow tests here, however long they take.
REQUIRED_FOLDERS = ("tests/docs/", "tests/released/", "tests/simulation/")


def tier_of(file: str, marks: Set[str]) -> Tier:
    """Return the tier of a test in a file, whose path starts with `tests/`."""
    if "alone" in marks:
        return "slow"
    if "slow" in marks:
        return "required" if file.startswith(REQUIRED_FOLDERS) else "slow"
    if file in JOURNEYS:
        return "cheap"
    if marks & STARTS or file.startswith(COSTLY_FOLDERS) or file in COSTLY_FILES:
        return "required"
    return "cheap"
