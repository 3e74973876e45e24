"""The order in which people expect names: `fit_2` before `fit_10`."""

from __future__ import annotations

import re

_DIGITS = re.compile(r"[0-9]+")


def natural(name: str) -> tuple[str, str]:
    """Return a sort key that compares the numbers in a name by their value."""
    return _DIGITS.sub(lambda digits: digits[0].zfill(20), name), name
