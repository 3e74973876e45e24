"""The global random generators of the cells' process: pinned, carried across a cut, and seeded afresh for a fit."""

from __future__ import annotations

import pickle
import random
import sys
from collections.abc import Callable
from functools import cache, wraps
from typing import Any, NamedTuple

import numpy as np

from hexdag_lab.support.import_hooks import on_import

PINNED = 20_240_229
_entropy = random.Random(PINNED)  # stands in for the system's, for `default_rng()` without a seed
_seeded_by_owner: set[str] = set()
_seed_random, _seed_numpy = random.seed, np.random.seed
_torch_seed = [PINNED]


class GeneratorStates(NamedTuple):
    """The states of the generators, and the names of those that the cells have seeded themselves."""

    states: dict[str, Any]
    seeded: frozenset[str]


@cache
def watch_seeding() -> None:
    """From now on, note which generators the cells seed, and let `default_rng()` follow the pinned seed."""
    default_rng = np.random.default_rng

    @wraps(default_rng)
    def pinned_rng(seed: Any = None) -> np.random.Generator:
        return default_rng(_entropy.getrandbits(64) if seed is None else seed)

    vars(np.random).update(default_rng=pinned_rng, seed=_noting("numpy", _seed_numpy))
    vars(random).update(seed=_noting("random", _seed_random))
    on_import("torch", lambda torch: torch.manual_seed(_torch_seed[0]))


def _noting(generator: str, seed: Callable[..., None]) -> Callable[..., None]:
    def noted(*args: Any, **keywords: Any) -> None:
        if any(value is not None for value in (*args, *keywords.values())):
            _seeded_by_owner.add(generator)
            seed(*args, **keywords)

    return noted


def seed_unseeded(seed: int) -> None:
    """Seed the generators that the cells have not seeded themselves."""
    _entropy.seed(seed)
    if "random" not in _seeded_by_owner:
        _seed_random(seed)
    if "numpy" not in _seeded_by_owner:
        _seed_numpy(seed)
    if "torch" not in _seeded_by_owner:
        _torch_seed[0] = seed
        if torch := sys.modules.get("torch"):
            torch.manual_seed(seed)


def generator_states() -> GeneratorStates:
    """Return the present states."""
    states = {"random": random.getstate(), "numpy": np.random.get_state(), "entropy": _entropy.getstate()}
    seeded = set(_seeded_by_owner)
    if torch := sys.modules.get("torch"):
        states["torch"] = torch.get_rng_state().numpy()
        seeded |= {"torch"} if torch.initial_seed() != _torch_seed[0] else set()
    return GeneratorStates(states, frozenset(seeded))


def restore_generators(saved: GeneratorStates) -> None:
    """Continue from earlier states."""
    _seeded_by_owner.clear()
    _seeded_by_owner.update(saved.seeded)
    _torch_seed[0] = PINNED
    if torch := sys.modules.get("torch"):
        torch.manual_seed(PINNED)
    restore_some_generators(saved, seeded=True, unseeded=True)


def restore_some_generators(saved: GeneratorStates, *, seeded: bool, unseeded: bool) -> None:
    """Continue those generators from earlier states that the cells have seeded, or the others, or both."""
    seeded_by_user = generator_states().seeded
    setters: dict[str, Callable[[Any], None]] = {
        "random": random.setstate,
        "numpy": np.random.set_state,
        "entropy": _entropy.setstate,
    }
    if torch := sys.modules.get("torch"):
        setters["torch"] = lambda state: torch.set_rng_state(torch.from_numpy(state.copy()))
    for name in setters.keys() & saved.states.keys():
        if seeded if name in seeded_by_user else unseeded:
            setters[name](saved.states[name])


def pin_generators() -> None:
    """Begin as the first run began."""
    _seeded_by_owner.clear()
    seed_unseeded(PINNED)


def have_moved(before: GeneratorStates, after: GeneratorStates) -> bool:
    """Return whether a random number was drawn between two states."""
    return pickle.dumps(before.states) != pickle.dumps(after.states)


def has_other_seeded_state(saved: GeneratorStates) -> bool:
    """Return whether a generator that the cells have seeded is not in an earlier state."""
    now = generator_states()
    names = now.seeded.intersection(saved.states)
    return any(pickle.dumps(now.states[name]) != pickle.dumps(saved.states[name]) for name in names)


def moved_generators(before: GeneratorStates, after: GeneratorStates) -> set[str]:
    """Return the names of the generators from which a number was drawn between two states."""
    return {name for name, state in before.states.items() if pickle.dumps(state) != pickle.dumps(after.states[name])}
