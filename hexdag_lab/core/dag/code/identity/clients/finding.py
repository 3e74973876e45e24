"""Looks for the global that holds a client, or another object that cannot be pickled, and returns its recipe."""

from __future__ import annotations

import sys
from collections.abc import Collection, Iterator
from functools import cache, cached_property
from itertools import islice, product
from types import MethodType, ModuleType
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from hexdag_lab.core.dag.code.identity.reading import Reading
from hexdag_lab.core.dag.code.own_code import is_library_file, is_own
from hexdag_lab.core.dag.code.syntax import ImportStatement, attribute_chain

from .embeddings import recipe_from_fields
from .history import StatementHistory
from .libraries import (
    is_client,
    is_of_framework,
    keeps_conversation,
    library_of,
    may_hold_client,
    memory_in,
    pickled_parts,
)
from .recipe import ClientRecipe, NotRebuildable, Variable, built
from .slices import Recipes, changes
from .unpicklable import is_instance, needs_rebuilding

_MAX_DEPTH, _MAX_ITEMS = 2, 100  #: of the containers and objects in which a client is looked for
NO_VARIABLE = "no global variable holds it"
_RESULTS = ("_", "_oh", "Out")  #: IPython keeps results in these


class Unbuildable(NamedTuple):
    """A client without a recipe: its variable, or else its class, and the reason."""

    name: str
    reason: str
    is_client: bool = True


FoundObjects = ClientRecipe | Unbuildable | None


class _Place(NamedTuple):
    """Where a client is: a variable of a history, and what leads from it to the client, such as "['fast']"."""

    recipes: Recipes
    name: str
    path: str


def recipe_of(value: Any, reading: Reading) -> FoundObjects:
    """Return how to make a model client again, or why that cannot be done; None for any other value."""
    return _finder_for(reading).find(value, reading)


def import_of_agent(value: Any, reading: Reading) -> ClientRecipe | None:
    """Return a recipe that imports a framework's object from the module that makes it, if it cannot be pickled.

    It serves for pickling only: stored digests have such an object by its content."""
    is_candidate = is_of_framework(value) or keeps_conversation(value)
    return _finder_for(reading).find_import(value, reading) if is_candidate else None


def recipe_in_module(value: Any, reading: Reading, copied: Collection[str]) -> FoundObjects:
    """Return a recipe for any object that an own module makes, if it cannot be pickled. It serves for pickling only.

    A worker imports the module, unless that is one of those whose code is `copied`."""
    return _finder_for(reading).find_in_module(value, reading, copied) if is_instance(value) else None


def global_with(value: Any, reading: Reading) -> tuple[StatementHistory, str] | None:
    """Return the history of the module in which a global was first given a value, and its name; else None."""
    return _finder_for(reading).find_global(value)


def _finder_for(reading: Reading) -> _ClientFinder:
    return _FINDERS.get(reading) or _FINDERS.setdefault(reading, _ClientFinder(reading.left_out, reading.skips_reruns))


def variable_of(value: Any) -> str:
    """Return the first of the user's global variables that holds a value, as "__main__.gates[0]"; else ""."""
    for depth, names in product(range(_MAX_DEPTH + 1), _own_namespaces()):
        for name, path in _variables_with(value, names, depth):
            return f"{names.get('__name__')}.{name}{path}"
    return ""


