"""Text that others wrote, made safe for a terminal or a message.

Escape codes can clear a screen or rewrite earlier lines, and direction marks show letters in another order than they
are stored in. Both are removed. Letters of all scripts, emoji and brackets stay.
"""

from __future__ import annotations

import re

ANSI = re.compile(r"\x1b\[[0-?]*[ -/]*[@-~]")  #: colours and cursor movements
#: control characters except tab and newline, direction marks, and halves of characters, which cannot be printed
UNSAFE = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069\ud800-\udfff]")
_LINE_END = re.compile(r"\r\n?|[\x0b\x0c\x85\u2028\u2029]")


def safe(text: str) -> str:
    """Return a text without escape codes, control characters and direction marks. Its lines and tabs stay."""
    return text if text.isprintable() else UNSAFE.sub("", _LINE_END.sub("\n", ANSI.sub("", text)))


def safe_line(text: str) -> str:
    """Like `safe`, but in one line, so that the text cannot imitate the lines around it."""
    return safe(text).replace("\n", " ")
