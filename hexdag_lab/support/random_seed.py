"""`seed_of`: finds out whether a generator of `random` was given a seed, which Python does not record.

A hook would miss a seed from before our import, and the state alone moves with each draw of Dask's threads. But the
Mersenne Twister can be run backwards, and so can its `init_by_array`: see CPython's `Modules/_randommodule.c`.
That function repeats a short seed to fill the state, whereas the system's entropy has no repetition.
"""

from __future__ import annotations

import random
from itertools import accumulate

WORDS = 624  #: of the state; a *twist* replaces them all
MAX_TWISTS = 400  #: since the seed, which are 125,000 calls of `random()`
_COMPARED = 100  #: words, of which a seed may have half
_START = slice(1, 9)  #: identifies a state. A twist does not keep all of the very first word
_SHIFT = 397
_TWIST = 0x9908B0DF
_HIGH_BIT, _MASK = 1 << 31, (1 << 32) - 1


def _mixed(word: int, factor: int) -> int:
    return (word ^ word >> 30) * factor & _MASK


def _next_word(word: int, at: int) -> int:
    return _mixed(word, 1812433253) + at & _MASK


_BEFORE_SEED = list(accumulate(range(1, WORDS), _next_word, initial=19650218))


#: The start of the state that was last looked at, and its seed. A later search ends there.
_last_search: tuple[list[int], str] = ([], "")


def seed_of(generator: random.Random) -> str:
    """Return a text that identifies the seed of a generator; empty if it had none."""
    global _last_search
    words = list(generator.getstate()[1][:WORDS])
    start = words[_START]
    seed = _seed_before(words)
    _last_search = start, seed
    return seed


def _seed_before(words: list[int]) -> str:
    known_start, known_seed = _last_search
    for _ in range(MAX_TWISTS):
        if words[_START] == known_start:
            return known_seed
        seed_words = _seed_words(words)
        if len(seed_words) <= _COMPARED // 2:
            return str(sorted(seed_words))
        _undo_twist(words)
    return ""


def _seed_words(words: list[int]) -> set[int]:
    """Return what the first loop of `init_by_array` has added to some words, if that function has made them."""
    places = range(3, _COMPARED + 4)  # both loops pass the first words twice
    first = {at: (words[at] + at & _MASK) ^ _mixed(words[at - 1], 1566083941) for at in places}
    return {first[at] - (_BEFORE_SEED[at] ^ _mixed(first[at - 1], 1664525)) & _MASK for at in places[1:]}


def _undo_twist(words: list[int]) -> None:
    """A twist has mixed the high bit of each old word, and the other bits of the next one, into the new word."""
    for at in reversed(range(-1, WORDS)):
        word = words[at] ^ words[(at + _SHIFT) % WORDS]
        joined = (word ^ _TWIST) << 1 | 1 if word & _HIGH_BIT else word << 1
        if at >= 0:
            words[at] = joined & _HIGH_BIT
        if at < WORDS - 1:
            words[at + 1] |= joined & (_HIGH_BIT - 1)
