"""Gives each node, item, case and tool call its own random numbers, derived from the user's seed.

A generator in a global is copied with each node's code, so all nodes would draw the same numbers from it. The *shared*
generators, those behind `random.random` and `np.random.rand`, are not copied, so a seed would not reach a worker.

So a worker gets a *split* generator in the place of each. It passes each call on to a generator of the calling scope.
Threads share their globals, and that is why it is not enough to set a seed before an item starts.
"""

from __future__ import annotations

import os
import pickle
import random
import sys
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import cache, partial
from hashlib import sha256
from importlib import import_module
from types import BuiltinMethodType, MethodType, ModuleType
from typing import Any

from .stored_pickles import load_stored

RANDOM = "random"
NUMPY = "numpy.random"

Seeds = Mapping[str, str]
"""By module, what identifies the state of its shared generator. A module without a seed is left out."""


@dataclass
class ScopeDraws:
    """The generators of one scope. Scopes with equal `seeds` and `names` draw equal numbers."""

    seeds: Seeds
    names: tuple[object, ...]
    generators: dict[object, Any] = field(default_factory=dict)  #: by the split generator that they serve
    pid: int = field(default_factory=os.getpid)

    def generator_for(self, split: _Split) -> Any:
        if split.module == RANDOM and os.getpid() != self.pid:
            return split.original  # Python gives that one a new seed in each child, or all would draw alike
        if (generator := self.generators.get(split)) is None:
            generator = self.generators.setdefault(split, self._new_generator(split))
        return generator

    def _new_generator(self, split: _Split) -> Any:
        original = split.original
        seed = self.seeds.get(split.module) if split.module else split.first_draw
        if seed is None:
            return original
        number = int.from_bytes(sha256(ascii((seed, self.names)).encode()).digest())
        if isinstance(original, random.Random):
            return random.Random(number)
        return type(original)(type(original._bit_generator)(number))


#: Each returns the draws of the calling code, if that belongs to a node.
draws_finders: list[Callable[[], ScopeDraws | None]] = []


class _Split:
    """The base of split generators. Each also has the class of its original, because libraries check that."""

    original: Any  #: gets the calls from outside of a node
    module: str = ""  #: whose shared generator the original is, if any
    first_draw: float = 0.0  #: otherwise, this stands for the original's state

    def __reduce_ex__(self, protocol: Any) -> Any:
        return _current(self).__reduce_ex__(protocol)


def _current(split: _Split) -> Any:
    for find in draws_finders:
        if (draws := find()) is not None:
            return draws.generator_for(split)
    return split.original


def _forwarder(kind: type, name: str) -> Any:
    if not callable(getattr(kind, name)):
        return property(lambda split: getattr(_current(split), name))

    def method(split: _Split, /, *args: Any, **kwargs: Any) -> Any:
        return getattr(_current(split), name)(*args, **kwargs)

    method.__name__ = name
    return method


@cache
def _split_class(kind: type) -> Any:
    members = {name: _forwarder(kind, name) for name in dir(kind) if not name.startswith("__")}
    return type(kind.__name__, (_Split, kind), members)


def _split(original: Any) -> Any:
    kind = _split_class(original.__class__)
    # `Random.__init__` would call `seed`, which goes to the original.
    split = kind.__new__(kind) if isinstance(original, random.Random) else kind(original._bit_generator)
    split.original = original
    return split


def split_copy(data: bytes) -> Any:
    """Return the split generator for a pickled one. Stored code names this function."""
    split = _split(load_stored(data))
    split.first_draw = load_stored(data).random()
    return split


def split_shared(module: str) -> Any:
    """Return the split generator for a module's shared one. Stored code names this function."""
    import_module(module)
    return _split_shared(module, _shared(module))


@cache
def _split_shared(module: str, original: Any) -> Any:
    split = _split(original)
    split.module = module
    return split


def _shared(module: str) -> Any:
    """Return the original of a module's shared generator; None until the module is imported."""
    if module == RANDOM:
        return vars(random)["_inst"]
    generator = getattr(sys.modules.get(f"{NUMPY}.mtrand"), "_rand", None)
    return generator.original if isinstance(generator, _Split) else generator


# -- in the user's process


def is_generator(value: object) -> bool:
    """Whether a value is a generator that can be split. A subclass may have other state, or none, as `SystemRandom`."""
    numpy = sys.modules.get(NUMPY)
    kinds = (random.Random, getattr(numpy, "Generator", None), getattr(numpy, "RandomState", None))
    return type(value) in kinds or issubclass(type(value), _Split)


