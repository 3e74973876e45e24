"""`Alert`: a fact that a card begins with, because it could change the vote."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Literal, NotRequired, TypedDict


class Alert(TypedDict):
    """A headline with its details, as plain text.

    Code and tests go by `kind`, such as "approvals", and never by the wording. `cases` has further details that
    name a queue's cases. The outline puts them first among the `details` for people; agents do not get them."""

    kind: str
    tone: Literal["warn", "bad"]
    headline: str
    details: Sequence[str]
    cases: NotRequired[Sequence[str]]
