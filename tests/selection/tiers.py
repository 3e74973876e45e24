"""Which target runs a test. An entry names a folder, a file or a test, by the start of its id."""

from __future__ import annotations

from collections.abc import Set
from typing import Literal

from tests.selection.priority import draw

Tier = Literal["quick", "always", "drawn", "by-diff"]

#: `make test` runs these, and loads no other file. Together they may take 330 s of CPU time, which is about three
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
    # Tasks, notes and goals
    "tests/agents/test_done_when.py",
    "tests/agents/llm/working/test_reading_notes.py",
    "tests/agents/models/test_released_tapes.py",
    "tests/agents/llm/test_tasks.py",
    "tests/agents/llm/working/test_tool_loop.py",
    "tests/lab/test_steering.py",
    "tests/tools/test_notes.py",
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
    # The README's programs
    "tests/docs/test_docs.py::test_the_page_runs_as_printed[README.md]",
    "tests/docs/test_readme.py",
    "tests/docs/test_readme_question.py",
    "tests/docs/test_readme.py::test_both_examples_run_twice",
    # The manual's links, and the repository itself
    "tests/docs/test_docs.py",
    "tests/pythons/",
    "tests/selection/test_tiers.py",
    "tests/test_plain_english.py",
    "tests/test_public.py",
    "tests/test_system_packages.py",
)
#: The quick tests of a folder or file are those without these marks. An entry that names a test takes it in any case.
NOT_QUICK = frozenset({"slow", "browser", "dask", "kernel", "server"})
#: CI runs the slow tests of these whatever has changed, as it does every test that is not slow.
ALWAYS = (
    "tests/acceptance/",
    "tests/released/test_released.py::test_what_was_stored",
    "tests/simulation/",
)
#: The share of the other slow tests that a base draws. These 400 tests take five to ten minutes on two cores.
DRAWN_SHARE = 0.1


def tier_of(test: str, marks: Set[str], base: str = "") -> Tier:
    """Return the tier of a test, whose id starts with its path. `base` is the commit that draws the lot."""
    if "local_llm" in marks:  # no tier's target runs these, and the last one promises nothing
        return "by-diff"
    if "alone" not in marks:  # the first two targets have no run without neighbours
        entries = [entry for entry in QUICK if test.startswith(entry)]
        if any("::" in entry or not marks & NOT_QUICK for entry in entries):
            return "quick"
        if "slow" not in marks or test.startswith(ALWAYS):
            return "always"
    if "slow" not in marks or _is_drawn(test, base):
        return "drawn"
    return "by-diff"


def _is_drawn(test: str, base: str) -> bool:
    name = test.partition("::")[2]  # without the file, so that a test stays drawn when it moves
    return draw(f"{base} {name}") < DRAWN_SHARE


def may_hold(file: str, tier: Tier) -> bool:
    """Return whether a file can have a test of this tier."""
    return tier != "quick" or any(file.startswith(entry.partition("::")[0]) for entry in QUICK)
