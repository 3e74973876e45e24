"""The options of pytest by which the Makefile selects tests: a tier, a shard, and as many as fit into some time."""

from __future__ import annotations

import re
import time
from argparse import ArgumentTypeError
from collections import Counter
from pathlib import Path
from typing import TYPE_CHECKING, get_args

import pytest

from tests.selection.changes import default_base, git
from tests.selection.judge import JUDGE, is_judge_affected
from tests.selection.priority import FIRST, GROUPS, Ranks, draw, priorities, rank_by_diff
from tests.selection.tiers import Tier, may_hold, tier_of

if TYPE_CHECKING:
    from xdist.workermanage import WorkerController

LEFT_OUT = "left out"
LEFT_OUT_FILE = "build/left-out.txt"
BASE = pytest.StashKey[str]()
HAS_JUDGE_TESTS = pytest.StashKey[bool]()


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("selection")
    group.addoption("--tier", choices=get_args(Tier), help="run only this tier")
    group.addoption("--shard", type=parse_shard, help="run only this part of the tests, such as 2/4")
    group.addoption("--time-limit", type=float, help="run changed tests first, and start none after so many seconds")
    group.addoption("--changed-since", help="the base: it draws the lot, and changes count since it")
    group.addoption("--only-changed", action="store_true", help="with --time-limit, run only its first group")


def parse_shard(text: str) -> tuple[int, int]:
    found = re.fullmatch(r"(\d+)/(\d+)", text)
    if not found or not 1 <= int(found[1]) <= int(found[2]):
        raise ArgumentTypeError(f"{text!r} is not a shard; write 2/4 for the second of four")
    return int(found[1]), int(found[2])


def pytest_configure(config: pytest.Config) -> None:
    has_limit = config.option.time_limit is not None
    needs_base = has_limit or config.option.tier in ("always", "drawn", "by-diff")
    config.stash[BASE] = find_base(config) if needs_base else ""
    config.stash[HAS_JUDGE_TESTS] = needs_base and is_judge_affected(config.rootpath, config.stash[BASE])
    if has_limit:
        config.pluginmanager.register(TimeLimit(config))


def find_base(config: pytest.Config) -> str:
    named = config.option.changed_since
    if not named:
        return default_base(config.rootpath)
    base = git(config.rootpath, "merge-base", "HEAD", named)
    if not base:
        raise pytest.UsageError(f"the base {named!r} is not in this clone's history; fetch it, or leave it out")
    return base


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """To load all test files takes each process longer than some tiers' tests."""
    tier = config.option.tier
    if tier and collection_path.is_relative_to(config.rootpath / JUDGE) and not config.stash[HAS_JUDGE_TESTS]:
        return True
    if not tier or not collection_path.match("test_*.py"):
        return None
    file = collection_path.relative_to(config.rootpath).as_posix()
    return None if may_hold(file, tier) else True


@pytest.hookimpl(trylast=True)  # conftest.py adds marks
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    deselect(config, items, {item for item in items if not is_selected(item)})


def deselect(config: pytest.Config, items: list[pytest.Item], others: set[pytest.Item]) -> None:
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
        return tier_of(item.nodeid, marks, item.config.stash[BASE]) == options.tier
    return True


class TimeLimit:
    """Runs the tests by priority, and leaves out those whose turn comes too late. A test that has started goes on."""

    def __init__(self, config: pytest.Config) -> None:
        self._root = config.rootpath
        self._seconds: float = config.option.time_limit
        self._base = config.stash[BASE]
        # To read a large diff takes many seconds, so xdist's workers get the result.
        self._is_worker = hasattr(config, "workerinput")
        self._ranks: Ranks = config.workerinput["ranks"] if self._is_worker else rank_by_diff(self._root, self._base)
        self._groups = GROUPS[: FIRST + 1] if config.option.only_changed else GROUPS
        self._deadline: float | None = None
        self._ran = Counter[str]()
        self._left_out: dict[str, str] = {}  #: the group of each test

    @pytest.hookimpl(optionalhook=True)
    def pytest_configure_node(self, node: WorkerController) -> None:
        node.workerinput["ranks"] = self._ranks

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, config: pytest.Config, items: list[pytest.Item]) -> None:
        by_id = priorities({item.nodeid: self._programs_of(item) for item in items}, self._ranks, self._base)
        if config.option.only_changed:
            deselect(config, items, {item for item in items if by_id[item.nodeid].group != FIRST})
        items.sort(key=lambda item: by_id[item.nodeid])
        for item in items:  # with xdist, only reports reach the process that prints
            item.user_properties.append(("group", GROUPS[by_id[item.nodeid].group]))

    def _programs_of(self, item: pytest.Item) -> list[str]:
        """Return the files among a test's parameters, such as a page of the manual."""
        values = item.callspec.params.values() if hasattr(item, "callspec") else ()
        files = [value for value in values if isinstance(value, Path) and value.is_relative_to(self._root)]
        return [file.relative_to(self._root).as_posix() for file in files]

    def pytest_runtest_setup(self, item: pytest.Item) -> None:
        if self._deadline is None:
            self._deadline = time.monotonic() + self._seconds
        elif time.monotonic() >= self._deadline:
            item.user_properties.append((LEFT_OUT, True))
            pytest.skip("the time limit is reached")

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        group = str(dict(report.user_properties).get("group"))
        if is_left_out(report):
            self._left_out[report.nodeid] = group
        elif report.when == "call" and not report.skipped:
            self._ran[group] += 1

    def pytest_report_teststatus(self, report: pytest.TestReport) -> tuple[str, str, str] | None:
        return (LEFT_OUT, "", "") if is_left_out(report) else None

    def pytest_sessionfinish(self, session: pytest.Session, exitstatus: int) -> None:
        if session.config.option.only_changed and exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED:
            session.exitstatus = pytest.ExitCode.OK  # a diff need not change a slow test

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        terminalreporter.section(f"what fitted into {self._seconds:g} s")
        if self._base:
            terminalreporter.line(f"Changes count since {self._base[:8]}.")
        else:
            terminalreporter.line("Nothing counts as changed, because the history is missing. Use a full clone.")
        by_group = Counter(self._left_out.values())
        for group in self._groups:
            terminalreporter.line(f"{group}: {self._ran[group]} ran, {by_group[group]} left out")
        if self._left_out and not self._is_worker:
            self._report_left_out(terminalreporter)

    def _report_left_out(self, terminal: pytest.TerminalReporter) -> None:
        file = self._root / LEFT_OUT_FILE
        file.parent.mkdir(exist_ok=True)
        with file.open("a", encoding="utf-8") as listing:  # `make test-changed` runs pytest twice
            listing.writelines(f"{test}\n" for test in sorted(self._left_out))
        terminal.line(f"Left out for lack of time: {len(self._left_out)}, listed in {LEFT_OUT_FILE}.")
        for folder, count in sorted(Counter(map(top_folder, self._left_out)).items()):
            terminal.line(f"{count:7} in {folder}")
        terminal.line("`make test-all` runs them.")


def top_folder(test: str) -> str:
    """Return `tests/lab` for `tests/lab/pull/test_files.py::test_it`."""
    folders = test.partition("::")[0].split("/")[:-1]
    return "/".join(folders[:2])


def is_left_out(report: pytest.TestReport) -> bool:
    return report.when == "setup" and (LEFT_OUT, True) in report.user_properties
