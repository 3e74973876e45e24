"""The options of pytest by which the Makefile selects tests: a tier, a shard, and as many as fit into some time."""

from __future__ import annotations

import re
import time
from argparse import ArgumentTypeError
from collections import defaultdict
from pathlib import Path
from typing import get_args

import pytest

from tests.selection.changes import Changes, default_base, git
from tests.selection.priority import GROUPS, draw, priorities
from tests.selection.tiers import Tier, tier_of

LEFT_OUT = "left out"


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("selection")
    group.addoption("--tier", choices=get_args(Tier), help="run only this tier")
    group.addoption("--shard", type=parse_shard, help="run only this part of the tests, such as 2/4")
    group.addoption("--time-limit", type=float, help="run changed tests first, and start none after so many seconds")
    group.addoption("--changed-since", help="the commit that --time-limit compares with")


def parse_shard(text: str) -> tuple[int, int]:
    found = re.fullmatch(r"(\d+)/(\d+)", text)
    if not found or not 1 <= int(found[1]) <= int(found[2]):
        raise ArgumentTypeError(f"{text!r} is not a shard; write 2/4 for the second of four")
    return int(found[1]), int(found[2])


def pytest_configure(config: pytest.Config) -> None:
    if config.option.time_limit is not None:
        config.pluginmanager.register(TimeLimit(config.rootpath, config.option.time_limit, find_base(config)))


def find_base(config: pytest.Config) -> str:
    named = config.option.changed_since
    if not named:
        return default_base(config.rootpath)
    base = git(config.rootpath, "merge-base", "HEAD", named)
    if not base:
        raise pytest.UsageError(f"the base {named!r} is not in this clone's history; fetch it, or leave it out")
    return base


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Each process would load the files that can have no cheap test."""
    if config.option.tier != "cheap" or not collection_path.match("test_*.py"):
        return None
    file = collection_path.relative_to(config.rootpath).as_posix()
    return None if tier_of(file, set()) == "cheap" else True


@pytest.hookimpl(trylast=True)  # conftest.py adds marks
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    others = {item for item in items if not is_selected(item)}
    if others:
        config.hook.pytest_deselected(items=list(others))
        items[:] = [item for item in items if item not in others]


def is_selected(item: pytest.Item) -> bool:
    options = item.config.option
    if options.shard:
        number, count = options.shard
        if int(draw(item.nodeid) * count) + 1 != number:
            return False
    if options.tier:
        marks = {mark.name for mark in item.iter_markers()}
        return tier_of(item.nodeid.partition("::")[0], marks) == options.tier
    return True


class TimeLimit:
    """Runs the tests by priority, and leaves out those whose turn comes too late. A test that has started goes on."""

    def __init__(self, root: Path, seconds: float, base: str) -> None:
        self._root = root
        self._seconds = seconds
        self._base = base
        self._deadline: float | None = None
        self._ran = defaultdict[str, int](int)
        self._left_out = defaultdict[str, int](int)

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        seed = git(self._root, "rev-parse", "HEAD")
        by_id = priorities((item.nodeid for item in items), Changes(self._root, self._base), seed)
        items.sort(key=lambda item: by_id[item.nodeid])
        for item in items:  # with xdist, only reports reach the process that prints
            item.user_properties.append(("group", GROUPS[by_id[item.nodeid].group]))

    def pytest_runtest_setup(self, item: pytest.Item) -> None:
        if self._deadline is None:
            self._deadline = time.monotonic() + self._seconds
        elif time.monotonic() >= self._deadline:
            item.user_properties.append((LEFT_OUT, True))
            pytest.skip("the time limit is reached")

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        group = str(dict(report.user_properties).get("group"))
        if is_left_out(report):
            self._left_out[group] += 1
        elif report.when == "call" and not report.skipped:
            self._ran[group] += 1

    def pytest_report_teststatus(self, report: pytest.TestReport) -> tuple[str, str, str] | None:
        return (LEFT_OUT, "", "") if is_left_out(report) else None

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        terminalreporter.section(f"what fitted into {self._seconds:g} s")
        if self._base:
            terminalreporter.line(f"Changes count since {self._base[:8]}.")
        else:
            terminalreporter.line("Nothing counts as changed, because the history is missing. Use a full clone.")
        for group in GROUPS:
            terminalreporter.line(f"{group}: {self._ran[group]} ran, {self._left_out[group]} left out")
        if total := sum(self._left_out.values()):
            terminalreporter.line(f"Left out for lack of time: {total}. `make test-all` runs them.")


def is_left_out(report: pytest.TestReport) -> bool:
    return report.when == "setup" and (LEFT_OUT, True) in report.user_properties
