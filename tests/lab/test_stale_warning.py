"""Which filters of Python's `warnings` hide that a value is outdated."""

from __future__ import annotations

import warnings
from collections.abc import Iterator
from typing import Any

import pytest

import hexdag_lab as hx

ALL: dict[str, Any] = {}
BY_CLASS = {"category": hx.StaleWarning}
BY_TEXT = {"message": ".*is outdated"}


@pytest.fixture(scope="module")
def run() -> Iterator[hx.Run]:
    """A run whose node `two` is outdated."""
    with hx.Lab(pool="inline", store="memory://") as lab:
        run = lab.start(hx.Dag.of(hx.NodeSpec("one", lambda: 1), hx.NodeSpec("two", lambda one: 2, effects=True)))
        run.wait(20)
        run.set_result("one", 5).wait(20)
        yield run


@pytest.mark.parametrize(
    ("filters", "times"),
    [
        ([], 2),
        ([("ignore", ALL)], 2),
        ([("ignore", {"category": UserWarning})], 2),
        ([("ignore", {"message": ".*"})], 2),
        ([("once", ALL)], 2),
        ([("default", ALL)], 2),
        ([("error", ALL), ("ignore", ALL)], 2),
        ([("ignore", {**BY_CLASS, "module": "elsewhere"}), ("ignore", ALL)], 2),
        ([("ignore", BY_CLASS)], 0),
        ([("ignore", BY_TEXT)], 0),
        ([("ignore", BY_CLASS), ("ignore", ALL)], 0),
        ([("ignore", BY_CLASS), ("always", ALL)], 2),
        ([("default", BY_CLASS)], 1),
    ],
    ids=str,
)
@pytest.mark.records_warnings
def test_each_read_warns_unless_a_filter_names_the_warning(run: hx.Run, filters: list[Any], times: int) -> None:
    with warnings.catch_warnings(record=True) as warned:
        warnings.resetwarnings()
        for action, which in filters:
            warnings.filterwarnings(action, **which)
        assert [run.result("two") for _ in range(2)] == [2, 2]
    assert [(one.category, one.filename) for one in warned] == [(hx.StaleWarning, __file__)] * times


@pytest.mark.parametrize("which", [ALL, BY_CLASS, BY_TEXT], ids=str)
def test_a_filter_can_make_it_an_error(run: hx.Run, which: dict[str, Any]) -> None:
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore")
        warnings.filterwarnings("error", **which)
        with pytest.raises(hx.StaleWarning, match="two is outdated"):
            run.result("two")


def test_it_is_shown_after_the_function_that_warns_was_replaced(run: hx.Run, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(warnings, "warn", lambda *_, **__: None)  # a popular way to silence scikit-learn
    with pytest.warns(hx.StaleWarning):
        run.result("two")
