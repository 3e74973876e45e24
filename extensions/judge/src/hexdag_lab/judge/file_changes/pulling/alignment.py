"""Tells which lines of one text stand for which of another: the equal ones, the edited ones and the moved ones."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from difflib import SequenceMatcher
from itertools import pairwise

from .logical_lines import LogicalLine

Pairs = dict[int, int]
"""For some lines of one text, their indexes in another."""

MIN_RESEMBLANCE = 0.75  #: the share of their words that a line and its edited form have in common
_WORD = re.compile(r"\w+|\S")
_SUBJECT = re.compile(r"(def|class) \w+|return\b|[^=(#]+ = ")


def equal_lines(old: Sequence[LogicalLine], new: Sequence[LogicalLine]) -> Pairs:
    """Pair the lines that have the same key, in their order."""
    matcher = SequenceMatcher(None, [line.key for line in old], [line.key for line in new], autojunk=False)
    return {a + step: b + step for a, b, size in matcher.get_matching_blocks() for step in range(size)}


def equal_lines_from_below(old: Sequence[LogicalLine], new: Sequence[LogicalLine]) -> Pairs:
    """As `equal_lines`, but of two lines that fit equally well, take the lower."""
    pairs = equal_lines(old[::-1], new[::-1])
    return {len(old) - 1 - a: len(new) - 1 - b for a, b in reversed(pairs.items())}


def distance(old: Sequence[LogicalLine], new: Sequence[LogicalLine]) -> int:
    """Return how many lines a diff removes and adds."""
    return len(old) + len(new) - 2 * len(equal_lines(old, new))


def gaps(
    old: Sequence[LogicalLine], new: Sequence[LogicalLine], pairs: Mapping[int, int]
) -> Iterator[tuple[range, range]]:
    """Yield the indexes of both texts between each pair and the next."""
    for (a, b), (next_a, next_b) in pairwise([(-1, -1), *sorted(pairs.items()), (len(old), len(new))]):
        yield range(a + 1, next_a), range(b + 1, next_b)


def edited_lines(
    old: Sequence[LogicalLine], new: Sequence[LogicalLine], equal: Pairs, taken: Collection[int] = ()
) -> Pairs:
    """Pair the lines between the `equal` ones that resemble each other. Those `taken` in the new text stay out."""
    pairs: Pairs = {}
    for removed, added in gaps(old, new, equal):
        scored = sorted((-resemblance(old[a], new[b]), a, b) for a in removed for b in added if b not in taken)
        for score, a, b in scored:
            keeps_order = all((a - other_a) * (b - other_b) > 0 for other_a, other_b in pairs.items())
            if score and keeps_order:
                pairs[a] = b
    return pairs


def moved_lines(old: Sequence[LogicalLine], new: Sequence[LogicalLine], paired: Pairs) -> Pairs:
    """Pair the lines that stand elsewhere now. Of equal ones, it is the one whose neighbour came along."""
    taken = set(paired.values())
    free: dict[str, list[int]] = {}
    for b, line in enumerate(new):
        if b not in taken:
            free.setdefault(line.key, []).append(b)
    candidates = {a: free.get(line.key, []) for a, line in enumerate(old) if a not in paired}
    pairs: Pairs = {}
    for a, places in candidates.items():
        in_run = [b for b in places if b - 1 in candidates.get(a - 1, ()) or b + 1 in candidates.get(a + 1, ())]
        fitting = in_run or places
        if len(fitting) == 1 and fitting[0] not in pairs.values():
            pairs[a] = fitting[0]
    return pairs


def is_import(line: LogicalLine) -> bool:
    """Return whether a line imports something. Formatters sort those."""
    return line.key.startswith(("import ", "from "))


def resemblance(one: LogicalLine, other: LogicalLine) -> float:
    """Return more than 0 if a line may be the edited form of another, and the more the likelier that is."""
    if one.is_comment != other.is_comment:
        return 0
    subjects = [match[0] if (match := _SUBJECT.match(line.key)) else None for line in (one, other)]
    has_same_subject = subjects[0] is not None and subjects[0] == subjects[1]
    if all(subjects) and not has_same_subject:
        return 0
    matcher = SequenceMatcher(None, _WORD.findall(one.key), _WORD.findall(other.key))
    if has_same_subject:
        return 1 + matcher.ratio()
    if one.key.startswith(f"{other.key} #") or other.key.startswith(f"{one.key} #"):  # a long comment was added
        return 1
    is_close = matcher.quick_ratio() >= MIN_RESEMBLANCE and matcher.ratio() >= MIN_RESEMBLANCE
    return matcher.ratio() if is_close else 0
