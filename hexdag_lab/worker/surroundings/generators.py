"""Finds out how a node's code uses random generators, and keeps the seed of one attempt from reaching the next."""

from __future__ import annotations

import asyncio
import random
import sys
from dataclasses import dataclass
from functools import cached_property
from types import FunctionType, ModuleType
from typing import Any

from hexdag_lab.core.dag.code.references import globals_of, is_own_code, names_in_code, reachable
from hexdag_lab.pickling.generators import NUMPY, is_generator, numpy_is_seeded

MOST_OBJECTS = 5000  #: that are searched for generators
MOST_ITEMS = 50  #: of a container; a larger one is data
_SEEDS_ALL = frozenset({"set_seed", "set_random_seed", "seed_everything"})
_SEEDS = _SEEDS_ALL | {"seed", "setstate", "set_state", "set_bit_generator"}
_unseeded: object = None  #: the bit generator that `_unseed_numpy` has set last


@dataclass(frozen=True)
class References:
    """What a node's code refers to: names of globals and attributes, modules, and generators."""

    names: frozenset[str] = frozenset()
    modules: frozenset[str] = frozenset()
    lists_all_tasks: bool = False
    has_generator: bool = False

    @classmethod
    def of(cls, fn: object) -> References:
        """Search a function, and the user's functions and objects that it refers to."""
        names, modules = set[str](), set[str]()
        lists_all_tasks = has_generator = False
        for _, value, _ in reachable([fn], opens=_is_searched, most=MOST_OBJECTS):
            lists_all_tasks |= value is asyncio.tasks.all_tasks
            if is_generator(value):
                has_generator = True
            elif isinstance(value, ModuleType):
                modules.add(value.__name__)
            elif isinstance(value, FunctionType) and is_own_code(value):
                numbers = {key for key, item in globals_of(value).items() if isinstance(item, int)}  # as in seed = 7
                names |= names_in_code(value) - numbers
        return cls(frozenset(names), frozenset(modules), lists_all_tasks, has_generator)

    @cached_property
    def seeds_globally(self) -> bool:
        """Whether the code seems to seed a global generator, and not only to read a setting called `seed`."""
        if not self.names.isdisjoint({*_SEEDS_ALL, "manual_seed"}):
            return True
        has_module = "random" in self.names or not self.modules.isdisjoint({"random", NUMPY})
        return not self.names.isdisjoint(_SEEDS) and (has_module or self.has_generator)


def _is_searched(value: Any) -> bool:
    if isinstance(value, dict | list | tuple | set | frozenset):
        return len(value) <= MOST_ITEMS
    # A client's connections lead to the shared loop, and that to the code of other nodes.
    return not is_generator(value) and not isinstance(value, asyncio.AbstractEventLoop)


def unseed(references: References) -> None:
    """Undo the seed of an earlier attempt, and the state that forked workers have in common."""
    if "random" in references.names or "random" in references.modules or references.has_generator:
        random.seed()
    _unseed_numpy()


def _unseed_numpy() -> None:
    global _unseeded
    numpy: Any = sys.modules.get(NUMPY)
    if not hasattr(numpy, "get_bit_generator"):
        return
    if numpy.get_bit_generator() is not _unseeded or numpy_is_seeded():
        _unseeded = numpy.MT19937()
        numpy.set_bit_generator(_unseeded)
