"""Runs the front end's unit tests, which need no browser."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

MODULES = Path(__file__).parents[2] / "extensions" / "node_modules"


@pytest.mark.slow
@pytest.mark.process
@pytest.mark.parametrize("file", sorted(Path(__file__).parent.glob("*.test.mjs")), ids=lambda file: file.name)
def test_the_unit_tests_of_a_script_pass(file: Path, tmp_path: Path) -> None:
    path = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])
    env, built = {**os.environ, "PATH": path, "NODE_PATH": str(MODULES)}, tmp_path / "test.cjs"
    bundle = [MODULES / ".bin" / "esbuild", file, "--bundle", "--platform=node", f"--outfile={built}"]
    for command in (bundle, ["node", built]):
        done = subprocess.run(command, env=env, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
