"""Looks for the global variable that holds a model client, and returns the client's `ClientRecipe`."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from functools import cache
from itertools import islice
from types import MethodType, ModuleType
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from ...own_code import is_library_file, is_own
from ...syntax import ImportStatement, attribute_chain
from ..reading import Reading
from .history import StatementHistory
from .libraries import is_client, library_of, memory_in
from .recipe import ClientRecipe, Variable, built
from .slices import NotRebuildable, Recipes, changes

_MAX_DEPTH, _MAX_ITEMS = 2, 100  #: of the containers and objects in which a client is looked for
_RESULTS = ("_", "_oh", "Out")  #: IPython keeps results in these


class Unbuildable(NamedTuple):
    """A client without a recipe: its variable, or else its class, and the reason."""

    name: str
    reason: str


class _Place(NamedTuple):
    """Where a client is: a variable of a history, and what leads from it to the client, such as "['fast']"."""

    recipes: Recipes
    name: str
    path: str


def recipe_of(value: Any, reading: Reading) -> ClientRecipe | Unbuildable | None:
    """Return how to make a model client again, or why that cannot be done; None for any other value."""
    if not library_of(value):
        return None
    if reading not in _FINDERS:
        _FINDERS[reading] = _ClientFinder()
    return _FINDERS[reading].find(value, reading)


def variable_of(value: Any) -> str:
    """Return the first of the user's global variables that has a value, as "__main__.gate"; "" if there is none."""
    for names in _own_namespaces():
        for name, held in list(names.items()):
            if held is value and not name.startswith("__") and name not in _RESULTS:
                return f"{names.get('__name__')}.{name}"
    return ""


class _ClientFinder:
    """Finds the recipes for one `Reading`."""

    def __init__(self) -> None:
        self._found: dict[int, tuple[Any, ClientRecipe | Unbuildable | None]] = {}
        self._recipes: dict[int, Recipes] = {}  # by the id of their globals
        self._namespaces: list[dict[str, Any]] = []

    def find(self, value: Any, reading: Reading) -> ClientRecipe | Unbuildable | None:
        if id(value) not in self._found:
            is_wanted = is_client(value, reading)
            self._found[id(value)] = value, (built.get(id(value)) or self._search(value) if is_wanted else None)
        return self._found[id(value)][1]

    def _search(self, client: Any) -> ClientRecipe | Unbuildable:
        self._namespaces = _own_namespaces()
        for depth in range(_MAX_DEPTH + 1):  # a variable of its own comes before a container
            if places := list(self._places(client, depth)):
                break
        else:
            return Unbuildable(type(client).__name__, "no global variable holds it")
        place = min(places, key=_origin_first)
        try:
            self._check_other_modules(place, places)
            return _recipe_at(place, client)
        except NotRebuildable as error:
            return Unbuildable(place.name + place.path, str(error))

    def _places(self, client: Any, depth: int) -> Iterator[_Place]:
        for names in self._namespaces:
            for name, value in list(names.items()):
                if not name.startswith("__") and name not in _RESULTS:
                    paths = [path for path, part in _parts_of(value, depth) if part is client]
                    yield from (_Place(self._recipes_of(names), name, path) for path in paths[:1])

    def _recipes_of(self, names: dict[str, Any]) -> Recipes:
        if id(names) not in self._recipes:
            self._recipes[id(names)] = Recipes(StatementHistory(names))
        return self._recipes[id(names)]

    def _check_other_modules(self, home: _Place, places: list[_Place]) -> None:
        """Raise `NotRebuildable` if a client is changed outside the module that makes it."""
        made_in = home.recipes.history
        for recipes, name, _ in places:
            history = recipes.history
            start = history.binding(name, history.end) or 0
            if history is not made_in and any(changes(history, one, name) for one in history.statements[start:]):
                raise NotRebuildable(f"`{name}` is made in {_title(made_in)}, but changed in {_title(history)}")
        for names in self._namespaces:
            aliases = [name for name, value in list(names.items()) if _globals_of(value) is made_in.names]
            history = self._recipes_of(names).history if aliases else made_in
            chains = {attribute_chain(target)[:2] for one in history.statements for target in one.changes}
            if any((alias, home.name) in chains for alias in aliases):
                raise NotRebuildable(f"`{home.name}` is made in {_title(made_in)}, but changed in {_title(history)}")


