"""Finds out whether an attempt draws from a random generator of the notebook that it has not seeded itself.

A generator in a global variable is copied with each node's code, so all nodes draw the same numbers from it. The global
generators of `random` and NumPy are not copied, so a seed in a cell has no effect. Both show in a change of state.
"""

from __future__ import annotations

import asyncio
import pickle
import random
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from functools import cached_property, partial
from types import FunctionType, ModuleType
from typing import Any

from hexdag_lab.core.dag.code.references import globals_of, is_own_code, names_in_code, reachable
from hexdag_lab.core.runs.surroundings import RunNotice
from hexdag_lab.worker.process.seeded_states import NUMPY, numpy_is_seeded

MOST_OBJECTS = 5000  #: that are searched for generators
MOST_ITEMS = 50  #: of a container; a larger one is data
_RESTORES = frozenset({"setstate", "set_state", "set_bit_generator"})
_SEEDS_ALL = frozenset({"set_seed", "set_random_seed", "seed_everything"})
_SEEDS = _RESTORES | _SEEDS_ALL | {"seed"}
_MAKES_ITS_OWN = frozenset({"default_rng", "Generator", "RandomState", "Random", "SystemRandom"})
_unseeded: object = None  #: the bit generator that `_unseed_numpy` has set last


@dataclass(frozen=True)
class References:
    """What a node's code refers to: generators by name, names of globals and attributes, and modules.

    `reported` has the generators that were reported for this code, and need not be watched again."""

    generators: dict[str, Any] = field(default_factory=dict)
    names: frozenset[str] = frozenset()
    modules: frozenset[str] = frozenset()
    lists_all_tasks: bool = False
    reported: set[str] = field(default_factory=set)

    @classmethod
    def of(cls, fn: object) -> References:
        """Search a function, and the user's functions and objects that it refers to."""
        generators, names, modules = dict[str, Any](), set[str](), set[str]()
        lists_all_tasks = False
        for name, value, _ in reachable([fn], opens=_is_searched, most=MOST_OBJECTS):
            lists_all_tasks |= value is asyncio.tasks.all_tasks
            if _is_generator(value) and value not in generators.values():
                generators[name] = value
            elif isinstance(value, ModuleType):
                modules.add(value.__name__)
            elif isinstance(value, FunctionType) and is_own_code(value):
                numbers = {key for key, item in globals_of(value).items() if isinstance(item, int)}  # as in seed = 7
                names |= names_in_code(value) - numbers
        return cls(generators, frozenset(names), frozenset(modules), lists_all_tasks)

    @cached_property
    def draws_from_random(self) -> bool:
        """Whether the code itself seems to use the global generator of `random` without seeding it."""
        return self.uses("random") and not self.seeds

    @cached_property
    def seeds(self) -> bool:
        """Whether the code sets the state of a generator."""
        return not self.names.isdisjoint(_SEEDS)

    @cached_property
    def seeds_globally(self) -> bool:
        """Whether the code seems to seed a global generator, and not only to read a setting called `seed`."""
        if not self.names.isdisjoint({*_SEEDS_ALL, "manual_seed"}):
            return True
        has_module = "random" in self.names or not self.modules.isdisjoint({"random", NUMPY})
        return self.seeds and (has_module or bool(self.generators))

    @cached_property
    def restores(self) -> bool:
        """Whether the code sets a state in another way than by a seed."""
        return not self.names.isdisjoint(_RESTORES)

    def uses(self, module: str) -> bool:
        """Whether the code itself seems to use the global generator of a module."""
        if module == NUMPY:
            return NUMPY in self.modules or ("random" in self.names and not self.names & _MAKES_ITS_OWN)
        return "random" in self.modules or ("random" in self.names and "numpy" not in self.modules)


def _is_generator(value: object) -> bool:
    numpy = sys.modules.get(NUMPY)
    kinds = (numpy.Generator, numpy.RandomState, numpy.BitGenerator) if numpy is not None else ()
    return isinstance(value, (random.Random, *kinds)) and not isinstance(value, random.SystemRandom)


def _is_searched(value: Any) -> bool:
    if isinstance(value, dict | list | tuple | set | frozenset):
        return len(value) <= MOST_ITEMS
    # A client's connections lead to the shared loop, and that to the code of other nodes.
    return not _is_generator(value) and not isinstance(value, asyncio.AbstractEventLoop)


class DrawWatch:
    """Watches the generators during one attempt. `alone`: no other code uses this process's global generators."""

    def __init__(self, alone: bool) -> None:
        self._alone = alone
        self._reach: References | None = None
        self._before: list[tuple[str, Callable[[], object], object]] = []  # a name, how to read its state, the state

    def watch(self, reach: References) -> None:
        """Note the state of the generators that some code can reach, before it runs."""
        self._reach = self._reach or reach
        for name, generator in reach.generators.items():
            if not (reach.seeds and hasattr(generator, "seed")):
                self._watch(f"`{name}`", partial(pickle.dumps, generator))
        if reach.draws_from_random:  # other changes are from Dask or a library, as to delay a retry
            if self._alone:
                random.seed()
            if reach.names.isdisjoint({"Random", "SystemRandom"}):  # it may import the module only for these
                self._watch("random", random.getstate)
        if self._alone:
            _unseed_numpy()
        if reach.uses(NUMPY) and not reach.seeds:
            self._watch(NUMPY, _numpy_state)
        elif self._alone and not reach.restores and NUMPY in sys.modules:
            # A library may draw. Reading the state takes as long as a short node, so only the first attempt is watched.
            self._watch(NUMPY, _numpy_state)
            self._reach.reported.add(NUMPY)

    def _watch(self, name: str, state: Callable[[], object]) -> None:
        if self._reach is not None and name not in self._reach.reported:
            self._before.append((name, state, state()))

    def notices(self, node: str, function: str) -> Iterator[RunNotice]:
        """Yield a notice for each generator that the attempt has drawn from without seeding it."""
        for name, state, before in self._before:
            if state() == before or self._reach is None:
                continue
            if name == NUMPY and self._alone and numpy_is_seeded():
                continue
            self._reach.reported.add(name)
            module = name if name in ("random", NUMPY) else ""
            yield RunNotice(f"{function} {name}", _text(node, name, module), if_seeded=module)


def _text(node: str, name: str, module: str) -> str:
    made = "random.Random" if module == "random" else "np.random.default_rng"
    fix = f"create a generator inside the node, with a seed of its own, as in rng = {made}(42)"
    if not module:
        return (
            f"node {node!r} draws from the global random generator {name}. Each node gets a copy of it, so nodes "
            f"repeat each other's numbers; {fix}"
        )
    return (
        f"node {node!r} draws from the global generator of {module} without seeding it, and a call of "
        f"{module.replace('numpy', 'np')}.seed() outside of the node does not make its result repeatable; {fix}, "
        "or pass random_state= to the library that draws"
    )


def _numpy_state() -> bytes:
    get_state = getattr(sys.modules.get(NUMPY), "get_state", None)
    if get_state is None:
        return b""
    return pickle.dumps(get_state(legacy=False))


def _unseed_numpy() -> None:
    """Undo the seed of an earlier attempt, and the state that forked workers have in common."""
    global _unseeded
    numpy: Any = sys.modules.get(NUMPY)
    if not hasattr(numpy, "get_bit_generator"):
        return
    if numpy.get_bit_generator() is not _unseeded or numpy_is_seeded():
        _unseeded = numpy.MT19937()
        numpy.set_bit_generator(_unseeded)
