"""Text that others wrote, made safe for a terminal or a message.

Escape codes can clear a screen or rewrite earlier lines, and direction marks show letters in another order than they
are stored in. Both are removed. Letters of all scripts, emoji and brackets stay.
"""

from __future__ import annotations

import re
import unicodedata

ANSI = re.compile(r"\x1b\[[0-?]*[ -/]*[@-~]")  #: colours and cursor movements
#: control characters except tab and newline, direction marks, and halves of characters, which cannot be printed
UNSAFE = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069\ud800-\udfff]")
_LINE_END = re.compile(r"\r\n?|[\x0b\x0c\x85\u2028\u2029]")
_GAP = re.compile(r"[\s\u115f\u1160\u2800\u3164\uffa0]{9,}|\t\s*\t\s*")
_PYTHON_LINE_END = re.compile(r"\r\n?|\n")
#: letters and marks that draw nothing: fillers, joiners and variation selectors
_BLANK_LETTERS = re.compile(
    r"[\u034f\u115f\u1160\u17b4\u17b5\u180b-\u180f\u2800\u3164\ufe00-\ufe0f\uffa0\U000e0100-\U000e01ef]"
)


def safe(text: str) -> str:
    """Return a text without escape codes, control characters and direction marks. Its lines and tabs stay."""
    return text if text.isprintable() else UNSAFE.sub("", _LINE_END.sub("\n", ANSI.sub("", text)))


def safe_line(text: str) -> str:
    """Like `safe`, but in one line, so that the text cannot imitate the lines around it.

    A wide gap is closed, because in a terminal it would push the rest to the start of the next row."""
    return _GAP.sub(" ", safe(text).replace("\n", " "))


def clean(text: str, most: int) -> str:
    """An agent's text in one line of at most `most` characters, without control or bidirectional characters."""
    line = " ".join(plain(text[: most * 4]).split())
    return line if len(line) <= most and len(text) <= most * 4 else line[: most - 1] + "…"


def plain(text: str) -> str:
    """A line with control and bidirectional characters replaced by spaces."""
    text = text.expandtabs(8)
    return text if text.isprintable() else "".join(c if c.isprintable() else " " for c in text)


def quoted(text: str) -> str:
    """Like `safe`, with a bar before each line, so that no line can pass for the lab's own."""
    return "\n".join(f"│ {line}" for line in safe(text).splitlines())


def python_lines(text: str) -> list[str]:
    """Split source as Python does. `str.splitlines` also splits at form feeds and U+2028, even inside a comment."""
    return _PYTHON_LINE_END.split(text)


def visible(text: str) -> str:
    """Return a line with each invisible character written out, as in "⟨U+200B⟩". Blanks and tabs stay."""
    if text.isascii() and text.isprintable():
        return text
    return "".join(f"⟨U+{ord(char):04X}⟩" if _is_invisible(char) else char for char in text)


def _is_invisible(char: str) -> bool:
    return char not in " \t" and (unicodedata.category(char)[0] in "CZ" or bool(_BLANK_LETTERS.match(char)))
