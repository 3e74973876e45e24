"""What Dask is told of an attempt, without a cluster; with one: `tests/runtime/pools`."""

from __future__ import annotations

import numpy as np
import pytest
from dask.sizeof import sizeof

from hexdag_lab.serialization.original import original
from hexdag_lab.worker.dask.tasks import RECORD
from hexdag_lab.worker.execute import NOTHING, AttemptOutcome


def test_the_size_of_an_outcome_is_that_of_its_value() -> None:
    assert sizeof(AttemptOutcome(True, original(np.zeros(100_000)))) == pytest.approx(RECORD + 800_000, abs=200)
    assert sizeof(AttemptOutcome(True, original("x" * 1000))) == RECORD + 1002
    assert sizeof(NOTHING) == RECORD
