"""The stores of every release open whole, and go on.

A folder has the stores of one commit. They are never remade with later code: if a test fails here, fix the code.
"""

import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = [
    pytest.mark.process,
    pytest.mark.slow,
    pytest.mark.timeout(300),  # a check may take 240 s on a machine that is busy elsewhere
]
RELEASES = sorted(check.parent for check in Path(__file__).parent.glob("*/check_stores.py"))


@pytest.mark.parametrize("release", RELEASES, ids=lambda release: release.name)
def test_what_was_stored_opens_whole_and_goes_on(release):
    done = subprocess.run([sys.executable, release / "check_stores.py"], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
