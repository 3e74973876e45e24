"""A stored report names its cells by the execution counts that they have now."""

import subprocess
import sys

import pytest

from hexdag_lab.core.evidence.file_check import FileCheck
from hexdag_lab.judge.plain_files.judging.renumbering import with_prompts


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("cell [1] and Cell [2] fail", "cell [2] and Cell [7] fail"),
        ("cells [1] to [2]", "cells [2] to [7]"),
        ("cell [3], line 2", "cell 5, line 2"),
        ("cell [9] and rows[1]", "cell [9] and rows[1]"),
    ],
)
def test_each_place_in_a_text_is_renumbered_once(text, expected):
    check = FileCheck(misfit=text, prompts=((3, 1), (4, 2), (5, 3)))
    assert with_prompts(check, "job.ipynb", ((3, 2), (4, 7))).misfit == expected


@pytest.mark.slow
@pytest.mark.process
def test_the_command_loads_no_heavy_library_before_something_has_to_run():
    heavy = {"libcst", "numpy", "pandas", "scipy", "sklearn"}
    code = f"import sys, hexdag_lab.judge.cli.check_file; print(*sys.modules.keys() & {heavy})"
    assert subprocess.check_output([sys.executable, "-c", code], text=True).split() == []
