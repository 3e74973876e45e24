"""A clock that can be wrong: Python imports this at its start in all processes of a soak that have it on their path.

The file that `HEXDAG_SOAK_CLOCK` names has the seconds that it is off by. Time that only passes, as deadlines and
sleeps use it, stays right, as when somebody sets the clock of a machine."""

import os
import time

_right, _file = time.time, os.environ["HEXDAG_SOAK_CLOCK"]
_known = [0.0, 0.0]  # until when, and what it is off by


def _wrong() -> float:
    now = time.monotonic()
    if now > _known[0]:
        try:
            with open(_file) as file:  # noqa: PTH123 - this runs at the start of each process
                _known[:] = now + 0.2, float(file.read() or 0)
        except OSError, ValueError:
            _known[0] = now + 0.2  # it is being written, or the soak is over
    return _right() + _known[1]


time.time = _wrong
time.time_ns = lambda: int(_wrong() * 1e9)
