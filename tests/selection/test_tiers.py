"""The lists of the tiers are up to date, so a renamed test cannot drop out of one unnoticed."""

from pathlib import Path

import pytest

from tests.selection.priority import ALSO_TESTED_IN
from tests.selection.tiers import ALWAYS, QUICK, tier_of

ROOT = Path(__file__).parents[2]
RELEASED = "tests/released/test_released.py"


@pytest.mark.parametrize(
    ("test", "marks", "tier"),
    [
        ("tests/core/test_it.py::test_it", set(), "quick"),
        ("tests/core/test_it.py::test_it", {"process"}, "quick"),
        ("tests/core/test_it.py::test_it", {"server"}, "by-diff"),
        ("tests/core/test_it.py::test_it", {"slow"}, "by-diff"),
        ("tests/agents/test_it.py::test_it", set(), "by-diff"),
        ("tests/views/test_terminal.py::test_the_wave_that_is_worked_on", {"slow"}, "quick"),
        ("tests/simulation/test_it.py::test_it", {"slow"}, "always"),
        ("tests/simulation/test_it.py::test_it", {"alone"}, "by-diff"),
        (f"{RELEASED}::test_what_was_stored_opens_whole_and_goes_on[c121443]", {"slow"}, "always"),
        (f"{RELEASED}::test_a_program_prints_what_it_printed[c121443-demo]", {"slow"}, "by-diff"),
    ],
)
def test_the_tier_follows_from_the_lists_and_the_marks(test, marks, tier):
    assert tier_of(test, marks) == tier


def exists(entry):
    path, _, name = entry.partition("::")
    return f"def {name}" in (ROOT / path).read_text("utf-8") if name else (ROOT / path).exists()


def test_the_tiers_name_tests_that_exist():
    assert [entry for entry in (*QUICK, *ALWAYS) if not exists(entry)] == []


def test_the_table_of_further_folders_names_paths_that_exist():
    paths = [*ALSO_TESTED_IN, *(folder for folders in ALSO_TESTED_IN.values() for folder in folders)]
    assert [path for path in paths if not any(ROOT.glob(f"{path.rstrip('/')}*"))] == []
