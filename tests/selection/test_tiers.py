"""The lists of the tiers are up to date, so a renamed test cannot drop out of one unnoticed."""

from pathlib import Path

import pytest

from tests.selection.priority import ALSO_TESTED_IN
from tests.selection.tiers import ALWAYS, QUICK, may_hold, tier_of

ROOT = Path(__file__).parents[2]
RELEASED = "tests/released/test_released.py"
SLOW_TESTS = [f"tests/lab/test_it.py::test_table[{case}]" for case in range(1000)]


@pytest.mark.parametrize(
    ("test", "marks", "tier"),
    [
        ("tests/core/test_it.py::test_it", set(), "quick"),
        ("tests/core/test_it.py::test_it", {"process"}, "quick"),
        ("tests/core/test_it.py::test_it", {"server"}, "always"),
        ("tests/core/test_it.py::test_it", {"slow"}, "by-diff"),
        ("tests/a_new_folder/test_it.py::test_it", set(), "always"),
        ("tests/agents/test_it.py::test_it", {"dask", "process"}, "always"),
        ("tests/agents/test_it.py::test_it", {"alone"}, "drawn"),
        ("tests/agents/test_it.py::test_it", {"local_llm"}, "by-diff"),
        ("tests/agents/llm/test_tasks.py::test_it", set(), "quick"),
        ("tests/agents/test_done_when.py::test_it", set(), "quick"),
        ("tests/agents/llm/working/test_reading_notes.py::test_it[inline]", set(), "quick"),
        ("tests/docs/test_docs.py::test_the_page_runs_as_printed[README.md]", {"slow", "dask"}, "quick"),
        ("tests/docs/test_readme.py::test_both_examples_run_twice", {"slow", "dask"}, "quick"),
        ("tests/simulation/test_it.py::test_it", {"slow"}, "always"),
        ("tests/simulation/test_it.py::test_it", {"alone", "slow"}, "by-diff"),
        (f"{RELEASED}::test_what_was_stored_opens_whole_and_goes_on[c121443]", {"slow"}, "always"),
    ],
)
def test_the_tier_follows_from_the_lists_and_the_marks(test, marks, tier):
    assert tier_of(test, marks) == tier
    assert may_hold(test.partition("::")[0], tier)


def drawn(base, tests=SLOW_TESTS):
    return [test for test in tests if tier_of(test, {"slow"}, base) == "drawn"]


def test_a_base_draws_a_tenth_of_the_slow_tests_and_many_bases_draw_them_all():
    lots = [drawn(f"base {number}") for number in range(120)]
    assert all(60 <= len(lot) <= 140 for lot in lots)
    assert set().union(*lots) == set(SLOW_TESTS)


def test_a_test_stays_drawn_when_it_moves():
    def moved(tests):
        return [test.replace("lab/test_it", "queues/test_other") for test in tests]

    assert drawn("base", moved(SLOW_TESTS)) == moved(drawn("base"))


def exists(entry):
    path, _, name = entry.partition("[")[0].partition("::")
    return f"def {name}" in (ROOT / path).read_text("utf-8") if name else (ROOT / path).exists()


def test_the_tiers_name_tests_that_exist():
    assert [entry for entry in (*QUICK, *ALWAYS) if not exists(entry)] == []


def test_the_table_of_further_folders_names_paths_that_exist():
    paths = [*ALSO_TESTED_IN, *(folder for folders in ALSO_TESTED_IN.values() for folder in folders)]
    assert [path for path in paths if not any(ROOT.glob(f"{path.rstrip('/')}*"))] == []
