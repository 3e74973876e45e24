"""The title that a proposer gives to a change: one short line of plain text."""

from __future__ import annotations

from .errors import Refused
from .field_types import checked_as
from .safe_text import clean, safe

MAX_GIVEN_TITLE = 120  #: characters; the heading of a card has room for no more


def as_title(text: object) -> str:
    """Return a text as one line, cut with "…" if it is long. Markup stays text. Raises `SchemaError` for other types.

    A long title is not refused, because an agent's change would be lost for the sake of its label."""
    words = safe(checked_as(str, "" if text is None else text, "the title")).split()
    return clean(" ".join(words), MAX_GIVEN_TITLE)


def unfit_title(title: str) -> Refused | None:
    """Why a title that has not passed through `as_title` is refused; None if it is fit to be stored."""
    if title == as_title(title):
        return None
    text = f"a title is one line of at most {MAX_GIVEN_TITLE} characters"
    return Refused(text, rule="title", fix="shorten it, and put the rest into the reason")
