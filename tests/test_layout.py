"""The tests keep their order: what they share is in helper modules and in `conftest.py`."""

import re
from pathlib import Path

import pytest

from tests.benchmarks.__main__ import find_benchmarks

TESTS = Path(__file__).parent
IMPORT = re.compile(r"(?m)^ *(from [\w.]+ import (?:\([^)]*\)|.*)|import [\w.]+.*)")


def sources() -> dict[Path, str]:
    files = [file for file in TESTS.rglob("*.py") if not file.is_relative_to(TESTS / "released")]
    files += TESTS.parent.glob("extensions/judge/tests/**/*.py")
    return {file: file.read_text("utf-8") for file in files}


def imported_test_files(source: str) -> set[str]:
    """Return the names of the test files that a source imports. Parsing all sources would take seconds."""
    names = set()
    for statement in IMPORT.findall(source):
        if re.match(r"(from|import) (tests\b|\.|test_)", statement):
            names.update(re.findall(r"\btest_\w+", re.sub("#.*", "", statement)))
    return names


@pytest.mark.parametrize(
    ("source", "names"),
    [
        ("from tests.lab.test_run import load", {"test_run"}),
        ("from tests.lab import (\n    gates,\n    test_run,\n)", {"test_run"}),
        ("def test_it():\n    import tests.lab.test_run as other", {"test_run"}),
        ("from .test_run import load", {"test_run"}),
        ("from tests.lab import gates  # as in test_run", set()),
        ("from hexdag_lab.views.model import test_card", set()),
    ],
)
def test_each_form_of_importing_a_test_file_is_seen(source, names):
    assert imported_test_files(source) == names


def test_no_file_imports_a_test_file():
    # A node may import its own file, to reach a global of which it would otherwise get a copy.
    imports = {file: imported_test_files(source) - {file.stem} for file, source in sources().items()}
    offenders = {file: names for file, names in imports.items() if names}
    assert offenders == {}, "move what these files share into a helper module of their folder"


def test_there_is_one_fixture_named_lab():
    files = [file for file, source in sources().items() if re.search(r"(?m)^@pytest.fixture.*\ndef lab\(", source)]
    assert files == [TESTS / "conftest.py"], "override `lab_options` or `lab_agents`, or give the fixture another name"


def test_make_bench_finds_the_scripts_that_need_no_arguments_and_no_rivals():
    names = {module.rpartition(".")[2] for module in find_benchmarks()}
    assert {"maps", "noise", "queue_speed"} <= names
    assert not names & {"page", "study_profile", "overhead"}  # a helper, one that needs a file, and one with rivals
