"""How one start of a program has ended, as far as its exit code and its last output tell."""

from __future__ import annotations

import json
import re
from contextlib import suppress
from math import inf
from typing import NamedTuple

from hexdag_lab.core.base.safe_text import ANSI

MAX_LAST_WORDS = 1000  #: characters
#: Assistants exit with 1 for any error, so only their words tell a limit from a missing login.
_PASSING_FAULT = re.compile(
    r"(hit|reached) your [\w -]{0,20}limit|(usage|rate)[ _-]limit|limit reached|out of extra usage|too many requests"
    r"|overloaded|api error: (429|5\d\d)|connection error|unable to connect|stream disconnected",
    re.IGNORECASE,
)


class StartOutcome(NamedTuple):
    """`text` says how it ended. `cost` is None unless it has reported one. `is_passing`: waiting may fix its error."""

    text: str
    cost: float | None
    is_passing: bool


def read_outcome(ending: str, output: str, *, has_failed: bool) -> StartOutcome:
    """Return the outcome of a start. `ending` is in words, as "exited with 1"."""
    output = ANSI.sub("", output)
    report = _last_report(output)
    words = " ".join(str(report.get("result") or report.get("subtype") or output).split())[-MAX_LAST_WORDS:]
    text = f"{ending}: {words}" if words else f"{ending}, without output"
    is_passing = (has_failed or report.get("is_error") is True) and _PASSING_FAULT.search(words) is not None
    cost = report.get("total_cost_usd")
    if isinstance(cost, int | float) and 0 <= cost < inf:
        return StartOutcome(text, cost, is_passing)
    return StartOutcome(text, None, is_passing)


def _last_report(output: str) -> dict[str, object]:
    """Return the result that `claude --output-format json` prints; with `verbose` it is the last of a list."""
    for line in reversed(output.split("\n")):
        with suppress(ValueError, RecursionError):
            match json.loads(line):
                case ({"total_cost_usd": _} as report) | [*_, {"total_cost_usd": _} as report]:
                    return dict(report)
    return {}
