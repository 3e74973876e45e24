"""Which tests run where, tried on a small repository with the real pytest, Makefile and `.ci/run`."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.selection.changes import Change, changes_since, default_base, git
from tests.selection.imports import find_importers
from tests.selection.judge import is_judge_affected
from tests.selection.priority import (
    BATCH_SIZE,
    FIRST,
    OF_CHANGED_CODE,
    OF_IMPORTERS,
    OF_REWORDED,
    priorities,
    rank_by_diff,
)

ROOT = Path(__file__).parents[2]
FILE = "tests/lab/test_it.py"
TESTS = """import pytest
CASES = [1, 2]
def helper(): return 10
@pytest.fixture
def value(): return helper()

def test_quick(): assert 20
@pytest.mark.process
def test_process(): assert 30
@pytest.mark.slow
@pytest.mark.parametrize("case", CASES)
def test_table(case): assert case
@pytest.mark.slow
def test_fixture(value): assert 40
"""
MODULE = """'''A module.'''
import os
def total(items):
    '''Add them.'''
    return sum(items)  # a comment
"""
PAGE = "Some words.\n```python\nprint(1)\n```\n"
# In two pieces, or the Makefile would take this file for one with such tests.
ALONE = "import pytest\n@pytest.mark.slow\n@pytest.mark." + "alone\ndef test_alone(): assert 50\n"


def write(root, path, text):
    (root / path).parent.mkdir(parents=True, exist_ok=True)
    (root / path).write_text(text)


def commit(root):
    git(root, "add", "--all")
    git(root, "-c", "user.name=Dana", "-c", "user.email=dana@example.org", "commit", "--no-gpg-sign", "-m", "Change")
    return git(root, "rev-parse", "HEAD")


def draw_share(root, share):
    write(root, "conftest.py", f"from tests.selection import tiers\ntiers.DRAWN_SHARE = {share}\n")


@pytest.fixture
def project(tmp_path):
    """A repository whose first commit is released."""
    root = tmp_path / "project"
    for folder in ("lab", "simulation", "views", "worker"):
        write(root, f"tests/{folder}/test_it.py", TESTS)
    write(root, "hexdag_lab/worker/sums.py", MODULE)
    write(root, "hexdag_lab/lab/totals.py", "from hexdag_lab.worker.sums import total\n")
    write(root, "docs/page.md", PAGE)
    write(root, "extensions/judge/tests/conftest.py", "")
    write(root, "tests/runtime/test_failover.py", ALONE)
    write(root, "pytest.ini", "[pytest]\naddopts = --import-mode=importlib -p xdist.plugin -p tests.selection.plugin")
    draw_share(root, 0)  # the first commit's hash differs each time, and so would its lot
    write(root, ".gitignore", "__pycache__\nbuild\n")
    for name in ("bootstrap", "node-modules", "packages"):
        write(root, f".ci/{name}", "")
    for name in ("Makefile", ".ci/run"):
        shutil.copy(ROOT / name, root / name)
    git(root, "init", "--initial-branch=main")
    write(root, f"tests/released/{commit(root)[:8]}/README.md", "")
    commit(root)
    return root


def run(root, *command, **variables):
    variables = {"PATH": os.environ["PATH"], "PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"} | variables
    return subprocess.run(command, cwd=root, env=variables, capture_output=True, text=True, check=False)


def make(root, *arguments):
    skipped = [f"--old-file={target}" for target in ("lint", "notebooks", "docs", "extension-check")]
    settings = [f"BIN={Path(sys.executable).parent}", "PROCESSES=1", "ARGS=-rp"]
    return run(root, "make", *skipped, *settings, *arguments)


def passed(done):
    assert done.returncode == 0, done.stdout + done.stderr
    return re.findall(r"(?m)^PASSED (\S+)", done.stdout)


@pytest.mark.parametrize(
    ("old", "new", "changed"),
    [
        ("assert 20", "assert 21", {"test_quick"}),
        ("test_quick", "test_renamed", set()),
        ("def test_quick", "def test_new(): assert 60\ndef test_quick", {"test_new"}),
        ("def helper():", "def helper():\n    'A docstring.'\n   ", set()),
        ("[1, 2]", "[1, 2, 3]", {"test_table"}),
        ("return 10", "return 11", {"test_fixture"}),
        ("import pytest", "import os, pytest  # a comment", set()),
    ],
)
@pytest.mark.parametrize("path", [FILE, "tests/views/test_moved é.py"])
def test_a_test_changes_with_its_code_its_cases_and_its_fixtures(project, path, old, new, changed):
    git(project, "mv", FILE, path)
    write(project, path, TESTS.replace(old, new))
    assert changes_since(project, "HEAD")[path].tests == changed


def test_a_file_that_git_does_not_know_yet_has_changed(project):
    write(project, "tests/lab/test_new.py", "def test_new(): ...")
    assert changes_since(project, "HEAD")["tests/lab/test_new.py"].tests == {"test_new"}


@pytest.mark.parametrize(
    ("path", "old", "new", "lines"),
    [
        ("hexdag_lab/worker/sums.py", "sum(items)", "sum(items, 1)", 2),
        ("hexdag_lab/worker/sums.py", "import os", "from os import path\nif TYPE_CHECKING: import sys", 0),
        ("hexdag_lab/worker/sums.py", "a comment", "another", 0),
        ("hexdag_lab/worker/sums.py", "Add them", "Sum them", 0),
        ("hexdag_lab/worker/sums.py", "sum(items)", "sum(\n        items,\n    )", 0),
        ("hexdag_lab/worker/sums.py", "sum(items)", "sum(", 5),
        ("docs/page.md", "Some", "Other", 0),
        ("docs/page.md", "print(1)", "print(2)", 2),
    ],
)
def test_only_lines_of_code_count(project, path, old, new, lines):
    write(project, path, (project / path).read_text().replace(old, new))
    assert changes_since(project, "HEAD") == {path: Change(lines)}


def test_a_deleted_module_and_a_picture_are_changes(project):
    (project / "hexdag_lab/worker/sums.py").unlink()
    write(project, "hexdag_lab/views/logo.png", "\0")
    commit(project)
    expected = {"hexdag_lab/worker/sums.py": Change(2), "hexdag_lab/views/logo.png": Change(1)}
    assert changes_since(project, "HEAD~") == expected


@pytest.mark.parametrize(
    "text",
    [
        "from hexdag_lab.worker.sums import total",
        "from hexdag_lab.worker import (\n    other,  # why\n    sums as them,\n)",
        "from ..worker.sums import total",
        "import hexdag_lab.worker.sums",
        "import hexdag_lab as hx\nhx.total([])",
    ],
)
def test_an_import_leads_to_the_file_that_defines_the_name(tmp_path, text):
    write(tmp_path, "hexdag_lab/__init__.py", "from .worker import total")
    write(tmp_path, "hexdag_lab/worker/__init__.py", "from .sums import total")
    write(tmp_path, "hexdag_lab/worker/sums.py", MODULE)
    write(tmp_path, "hexdag_lab/lab/user.py", text)
    assert "hexdag_lab/lab/user.py" in find_importers(tmp_path)["hexdag_lab/worker/sums.py"]


def groups(root):
    return {key: group for key, (group, _) in rank_by_diff(root, "HEAD").items()}


def test_a_change_concerns_its_tests_and_then_those_of_its_importers(project):
    importers = ["tests/views/test_sums.py", "docs/sums.md"]
    for file in importers:
        write(project, file, "from hexdag_lab.worker.sums import total")
    commit(project)
    write(project, "hexdag_lab/worker/sums.py", MODULE.replace("sum(", "max("))
    own = dict.fromkeys([*importers, "tests/worker/test_it.py"], OF_CHANGED_CODE)
    assert groups(project) == {**own, FILE: OF_IMPORTERS}


def test_a_move_ranks_below_a_change_of_code(project):
    git(project, "mv", "hexdag_lab/worker/sums.py", "hexdag_lab/worker/moved.py")
    write(project, "hexdag_lab/views/new.py", "LIMIT = 1")
    assert groups(project) == {"tests/views/test_it.py": OF_CHANGED_CODE, "tests/worker/test_it.py": OF_REWORDED}


def test_a_changed_page_comes_first(project):
    write(project, "docs/page.md", PAGE.replace("1", "2"))
    assert groups(project) == {"docs/page.md": FIRST}


def test_a_clone_counts_changes_since_the_latest_release_and_a_branch_since_its_start(project, tmp_path):
    release = git(project, "rev-parse", "HEAD")
    write(project, f"tests/released/{release[:7]}/README.md", "")
    commit(project)
    write(project, "README.md", "")
    tip = commit(project)
    git(tmp_path, "clone", "project", "clone")
    assert default_base(tmp_path / "clone") == release
    write(tmp_path / "clone", "LICENSE", "")
    commit(tmp_path / "clone")
    assert default_base(tmp_path / "clone") == tip


def test_a_shallow_clone_and_an_archive_have_no_base(project, tmp_path):
    git(tmp_path, "clone", "--depth=1", project.as_uri(), "clone")
    assert (tmp_path / "clone" / FILE).exists()
    shutil.rmtree(project / ".git")
    assert default_base(tmp_path / "clone") == default_base(project) == ""


def first(count, tests, ranks, seed):
    return sorted(tests, key=priorities(dict.fromkeys(tests, ()), ranks, str(seed)).get)[:count]


def test_the_slices_of_many_bases_reach_every_test():
    tests = [f"{FILE}::test_table[{case}]" for case in range(100)]
    assert {test for seed in range(100) for test in first(10, tests, {}, seed)} == set(tests)


def test_the_folder_that_has_changed_most_gets_most_of_the_time(project):
    write(project, "hexdag_lab/lab/new.py", "LIMIT = 1\n" * 200)
    write(project, "hexdag_lab/views/new.py", "LIMIT = 1\n" * 2)
    tests = [f"tests/{folder}/test_it.py::test_table[{case}]" for folder in ("views", "lab") for case in range(500)]
    assert sum(test.startswith(FILE) for test in first(100, tests, rank_by_diff(project, "HEAD"), "seed")) >= 90


def test_a_long_changed_table_leaves_time_for_another_changed_file(project):
    for file in (FILE, "tests/views/test_it.py"):
        write(project, file, TESTS.replace("[1, 2]", "range(500)"))
    tests = [*(f"{FILE}::test_table[{case}]" for case in range(500)), "tests/views/test_it.py::test_table[1]"]
    assert tests[-1] in first(BATCH_SIZE + 1, tests, rank_by_diff(project, "HEAD"), "seed")


@pytest.mark.slow
def test_changed_tests_run_first_then_those_of_changed_code_then_of_its_importers_then_the_others(project):
    write(project, "tests/worker/test_it.py", TESTS.replace("assert 40", "assert 41"))
    write(project, "hexdag_lab/worker/sums.py", MODULE.replace("sum(", "max("))
    _, changed, *rest = passed(make(project, "test-changed"))
    assert changed == "tests/worker/test_it.py::test_fixture"
    assert [test.split("/")[1] for test in rest] == ["worker"] * 2 + ["lab"] * 3 + ["views"] * 3


@pytest.mark.slow
def test_a_test_has_the_rank_of_the_page_that_it_runs(project):
    pages = "[Path(name).absolute() for name in ('old.md', 'new.md')]"
    table = f"@pytest.mark.slow\n@pytest.mark.parametrize('page', {pages})\ndef test_page(page): ..."
    write(project, "tests/docs/test_pages.py", f"import pytest\nfrom pathlib import Path\n{table}")
    commit(project)
    write(project, "new.md", PAGE)
    ran = passed(make(project, "test-changed", "MINUTES=0", "BASE=HEAD"))
    assert ran[1:] == ["tests/docs/test_pages.py::test_page[page1]"]


@pytest.mark.slow
def test_what_has_no_time_is_counted_and_listed_and_fails_nothing(project):
    write(project, FILE, TESTS.replace("assert 40", "assert 41"))
    write(project, "build/left-out.txt", "of an earlier run\n")
    done = make(project, "test-changed", "MINUTES=0")
    assert passed(done)[1:] == [f"{FILE}::test_fixture"]
    by_group = re.findall(r"(\d+) ran, (\d+) left out", done.stdout)[-5:]
    assert by_group == [("1", "0"), ("0", "2"), ("0", "0"), ("0", "0"), ("0", "6")]
    assert re.findall(r"(\d+) in tests/(\w+)", done.stdout) == [("2", "lab"), ("3", "views"), ("3", "worker")]
    listed = (project / "build/left-out.txt").read_text().splitlines()
    assert len(listed) == 8
    assert f"{FILE}::test_table[2]" in listed


@pytest.mark.slow
@pytest.mark.parametrize(
    ("file", "text"),
    [
        (FILE, TESTS.replace("assert 40", "assert 0")),
        (FILE, TESTS.replace("value(): return helper()", "value(): yield 1; assert 0")),
        ("tests/worker/test_broken.py", "import gone"),
    ],
    ids=["a test", "a teardown", "an import"],
)
def test_the_time_limit_hides_no_failure(project, file, text):
    write(project, file, text)
    assert make(project, "test-changed", "MINUTES=0").returncode != 0


def add_long_table(root):
    """Add so many slow tests that every base draws some, and not all."""
    table = "@pytest.mark.slow\n@pytest.mark.parametrize('case', range(40))\ndef test_long(case): ..."
    write(root, "tests/queues/test_long.py", f"import pytest\n{table}\n")
    draw_share(root, 0.5)
    return commit(root)


@pytest.mark.slow
@pytest.mark.parametrize(
    "commands",
    [("test", "test-always", "test-drawn", "test-changed"), ("test-all SHARD=1/2", "test-all SHARD=2/2")],
    ids=" ".join,
)
def test_tiers_and_shards_run_each_test_once(project, commands):
    add_long_table(project)
    parts = [passed(make(project, *command.split(), "PROCESSES=2")) for command in commands]
    ran = [test for part in parts for test in part]
    assert all(parts)
    assert len(ran) == len(set(ran)) == 4 * 5 + 1 + 40


@pytest.mark.slow
def test_a_new_file_of_tests_that_are_not_slow_always_runs(project):
    write(project, "tests/a_new_folder/test_new.py", TESTS)
    ran = [test for test in passed(make(project, "test-always")) if "test_new" in test]
    assert sorted(ran) == [f"tests/a_new_folder/test_new.py::test_{name}" for name in ("process", "quick")]


@pytest.mark.slow
def test_further_commits_and_a_lack_of_time_keep_the_lot_and_another_base_changes_it(project):
    def lot(*arguments):
        return {test for test in passed(make(project, "test-drawn", *arguments)) if "test_long" in test}

    other_base = add_long_table(project)
    first_lot = lot()
    file = project / "tests/queues/test_long.py"
    file.write_text(file.read_text().replace("import pytest", "import pytest\n@pytest.mark.slow\ndef test_new(): ..."))
    write(project, "hexdag_lab/worker/sums.py", MODULE.replace("sum(", "max("))
    commit(project)
    assert lot("MINUTES=0") - {"tests/queues/test_long.py::test_new"} == first_lot
    assert lot(f"BASE={other_base}") - {"tests/queues/test_long.py::test_new"} != first_lot


@pytest.mark.slow
def test_ci_runs_a_changed_test_after_further_commits_too_and_none_that_they_could_push_out(project):
    assert passed(make(project, "test-changed", "ONLY_CHANGED=1")) == []
    write(project, FILE, TESTS.replace("assert 40", "assert 41"))
    commit(project)
    write(project, "hexdag_lab/worker/sums.py", MODULE.replace("sum(", "max("))
    commit(project)
    assert passed(make(project, "test-changed", "ONLY_CHANGED=1")) == [f"{FILE}::test_fixture"]


@pytest.fixture
def with_judge(project):
    """The judge imports `totals`, which imports `sums`. Nothing imports `other`."""
    write(project, "hexdag_lab/lab/other.py", MODULE)
    write(project, "extensions/judge/src/hexdag_lab/judge/rows.py", "from hexdag_lab.lab.totals import total\n")
    write(project, "extensions/judge/tests/test_judge.py", "def test_judge(): ...\n")
    commit(project)
    return project


@pytest.mark.parametrize(
    ("path", "is_affected"),
    [
        ("extensions/judge/src/hexdag_lab/judge/new.py", True),
        ("extensions/judge/tests/test_judge.py", True),
        ("hexdag_lab/lab/totals.py", True),
        ("hexdag_lab/worker/sums.py", True),
        ("hexdag_lab/views/static/file/page.tsx", True),
        ("requirements.lock", True),
        ("hexdag_lab/lab/other.py", False),
        ("docs/page.md", False),
        (FILE, False),
    ],
)
def test_a_change_affects_the_judge_if_the_judge_has_or_imports_that_file(with_judge, path, is_affected):
    write(with_judge, path, "from hexdag_lab.worker.sums import total\nchanged = True\n")
    assert is_judge_affected(with_judge, "HEAD") == is_affected
    assert is_judge_affected(with_judge, "")


@pytest.mark.slow
def test_ci_runs_the_judge_if_it_is_affected_and_test_all_always_does(with_judge):
    def runs_judge(*command):
        return any("test_judge" in test for test in passed(make(with_judge, *command, "BASE=HEAD")))

    assert not runs_judge("test-always")
    assert runs_judge("test-all")
    write(with_judge, "hexdag_lab/worker/sums.py", MODULE.replace("sum(", "max("))
    assert runs_judge("test-always")
    assert not runs_judge("test")


@pytest.mark.slow
def test_make_test_loads_no_file_that_it_does_not_run(project):
    write(project, "tests/worker/test_broken.py", "import gone")
    assert passed(make(project, "test")) == [f"tests/views/test_it.py::test_{name}" for name in ("quick", "process")]


@pytest.mark.slow
@pytest.mark.parametrize("file", [FILE, "tests/runtime/test_failover.py"])
def test_a_failed_test_fails_the_target_and_the_others_still_run(project, file):
    write(project, file, re.sub("assert [45]0", "assert 0", (project / file).read_text()))
    done = make(project, "test-changed")
    assert done.returncode != 0
    assert done.stdout.count("PASSED") == 9


@pytest.mark.process
@pytest.mark.parametrize(
    ("command", "error"),
    [
        ("test-all SHARD=0/4", "is not a shard"),
        ("test-changed BASE=gone", "not in this clone's"),
        ("test-drawn BASE=gone", "not in this clone's"),
    ],
)
def test_a_wrong_shard_or_base_is_refused(project, command, error):
    done = make(project, *command.split())
    assert done.returncode != 0
    assert error in done.stderr


STAGES = ["test", "lint", "extension-check", "docs", "test-always", "test-drawn", "test-changed"]


def run_ci(root, failing="", **variables):
    targets = " ".join(STAGES)
    recipe = f"@echo ran $@ $(MINUTES) $(BASE) $(ONLY_CHANGED); [ $@ != '{failing}' ]"
    write(root, "Makefile", f".PHONY: {targets}\n{targets}:; {recipe}\n")
    return run(root, "bash", ".ci/run", **variables)


@pytest.mark.parametrize("failing", ["", *STAGES])
def test_ci_runs_every_stage_and_fails_if_one_does(project, failing):
    done = run_ci(project, failing)
    assert sorted(re.findall(r"ran (\S+)", done.stdout)) == sorted(STAGES)
    assert done.returncode == (1 if failing else 0)


@pytest.mark.parametrize(("minutes", "left"), [("", 31), ("60", 57), ("1", 3)])
def test_ci_gives_the_lot_its_base_and_the_changed_tests_the_rest_of_its_time(project, minutes, left):
    lines = run_ci(project, CI_MINUTES=minutes, CI_BASE="main").stdout.splitlines()
    assert {"ran test-always main", "ran test-drawn main", f"ran test-changed {left} main 1"} <= set(lines)


def test_the_help_begins_with_what_a_contributor_needs(project):
    assert re.findall(r"(?m)^make (\S+)", make(project, "help").stdout) == ["demo", "test", "lint", "test-all"]
