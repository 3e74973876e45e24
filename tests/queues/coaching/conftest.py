import pytest

import hexdag_lab as hx
from tests.queues.coaching.desks import rated_desk
from tests.queues.walking import ME


@pytest.fixture
def lab():
    with hx.Lab(pool="inline", store="memory://", owner=ME) as made:
        yield made


@pytest.fixture
def file(tmp_path):
    return tmp_path / "coached_desk.py"


@pytest.fixture
def desk(lab, file):
    with rated_desk(lab, "refunds", file) as queue:
        yield queue
