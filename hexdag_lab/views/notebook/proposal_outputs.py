"""Outputs of a cell that speak of proposals. They are kept up to date, so that none says that a decided one waits."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from typing import Any

from IPython.display import DisplayHandle

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.machine.case_tests.results import test_of
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.lab.kernel import current_shell, in_kernel
from hexdag_lab.runtime.publish.feed import Feed

Draw = Callable[[], Mapping[str, Any]]
"""Returns an output by media type, for the proposals as they are now."""


def display_until_decided(draw: Draw, proposals: Iterable[tuple[Feed, str]]) -> None:
    """Display an output, and replace it whenever one of some proposals, given by feed and id, has changed."""
    output = _ProposalOutput(draw, list(proposals))
    if in_kernel() and not output.is_final:  # a terminal cannot replace what it has shown
        output.follow()


class _ProposalOutput:
    def __init__(self, draw: Draw, proposals: list[tuple[Feed, str]]) -> None:
        self._draw, self._proposals = draw, proposals
        self._lock = threading.Lock()
        self._stops: list[Callable[[], None]] = []
        self._drawn = self._read()
        self._tests = self._read_tests()
        self._data = dict(draw())
        self._may_be_lost = False
        self._handle = DisplayHandle()
        self._handle.display(self._data, raw=True)

    @property
    def is_final(self) -> bool:
        shown = zip(self._proposals, self._drawn, strict=True)
        return all(feed.ended or proposal.terminal for (feed, _), proposal in shown)

    def follow(self) -> None:
        shell: Any = current_shell()
        feeds = {id(feed): feed for feed, _ in self._proposals}
        self._stops = [feed.observe(self._on_event) for feed in feeds.values()]
        self._stops.append(lambda: shell.events.unregister("post_run_cell", self._after_cell))
        shell.events.register("post_run_cell", self._after_cell)
        self._on_event()  # it may have been decided while it was drawn

    def _read(self) -> list[Proposal]:
        return [feed.state.proposals[id_] for feed, id_ in self._proposals]

    def _read_tests(self) -> list[object]:
        """The parts of each test's state that cause a redraw: its start, end and ageing."""
        # The live card has its progress.
        tests = ((feed.state.version, test_of(feed.state, id_)) for feed, id_ in self._proposals)
        return [test and (version, test.number, test.is_running) for version, test in tests]

    def _on_event(self, _: object = None) -> None:
        with self._lock:
            if self._redraw():
                self._handle.update(self._data, raw=True)
                self._may_be_lost = True

    def _after_cell(self, _: object) -> None:
        """Send the output again from within a cell, because nbconvert drops what arrives between two."""
        with self._lock:
            if self._redraw() or self._may_be_lost:
                self._handle.update(self._data, raw=True)
            self._may_be_lost = False
            is_final = self.is_final
        while is_final and self._stops:
            self._stops.pop()()

    def _redraw(self) -> bool:
        """Draw the output again if a proposal has changed. Return whether it looks different."""
        proposals, before = self._read(), self._data
        tests = self._read_tests()
        if tests == self._tests and all(now is drawn for now, drawn in zip(proposals, self._drawn, strict=True)):
            return False
        self._drawn, self._tests = proposals, tests
        with suppress(HexdagError):  # the lab is closed, or the run deleted
            self._data = dict(self._draw())
        return self._data != before
