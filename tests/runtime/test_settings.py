"""Settings of Python's that are ours while a loop of ours runs: changed one way only, and put back by the last."""

from __future__ import annotations

import gc
import sys
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

import pytest

from hexdag_lab.runtime import thread
from hexdag_lab.runtime.thread import TURN, YOUNG, Borrowed, LoopThread


class Setting(NamedTuple):
    """How one is read and written, a value that is ours or beyond, and one that is not."""

    read: Callable[[], Any]
    write: Callable[[Any], None]
    beyond: Any
    short: Any
    ours: Any


SETTINGS = {
    "how threads take turns": Setting(sys.getswitchinterval, sys.setswitchinterval, 0.0001, 0.002, TURN),
    "when garbage is looked for": Setting(
        gc.get_threshold, lambda value: gc.set_threshold(*value), (2 * YOUNG, 7, 5), (600, 7, 5), (YOUNG, 7, 5)
    ),
}


@pytest.fixture(autouse=True)
def _no_other_loop(monkeypatch: pytest.MonkeyPatch) -> None:
    """Loops that earlier tests have left running do not count."""
    for name in ("turns", "garbage"):
        shared = getattr(thread, name)
        monkeypatch.setattr(thread, name, Borrowed(shared._read, shared._write, shared._ours))


@pytest.fixture(params=SETTINGS)
def setting(request: pytest.FixtureRequest) -> Iterator[Setting]:
    found = SETTINGS[request.param]
    before = found.read()
    yield found
    found.write(before)


def about(value: Any) -> Any:
    return pytest.approx(value, abs=2e-6)


def started(name: str) -> LoopThread:
    loop = LoopThread(name)
    loop.start()
    return loop


def test_a_setting_is_ours_until_the_last_loop_stops(setting: Setting) -> None:
    setting.write(setting.short)
    first, second = started("first"), started("second")
    first.stop()
    first.stop()
    assert setting.read() == about(setting.ours)
    second.stop()
    assert setting.read() == about(setting.short)


def test_one_that_is_beyond_ours_is_left_alone(setting: Setting) -> None:
    setting.write(setting.beyond)
    loop = started("a loop")
    assert setting.read() == about(setting.beyond)
    loop.stop()
    assert setting.read() == about(setting.beyond)


def test_one_that_somebody_sets_meanwhile_stays(setting: Setting) -> None:
    loop = started("a loop")
    setting.write(setting.short)
    loop.stop()
    assert setting.read() == about(setting.short)


def test_a_collector_that_is_switched_off_stays_so() -> None:
    before = gc.get_threshold()
    gc.set_threshold(0)
    try:
        loop = started("a loop")
        assert gc.get_threshold()[0] == 0
        loop.stop()
        assert gc.get_threshold()[0] == 0
    finally:
        gc.set_threshold(*before)
