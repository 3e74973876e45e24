"""A table of tickets with a column of words."""

import numpy as np

from extensions.judge.tests.feature_finder.scripts import ROWS, orders

PLAIN_WORDS = ["the", "our", "new", "old", "printer", "screen", "desk", "today", "again", "please"]


def tickets(words=("smoke", "later"), plain=PLAIN_WORDS, space=" ", effect=1):
    rng = np.random.default_rng(1)
    is_urgent, store = rng.integers(2, size=ROWS), rng.permutation(ROWS) % 40
    notes = [space.join(rng.permutation([*rng.choice(plain, 8), words[urgent]])) for urgent in is_urgent]
    table = orders(lambda table: effect * (4 * is_urgent + 2 * rng.normal(size=40)[store]))
    return table.assign(note=notes, store=[f"s{number:02}" for number in store])
