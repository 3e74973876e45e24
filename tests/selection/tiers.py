"""Which target runs a test. An entry names a folder, a file or a test, by the start of its id."""

from __future__ import annotations

from collections.abc import Set
from typing import Literal

Tier = Literal["quick", "always", "by-diff"]

#: `make test` runs these, and loads no other file. Together they may take 300 s of CPU time, which is about three
#: minutes on two cores. `make test ARGS=PATH` times an entry.
QUICK = (
    # The rules
    "tests/acceptance/",
    "tests/core/",
    "tests/laws/test_dag_laws.py",
    "tests/laws/test_vote_laws.py",
    # Runs, maps and proposals
    "tests/lab/test_proposals.py",
    "tests/lab/test_run.py",
    "tests/maps/test_maps.py",
    "tests/worker/test_execute.py",
    "tests/worker/test_shared_objects.py",
    # Tools and model calls
    "tests/model_calls/test_budget.py",
    "tests/model_calls/test_calls.py",
    "tests/model_calls/test_formats.py",
    "tests/model_calls/test_replay.py",
    "tests/tools/test_corrections.py",
    "tests/tools/test_decorator.py",
    "tests/tools/test_inbox.py",
    "tests/tools/test_planned_actions.py",
    "tests/tools/test_restarts.py",
    "tests/tools/test_votes.py",
    # Queues, and tests of proposals
    "tests/queues/test_queue_api.py",
    "tests/queues/test_queue_cell.py",
    "tests/queues/test_retries.py",
    "tests/queues/test_tested_proposals.py",
    "tests/queues/test_versions.py",
    "tests/queues/test_walking.py",
    # Commands
    "tests/cli/test_cli.py",
    "tests/cli/test_items.py",
    "tests/cli/test_overview.py",
    "tests/cli/test_votes.py",
    "tests/queues/test_ratings.py",  # rate
    "tests/queues/test_untidy_desks.py::test_a_terminal",  # test
    "tests/tools/test_call_commands.py",  # inbox, vote, answer
    "tests/queues/test_queue_commands.py",  # add, cases, retry, revert, steps, audit, export, import
    # Screens
    "tests/views/",
    "tests/views/test_terminal.py::test_the_wave_that_is_worked_on",
    # Released programs, the manual's links, and the repository itself
    "tests/docs/test_docs.py",
    "tests/pythons/",
    "tests/released/test_released.py",
    "tests/selection/test_tiers.py",
    "tests/test_plain_english.py",
    "tests/test_public.py",
    "tests/test_system_packages.py",
)
#: The quick tests of a folder or file are those without these marks. An entry that names a test takes it in any case.
NOT_QUICK = frozenset({"slow", "browser", "dask", "kernel", "server"})
#: CI runs these whatever has changed, also the slow ones.
ALWAYS = (
    "tests/browser/test_dashboard.py::test_approve_by_click_and_see_the_new_node_succeed",
    "tests/released/test_released.py::test_every_released_name",
    "tests/released/test_released.py::test_what_was_stored",
    "tests/simulation/",
)


def tier_of(test: str, marks: Set[str]) -> Tier:
    """Return the tier of a test, whose id starts with `tests/`."""
    if "alone" in marks:  # only this tier's target has a run without neighbours
        return "by-diff"
    entries = [entry for entry in QUICK if test.startswith(entry)]
    if any("::" in entry or not marks & NOT_QUICK for entry in entries):
        return "quick"
    if test.startswith(ALWAYS):
        return "always"
    return "by-diff"


def may_hold(file: str, tier: Tier) -> bool:
    """Return whether a file can have a test of this tier."""
    if tier == "by-diff":
        return True
    entries = QUICK if tier == "quick" else ALWAYS
    return any(file.startswith(entry.partition("::")[0]) for entry in entries)
