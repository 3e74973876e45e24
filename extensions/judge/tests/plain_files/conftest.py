"""The cells' processes are forks of the warm parent, as for users. `make test-deep` tries the cold start."""

import pytest

from hexdag_lab.judge.plain_files.running.confinement.warm_parent import COLD_START
from tests.depth import DEEP


@pytest.fixture(autouse=True)
def _cold_start(request, monkeypatch):
    if DEEP or request.node.get_closest_marker("cold"):
        monkeypatch.setenv(COLD_START, "1")
