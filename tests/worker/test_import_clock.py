"""Imports in the lab's own workers."""

import subprocess
import sys
from importlib import _bootstrap

import pytest

from hexdag_lab.worker.process import import_clock


def imported(folder, text):
    (folder / "library.py").write_text(text)
    (folder / "main.py").write_text(
        "from hexdag_lab.worker.process.import_clock import install_clock\ninstall_clock()\nimport library"
    )
    return subprocess.run([sys.executable, "main.py"], cwd=folder, capture_output=True, text=True, check=True)


@pytest.mark.slow
def test_a_librarys_warning_names_the_line_that_imports_it(tmp_path):
    said = imported(tmp_path, "import warnings\nwarnings.warn('old', stacklevel=2)").stderr
    assert "main.py:3: UserWarning: old" in said


@pytest.fixture
def clock(monkeypatch):
    """A clock that runs during this test, with the list of the times at which it has reported an import."""
    for name in import_clock._LOCKS:
        monkeypatch.setattr(_bootstrap, name, getattr(_bootstrap, name))
    import_clock.install_clock.__wrapped__()
    reports = []
    yield import_clock.ImportClock(lambda: reports.append(True)), reports
    for name in ("clocked", "clocked.part", "clocked.part.deep"):
        sys.modules.pop(name, None)


def write_package(folder, text, monkeypatch):
    (folder / "clocked/part").mkdir(parents=True)
    for file in ("__init__.py", "part/__init__.py", "part/deep.py"):
        (folder / "clocked" / file).write_text(text)
    monkeypatch.syspath_prepend(folder)


@pytest.mark.parametrize(
    ("statement", "modules"),
    [
        ("import clocked", 1),
        ("import clocked.part", 2),
        ("import clocked.part.deep", 3),
        ("from clocked import part", 2),
        ("from clocked.part import deep", 3),
        ("lazy import clocked.part\nclocked.part", 2),
        ("import importlib\nimportlib.import_module('clocked.part')", 2),
    ],
)
def test_each_form_of_importing_a_library_is_timed_and_reported(clock, tmp_path, monkeypatch, statement, modules):
    running, reports = clock
    write_package(tmp_path / "site-packages", "import time\ntime.sleep(0.02)", monkeypatch)
    with running:
        exec(statement, {})
    assert running.seconds() >= 0.02 * modules
    assert reports


def test_the_users_own_package_is_not_timed_while_a_part_of_it_is_imported(clock, tmp_path, monkeypatch):
    running, _ = clock
    text = f"from {import_clock.__name__} import clock\nseconds = clock.get().seconds()"
    write_package(tmp_path, text, monkeypatch)
    with running:
        import clocked.part
    assert (clocked.seconds, clocked.part.seconds, running.seconds()) == (0, 0, 0)
