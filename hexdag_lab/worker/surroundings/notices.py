"""`warn_user`: a warning from inside an attempt, which appears in the notebook or script that has started the run."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from hexdag_lab.core.runs.surroundings import RunNotice

_say: ContextVar[Callable[[RunNotice], None] | None] = ContextVar("hexdag_lab_notices", default=None)


@contextmanager
def notices_to(say: Callable[[RunNotice], None]) -> Iterator[None]:
    """Pass on the warnings of the code that runs in this context."""
    token = _say.set(say)
    try:
        yield
    finally:
        _say.reset(token)


def warn_user(text: str) -> None:
    """Show a warning once. Outside of an attempt, this does nothing."""
    if (say := _say.get()) is not None:
        say(RunNotice(text, text))
