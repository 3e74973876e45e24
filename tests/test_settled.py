"""Slow tests are skipped only while nothing that they depend on has changed."""

import re
import subprocess

import pytest

from tests.settled import PARTS, Checkout

FILES = {
    "requirements.lock": "redis==1.0\n",
    "app/store.py": "from .ports import commit\ndef save():\n    from . import urls\n    commit()\n",
    "app/ports.py": "from .limits import MAX as LIMIT\ndef commit():\n    return LIMIT\ndef unused():\n    return 0\n",
    "app/limits.py": "MAX = 1\n",
    "app/urls.py": "PORT = 1\n",
}


@pytest.fixture
def project(tmp_path):
    (tmp_path / "app").mkdir()
    for name, text in FILES.items():
        (tmp_path / name).write_text(text)
    git = ["git", "-c", "user.name=Dana", "-c", "user.email=dana@example.org", "-c", "commit.gpgsign=false"]
    for command in ("init", "add .", "commit -m Release"):
        subprocess.run([*git, *command.split()], cwd=tmp_path, check=True, capture_output=True)
    return tmp_path


@pytest.mark.parametrize(
    ("file", "old", "new", "difference"),
    [
        ("app/store.py", "commit()", "pass", "app/store.py::*"),
        ("app/limits.py", "1", "2", "app/limits.py::MAX"),
        ("app/limits.py", "\n", "\nMAX += 1\n", "app/limits.py::"),
        ("app/urls.py", "1", "2", "app/urls.py::*"),
        ("requirements.lock", "1.0", "2.0", "requirements.lock"),
        ("requirements.lock", "\n", "\npolars==1.0\n", ""),
        ("app/ports.py", "return 0", "return 1", ""),
    ],
)
def test_a_part_differs_if_something_that_it_uses_does(project, file, old, new, difference):
    (project / file).write_text(FILES[file].replace(old, new))
    assert Checkout(project, "HEAD").difference(["app/store.py"]) == difference


def test_a_part_differs_if_it_has_moved_or_has_a_new_file(project):
    (project / "app/new.py").write_text("A = 1\n")
    assert Checkout(project, "HEAD").difference(["app/*.py"]) == "app/new.py::*"
    assert Checkout(project, "HEAD").difference(["stores/*.py"]) == "stores/*.py"


def test_everything_differs_without_the_release_or_without_git(project, monkeypatch):
    assert Checkout(project, "c290a134").difference(["app/store.py"]) == "c290a134 is not in the history"
    monkeypatch.setenv("PATH", "")
    assert Checkout(project, "HEAD").difference(["app/store.py"]) == "HEAD is not in the history"


def test_the_files_of_a_part_differ_if_one_is_edited_new_or_gone(project):
    def change():
        return Checkout(project, "HEAD").changed_file(["app/*"])

    (project / "notes.md").write_text("elsewhere")
    assert change() == ""
    (project / "app/deep").mkdir()
    (project / "app/deep/new.css").write_text("")
    assert change() == "app/deep/new.css"
    (project / "app/urls.py").unlink()
    assert change() == "app/urls.py"
    (project / "app/limits.py").write_text("MAX = 2\n")
    assert change() == "app/limits.py"
    assert Checkout(project, "HEAD").changed_file(["moved/*"]) == "moved/*"


@pytest.mark.parametrize("part", PARTS, ids=lambda part: part.name)
def test_the_released_programs_never_rest(part):
    assert not re.match(part.tests, "tests/released/test_released.py::test_a_program_prints_what_it_printed[etcd]")


@pytest.mark.parametrize(
    ("test", "names"),
    [
        ("tests/lab/test_rest.py::test_it[etcd]", ["the server stores"]),
        ("tests/lab/test_rest.py::test_it[sqlite]", ["the core, the lab and the workers"]),
        ("tests/browser/test_history.py::test_it", ["the screens of files"]),
        ("tests/browser/test_review.py::test_it", ["the screens of runs"]),
        ("tests/cli/test_check.py::test_it", ["the checks and studies of files"]),
        ("tests/tuner/test_studies.py::test_it", ["the tuner and the feature finder"]),
        ("tests/demo/test_demo.py::test_it", ["the commands, tools and views"]),
        ("tests/cli/test_night.py::test_it", ["the commands, tools and views"]),
        ("tests/docs/test_docs.py::test_it", []),
        ("tests/browser/test_first_day.py::test_it", []),
    ],
)
def test_no_other_part_keeps_a_woken_test_at_rest(test, names):
    assert [part.name for part in PARTS if re.match(part.tests, test)] == names
