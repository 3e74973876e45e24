"""`NameOrigins`: tells which imported thing a variable, or a path from it, stands for."""

from __future__ import annotations

import sys
from collections.abc import Mapping
from contextlib import suppress
from functools import reduce
from importlib.util import resolve_name
from types import FunctionType, ModuleType, SimpleNamespace
from typing import Any

from hexdag_lab.core.dag.code.identity.clients.history import texts_of
from hexdag_lab.core.dag.code.own_code import THIS
from hexdag_lab.core.runs.settings import PathStep, SettingPlace

from . import effects
from .effects import CALLED, COMPUTED, MODULE, VariablePath
from .library_globals import home_of, is_library
from .values import CONTAINERS, MISSING, SCALARS, attributes_of, read, value_at

_NAMELESS = (*CONTAINERS, SimpleNamespace, type)  #: their class does not tell which library has made them


class NameOrigins:
    """Tells where global variables were imported from. `own` names the user's modules."""

    def __init__(self, own: Mapping[str, ModuleType]) -> None:
        self._own = own
        self._bindings: dict[int, tuple[dict[str, SettingPlace], dict[str, VariablePath]]] = {}
        self._library_globals: dict[int, dict[int, SettingPlace]] = {}

    def of(self, name: str, names: dict[str, Any], *, follows_alias: bool = True) -> SettingPlace | None:
        """Return where the value of a global is found by importing; None if the script or notebook has made it."""
        value = sys.modules.get(name.removeprefix(MODULE), MISSING) if MODULE in name else names.get(name, MISSING)
        if issubclass(type(value), ModuleType):
            return SettingPlace(str(attributes_of(value).get("__name__")))
        if value is MISSING:
            return None
        imports, aliases = self._bindings_of(names)
        place = imports.get(name)
        if follows_alias and place is None and (alias := aliases.get(name)):
            start = self.of(alias.root, names, follows_alias=False)
            place = start and _in_last_module(start.below(*alias.path))
        if place is not None and type(value) not in SCALARS and (is_cached_result(place) or value_at(place) is value):
            return place
        module = str(names.get("__name__"))
        return home_of(value) or (SettingPlace(module, (name,)) if module in self._own else None)

    def resolve(self, place: SettingPlace, names: dict[str, Any], *, in_place: bool) -> SettingPlace:
        """Leave out the user's objects on the way to a library, so that `desk.stripe.api_base` is `stripe.api_base`."""
        place = _in_last_module(_behind_getter(place))
        if place.module != "__main__" and place.module not in self._own:
            return place
        value = sys.modules.get(place.module)
        for count, step in enumerate(place.path if in_place else place.path[:-1], 1):
            value = _held_by(value, step)
            if issubclass(type(value), ModuleType):
                home: SettingPlace | None = SettingPlace(str(attributes_of(value).get("__name__")))
            elif type(value) in _NAMELESS and (count > 1 or "*" in self._bindings_of(names)[0]):
                home = self._imported_globals(names).get(id(value))
            else:
                home = home_of(value)
            if home is not None:
                return _in_last_module(home.below(*place.path[count:]))
        return place

    def _imported_globals(self, names: dict[str, Any]) -> dict[int, SettingPlace]:
        """Return the globals of the libraries that some code imports, by the ids of their values."""
        if id(names) not in self._library_globals:
            modules = {place.module for place in self._bindings_of(names)[0].values()}
            self._library_globals[id(names)] = {
                id(value): SettingPlace(module, (name,))
                for module in sorted(filter(is_library, modules))
                for name, value in attributes_of(sys.modules.get(module)).copy().items()
                if type(value) in _NAMELESS
            }
        return self._library_globals[id(names)]

    def _bindings_of(self, names: dict[str, Any]) -> tuple[dict[str, SettingPlace], dict[str, VariablePath]]:
        """The imports and aliases at the top level of the module with the globals `names`."""
        if id(names) not in self._bindings:
            imports: dict[str, SettingPlace] = {}
            aliases: dict[str, VariablePath] = {}
            for text in texts_of(names):
                body = effects.of_text(text, names.get("__name__") == "__main__")
                imports |= {name: absolute_place(place, names) for name, place in body.imports.items()}
                aliases |= body.aliases
            self._bindings[id(names)] = imports, aliases
        return self._bindings[id(names)]


def _behind_getter(place: SettingPlace) -> SettingPlace:
    """Return `vendor._config.mode` for `vendor.get_config().mode`, if that function returns nothing else."""
    if CALLED not in place.path[:-1] or place.package == THIS or place.package in sys.stdlib_module_names:
        return place
    index = place.path.index(CALLED)
    member: Any = reduce(_held_by, place.path[:index], sys.modules.get(place.module))
    getter = member.__func__ if type(member) in (classmethod, staticmethod) else member
    if type(getter) is not FunctionType:
        return place
    body = effects.of_function(getter.__code__)
    rest = place.path[index + 1 :]
    match list(body.returns):
        case [VariablePath("self" | "cls", path, in_place=False)]:
            return SettingPlace(place.module, (*place.path[: index - 1], *path, *rest))
        case [VariablePath(root, path, in_place)] if root in getter.__globals__ and root not in body.local:
            if in_place or path in (("get", CALLED), ("setdefault", CALLED)):  # the text does not tell which entry
                is_registry = isinstance(getter.__globals__[root], dict) and is_library(place.module)
                return SettingPlace(place.module, (*place.path[:index], COMPUTED)) if is_registry else place
            return SettingPlace(str(getter.__globals__.get("__name__")), (root, *path, *rest))
    return place


def _held_by(owner: Any, step: PathStep) -> Any:
    """Take one step without running the user's code."""
    if isinstance(step, str):
        return attributes_of(owner).get(step, attributes_of(type(owner)).get(step))
    return read(owner, [step]) if type(owner) in (dict, list, tuple) else None


def is_cached_result(place: SettingPlace) -> bool:
    """Return whether a place lies in the result of a function with `functools.cache`."""
    if CALLED not in place.path:
        return False
    function = value_at(place._replace(path=place.path[: place.path.index(CALLED)]))
    return hasattr(type(function), "cache_info")


def absolute_place(place: SettingPlace, names: dict[str, Any]) -> SettingPlace:
    if not place.module.startswith("."):
        return place
    with suppress(ImportError):  # a relative import that leads nowhere
        return place._replace(module=resolve_name(place.module, names.get("__package__")))
    return place


def _in_last_module(place: SettingPlace) -> SettingPlace:
    """Start a place at the last module on its path, so that `shop.stripe.api_base` is `stripe.api_base`."""
    while len(place.path) > 1:
        inner = attributes_of(sys.modules.get(place.module)).get(str(place.path[0]))
        name = attributes_of(inner).get("__name__") if issubclass(type(inner), ModuleType) else None
        if name is None or sys.modules.get(name) is not inner:
            break
        place = SettingPlace(name, place.path[1:])
    return place
