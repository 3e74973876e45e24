import pytest

import hexdag_lab as hx
from tests.queues.outcomes.desks import WatchedDesk
from tests.queues.walking import ME


@pytest.fixture
def lab():
    with hx.Lab(pool="inline", store="memory://", owner=ME) as made:
        yield made


@pytest.fixture
def desk(lab):
    return WatchedDesk(lab)
