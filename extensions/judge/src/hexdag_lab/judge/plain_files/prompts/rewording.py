"""Rules out that an edit has leaked labels which could not be followed: it has only reworded all requests alike."""

from __future__ import annotations

import re
from collections import Counter

from .figures import PairedRows
from .scored_pass import AnsweredRow, ScoredPass

_TOKEN = re.compile(r"\w+|\S")  # a star beside the right option would tell it too


def is_only_reworded(old: ScoredPass, new: ScoredPass, paired: PairedRows) -> bool:
    """Return whether the code is the same but for what it sends, and no row is told anything that another is not."""
    if old.grader.outline != new.grader.outline:
        return False
    changes = set()
    for before, after in zip(paired.before, paired.after, strict=True):
        if before.failure or after.failure:
            continue
        if before.answer == after.answer and before.mark != after.mark:  # its label may be another
            return False
        old_tokens = _tokens_sent(old, before)
        new_tokens = _tokens_sent(new, after)
        changes.add((frozenset(old_tokens - new_tokens), frozenset(new_tokens - old_tokens)))
    return len(changes) == 1


def _tokens_sent(scored: ScoredPass, row: AnsweredRow) -> Counter[str]:
    prompts = {scored.calls[number].prompt() for number in row.calls}  # a retry sends the same again
    return Counter(_TOKEN.findall(" ".join(prompts)))