class _ClientFinder:
    """Finds the recipes for one `Reading`.

    Digests depend on the order: a value travels as a plain client, or else as a pickle. Only if both fail is it taken
    for a *holder*: a vector store, a graph with a saver, or another library's agent with a client inside. Last
    comes the strict recipe, for any other global that cannot be pickled."""

    def __init__(self, left_out: Collection[tuple[str, str]], skips_reruns: bool) -> None:
        self._left_out = left_out
        self._skips_reruns = skips_reruns
        self._others: dict[int, tuple[Any, FoundObjects]] = {}
        self._strict_recipes: dict[str, Recipes] = {}  # by module
        self._clients: dict[int, tuple[Any, FoundObjects]] = {}
        self._found: dict[int, tuple[Any, FoundObjects]] = {}
        self._recipes: dict[int, Recipes] = {}  # by the id of their globals
        self._holder_recipes: Recipes | None = None
        self._namespaces: list[dict[str, Any]] = []
        self._main_values = set(map(id, list(getattr(sys.modules.get("__main__"), "__dict__", {}).values())))

    @cached_property
    def _near_main(self) -> set[int]:
        return _ids_near(getattr(sys.modules.get("__main__"), "__dict__", {}))

    @cached_property
    def _near_modules(self) -> set[int]:
        return {id_ for names in _own_namespaces() if names.get("__name__") != "__main__" for id_ in _ids_near(names)}

    @cached_property
    def _in_modules(self) -> set[int]:
        """Stored digests have these values by their content."""
        return _ids_in_modules()

    def find(self, value: Any, reading: Reading) -> FoundObjects:
        """How a worker can rebuild `value`, or why it cannot; None if the value is simply pickled."""
        client = self._find_client(value, reading)
        if client is not None or not is_instance(value):
            return client
        if id(value) in built and built[id(value)].is_strict:
            return built[id(value)]
        if id(value) not in self._near_main:
            return None
        if id(value) not in self._others:
            self._others[id(value)] = value, None  # its parts may lead back to it
            if self._needs_rebuilding(value, reading) and id(value) not in self._in_modules:
                self._others[id(value)] = value, self._as_other(value, ())
        return self._others[id(value)][1]

    def find_in_module(self, value: Any, reading: Reading, copied: Collection[str]) -> FoundObjects:
        is_global = id(value) in self._near_modules or id(value) in self._near_main
        return self._as_other(value, copied) if is_global and self._needs_rebuilding(value, reading) else None

    def find_global(self, value: Any) -> tuple[StatementHistory, str] | None:
        self._namespaces = _own_namespaces()
        place = min(self._places(value, depth=0), key=_origin_first, default=None)
        return None if place is None else (place.recipes.history, place.name)

    def _needs_rebuilding(self, value: Any, reading: Reading) -> bool:
        return needs_rebuilding(value, reading, lambda part: isinstance(self.find(part, reading), ClientRecipe))

    def _as_other(self, value: Any, copied: Collection[str]) -> FoundObjects:
        """The recipe for an unpicklable object that is no model client, or why it has none; None to use pickle."""
        places = self._nearest_places(value)
        if not places:
            return None
        place = places[0]
        history = place.recipes.history
        index = history.binding(place.name, history.end)
        if index is not None and isinstance(history.statements[index].tree, ImportStatement):
            return None  # it is a library's own
        strict = Recipes(history, place.recipes.left_out, with_state=True, is_strict=True)
        strict = self._strict_recipes.setdefault(history.module, strict)
        try:
            self._check_other_modules(place, places)
            if history.module != "__main__" and history.module not in copied:
                return _imported(place, value)
            return _recipe_at(place._replace(recipes=strict), value)
        except NotRebuildable as error:
            return Unbuildable(place.name + place.path, str(error), is_client=False)

    def _find_client(self, value: Any, reading: Reading) -> FoundObjects:
        if not (library_of(value) or is_of_framework(value) or id(value) in self._main_values or id(value) in built):
            return None
        if id(value) not in self._found:
            found = built.get(id(value)) if _is_other_holder(value) else self._as_client(value, reading)
            if not isinstance(found, ClientRecipe) and self._is_holder(value, reading):
                found = self._as_holder(value, reading, found)
            self._found[id(value)] = value, found
        return self._found[id(value)][1]

    def find_import(self, value: Any, reading: Reading) -> ClientRecipe | None:
        places = self._nearest_places(value) if self._is_holder(value, reading) else []
        if not places or places[0].recipes.history.module == "__main__":
            return None
        try:
            self._check_other_modules(places[0], places)
        except NotRebuildable:
            return None
        return _imported(places[0], value)

    def _as_client(self, value: Any, reading: Reading) -> FoundObjects:
        if not library_of(value):
            return None
        if id(value) not in self._clients:
            is_wanted = is_client(value, reading)
            self._clients[id(value)] = value, (built.get(id(value)) or self._search(value) if is_wanted else None)
        return self._clients[id(value)][1]

    def _has_recipe(self, value: Any, reading: Reading) -> bool:
        return isinstance(self._as_client(value, reading), ClientRecipe)

    def _is_holder(self, value: Any, reading: Reading) -> bool:
        if self._as_client(value, reading) is None and not _is_other_holder(value):
            return False
        return pickled_parts(value, reading, lambda part: self._has_recipe(part, reading)) is None

    def _as_holder(self, value: Any, reading: Reading, refusal: Unbuildable | None) -> FoundObjects:
        """The recipe for an object that contains a client, if a global of `__main__` holds it; otherwise `refusal`."""
        if self._frees_embeddings(value, reading):
            return None
        places = self._nearest_places(value)
        if not places or places[0].recipes.history.module != "__main__":
            return refusal
        place = places[0]
        if self._holder_recipes is None:
            self._holder_recipes = Recipes(place.recipes.history, place.recipes.left_out, with_state=True)
        try:
            return _recipe_at(place._replace(recipes=self._holder_recipes), value)
        except NotRebuildable as error:
            return Unbuildable(place.name + place.path, str(error))

    def _frees_embeddings(self, holder: Any, reading: Reading) -> bool:
        """Give recipes to the embeddings in a holder, if it can be pickled with them. Returns whether it can."""
        recipes = []

        def has_recipe(part: Any) -> bool:
            found = self._as_client(part, reading)
            if isinstance(found, Unbuildable) and part is not holder and (found := recipe_from_fields(part)):
                recipes.append(found)
            return isinstance(found, ClientRecipe)

        if pickled_parts(holder, reading, has_recipe) is None:
            return False
        self._found.update((id(recipe.client), (recipe.client, recipe)) for recipe in recipes)
        return True

    def _search(self, client: Any) -> ClientRecipe | Unbuildable:
        """The recipe for `client`, starting from the nearest global that holds it, or why it cannot be rebuilt."""
        places = self._nearest_places(client)
        if not places:
            return Unbuildable(type(client).__name__, NO_VARIABLE)
        place = places[0]
        try:
            self._check_other_modules(place, places)
            return _recipe_at(place, client)
        except NotRebuildable as error:
            return Unbuildable(place.name + place.path, str(error))

    def _nearest_places(self, client: Any) -> list[_Place]:
        """Return the places of a client, its origin first."""
        self._namespaces = _own_namespaces()
        for depth in range(_MAX_DEPTH + 1):  # a variable of its own comes before a container
            if places := list(self._places(client, depth)):
                return sorted(places, key=_origin_first)
        return []

    def _places(self, client: Any, depth: int) -> Iterator[_Place]:
        for names in self._namespaces:
            for name, path in _variables_with(client, names, depth):
                yield _Place(self._recipes_of(names), name, path)

    def _recipes_of(self, names: dict[str, Any]) -> Recipes:
        if id(names) not in self._recipes:
            left_out = {name for module, name in self._left_out if module == names.get("__name__")}
            self._recipes[id(names)] = Recipes(StatementHistory(names, skips_reruns=self._skips_reruns), left_out)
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
            if not aliases:
                continue
            history = self._recipes_of(names).history
            chains = {attribute_chain(target)[:2] for one in history.statements for target in one.changes}
            if any((alias, home.name) in chains for alias in aliases):
                raise NotRebuildable(f"`{home.name}` is made in {_title(made_in)}, but changed in {_title(history)}")


