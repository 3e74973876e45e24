"""Sends model clients as their recipes, builds them on a worker, and finds the environment variables that they need.

A key that a client itself reads from the environment never travels: the worker reads it from its own.

An agent or a team of CrewAI, smolagents or AutoGen is built anew from its statements, or copied with its messages if it
can be pickled. A LangGraph graph gets a copy of its saver's threads, and a vector store a copy of its vectors, so
nothing is embedded again. One that a module holds is imported once for each run on each worker, and the calls that this
makes count in the bill. The items of a map share one agent, with a warning, under `concurrency=1`, if a module or a
class holds it, or if the node was proposed as text.
"""

from __future__ import annotations

import builtins
import linecache
import os
import re
import threading
from collections import OrderedDict
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from hashlib import sha256
from typing import Any

from cloudpickle import cloudpickle as inner

from hexdag_lab.core.base.canon import canonical, digest
from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.code.identity.clients.libraries import held_by, library_of
from hexdag_lab.core.dag.code.identity.clients.recipe import ClientRecipe, Variable, remember
from hexdag_lab.core.dag.code.identity.full_digest import FullDigest
from hexdag_lab.core.dag.code.identity.reading import Reading
from hexdag_lab.core.dag.code.secrets import is_secret

from .conversations import count_messages
from .loop_connections import separate_by_loop
from .traits import agents_reached

ClientVariables = Mapping[str, str]
"""The environment variables that clients have read, each with its address, or with "" if it is a key."""

_KEY = re.compile(r"\w*(KEY|TOKEN)")
_ADDRESS = re.compile(r"\w*(_URL|_API_BASE|_ENDPOINT|OLLAMA_HOST)")
_MAX_SHARED = 256  #: clients that a process keeps for further nodes


@dataclass
class _Building:
    """One load of code. `assigned`: what its `setup=` has assigned, by module; `namespaces`: those of its recipes."""

    scope: str
    builtins: Mapping[str, Any]
    has_setup: bool = False
    is_over: bool = False
    assigned: dict[str, dict[str, Any]] = field(default_factory=dict)
    namespaces: list[dict[str, Any]] = field(default_factory=list)


_building: ContextVar[_Building | None] = ContextVar("hexdag_lab_building", default=None)
_shared: OrderedDict[tuple[str, bytes, bytes], Any] = OrderedDict()  # by run, recipe and environment
_lock = threading.RLock()


def reduced(recipe: ClientRecipe, reading: Reading) -> tuple[Any, ...]:
    """Return how to pickle a recipe: with its fingerprint, and without its client."""
    fingerprint, is_shared = recipe.fingerprint, recipe.is_shared
    if not fingerprint:
        walk = FullDigest(recipe, reading)
        fingerprint = _fingerprint(recipe, walk)
        is_shared = is_shared and not agents_reached(walk)
    fields = recipe.steps, recipe.result, recipe.module, recipe.package, is_shared, fingerprint
    return ClientRecipe, fields, {"is_strict": True} if recipe.is_strict else None


def _fingerprint(recipe: ClientRecipe, walk: FullDigest) -> bytes:
    """Return a digest of a recipe with its keys. A class that was defined again counts as another one."""
    content = walk.digest()
    classes = [part for part in walk.queue if isinstance(part, type) and walk.is_own(part)]
    class_ids = [str(inner._get_or_create_tracker_id(cls)) for cls in classes]
    return digest(content, canonical(recipe.literal_keys()), canonical(class_ids))


@contextmanager
def building(scope: str, own_builtins: Mapping[str, Any] | None, *, has_setup: bool) -> Iterator[None]:
    """While this is active, clients are built for the run `scope`. `own_builtins` import the modules that were sent."""
    place = _Building(scope, own_builtins or vars(builtins), has_setup)
    token = _building.set(place)
    try:
        yield
    finally:
        place.is_over = True  # a thread that was started meanwhile may keep the context
        _building.reset(token)


def is_building() -> bool:
    """Return whether the caller is a node's `setup=`, or builds its globals."""
    place = _building.get()
    return place is not None and not place.is_over


def give_to_recipes(module: str, name: str, value: Any) -> None:
    """Let statements that run again, and the tools that they define, see a global that `setup=` has assigned."""
    place = _building.get()
    assert place is not None
    place.assigned.setdefault(module, {})[name] = value
    for names in place.namespaces:
        if names["__name__"] == module:
            names[name] = value


def building_scope() -> str:
    """Return the run for which code is being loaded; "" in the user's own process."""
    place = _building.get()
    return "" if place is None else place.scope


