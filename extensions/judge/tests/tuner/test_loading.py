"""A study loads the built-in agents only when it needs them."""

from __future__ import annotations

import subprocess
import sys

import pytest

CODE = """
import sys
import hexdag_lab.lab.study.study
from hexdag_lab.lab.file_support import built_in_names
print("hexdag_lab.judge.built_in_agents" in sys.modules, *built_in_names())
"""


@pytest.mark.slow
@pytest.mark.process
def test_a_fresh_process_loads_the_agents_only_when_it_needs_them() -> None:
    done = subprocess.run([sys.executable, "-c", CODE], capture_output=True, text=True, check=True)
    assert done.stdout.split()[:3] == ["False", "features", "tuner"]
