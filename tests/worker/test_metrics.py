"""The numbers in a result, and the curves of reported ones."""

from __future__ import annotations

from decimal import Decimal
from fractions import Fraction
from math import isnan, nan
from typing import Any

import numpy as np
import pytest

from hexdag_lab.scores.metrics import ALL_POINTS, NAMES, POINTS, Metrics, metrics_of
from hexdag_lab.serialization import values


class Tensor:
    shape, dtype = (), "float32"

    def item(self) -> float:
        return 0.5


@pytest.mark.parametrize(
    "half", [np.float32(0.5), np.longdouble(0.5), np.array(0.5), Decimal("0.5"), Fraction(1, 2), Tensor()]
)
def test_every_kind_of_number_counts(half: Any) -> None:
    assert (metrics_of(half), metrics_of({"f1": {0: half}})) == ({"value": 0.5}, {"f1.0": 0.5})


@pytest.mark.parametrize("other", [True, np.True_, "1", 1j, np.array([1.0]), np.timedelta64(1, "ns"), np.array("1")])
def test_other_values_are_no_metrics(other: Any) -> None:
    assert metrics_of({"x": other}) == {}


def test_a_huge_or_endless_dict_does_not_cost_the_main_score() -> None:
    result: dict[str, Any] = {"counts": dict.fromkeys(map(str, range(NAMES + 1)), 1), "score": 1}
    result["again"] = result
    assert metrics_of(result)["score"] == 1
    assert len(metrics_of(result)) < 10


def test_a_thinned_curve_keeps_its_ends_its_spikes_and_where_it_diverged() -> None:
    metrics, odd = Metrics(), {17: -9.0, 7_001: 40.0, 12_345: 50.0, 15_000: nan}
    for step in range(20_000):
        metrics.add("loss", odd.get(step, 1 / (1 + step)), step)
    curve = {point[0]: point[1] for point in metrics.curves["loss"]}
    assert POINTS // 2 <= len(curve) <= POINTS
    assert curve.keys() >= {0, *odd, 19_999}
    assert isnan(curve[15_000])


def test_many_curves_stay_small_and_are_saved_as_json() -> None:
    metrics = Metrics()
    for step in range(30):
        for number in range(1000):
            metrics.add(f"ap_{number}", nan if step == 3 else step, step)
    assert len(metrics.curves) == 1000
    assert sum(map(len, metrics.curves.values())) <= ALL_POINTS
    assert values.encode(metrics.snapshot()).codec == "json"


def test_metrics_beyond_the_limit_are_left_out() -> None:
    metrics = Metrics()
    for number in range(NAMES + 2):
        metrics.add(str(number), 1, None)
    assert (len(metrics.last), metrics.dropped) == (NAMES, 2)
