"""Recognises the random ids that a pass has drawn, and the clocks that it has read. Each pass has other ones.

Their looks are no proof: a request's new UUID looks like that of the next customer in a database.
"""

from __future__ import annotations

import os
import random
import re
import sys
import time
import uuid
from base64 import urlsafe_b64encode
from collections import Counter, OrderedDict
from functools import cache
from typing import Any, NamedTuple

from hexdag_lab.model_calls.recorder import current_steps

MAX_REMEMBERED = 20_000
MIN_ID_LENGTH = 6  #: characters, as of `uuid4().hex[:6]`
MAX_ID_BYTES = 64
UUID_BYTES = 16
CALLER_DEPTH = 3  #: frames from `_note` up to the caller of `uuid4`
MAX_SETUP = 600  #: seconds at the start of a pass in which it may have read the time of day for its `deps`
MAX_SEARCHED = 200  #: characters of a value; a longer one is no id

_NUMBER = re.compile(r"\d+\.\d+|\d{10,}")
_RANDOM_FRACTION = re.compile(r"0\.\d{10,}|\d\.\d{9,}e-\d+")  #: `random.random` cannot be hooked, and names nobody
_TEMPORARY_NAME = re.compile(r"(?<=[/\\])tmp[a-z0-9_]{8}(?![a-z0-9])")  #: as `tempfile` makes them
_TIME_OF_DAY = re.compile(r"(?<![\d:+])(\d?\d):(\d\d)(:\d\d([.,]\d+)?)?")
_CLOCKS = (time.time, time.monotonic, time.perf_counter)
_TICKS_PER_SECOND = (1, 1e3, 1e6, 1e9)


class RandomBytes(NamedTuple):
    """One draw. Its `number` counts those of the function that has asked for it."""

    data: bytes
    number: int

    def length_in(self, text: str) -> int:
        """Return how many characters at the start of a text spell it, or its beginning."""
        spellings = [self.data.hex(), urlsafe_b64encode(self.data).decode()]
        if len(self.data) == UUID_BYTES:
            as_uuid = uuid.UUID(bytes=self.data, version=4)
            spellings += [str(as_uuid), as_uuid.hex]
        # Only whole words count, or "1b9d6bcd-eu" would now and then lose its "e".
        ends = (end for end in range(len(text) + 1) if not text[end : end + 1].isalnum())
        return max((end for end in ends if any(each.startswith(text[:end]) for each in spellings)), default=0)


class FreshValues:
    """Those of one pass."""

    def __init__(self) -> None:
        _watch_draws()
        self._began = [clock() for clock in _CLOCKS]
        self._by_prefix = OrderedDict[str, RandomBytes]()
        self._counts = Counter[str]()

    def note(self, data: bytes, caller: str) -> None:
        self._counts[caller] += 1
        draw = RandomBytes(data, self._counts[caller])
        for text in (data.hex(), urlsafe_b64encode(data).decode()):
            self._by_prefix[text[:MIN_ID_LENGTH]] = draw
            if len(self._by_prefix) > MAX_REMEMBERED:
                self._by_prefix.popitem(last=False)

    def blank(self, value: Any) -> tuple[Any, int]:
        """Return a value with "*" for its fresh parts, as in "ann-*", and the number of its draw, or 0."""
        text = str(value)
        if len(text) > MAX_SEARCHED:
            return value, 0
        if _RANDOM_FRACTION.fullmatch(text):
            return "*", 0
        number = 0
        for start in range(len(text) - MIN_ID_LENGTH + 1):
            draw = self._by_prefix.get(text[start : start + MIN_ID_LENGTH])
            if draw and (length := draw.length_in(text[start:])):
                text = f"{text[:start]}*{text[start + length :]}"
                number = draw.number
        text = _NUMBER.sub(self._blank_clock, text)
        if text == str(value):
            return value, 0
        return text, number

    def blank_surroundings(self, text: str, *, may_be_id: bool) -> str:
        """Return a text with "*" for the name of a temporary file, the present time of day and the process id."""
        text = _TEMPORARY_NAME.sub("*", text)
        text = _TIME_OF_DAY.sub(self._blank_time_of_day, text)
        return text if may_be_id else re.sub(rf"(?<![\d.]){os.getpid()}(?!\d)", "*", text)

    def _blank_time_of_day(self, found: re.Match[str]) -> str:
        began = self._began[0]
        now = time.time()
        moments = [*range(int(began), int(min(now, began + MAX_SETUP)), 60), now - 60, now]
        readings = [read(moment) for moment in moments for read in (time.localtime, time.gmtime)]
        is_present = any((each.tm_hour % 12, each.tm_min) == (int(found[1]) % 12, int(found[2])) for each in readings)
        return "*" if is_present else found[0]

    def _blank_clock(self, number: re.Match[str]) -> str:
        seconds = [float(number[0]) / ticks for ticks in _TICKS_PER_SECOND]
        for clock, began in zip(_CLOCKS, self._began, strict=True):
            if any(began - 1 <= each <= clock() + 1 for each in seconds):  # it may be rounded
                return "*"
        return number[0]


def _note(data: bytes) -> bytes:
    fresh = getattr(current_steps(), "fresh_values", None)
    if fresh is not None and len(data) <= MAX_ID_BYTES:
        fresh.note(data, caller=sys._getframe(CALLER_DEPTH).f_code.co_qualname)
    return data


class _WatchedOs:
    """Stands for `os` in the module `uuid`, because `from uuid import uuid4` would get past a hook on that name."""

    def __getattr__(self, name: str) -> Any:
        return getattr(os, name)

    def urandom(self, size: int) -> bytes:
        return _note(os.urandom(size))


@cache
def _watch_draws() -> None:
    """Hook `uuid4` and the tokens of `secrets`. They return what they would have returned."""
    real = random.SystemRandom.randbytes

    def randbytes(self: random.Random, n: int) -> bytes:
        return _note(real(self, n))

    random.SystemRandom.randbytes = randbytes  # type: ignore[method-assign]
    vars(uuid)["os"] = _WatchedOs()