_FINDERS: WeakKeyDictionary[Reading, _ClientFinder] = WeakKeyDictionary()


def _recipe_at(place: _Place, client: Any) -> ClientRecipe:
    """Return the recipe of the client at a place. Raises `NotRebuildable`."""
    recipes, name, path = place
    history = recipes.history
    try:
        if memory := memory_in(client):
            raise NotRebuildable(f"its {memory} keeps state in this process")
        recipe = recipes.of(name, history.end)
    except NotRebuildable:
        if history.module == "__main__" or history.binding(name, history.end) is None:
            raise
        # The import runs the whole module, as it did here.
        return ClientRecipe((f"from {history.module} import {name}",), name + path, "__main__", client=client)
    if not path:
        return recipe
    return ClientRecipe(
        (Variable(name, recipe),), name + path, history.module, is_shared=recipe.is_shared, client=client
    )


def _origin_first(place: _Place) -> tuple[bool, bool, bool, int]:
    """Order the variables that hold one client: the statement that makes it comes before imports and aliases."""
    history = place.recipes.history
    index = history.binding(place.name, history.end)
    is_import = index is not None and isinstance(history.statements[index].tree, ImportStatement)
    return index is None, is_import, history.module == "__main__", index or 0


# `sys.modules` as it was last seen, and the user's globals in it. These libraries have thousands of modules.
_last_look: tuple[dict[str, ModuleType], list[dict[str, Any]]] = {}, []


def _own_namespaces() -> list[dict[str, Any]]:
    """Return the globals of the script or notebook, and those of the user's modules."""
    global _last_look
    before, namespaces = _last_look
    if sys.modules != before:
        now = sys.modules.copy()
        candidates = ((name, _globals_of(module)) for name, module in now.items())
        namespaces = [names for name, names in candidates if names is not None and _is_users(name, names)]
        _last_look = now, namespaces
    return namespaces


def _is_users(module: str, names: dict[str, Any]) -> bool:
    if module == "__main__":
        return True
    file = names.get("__file__")
    return names.get("__name__") == module and bool(file) and not _is_library_file(str(file)) and is_own(module)


_is_library_file = cache(is_library_file)


def _globals_of(value: Any) -> dict[str, Any] | None:
    return vars(value) if type(value) is ModuleType else None  # looking at a lazy module would load it


def _parts_of(value: Any, depth: int) -> Iterator[tuple[str, Any]]:
    """Yield the values that lie `depth` levels below one, each with its path, such as ".clients[0]"."""
    if not depth:
        yield "", value
        return
    for step, item in islice(_items_of(value), _MAX_ITEMS):
        yield from ((step + path, part) for path, part in _parts_of(item, depth - 1))


def _items_of(value: Any) -> Iterator[tuple[str, Any]]:
    kind = type(value)
    if kind is dict:
        items = list(islice(value.items(), _MAX_ITEMS))
        yield from ((f"[{key!r}]", item) for key, item in items if type(key) in (str, int))
    elif kind in (list, tuple):
        yield from ((f"[{index}]", item) for index, item in enumerate(value))
    elif kind is MethodType:  # as in `ask = client.chat.completions.create`
        yield ".__self__", value.__self__
    elif not issubclass(kind, type) and is_own(str(kind.__module__)):
        yield from ((f".{name}", item) for name, item in list(getattr(value, "__dict__", {}).items()))


def _title(history: StatementHistory) -> str:
    return "the script or notebook" if history.module == "__main__" else f"the module {history.module}"
