"""The functions, imports and plain constants of the owner's notebook or module, which proposed code can use.

The process that has them reads them as they are now. It also keeps their text in the store, for other processes.
"""

from __future__ import annotations

import inspect
import json
import sys
import zlib
from collections.abc import Callable, Coroutine, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from itertools import islice
from types import ModuleType
from typing import Any

from hexdag_lab.core.base.errors import StoreUnavailable
from hexdag_lab.core.dag.code.identity.wrappers import as_written
from hexdag_lab.core.dag.code.references import module_of
from hexdag_lab.core.dag.code.source.capture import definitions_of
from hexdag_lab.core.dag.code.source.definitions import Definition, GlobalName, NodeSource, SourceTable, sources_in
from hexdag_lab.core.dag.code.source.literals import Literals, literal
from hexdag_lab.core.dag.node import Node, NodeSpec
from hexdag_lab.pickling.settings.library_globals import is_vendored
from hexdag_lab.pickling.ship import is_own
from hexdag_lab.ports import Store
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.leader.store_retry import Asked

from .shared_surroundings import InStore

MOST_NAMES = 2000  #: of a module
MOST_ITEMS = 500  #: of a constant; a larger one is data
_OF_THE_SHELL = frozenset({"In", "Out", "exit", "quit", "get_ipython", "open"})
_NODES = (Node, NodeSpec)  # the graph has their text

Namespaces = dict[str, dict[str, Any]]
"""The globals of modules, by the names of the modules."""
ModuleNames = tuple[str, dict[str, Any]]
"""The name of a module, and the globals that it offers."""


class OwnerNames:
    """The names of the runs of one lab. `apart` starts a request to the store; None if no other process can read it."""

    def __init__(
        self, in_store: InStore, apart: Callable[[Callable[[Asked], Coroutine[Any, Any, None]]], None] | None
    ) -> None:
        self._in_store, self._apart = in_store, apart
        self._live: dict[str, Namespaces] = {}
        self._stored: dict[str, bytes] = {}  # by run, the text that was stored last
        self._contents: dict[str, list[tuple[str, object]]] = {}  # and the values that it was made of

    def share(self, run: str, namespaces: Namespaces) -> None:
        """Offer the names of some modules to code that is proposed for a run."""
        live = self._live[run] = self._live.get(run, {}) | namespaces
        if self._apart is None or not live:
            return
        offered = list(_offered(live))
        now = _contents(offered)
        if run in self._stored and _is_same(self._contents.get(run, []), now):
            return
        self._contents[run], table = now, SourceTable()
        table.index(NodeSource("", "", tuple(_definitions(offered))))
        data = zlib.compress(json.dumps(table.to_data()).encode(), 1)
        if self._stored.get(run) != data:
            self._stored[run] = data
            self._apart(partial(self._store, run))

    def forget(self, run: str) -> None:
        """Forget the names of a deleted run."""
        for known in (self._live, self._stored, self._contents):
            known.pop(run, None)

    async def _store(self, run: str, asked: Asked) -> None:
        async def write(store: Store) -> None:
            if len(data := self._stored.get(run, b"")) <= store.limits.value:
                await store.commit({}, {store_schema.names(run): data})

        try:
            await asked(write)
        except StoreUnavailable:
            self._stored.pop(run, None)  # the next change tries again

    def of(self, run: str) -> dict[GlobalName, Definition]:
        """Return the definitions that are offered for a run."""
        if self._live.get(run):
            return {part.place: part for part in _definitions(_offered(self._live[run]))}
        value = self._in_store(lambda store: store.get(store_schema.names(run)))
        with suppress(ValueError, LookupError, TypeError, zlib.error):  # without them, the nodes' own names remain
            (source,) = sources_in(json.loads(zlib.decompress(value.data if value else b"")))
            return {part.place: part for part in source.definitions}
        return {}


def namespaces_of(specs: Iterable[NodeSpec]) -> Namespaces:
    """Return the globals of the user's own modules that define the functions of some nodes."""
    functions = {id(spec.fn): spec.fn for spec in specs}.values()
    found = {id(names): names for fn in functions if (names := getattr(as_written(fn), "__globals__", None))}
    named = ((str(names.get("__name__")), names) for names in found.values())
    return {name: names for name, names in named if name == "__main__" or is_own(name, sys.modules.get(name))}


def _offered(namespaces: Namespaces) -> Iterator[ModuleNames]:
    """Yield the names that proposed code can use, for each module and for the user's modules that it imports."""
    todo = list(namespaces.items())
    for module, names in todo:  # grows during the loop
        # A long session has mostly IPython's copies of cells, such as _i1, and the nodes of questions.
        candidates = [
            (name, value)
            for name, value in list(names.items())
            if not (name.startswith("_i") if type(value) is str else isinstance(value, _NODES))
        ]
        offered = dict(islice((pair for pair in candidates if _is_offered(*pair)), MOST_NAMES))
        yield module, offered
        for value in offered.values():
            name = module_of(value) if isinstance(value, ModuleType | type) or inspect.isfunction(value) else ""
            if all(name != seen for seen, _ in todo) and is_own(name, sys.modules.get(name)) and not is_vendored(name):
                todo.append((name, vars(sys.modules[name])))


def _definitions(modules: Iterable[ModuleNames]) -> Iterator[Definition]:
    for module, offered in modules:
        with suppress(Exception):  # it looks into any object; the names that nodes use remain
            yield from definitions_of(module, offered, most=MOST_ITEMS, is_vendored=is_vendored)


def _contents(modules: Iterable[ModuleNames]) -> list[tuple[str, object]]:
    """Return code by identity and constants as text, which is quicker to get than the definitions."""
    return [
        (name, value) if callable(value) or isinstance(value, ModuleType) else (f"{name} = {literal(value)}", None)
        for _, offered in modules
        for name, value in offered.items()
    ]


def _is_same(old: list[tuple[str, object]], new: list[tuple[str, object]]) -> bool:
    return len(old) == len(new) and all(a[0] == b[0] and a[1] is b[1] for a, b in zip(old, new, strict=True))


def _is_offered(name: str, value: object) -> bool:
    is_public = name[0] != "_" or name.isupper()  # IPython keeps inputs and outputs as _i1 and _1
    if name.startswith("__") or name in _OF_THE_SHELL:
        return False
    return _is_code(value) or (is_public and _is_constant(name, value))


def _is_code(value: object) -> bool:
    return isinstance(value, ModuleType | type) or inspect.isroutine(value) or _is_named_callable(value)


def _is_named_callable(value: object) -> bool:
    """Whether a value is a function that is an object, such as a ufunc or a cached function."""
    return callable(value) and inspect.getattr_static(value, "__name__", None) is not None


def _is_constant(name: str, value: object) -> bool:
    if isinstance(value, Mapping | list | tuple | set | frozenset) and len(value) > MOST_ITEMS:
        return False
    writer = Literals(most=MOST_ITEMS)
    writer.write(value)
    return not writer.hidden