_FINDERS: WeakKeyDictionary[Reading, _ClientFinder] = WeakKeyDictionary()


def _recipe_at(place: _Place, client: Any) -> ClientRecipe:
    """Return the recipe of the client at a place. Raises `NotRebuildable`."""
    recipes, name, path = place
    history = recipes.history
    try:
        if not recipes.with_state and (memory := memory_in(client)):
            raise NotRebuildable(f"its {memory} keeps state in this process")
        recipe = recipes.of(name, history.end)
    except NotRebuildable:
        if recipes.is_strict or history.module == "__main__" or history.binding(name, history.end) is None:
            raise
        return _imported(place, client)
    if not path:
        return recipe
    return ClientRecipe(
        (Variable(name, recipe),),
        name + path,
        history.module,
        is_shared=recipe.is_shared,
        client=client,
        is_strict=recipes.is_strict,
    )


def _imported(place: _Place, client: Any) -> ClientRecipe:
    """Return a recipe that imports a client. The import runs the whole module, as it did here."""
    statement = f"from {place.recipes.history.module} import {place.name}"
    return ClientRecipe((statement,), place.name + place.path, "__main__", client=client)


def _ids_near(names: dict[str, Any]) -> set[int]:
    """Return the ids of some globals, and of the items of those that are containers."""
    values = _global_values(names)
    containers = [value for value in values if type(value) in (dict, list, tuple, MethodType)]
    items = [item for value in containers for _, item in islice(_items_of(value), _MAX_ITEMS)]
    return set(map(id, values + items))


def _ids_in_modules() -> set[int]:
    """Return the ids of the values that own modules hold. Each is opened once, since modules share their imports."""
    modules = [names for names in _own_namespaces() if names.get("__name__") != "__main__"]
    level = {id(value): value for names in modules for value in _global_values(names)}
    ids = set(level)
    for _ in range(_MAX_DEPTH):
        items = (item for value in level.values() for _, item in islice(_items_of(value), _MAX_ITEMS))
        level = {id(item): item for item in items if id(item) not in ids}
        ids.update(level)
    return ids


def _global_values(names: dict[str, Any]) -> list[Any]:
    return [value for name, value in list(names.items()) if not name.startswith("__") and name not in _RESULTS]


def _is_other_holder(value: Any) -> bool:
    """Return whether a value may hold a client without being one."""
    return not library_of(value) and (is_of_framework(value) or may_hold_client(value))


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


def _variables_with(wanted: Any, names: dict[str, Any], depth: int) -> Iterator[tuple[str, str]]:
    """Yield the variables that hold a value `depth` levels down, each with the path to it."""
    variables = list(names.items())
    if not depth:  # the usual search, which goes through all globals of a large project
        variables = [(name, value) for name, value in variables if value is wanted]
    for name, value in variables:
        if not name.startswith("__") and name not in _RESULTS:
            paths = [path for path, part in _parts_of(value, depth) if part is wanted]
            yield from ((name, path) for path in paths[:1])


def _parts_of(value: Any, depth: int) -> Iterator[tuple[str, Any]]:
    """Yield the values that lie `depth` levels below one, each with its path, such as ".clients[0]"."""
    if not depth:
        yield "", value
        return
    for step, item in islice(_items_of(value), _MAX_ITEMS):
        yield from ((step + path, part) for path, part in _parts_of(item, depth - 1))


def _items_of(value: Any) -> Iterator[tuple[str, Any]]:
    """Yields what `value` contains, each part with the code that accesses it, such as `[0]` or `.client`."""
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
