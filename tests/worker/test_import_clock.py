"""Imports in the lab's own workers."""

import subprocess
import sys

import pytest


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
