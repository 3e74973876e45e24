"""`Showing`: makes the preview of a result and its display at the cell, without holding the result back.

Both call the user's code, such as `__repr__`, which may be slow or never return. The result waits for them for `BUDGET`
seconds. After that it is reported with a placeholder that has its metrics, and the rest follows in `PreviewMade`.
"""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from contextvars import copy_context
from functools import partial
from itertools import accumulate
from typing import Any, Literal

from hexdag_lab.core.machine.messages import PreviewMade
from hexdag_lab.core.runs.result_metrics import directions_of, numbers_by_name
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.scores.metrics import Metrics, numbers_to_json
from hexdag_lab.serialization import preview as previewing
from hexdag_lab.serialization import values
from hexdag_lab.serialization.original import Original, UncopiedValue
from hexdag_lab.support.open_figures import pyplot_state
from hexdag_lab.support.stopped import Stopped

from .cell.capture import Cell, Keep, NoCell
from .context import SendMessage
from .process.stacks import starved
from .process.timeout import RunningCall

BUDGET = 0.5  #: seconds that a result waits for its preview
LIMIT, LIMIT_AT_CELL = 3.0, 8.0  #: seconds until a preview is cut off; at a cell, together with the result's display
SMALL_PREVIEW = 4096  #: bytes; a larger one goes to the blob store
_log = logging.getLogger(__name__)

PreviewOption = Callable[[Any], Any] | Literal[False] | None
SHORTEST_WAIT = 0.01  #: seconds


def _first_metrics(numbers: Mapping[str, Any]) -> bytes:
    """A preview with nothing but the metrics that fit into the journal, as JSON; empty if there are none."""
    metrics = numbers["metrics"]
    sizes = accumulate(len(name) + len(str(value)) + 4 for name, value in metrics.items())
    first = {name: metrics[name] for name, size in zip(metrics, sizes, strict=True) if size <= SMALL_PREVIEW}
    preview = {"metrics": first}
    if "directions" in numbers:
        preview["directions"] = {name: best for name, best in numbers["directions"].items() if name in first}
    return values.serialize(preview)[1] if first else b""


def _numbers(value: Any, reported: Metrics) -> dict[str, Any]:
    """The metrics, curves and directions of a preview. A result's own numbers win over reported ones."""
    own = numbers_by_name(value)
    numbers = numbers_to_json(reported.last | {name: float(number) for name, number in own.items()}, reported.curves)
    if directions := reported.directions | directions_of(own):
        numbers["directions"] = directions
    return numbers


class Showing:
    """What is shown of the result of one attempt. `keep` writes a blob."""

    def __init__(self, cell: Cell | NoCell, keep: Keep | None) -> None:
        self._cell, self._keep = cell, keep
        self._numbers: dict[str, Any] | None = None  # None: screens show the result itself
        self._shown: previewing.Preview | None = None
        self._late: Background | None = None
        self.preview: ValueRef | None = None  #: to report with the result

    def begin(self, value: Any, made: Original | UncopiedValue, option: PreviewOption, reported: Metrics) -> None:
        """Make the preview and the display, or leave them running if they are slow.

        Call `made.apart()` after this. A slow preview still refers to `value`, so the result then gets its own buffers.
        """
        at_cell = self._cell.expect_result(value, hidden=option is not None)
        small = isinstance(made, Original) and made.codec == "json" and made.size <= values.INLINE
        if not small or option is not None or reported.last:
            self._numbers = _numbers(None if option is False else value, reported)
        elif not at_cell:
            return
        make = partial(self._make, value, made, option, at_cell)
        if option is False or (option is None and previewing.is_plain(value)):
            make(RunningCall())
        else:
            pyplot, call = pyplot_state(), Background(make)
            if not call.ends_within(BUDGET):
                # The next nodes share a handle with the preview, or pyplot's current figure, so they must wait.
                if isinstance(made, Original) and pyplot_state() == pyplot:
                    self._late = call
                    self.preview = values.encode(previewing.placeholder()._asdict() | (self._numbers or {}))
                    return
                self._finish(call)
        self.preview = self._stored()

    def _make(
        self, value: Any, made: Original | UncopiedValue, option: PreviewOption, at_cell: bool, running: RunningCall
    ) -> None:
        if option is False or self._numbers is None:
            self._shown = previewing.NONE
        else:
            self._shown = previewing.preview_by(
                lambda: value if option is None else running.result(option(made.copy()))
            )
        if at_cell:
            self._cell.show_result(value)
        self._cell.close_figures()

    def _finish(self, call: Background) -> None:
        """Wait for a slow call, and cut it off at the limit."""
        limit = LIMIT_AT_CELL if isinstance(self._cell, Cell) else LIMIT
        if call.ends_within(limit):
            return
        if self._shown is None:
            self._shown = previewing.Preview(
                "none", f"no preview: it took more than {limit:g} s; choose a faster one with preview="
            )
        elif self._cell.copy is not None:
            self._cell.copy("stderr", f"the result is not shown: its repr takes more than {limit:g} s\n")
        call.stop()

    def _stored(self) -> ValueRef | None:
        if self._numbers is None or self._shown is None:
            return None
        kept = values.encode(self._shown._asdict() | self._numbers)
        if kept.size <= SMALL_PREVIEW or self._keep is None:
            return kept
        self._keep(kept.inline or b"")
        return kept._replace(inline=None, where="blob", metrics=_first_metrics(self._numbers))

    def output(self) -> ValueRef | None:
        """Store the cell's output, to report it with the result."""
        return self._cell.kept(self._keep, final=self._late is None)

    def follow(self, node: str, send: SendMessage) -> None:
        """Report a slow preview when it is ready. Call this after the result is reported."""
        if self._late is not None and self.preview is not None:
            arguments = (self._late, self.preview.sha256, node, send)
            threading.Thread(target=self._report, args=arguments, name="hexdag-preview", daemon=True).start()

    def _report(self, call: Background, replaces: str, node: str, send: SendMessage) -> None:
        self._finish(call)
        try:
            preview = self._stored()
        except Exception as error:  # the blob store has failed, and readers still wait for a report
            preview = values.encode(
                previewing.Preview("none", f"no preview: {error}")._asdict() | (self._numbers or {})
            )
        try:
            send(PreviewMade(time.time(), node, replaces, preview, self._cell.kept(self._keep)))
        except Exception as error:  # as on a worker that shuts down
            _log.info("the preview of %s cannot be reported: %r", node, error)


class Background:
    """Starts `call` in a copy of the current context. The call must handle its own errors."""

    def __init__(self, call: Callable[[RunningCall], None]) -> None:
        self._running, self._began = RunningCall(), time.monotonic()
        self._thread = threading.Thread(target=copy_context().run, args=(self._run, call), name="hexdag-preview")
        self._thread.daemon = True
        self._thread.start()

    def _run(self, call: Callable[[RunningCall], None]) -> None:
        with suppress(Stopped):
            call(self._running)

    def ends_within(self, seconds: float) -> bool:
        """Wait until the call has ended, or has had `seconds` since its start. Returns whether it has ended."""
        left = seconds - (time.monotonic() - self._began)
        while True:
            self._thread.join(max(left, SHORTEST_WAIT))
            if not self._thread.is_alive():
                return True
            left = seconds - (time.monotonic() - self._began - starved(self._thread))
            if left <= 0:
                return not self._thread.is_alive()

    def stop(self) -> None:
        """Interrupt the call at its next line of Python, without waiting for that."""
        if self._thread.is_alive():
            self._running.stop(self._thread)
