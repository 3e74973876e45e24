"""Scores as text, with no more digits than their measurement supports."""

from __future__ import annotations

from math import floor, log10

MOST_DIGITS = 6
USUAL_DIGITS = 4  #: of a score without an interval
_PLAIN = range(-4, 15)  #: powers of ten that are written without an exponent
_SMALLEST_SHARE = -3  #: the power of ten of the smallest change that is given in percent


def margin_of(noise: float | None) -> float | None:
    """Return half the width of about a 95 % interval, for a standard error."""
    return None if noise is None else 2 * noise


def rounded(value: float, margin: float | None, *, signed: bool = False) -> str:
    """Return a score down to the first digit of its margin of error: 5.0188 ± 0.3 is "5.0".

    Args:
        value: The score.
        margin: Half the width of its interval. Without one, the score gets four significant digits.
        signed: Whether a positive value gets a plus sign.
    """
    if not margin:
        return _significant(value, USUAL_DIGITS, signed)
    return _down_to(value, _power(margin), signed)


def rounded_score(score: float, margin: float | None) -> str:
    """Return a score as `rounded` does, but with at least two digits: 1.3802 ± 1.4 is "1.4", and 5 ± 1e18 is not 0."""
    return rounded(score, min(margin, abs(score) / 10) if margin and score else margin)


def rounded_as_printed(score: float) -> str:
    """Return a file's test score with the digits that people print: "0.888", "14.260", "49,098"."""
    if abs(score) >= 1000:
        return f"{score:,.0f}"
    return f"{score:.3f}" if abs(score) >= 0.1 else f"{score + 0.0:.3g}"  # not -0


def rounded_gain(gain: float, noise: float | None, *, signed: bool = False) -> str:
    """Return a gain down to the first digit of its standard error, and with at least one digit of its own."""
    return rounded(gain, min(noise, abs(gain)) if noise else None, signed=signed)


def rounded_pair(before: float, after: float, margin: float | None) -> tuple[str, str]:
    """Return two scores as `rounded_score` does. Without a margin, they get the digits that tell them apart."""
    if margin:
        return rounded_score(before, margin), rounded_score(after, margin)
    for digits in range(USUAL_DIGITS, MOST_DIGITS + 1):
        old, new = _significant(before, digits), _significant(after, digits)
        if old != new or before == after:
            break
    return old, new


def rounded_change(before: float, after: float) -> str:
    """Return "0.837 → 0.850"."""
    return " → ".join(rounded_scores(before, after))


def rounded_scores(before: float, after: float) -> tuple[str, str]:
    """Return a file's two test scores as people print them, or with the digits that differ."""
    old = rounded_as_printed(before)
    new = rounded_as_printed(after)
    if old == new and before != after:
        return rounded_pair(before, after, None)
    return old, new


def rounded_interval(low: float, high: float) -> tuple[str, str]:
    """Return the ends of an interval. An end near 0 keeps one digit, because its sign decides the verdict."""
    margin = high / 2 - low / 2
    return _interval_end(low, margin), _interval_end(high, margin)


def rounded_share(before: float, after: float, margin: float | None) -> str:
    """Return a change in percent, such as "-72 %"; "" if the earlier score or the change is next to nothing."""
    if abs(after - before) >= 1e4 * abs(before):
        return ""
    share = 100 * (after - before) / abs(before)
    is_coarse = abs(share) >= 100 or (margin is not None and margin >= abs(before) / 100)
    place = 0 if is_coarse else -1
    if share and round(share, -place) == 0:  # "better (0.0 %)" would contradict itself
        place = _power(share)
    return f"{_down_to(share, place, signed=True)} %" if place >= _SMALLEST_SHARE else ""


def _interval_end(end: float, margin: float) -> str:
    if end == 0:
        return "0"
    return rounded(end, min(margin, abs(end)), signed=True)


def _power(value: float) -> int:
    return floor(log10(abs(value)))


def _significant(value: float, digits: int, signed: bool = False) -> str:
    if value == 0:
        return "0"
    text = _down_to(value, min(_power(value) - digits + 1, 0), signed)
    if "e" in text:
        return f"{value:{'+' if signed else ''}.{digits}g}"
    return text.rstrip("0").rstrip(".") if "." in text else text


def _down_to(value: float, place: int, signed: bool) -> str:
    """Return a number whose last digit is that of 10 to the power of `place`."""
    sign = "+" if signed else ""
    power = max(_power(value), place) if value else place
    if place < 0 or power not in _PLAIN:
        place = max(place, power - MOST_DIGITS + 1)
    if power not in _PLAIN:
        return f"{value:{sign}.{power - place}e}" if abs(value) >= 10.0**place / 2 else "0"
    value = round(value, -place) + 0.0  # not -0.0
    return f"{value:{sign if value else ''},.{max(0, -place)}f}"
