"""Reads a 429 or 529: whether waiting can cure it, and what the provider says about its limit. It may say anything."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from datetime import UTC, datetime
from email.utils import parsedate_to_datetime
from typing import NamedTuple

from hexdag_lab.core.runs.pacing import RateRefusal
from hexdag_lab.model_calls.failures import ALIBABA_TOKENS, is_denied
from hexdag_lab.model_calls.response import ResponseReader

MAX_WAIT = 120.0  #: seconds; a longer one is for a quota, and not for a rate
MAX_CREDIBLE = 32 * 86_400.0  #: seconds; a longer wait is taken for a mistake
MAX_READ = 10_000  #: bytes of the body
_UNITS = {"ms": 0.001, "s": 1.0, "m": 60.0, "h": 3600.0}
_NUMBER = r"\d{1,15}(?:\.\d{1,20})?"
_PART = re.compile(rf"({_NUMBER}) ?(ms|s|m|h)")
_DURATION = rf"(?:{_NUMBER} ?(?:ms|s|m(?!illi)|h)){{1,4}}"
_WAIT_IN_BODY = re.compile(rf'(?:"retryDelay":\s*"|try (?:again )?(?:in|after) )({_DURATION})', re.IGNORECASE)
_TOO_LARGE = re.compile(r"request too large", re.IGNORECASE)
_FIGURES = re.compile(r"Limit:? (\d{1,15}),(?: Used:? \d+,)? Requested:? ~?(\d{1,15})")
_ABOUT_TOKENS = re.compile(r"tokens? ?(per|rate)|\bTPM\b|\"tokens\"", re.IGNORECASE)
_LIMIT_HEADER = re.compile(r"(?:x-|anthropic-)?rate-?limit(.*)-(limit|remaining|reset)(.*)")


class _Limit(NamedTuple):
    """One that is used up. It has room for this many `calls` again after `reset` seconds."""

    reset: float
    calls: float
    is_for_tokens: bool


def read_refusal(response: ResponseReader, headers: Mapping[str, str], size: int, now: float) -> RateRefusal | None:
    """Return None if a 429 is not about the rate. The request has about `size` tokens; `now` is in unix seconds."""
    text = response.content[:MAX_READ].decode(errors="replace")
    headers = {name.lower(): value.strip() for name, value in headers.items()}
    if is_denied(response) or _can_never_fit(text) or headers.get("x-should-retry") == "false":
        return None
    wait = next(filter(None, _named_waits(headers, text, now)), None)
    if wait is not None and wait > MAX_WAIT:
        return None
    is_for_tokens = bool(_ABOUT_TOKENS.search(text) or ALIBABA_TOKENS.search(text))
    limit = max(_used_up(headers, size, now), default=None)
    if limit is None:
        return RateRefusal(wait, None, is_for_tokens)
    return RateRefusal(wait or limit.reset, limit.calls / limit.reset or None, is_for_tokens or limit.is_for_tokens)


def _can_never_fit(text: str) -> bool:
    if figures := _FIGURES.search(text):
        limit, requested = map(int, figures.groups())
        return requested > limit
    return bool(_TOO_LARGE.search(text))


def _named_waits(headers: Mapping[str, str], text: str, now: float) -> Iterator[float | None]:
    for name in ("retry-after-ms", "x-ms-retry-after-ms"):
        yield read_wait(f"{headers.get(name, '')}ms", now)
    yield read_wait(headers.get("retry-after", ""), now)
    for duration in _WAIT_IN_BODY.findall(text):
        yield read_wait(duration.lower(), now)


def _used_up(headers: Mapping[str, str], size: int, now: float) -> Iterator[_Limit]:
    """Yield each rate limit that the headers show to have no room for this call, and that resets soon."""
    # OpenAI writes "x-ratelimit-reset-tokens", Anthropic "anthropic-ratelimit-tokens-reset"; others name no unit.
    by_unit: dict[str, dict[str, str]] = {}
    for name, value in headers.items():
        if found := _LIMIT_HEADER.fullmatch(name):
            before, field, after = found.groups()
            by_unit.setdefault(before + after, {})[field] = value
    for unit, fields in by_unit.items():
        is_for_tokens = "token" in unit
        needed = size if is_for_tokens else 1
        reset = read_wait(fields.get("reset", ""), now)
        if reset and reset <= MAX_WAIT and _number(fields.get("remaining", "")) < needed:
            yield _Limit(reset, _number(fields.get("limit", "")) / needed, is_for_tokens)


def _number(text: str) -> float:
    return float(text) if re.fullmatch(_NUMBER, text) else 0.0


def read_wait(text: str, now: float) -> float | None:
    """Return the seconds that a header such as `Retry-After` asks to wait; None if it names no credible wait."""
    return next((seconds for seconds in _readings(text, now) if 0.001 <= seconds <= MAX_CREDIBLE), None)


def _readings(text: str, now: float) -> Iterator[float]:
    """Yield the waits that a text may mean: seconds, a unix time in seconds or milliseconds, "1m30s", or a date."""
    if number := _number(text):
        yield from (number, number - now, number / 1000 - now)
    elif re.fullmatch(_DURATION, text):
        yield sum(float(count) * _UNITS[unit] for count, unit in _PART.findall(text))
    else:
        for parse in (datetime.fromisoformat, parsedate_to_datetime):
            with suppress(ValueError, OverflowError):
                date = parse(text)
                yield date.replace(tzinfo=date.tzinfo or UTC).timestamp() - now
