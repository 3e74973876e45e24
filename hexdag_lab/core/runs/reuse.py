"""Reuse of cached results: what a result was made from, and why a node had to run.

A `Recipe` lists the inputs of one attempt. Recipes with the same key have the same result, so a node does not run if a
result for its key is stored. If it has to run, the difference to an earlier recipe explains why.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from hexdag_lab.core.base.canon import hash_of
from hexdag_lab.core.base.codec import namedtuple
from hexdag_lab.core.dag.keys import KeyedInput, action_key, spec_key
from hexdag_lab.core.dag.node import NodeSpec

from .files import Files
from .value import ValueRef

NONE = "no cached result"
SHORT = 16  #: hexadecimal digits of the digests of parameter values


class Part(NamedTuple):
    """An input of an attempt, with the fence of the attempt that made it."""

    taken: KeyedInput
    fence: int = 0


class Recipe(NamedTuple):
    """The inputs of one attempt; parameters by name and digest. An unknown digest is ""."""

    code: bytes
    params: tuple[tuple[str, str], ...]
    spec: bytes
    parts: tuple[Part, ...]

    @property
    def key(self) -> str:
        """The action key, hexadecimal; "" while a digest is missing."""
        return action_key(self.spec, [part.taken for part in self.parts])

    @property
    def unknown(self) -> tuple[str, ...]:
        """The upstreams whose results have no digest."""
        return tuple(sorted({part.taken.up for part in self.parts if not part.taken.digest}))


def recipe(spec: NodeSpec, parts: Iterable[Part]) -> Recipe:
    """The recipe of a node with these inputs."""
    params = tuple((name, hash_of(spec.data[name]).hex()[:SHORT]) for name in sorted(spec.data))
    return Recipe(spec.code.digest, params, spec_key(spec), tuple(sorted(parts)))


class Made(NamedTuple):
    """A stored result, with the run, node and version that made it, the seconds that it took, and its preview."""

    run: str
    node: str
    version: int
    seconds: float
    result: ValueRef
    preview: ValueRef | None = None


class Found(NamedTuple):
    """The answer to the look-up of an action key: the result. If there is none, `before` is the recipe of the last
    result of a node with the same name, and `run` its run. `files` and `output` are those of the result;
    `changed_file` says why a stored result cannot be used."""

    node: str
    key: str
    made: Made | None = None
    before: Recipe | None = None
    run: str = ""
    files: Files | None = None
    changed_file: str = ""
    output: ValueRef | None = None


for _kind in (KeyedInput, Part, Recipe, Made, Found):
    namedtuple(_kind)


class Reuse(NamedTuple):
    """The state of result reuse for one node of a run.

    asked    the action key that is being looked up;  absent  the last one without a result
    recipe   of the last attempt;  made  of its last result;  seq  the event with that result
    origin   the source of a reused result, as a sentence;  why  the reason why it had to run
    """

    asked: str = ""
    absent: str = ""
    recipe: Recipe | None = None
    made: Recipe | None = None
    seq: int = 0
    origin: str = ""
    why: str = ""


UNUSED = Reuse()


def made_again(known: Reuse) -> Reuse:
    """Reuse for a node that somebody wants to run again: the result that it has does not count as found."""
    return Reuse(absent=known.made.key if known.made else "", made=known.made, why="it was asked to run again")


def origin(made: Made, run: str, node: str) -> str:
    """The source of a reused result: "reused from v3: same code, same inputs"."""
    there = f" of {made.node}" if made.node != node else ""
    place = f"v{made.version}" if made.run == run else made.run
    return f"reused from {place}{there}: same code, same inputs"


def why_run(before: Recipe | None, now: Recipe, run: str = "") -> str:
    """Why a node runs: the changes since its last result, or that of another run; or that there is no such result."""
    if before is None:
        return NONE
    changes = []
    if before.code != now.code:
        changes.append("its code changed")
    if names := sorted({name for name, _ in {*before.params} ^ {*now.params}}):
        changes.append(f"params changed: {', '.join(names)}")
    if not changes and before.spec != now.spec:
        changes.append("its models changed")
    changes += _parts_that_differ(before, now)
    return f"{f'not as in {run}' if run else 're-run'}: {'; '.join(changes)}" if changes else NONE


def unknown(recipe: Recipe) -> str:
    """Why the cache cannot be searched for a node yet."""
    ups = recipe.unknown
    return f"its input{'s' * (len(ups) > 1)} {', '.join(ups)} {'have' if len(ups) > 1 else 'has'} no digest yet"


def _parts_that_differ(before: Recipe, now: Recipe) -> list[str]:
    old, new = set(_digests(before)), set(_digests(now))
    ups = sorted({up for up, _, _ in old ^ new if up})
    given = sorted({param for up, param, _ in old ^ new if not up})
    found = [f"upstream {up} changed" for up in ups]
    return [*found, *([f"inputs changed: {', '.join(given)}"] if given else [])]


def _digests(recipe: Recipe) -> list[tuple[str, str, str]]:
    return [(taken.up, taken.param, taken.digest) for taken, _ in recipe.parts]
