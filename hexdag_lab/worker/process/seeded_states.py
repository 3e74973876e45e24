"""The global random generators, for attempts that seed them and take turns on one event loop."""

from __future__ import annotations

import random
import sys
from collections.abc import Callable
from functools import partial
from typing import Any

NUMPY = "numpy.random"


def numpy_is_seeded() -> bool:
    """Return whether `np.random.seed()` was called in this process. The module `random` does not record that."""
    numpy = sys.modules.get(NUMPY)
    return numpy is not None and numpy.get_bit_generator().seed_seq is None


def set_aside_states() -> list[Callable[[], object]]:
    """Return the calls that bring the states back. The generators get new ones, so that nobody repeats the numbers."""
    restores: list[Callable[[], object]] = [partial(random.setstate, random.getstate())]
    random.seed()
    numpy: Any = sys.modules.get(NUMPY)
    is_imported = hasattr(numpy, "get_bit_generator")  # another thread may be in the middle of that
    if is_imported and numpy_is_seeded():
        restores.append(partial(numpy.set_state, numpy.get_state(legacy=False)))
        numpy.seed(random.getrandbits(32))
    torch = getattr(sys.modules.get("torch"), "default_generator", None)
    if torch is not None:
        restores.append(partial(torch.set_state, torch.get_state()))
        torch.seed()
    return restores
