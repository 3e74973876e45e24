"""Tells whether the global generator of `random` or `numpy.random` was seeded in this process."""

from __future__ import annotations

import random
import sys
from functools import cache

WORDS, SHIFT, MATRIX = 624, 397, 0x9908B0DF  #: constants of the Mersenne Twister
HIGH, MASK = 0x80000000, 0xFFFFFFFF
MOST_TWISTS = 100  #: that are undone; a seed is found for about 30,000 calls of `random.random`
LONGEST_SEED = 40  #: words


def is_seeded(module: str) -> bool:
    """Return whether `seed()` of "random" or "numpy.random" was called."""
    if module == "random":
        return _began_with_seed(list(random.getstate()[1][:WORDS]))
    numpy = sys.modules.get(module)
    return numpy is not None and numpy.get_bit_generator().seed_seq is None


def _began_with_seed(state: list[int]) -> bool:
    """`random` does not record a seed, but its state shows one: a seed is repeated to fill the state, while the
    entropy of an unseeded generator has no repetition."""
    for _ in range(MOST_TWISTS):
        key = [_key_word(state, at) for at in range(4, 6 + LONGEST_SEED)]
        if any(key[:2] == key[period : period + 2] for period in range(1, LONGEST_SEED)):
            return True
        _untwist(state)
    return False


def _key_word(state: list[int], at: int) -> int:
    """Invert the two passes of `init_by_array` for one word."""
    before, word = ((state[i] + i ^ _mixed(state[i - 1], 1566083941)) & MASK for i in (at - 1, at))
    return word - (_initial(at) ^ _mixed(before, 1664525)) & MASK


@cache
def _initial(at: int) -> int:
    return _mixed(_initial(at - 1), 1812433253) + at & MASK if at else 19650218


def _mixed(word: int, factor: int) -> int:
    return (word ^ word >> 30) * factor & MASK


def _untwist(state: list[int]) -> None:
    """Take the state back by `WORDS` outputs."""

    def joined(at: int) -> int:
        word = state[at] ^ state[(at + SHIFT) % WORDS]
        return (word ^ MATRIX) << 1 | 1 if word & HIGH else word << 1

    for at in reversed(range(WORDS)):
        state[at] = joined(at) & HIGH | joined(at - 1) & HIGH - 1
