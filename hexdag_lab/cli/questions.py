"""Asks the person at a terminal."""

from __future__ import annotations

import sys
import termios
from contextlib import suppress

from hexdag_lab.core.base.safe_text import safe


def typed_answer(question: str) -> str:
    """Return the answer of a person at a terminal; empty if there is none."""
    if not (sys.stdin.isatty() and sys.stdout.isatty()):
        return ""
    with suppress(OSError, termios.error):
        termios.tcflush(sys.stdin, termios.TCIFLUSH)  # text from before the diff is no answer
    try:
        return input(safe(question)).strip()
    except EOFError:
        return ""


def is_yes(answer: str) -> bool:
    """Return whether an answer agrees. Enter alone does not."""
    return answer.lower() in ("y", "yes")
