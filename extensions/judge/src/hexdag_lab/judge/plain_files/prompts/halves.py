"""Deals the rows of a file in two: the open half, on which agents search, and the hidden half, which judges."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from hashlib import sha256
from typing import NamedTuple

from hexdag_lab.core.studies.plan_parts import PromptFacts

from .figures import group_rows
from .scored_pass import AnsweredRow, ScoredPass

KEY_LENGTH = 8


class Halves(NamedTuple):
    """Each half has its rows in the order of the file."""

    open: list[AnsweredRow]
    hidden: list[AnsweredRow]


def counted_rows(scored: ScoredPass) -> list[AnsweredRow]:
    """Return the rows that a verdict is about. One whose call has failed counts, even if the file drops it."""
    return [row for row in scored.rows if row.mark is not None or row.failure]


def deal_rows(rows: Sequence[AnsweredRow], earlier: PromptFacts | None = None) -> Halves:
    """Give each half an equal share of each label. Rows that share a call or an input stay together.

    The order comes from digests of the inputs, so it does not depend on the file's order, its prompt or its answers.
    A row stays in the half that it had in an `earlier` study, even if others have come or gone since."""
    groups: dict[int, list[AnsweredRow]] = defaultdict(list)
    for row, number in zip(rows, group_rows([rows]), strict=True):
        groups[number].append(row)
    was_open = set() if earlier is None else _split_keys(earlier.open_rows)
    was_hidden = set() if earlier is None else _split_keys(earlier.hidden_rows)
    counts = {True: Counter[str](), False: Counter[str]()}
    open_inputs: set[str] = set()

    def give(group: list[AnsweredRow], *, is_open: bool) -> None:
        counts[is_open].update(str(row.label) for row in group)
        open_inputs.update(row.input for row in group if is_open)

    new = []
    for group in groups.values():
        keys = {_key_of(row.input) for row in group}
        if keys & (was_open | was_hidden):
            give(group, is_open=bool(keys & was_open))  # what agents have seen cannot judge
        else:
            new.append(group)
    for group in sorted(new, key=lambda group: min(_key_of(row.input) for row in group)):
        lead_of_labels = sum(counts[True][str(row.label)] - counts[False][str(row.label)] for row in group)
        lead = lead_of_labels if len(group) == 1 else 0  # with large groups, the sizes of the halves matter more
        give(group, is_open=(lead or counts[True].total() - counts[False].total()) < 0)
    return Halves(
        open=[row for row in rows if row.input in open_inputs],
        hidden=[row for row in rows if row.input not in open_inputs],
    )


def keys_of(rows: Iterable[AnsweredRow], earlier: str = "") -> str:
    """Return what a plan keeps of a half. Rows that the file has dropped since an `earlier` study may come back."""
    return "".join(sorted({_key_of(row.input) for row in rows} | _split_keys(earlier)))


def _key_of(text: str) -> str:
    return sha256(text.encode(errors="replace")).hexdigest()[:KEY_LENGTH]


def _split_keys(keys: str) -> set[str]:
    return {keys[start : start + KEY_LENGTH] for start in range(0, len(keys), KEY_LENGTH)}
