"""Lists, numbers, sizes and times in words, and the order of names: the same in every message and on every screen."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from fractions import Fraction
from itertools import islice


def listed(names: Sequence[str], *, most: int | None = None) -> str:
    """Return "a", "a and b" or "a, b and c". Names beyond `most` are only counted."""
    if most is not None and len(names) > most:
        return first_few(names, most)
    return " and ".join(filter(None, (", ".join(names[:-1]), *names[-1:])))


def counted(count: int, noun: str) -> str:
    """Return "1 blob" or "1,200 blobs", for a noun whose plural ends in "s"."""
    return f"{count:,} {noun}" if count == 1 else f"{count:,} {noun}s"


def number(value: float) -> str:
    """Return a score with six significant digits."""
    return f"{value:,.0f}" if 1e6 <= abs(value) < 1e15 else f"{value + 0.0:,.6g}"


def spell_sum(total: float) -> str:
    """Return "8,202", "480.10" or "0.125". A sum may be money, so it never has just one decimal."""
    text = f"{total:,.15g}"
    return f"{text}0" if text[-2:-1] == "." else text


def dollars(amount: Fraction | float) -> str:
    """Return "$0.41". An amount under a cent keeps two digits, as in "$0.0031"."""
    value = float(amount)
    if value == 0 or abs(value) >= 0.01:
        return f"${value:,.2f}"
    first_digit = -int(f"{value:.1e}".partition("e")[2])
    return f"${value:.{first_digit + 1}f}".removesuffix("0")


def spell_cost(amount: Fraction | float, *, is_estimate: bool) -> str:
    """Return "$0.41", or "at most $0.41" for an upper bound."""
    return f"at most {dollars(amount)}" if is_estimate else dollars(amount)


def short_cost(amount: Fraction | float, *, is_estimate: bool) -> str:
    """Return "$0.41" or "≤ $0.41", for a cell of a table."""
    return f"≤ {dollars(amount)}" if is_estimate else dollars(amount)


def first_few(items: Collection[object], most: int, separator: str = ", ") -> str:
    """Return the first items, and count the others: "a, b, c and 4 more"."""
    text = separator.join(str(item) for item in islice(items, most))
    if len(items) <= most:
        return text
    return f"{text} {and_more(len(items) - most)}"


def first_lines(lines: Sequence[str], most: int) -> list[str]:
    """Return the first lines, and a last one that counts the others: "… 4 more"."""
    if len(lines) <= most:
        return list(lines)
    return [*lines[:most], dots_more(len(lines) - most)]


def dots_more(count: int) -> str:
    """Return "… 4 more", for the rows that a list or a table leaves out."""
    return f"… {count:,} more"


def and_more(count: int) -> str:
    """Return "and 4 more", for items that a text leaves out."""
    return f"and {count:,} more"


def shortened(text: str, most: int) -> str:
    """Return a text in at most `most` characters. If it is cut, it ends with "…"."""
    return text if len(text) <= most else text[: most - 1] + "…"


def cut_with_count(text: str, most: int) -> str:
    """Return a text in at most `most` characters. If it is cut, its end says how much is missing."""
    if len(text) <= most:
        return text
    kept = max(0, most - len(f"… [cut: {len(text):,} more characters]"))
    return f"{text[:kept]}… [cut: {len(text) - kept:,} more characters]"


def size(count: float) -> str:
    """Return a number of bytes in powers of 1000: "68 MB", "1.5 GB"."""
    for unit in ("B", "kB", "MB"):
        if count < 1000:
            return f"{count:.0f} {unit}"
        count /= 1000
    return f"{round(count, 1):g} GB"


def span(seconds: float, *, digits: int = 3) -> str:
    """Return a time that was set or measured, with some significant digits: "8 h", "2.5 min", "90 s"."""
    count, unit = round(seconds, 3), "s"
    if seconds >= 2 * 3600 or seconds == 3600:
        count, unit = seconds / 3600, "h"
    elif seconds >= 2 * 60 or seconds == 60:
        count, unit = seconds / 60, "min"
    if count >= 10**digits - 0.5:
        return f"{count:,.0f} {unit}"
    return f"{count:.{digits}g} {unit}"


def duration(length: float) -> str:
    """Return an estimate or a countdown in one whole unit: "0.2 s", "40 s", "2 min", "3 h", "2 days"."""
    if length < 60:
        return f"{length:.0f} s" if length >= 1 else f"{round(max(0.0, length), 1):g} s"
    if length < 3600:
        return f"{length / 60:.0f} min"
    return f"{length / 3600:.0f} h" if length < 2 * 86400 else f"{length / 86400:.0f} days"


# -- The order in which people expect names: `fit_2` before `fit_10`.

_DIGITS = re.compile(r"[0-9]+")


def natural(name: str) -> tuple[str, str]:
    """Return a sort key that compares the numbers in a name by their value."""
    return _DIGITS.sub(lambda digits: digits[0].zfill(20), name), name
