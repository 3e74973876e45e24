"""Words for screens: clocks, metrics, and agents' text in one clean line."""

from __future__ import annotations

import math

from hexdag_lab.core.base.safe_text import ANSI
from hexdag_lab.core.base.safe_text import clean as clean
from hexdag_lab.core.base.safe_text import plain as plain
from hexdag_lab.core.base.wording import duration, shortened
from hexdag_lab.lab.kernel import panel_serve_arguments

_SERVER = "hexdag-lab serve" if panel_serve_arguments() is None else "panel serve"
NOT_SIGNED_IN = (
    "You cannot {} because you are not signed in as a member. "
    f"Open the address that `{_SERVER}` printed, or log in under a name that the lab knows."
)


def number(value: float) -> str:
    """A metric in a few characters: "0.96", "1,797", "3.1e-05"."""
    if not math.isfinite(value):
        return str(value)
    if value == int(value) and abs(value) < 1e9:
        return f"{int(value):,}"
    return f"{value:.3g}" if not 1000 <= abs(value) < 1e15 else f"{value:,.0f}"


def ago(passed: float) -> str:
    """How long ago something happened: "3 s ago", "2 min ago"."""
    return f"{duration(passed)} ago"


def printed(text: str, most: int) -> str:
    """A line of terminal output without its colour codes."""
    line = plain(ANSI.sub("", text))
    return shortened(line, most)
