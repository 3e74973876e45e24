"""Which tests run where, tried on a small repository with the real pytest, Makefile and `.ci/run`."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.selection import tiers
from tests.selection.changes import ALSO_TESTED_IN, Changes, default_base, git
from tests.selection.priority import BATCH_SIZE, priorities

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
# In two pieces, or the Makefile would take this file for one with such tests.
ALONE = "import pytest\n@pytest.mark." + "alone\ndef test_alone(): assert 50\n"


def write(root, path, text):
    (root / path).parent.mkdir(parents=True, exist_ok=True)
    (root / path).write_text(text)


def commit(root):
    git(root, "add", "--all")
    git(root, "-c", "user.name=Dana", "-c", "user.email=dana@example.org", "commit", "--no-gpg-sign", "-m", "Change")
    return git(root, "rev-parse", "HEAD")


@pytest.fixture
def project(tmp_path):
    """A repository whose first commit is released."""
    root = tmp_path / "project"
    for folder in ("lab", "views", "worker"):
        write(root, f"tests/{folder}/test_it.py", TESTS)
    write(root, "tests/runtime/test_failover.py", ALONE)
    write(root, "pytest.ini", "[pytest]\naddopts = --import-mode=importlib -p xdist.plugin -p tests.selection.plugin")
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
    settings = [f"BIN={Path(sys.executable).parent}", "PROCESSES=1", "MAKE=true", "ARGS=-rp"]
    return run(root, "make", *skipped, *settings, *arguments)


def passed(done):
    assert done.returncode == 0, done.stdout + done.stderr
    return re.findall(r"(?m)^PASSED (\S+)", done.stdout)


@pytest.mark.parametrize(
    ("file", "marks", "tier"),
    [
        ("tests/core/test_it.py", set(), "cheap"),
        ("tests/core/test_it.py", {"dask"}, "required"),
        ("tests/core/test_it.py", {"slow"}, "slow"),
        ("tests/agents/test_it.py", set(), "required"),
        ("tests/simulation/test_it.py", {"slow"}, "required"),
        ("tests/simulation/test_it.py", {"alone"}, "slow"),
        ("tests/released/test_released.py", {"process"}, "cheap"),
        ("tests/released/test_released.py", {"process", "slow"}, "required"),
    ],
)
def test_the_tier_follows_from_the_folder_and_the_marks(file, marks, tier):
    assert tiers.tier_of(file, marks) == tier


def test_the_rules_name_paths_that_exist():
    paths = [*tiers.COSTLY_FOLDERS, *tiers.JOURNEYS, *tiers.REQUIRED_FOLDERS, *ALSO_TESTED_IN]
    paths += [folder for folders in ALSO_TESTED_IN.values() for folder in folders]
    assert [path for path in paths if not any(ROOT.glob(f"{path}*"))] == []


@pytest.mark.parametrize(
    ("old", "new", "changed"),
    [
        ("assert 20", "assert 21", {"test_quick"}),
        ("test_quick", "test_new", {"test_new"}),
        ("[1, 2]", "[1, 2, 3]", {"test_table"}),
        ("return 10", "return 11", {"test_fixture"}),
        ("import pytest", "import os, pytest  # a comment", set()),
    ],
)
@pytest.mark.parametrize("path", [FILE, "tests/views/test_moved é.py"])
def test_a_test_changes_with_its_code_its_cases_and_its_fixtures(project, path, old, new, changed):
    git(project, "mv", FILE, path)
    write(project, path, TESTS.replace(old, new))
    assert {name for name in Changes(project, "HEAD").tests_in(path) if name.startswith("test_")} == changed


def test_a_file_that_git_does_not_know_yet_has_changed(project):
    write(project, "tests/lab/test_new.py", "def test_new(): ...")
    assert Changes(project, "HEAD").tests_in("tests/lab/test_new.py") == {"test_new"}


def test_changed_lines_count_for_the_nearest_folder_of_tests(project):
    write(project, "hexdag_lab/worker/maps/items.py", "a\nb\nc\n")
    write(project, "hexdag_lab/views/logo.png", "\0")
    write(project, "tests/lab/conftest.py", "a\nb\n")
    commit(project)
    assert Changes(project, "HEAD~").lines == {"tests/worker": 3, "tests/views": 1, "tests/browser": 1, "tests/lab": 2}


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


def first(count, tests, changes, seed):
    return sorted(tests, key=priorities(tests, changes, str(seed)).get)[:count]


def test_the_slices_of_many_commits_reach_every_test(tmp_path):
    tests = [f"{FILE}::test_table[{case}]" for case in range(100)]
    assert {test for seed in range(100) for test in first(10, tests, Changes(tmp_path, ""), seed)} == set(tests)


def test_the_folder_that_has_changed_most_gets_most_of_the_time(tmp_path):
    changes = Changes(tmp_path, "")
    changes.lines.update({"tests/lab": 1000, "tests/views": 10})
    tests = [f"tests/{folder}/test_it.py::test_table[{case}]" for folder in ("views", "lab") for case in range(500)]
    assert sum(test.startswith(FILE) for test in first(100, tests, changes, "seed")) >= 90


def test_a_long_changed_table_leaves_time_for_another_changed_file(project):
    for file in (FILE, "tests/views/test_it.py"):
        write(project, file, TESTS.replace("[1, 2]", "range(500)"))
    tests = [*(f"{FILE}::test_table[{case}]" for case in range(500)), "tests/views/test_it.py::test_table[1]"]
    assert tests[-1] in first(BATCH_SIZE + 1, tests, Changes(project, "HEAD"), "seed")


@pytest.mark.process
def test_changed_tests_run_first_then_their_folders_then_the_others(project):
    write(project, "tests/worker/test_it.py", TESTS.replace("assert 40", "assert 41"))
    _, changed, *rest = passed(make(project, "test-slow"))
    assert changed == "tests/worker/test_it.py::test_fixture"
    assert [test.startswith("tests/worker") for test in rest] == [True] * 2 + [False] * 6


@pytest.mark.process
def test_what_has_no_time_is_counted_as_left_out(project):
    write(project, FILE, TESTS.replace("assert 40", "assert 41"))
    done = make(project, "test-slow", "MINUTES=0")
    assert passed(done)[1:] == [f"{FILE}::test_fixture"]
    assert re.findall(r"(\d+) ran, (\d+) left out", done.stdout)[-3:] == [("1", "0"), ("0", "2"), ("0", "6")]
    assert "Left out for lack of time: 8." in done.stdout


@pytest.mark.slow
@pytest.mark.parametrize(
    "commands", [("test", "test-required", "test-slow"), ("test-all SHARD=1/2", "test-all SHARD=2/2")], ids=" ".join
)
def test_tiers_and_shards_run_each_test_once(project, commands):
    parts = [passed(make(project, *command.split(), "PROCESSES=2")) for command in commands]
    ran = [test for part in parts for test in part]
    assert all(parts)
    assert len(ran) == len(set(ran)) == 3 * 5 + 1


@pytest.mark.slow
@pytest.mark.parametrize("file", [FILE, "tests/runtime/test_failover.py"])
def test_a_failed_test_fails_the_target_and_the_others_still_run(project, file):
    write(project, file, re.sub("assert [45]0", "assert 0", (project / file).read_text()))
    done = make(project, "test-slow")
    assert done.returncode != 0
    assert done.stdout.count("PASSED") == 9


@pytest.mark.process
@pytest.mark.parametrize(
    ("command", "error"), [("test-all SHARD=0/4", "is not a shard"), ("test-slow BASE=gone", "not in this clone's")]
)
def test_a_wrong_shard_or_base_is_refused(project, command, error):
    done = make(project, *command.split())
    assert done.returncode != 0
    assert error in done.stderr


@pytest.mark.parametrize(("minutes", "left"), [("", 33), ("60", 58), ("1", 3)])
@pytest.mark.parametrize("first_stage", ["true", "false"])
def test_ci_runs_every_stage_and_gives_the_slow_tests_the_rest_of_its_time(project, minutes, left, first_stage):
    write(project, "Makefile", f"test:; @{first_stage}\ntest-required test-slow:; @echo ran $@ $(MINUTES) $(BASE)\n")
    done = run(project, "bash", ".ci/run", CI_MINUTES=minutes, CI_BASE="main")
    assert re.findall("ran (.*)", done.stdout) == ["test-required", f"test-slow {left} main"]
    assert (done.returncode == 0) == (first_stage == "true")