def reduced(value: Any) -> tuple[Any, ...] | None:
    """Return how to pickle a generator, or a method of one, such as an imported `choice`; None for any other value."""
    if type(value) in (MethodType, BuiltinMethodType) and is_generator(value.__self__):
        return getattr, (value.__self__, value.__name__)
    if not is_generator(value):
        return None
    original = value.original if isinstance(value, _Split) else value
    for module in (RANDOM, NUMPY):
        if original is _shared(module):
            return split_shared, (module,)
    return split_copy, (pickle.dumps(original),)


def numpy_is_seeded() -> bool:
    """Return whether `np.random.seed()` was called in this process."""
    generator = _shared(NUMPY)
    return generator is not None and generator._bit_generator.seed_seq is None


def present_seeds(*, with_random: bool) -> Seeds:
    """Return the seeds that this process has set. That of `random` is slow to find, so it has to be asked for."""
    seeds = {}
    if numpy_is_seeded():  # a library may draw, although the code does not mention NumPy
        _, words, position, *_ = _shared(NUMPY).get_state()
        seeds[NUMPY] = sha256(b"%s %d" % (words.tobytes(), position)).hexdigest()
    if with_random or seeds:
        from hexdag_lab.support.random_seed import seed_of  # most programs never need it

        if seed := seed_of(_shared(RANDOM)):
            seeds[RANDOM] = seed
    return seeds


# -- on a worker

_replacing = threading.Lock()
_attempts: dict[str, int] = {RANDOM: 0, NUMPY: 0}  #: by module, how many need its split generator
_replaced: dict[str, list[tuple[dict[str, Any], str, Any]]] = {}  #: by module: a namespace, a name, and its old value


@contextmanager
def splitting(module: str) -> Iterator[None]:
    """Let the functions of a module, and the libraries that draw for it, use its split generator in this block."""
    with _replacing:
        if not _attempts[module]:
            _replaced[module] = list(_replace_shared(module))
        _attempts[module] += 1
    try:
        yield
    finally:
        with _replacing:
            _attempts[module] -= 1
            if not _attempts[module]:  # on the inline pool, this is the user's own process
                for namespace, name, value in _replaced.pop(module):
                    namespace[name] = value


def _replace_shared(module: str) -> Iterator[tuple[dict[str, Any], str, Any]]:
    split = split_shared(module)
    holders = [sys.modules[module]]
    if module == NUMPY:  # scikit-learn reads `mtrand._rand`, and each of SciPy's distributions has kept that
        members = list(getattr(sys.modules.get("scipy.stats"), "__dict__", {}).values())
        holders += [sys.modules[f"{NUMPY}.mtrand"], *(one for one in members if hasattr(one, "_random_state"))]
    for namespace in map(vars, holders):
        for name, value in list(namespace.items()):
            if value is split.original and module == NUMPY:
                namespace[name] = split
            elif type(value) in (MethodType, BuiltinMethodType) and value.__self__ is split.original:
                namespace[name] = getattr(split, value.__name__)
            elif name == "set_bit_generator":  # NumPy's own would change the split generator, which never draws
                namespace[name] = _set_bit_generator
            else:
                continue
            yield namespace, name, value


def _set_bit_generator(bit_generator: Any) -> None:
    _current(split_shared(NUMPY)).__init__(bit_generator)


def split_globals(modules: Iterable[ModuleType]) -> None:
    """Split the generators of the user's modules that a worker has imported, and so not got with a node's code."""
    splits: dict[object, Any] = {}  # one module may have imported the generator of another
    for namespace in map(vars, modules):
        for name, value in list(namespace.items()):
            if is_generator(value) and not isinstance(value, _Split):
                split = splits.get(value) or split_copy(pickle.dumps(value))
                namespace[name] = splits[value] = split


def set_aside_states() -> list[Callable[[], object]]:
    """Return the calls that bring back the states of the shared generators, for attempts that seed them and take turns.

    The generators get new states, so that nobody repeats the numbers."""
    plain, numpy = _shared(RANDOM), _shared(NUMPY)
    restores: list[Callable[[], object]] = [partial(plain.setstate, plain.getstate())]
    plain.seed()
    if numpy_is_seeded():
        restores.append(partial(numpy.set_state, numpy.get_state(legacy=False)))
        numpy.seed(plain.getrandbits(32))
    torch = getattr(sys.modules.get("torch"), "default_generator", None)
    if torch is not None:
        restores.append(partial(torch.set_state, torch.get_state()))
        torch.seed()
    return restores
