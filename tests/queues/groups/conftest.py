import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.invariants import violations
from tests.queues.walking import ME


@pytest.fixture
def book(tmp_path):
    return str(tmp_path / "book")


@pytest.fixture
def lab():
    with hx.Lab(pool="inline", store="memory://", owner=ME) as lab:
        yield lab
        for row in lab.runs():
            assert violations(lab.open_run(row.id).state) == []
