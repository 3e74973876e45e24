"""Which short attempts share a task of Dask: those of a kind that is measured to be short."""

from __future__ import annotations

from typing import Any

import pytest

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.runs.attempt import Input, Task
from hexdag_lab.core.runs.bundle import FIRST
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.runtime.pools.dask.tasks import SMALL_INPUT, Bundler


def task(node: str, shares: bool = True, inputs: tuple[Input, ...] = (), code: str = "code") -> Task:
    return Task("run", node, 1, 1, 1, 1, code, FrozenDict(), inputs, shares=shares)


def tasks(count: int, **more: Any) -> list[Task]:
    return [task(f"n{number}", **more) for number in range(count)]


def measured(count: int = 100, seconds: float = 0.001, size: int = 1) -> Bundler:
    bundler = Bundler()
    first = [task(f"first{number}") for number in range(count)]
    assert bundler.group(first, 1) == [(one,) for one in first]
    for one in first:
        bundler.measured(one.code, seconds, size)
    return bundler


def test_the_first_of_a_kind_go_alone_and_the_next_ones_together() -> None:
    assert [len(group) for group in measured(FIRST - 1).group(tasks(8), 1)] == [1] * 8
    assert [len(group) for group in measured(FIRST).group(tasks(8), 1)] == [4, 4]
    assert [len(group) for group in measured().group(tasks(8), 2)] == [4, 4]


def test_long_ones_and_those_with_large_results_go_alone() -> None:
    assert [len(group) for group in measured(seconds=0.006).group(tasks(8), 1)] == [1] * 8
    assert [len(group) for group in measured(size=5000).group(tasks(8), 1)] == [1] * 8


def test_what_may_not_share_or_waits_or_brings_much_along_goes_alone_after_the_bundles() -> None:
    inline = ValueRef("json", 0, "", b"x" * (SMALL_INPUT + 1))
    waits, heavy = task("waits", inputs=(Input("x", "n0", 1),)), task("heavy", inputs=(Input("x", "up", 1, inline),))
    fit, unfit = tasks(4), [task("asks", shares=False), waits, heavy]
    made = measured().group([*unfit, *fit], 1)
    assert made == [tuple(fit), *((one,) for one in unfit)]


@pytest.mark.parametrize("grouping", [True, False])
def test_a_kind_is_known_to_be_short_once_enough_of_it_were_measured(grouping: bool) -> None:
    bundler, (*first, last) = Bundler(grouping), tasks(FIRST)
    bundler.group([*first, last], 1)
    for one in first:
        bundler.measured(one.code, 0.001, 1)
    assert not bundler.all_short([last])
    bundler.measured(last.code, 0.001, 1)
    assert bundler.all_short(tasks(8))


def test_one_that_would_fit_into_no_bundle_is_not_short() -> None:
    unknown, asks, waits = task("x", code="x"), task("asks", shares=False), task("waits", inputs=(Input("x", "n0", 1),))
    for one in (unknown, asks, waits):
        assert not measured().all_short([*tasks(8), one])