def build(recipe: ClientRecipe) -> Any:
    """Return the client of a recipe, made once for each run unless it keeps messages. Stored code names this."""
    if recipe.client is not None:
        return recipe.client
    place = _building.get() or _Building("", vars(builtins))
    key = place.scope, recipe.fingerprint, environment_digest()
    with _lock:
        is_shared = recipe.is_shared and not place.has_setup  # which may configure it for one node
        is_reused = is_shared and key in _shared and count_messages(_shared[key]) == 0
        recipe.client = _shared[key] if is_reused else _run(recipe, place)
        if is_shared:
            _shared[key] = recipe.client
            _shared.move_to_end(key)
        if len(_shared) > _MAX_SHARED:
            _shared.popitem(last=False)
        if any(not text.startswith("from ") for text in recipe.statements) or recipe.variables:  # else it has a module
            remember(recipe)
    return recipe.client


def _run(recipe: ClientRecipe, place: _Building) -> Any:
    """Run the steps of a recipe in globals of their own, and return its result."""
    names = {"__name__": recipe.module, "__package__": recipe.package, "__builtins__": place.builtins}
    names |= place.assigned.get(recipe.module, {})
    place.namespaces.append(names)
    for step in recipe.steps:
        if isinstance(step, Variable):
            names[step.name] = build(step.value) if isinstance(step.value, ClientRecipe) else step.value
            continue
        file = f"<{recipe.result} {sha256(step.encode()).hexdigest()[:12]}>"
        linecache.cache[file] = (len(step), None, step.splitlines(keepends=True), file)  # for tracebacks and `inspect`
        try:
            exec(compile(step, file, "exec", dont_inherit=True), names)
        except Exception as error:  # the user's statement may raise anything
            text = f"`{recipe.result}` cannot be made on this worker ({type(error).__name__}: {error})"
            fix = "give the worker the packages, files and variables that it needs, or make it in the node's setup="
            raise ClientNotBuilt(f"{text}; {fix}") from None
    client = eval(recipe.result, names)
    for value in (client, *names.values()):  # a tool may use a client that was made here, too
        if value is client or library_of(value):
            separate_by_loop(value)
    return client


class ClientNotBuilt(HexdagError):
    """A worker lacks something that a model client needs."""


def environment_digest() -> bytes:
    """Return a digest of the keys and addresses in this process's environment. If it changes, clients are rebuilt."""
    names = sorted(name for name in os.environ if _KEY.fullmatch(name) or _ADDRESS.fullmatch(name))
    return digest(canonical([(name, os.environ.get(name)) for name in names]))


def variables_of(clients: Iterable[Any], recipes: Iterable[ClientRecipe]) -> dict[str, str]:
    """Return the environment variables whose values some clients hold, unless their `recipes` bring those along."""
    every_recipe = list(recipes)
    statements = "\n".join(text for recipe in every_recipe for text in recipe.statements)
    brought = {key for recipe in every_recipe for key in recipe.literal_keys()}
    brought |= {value for recipe in every_recipe for _, value in recipe.variables if type(value) is str}
    variables = {}
    for client in clients:
        for name, value in _read_by(client, statements):
            if value not in brought and repr(value) not in statements:
                is_public = _ADDRESS.fullmatch(name) and not is_secret("", value)
                variables[name] = value if is_public else ""
    return dict(sorted(variables.items()))


def _read_by(client: Any, statements: str) -> Iterator[tuple[str, str]]:
    """Yield the name and value of each key or address in the environment that a client holds."""
    parts = list(held_by(client))
    texts = {str(part).rstrip("/") for part in parts if type(part) is str or type(part).__name__ == "URL"}
    libraries = {word for part in parts for word in library_of(part).upper().split("_")}
    names_by_value: dict[str, list[str]] = {}
    for name, value in list(os.environ.items()):
        if value and value.rstrip("/") in texts and (_KEY.fullmatch(name) or _ADDRESS.fullmatch(name)):
            names_by_value.setdefault(value, []).append(name)
    for value, names in names_by_value.items():
        # Several variables may have one value, as the keys for a local server do.
        spelled_out = [name for name in names if repr(name) in statements]
        of_its_library = [name for name in names if name.partition("_")[0] in libraries]
        yield from ((name, value) for name in spelled_out or of_its_library or names)


def missing(variables: ClientVariables) -> ClientVariables:
    """Return those of some variables that this process lacks."""
    return {name: address for name, address in variables.items() if not os.environ.get(name)}


@contextmanager
def requiring(variables: ClientVariables) -> Iterator[None]:
    """Raise `ClientNotBuilt` if some variables are still missing after code is loaded. A module may set them itself.

    Without its address, a client would send the user's data to its provider's default one."""
    try:
        yield
    finally:  # this also replaces the error of an SDK, which may not name the variable
        if names := list(missing(variables)):
            text = f"this worker lacks {listed(names)}, which a model client of this node reads from the environment"
            raise ClientNotBuilt(f"{text}; set that where the worker is started, since keys are not sent to a cluster")
