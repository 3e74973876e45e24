"""`Assignments`: the places in imported things that this program assigns.

The text of the program tells only where to look. Values are read from the live objects, so no statement runs again,
and one that has not run, or whose cell was deleted, does no harm.
"""

from __future__ import annotations

import ast
import inspect
import re
import sys
import threading
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from functools import lru_cache
from importlib.util import resolve_name
from types import CodeType, FunctionType, MethodType, ModuleType
from typing import Any, NamedTuple

from ...core.base.thread_frames import innermost_frames, stack_from
from ...core.dag.code.identity.clients.history import texts_of
from ...core.dag.code.own_code import is_library_file
from ...core.runs.settings import SettingPlace
from . import effects
from .effects import CALLED, Chain, CodeEffects
from .library_globals import home_of
from .values import CONTAINERS, MISSING, SCALARS, attributes_of, read

#: Functions whose effect stays inside their library. Those for plots, seeds and logs are not worth a warning.
_CONFIGURES = re.compile(r"configure|set_(global_\w+|\w*(key|url|uri|base|host|endpoint|provider|client))")
#: The same for the methods of a library's global object.
_CHANGES_OBJECT = re.compile(r"(add|append|configure|disable|enable|init|load|merge|register|set|update|use)(_\w+)?")
_ASSIGNS = re.compile(r"^[ \t]*(\w+)[.\[][^\n=(]*(?:=|\b(?:add|append|configure|extend|update|set_\w+)\()", re.M)
_RUNS_ON_IMPORT = re.compile(r"^(?:[\w.]+\(|for )", re.M)


@dataclass
class SettingAssignment:
    """Who assigns a place; see `Setting`. `is_call`: the place is a function that was called to configure something."""

    is_call: bool = False
    in_place: bool = True
    by_program: bool = False
    by_setup: bool = False
    by_function: bool = False
    importers: set[str] = field(default_factory=set)

    @property
    def has_run(self) -> bool:
        return self.by_program or bool(self.importers)


class _SettingsScope(NamedTuple):
    """Where some code finds its variables. `local` has None for one that is nothing imported."""

    names: dict[str, Any]
    local: Mapping[str, SettingPlace | None]


# Who runs some code, if not the import of a module
_PROGRAM, _SETUP, _NOBODY = "__main__", "<setup>", "<nobody>"


class Assignments:
    """Searches the script or the cells, the user's modules `own`, and the functions that those call."""

    def __init__(self, own: Mapping[str, ModuleType]) -> None:
        self.places: dict[SettingPlace, SettingAssignment] = {}
        self._own = own
        self._seen: set[tuple[CodeType, str, SettingPlace | None]] = set()
        self._called: list[tuple[CodeType, dict[str, Any], str, SettingPlace | None]] = []
        self._origins = NameOrigins(own)
        main = attributes_of(sys.modules.get("__main__"))
        if not is_library_file(str(main.get("__file__"))):
            self._search_top_level(main, _PROGRAM)
        for name, module in own.items():
            if any(_may_assign(text) for text in texts_of(vars(module))):
                self._search_top_level(vars(module), name)
        for frame in stack_from(innermost_frames().get(threading.main_thread().ident or 0) or sys._getframe()):
            if not frame.f_code.co_name.startswith("<"):
                self._search_function(frame.f_code, frame.f_globals, _PROGRAM, None)
        for call in self._called:  # grows during the loop; a large project would exceed the limit of recursion
            self._search_function(*call)

    def _search_top_level(self, names: dict[str, Any], runner: str) -> None:
        for text in texts_of(names):
            self._search(effects.of_text(text, runner == _PROGRAM), _SettingsScope(names, {}), runner)

    def _search_function(self, code: CodeType, names: dict[str, Any], runner: str, owner: SettingPlace | None) -> None:
        if is_library_file(code.co_filename) or (code, runner, owner) in self._seen:
            return
        self._seen.add((code, runner, owner))
        body = effects.of_function(code)
        scope = self._enter(body, _SettingsScope(names, dict.fromkeys(code.co_freevars)))
        if owner is not None and code.co_argcount:
            scope = _SettingsScope(names, {**scope.local, code.co_varnames[0]: owner})
        self._search(body, scope, runner)

    def _enter(self, body: CodeEffects, outer: _SettingsScope) -> _SettingsScope:
        local = {**outer.local, **dict.fromkeys(body.local)}
        local |= {name: _absolute(place, outer.names) for name, place in body.imports.items()}
        scope = _SettingsScope(outer.names, local)
        for name, chain in body.aliases.items():
            if name in body.local:
                local[name] = self._place_of(chain, scope)
        return scope

    def _search(self, body: CodeEffects, scope: _SettingsScope, runner: str) -> None:
        for chain in (*body.changes, *_computed_changes(body, scope.names)):
            place = self._place_of(chain, scope)
            if place is not None and place.path and not self._is_internal(place, chain, scope, runner):
                self._note(place, runner).in_place &= chain.in_place
        for chain in body.setups:
            self._follow(chain, scope, _SETUP)
        for chain in body.calls if runner != _NOBODY else ():
            self._follow(chain, scope, runner)
        for function in body.functions:
            if function.changes or function.functions or function.setups:
                self._search(function, self._enter(function, scope), _NOBODY)

    def _is_internal(self, place: SettingPlace, chain: Chain, scope: _SettingsScope, runner: str) -> bool:
        """Whether a module only builds itself, or fills a cache of its own."""
        if place.module != scope.names.get("__name__"):
            return False
        if runner in (place.module, _NOBODY) or chain.in_place:
            return True
        return any(place.name in effects.lazy_names(text) for text in texts_of(scope.names))

    def _note(self, place: SettingPlace, runner: str) -> SettingAssignment:
        assignment = self.places.setdefault(place, SettingAssignment())
        if runner == _PROGRAM:
            assignment.by_program = True
        elif runner == _SETUP:
            assignment.by_setup = True
        elif runner == _NOBODY:
            assignment.by_function = True
        else:
            assignment.importers.add(runner)
        return assignment

    def _follow(self, call: Chain, scope: _SettingsScope, runner: str) -> None:
        """Search a function of the user's, or note one that configures a library."""
        if CALLED in call.path or call.in_place:
            return
        place = self._place_of(call, scope)
        if place is not None and place.module not in self._own:
            if place.path and _configures(place):
                entries = _entries_for(value_at(place), call.keywords)
                for entry in entries:
                    self._note(entry, runner).in_place = False
                if not entries:
                    self._note(place, runner).is_call = True
            return
        owner = None
        if place is not None:
            function = _peek(self._own[place.module], place)
            owner = place._replace(path=place.path[:-1])
        elif call.root not in scope.local:
            function = _peek(scope.names.get(call.root), SettingPlace("", call.path))
        else:
            return
        if type(function) is MethodType:
            function = function.__func__
        else:
            owner = None
        if type(function) is FunctionType:
            for each in (function, vars(function).get("__wrapped__")):
                if type(each) is FunctionType:
                    self._called.append((each.__code__, each.__globals__, runner, owner))

    def _place_of(self, chain: Chain, scope: _SettingsScope) -> SettingPlace | None:
        if chain.root in scope.local:
            start = scope.local[chain.root]
        else:
            start = self._origins.of(chain.root, scope.names)
        return None if start is None else _in_last_module(start.below(*chain.path))


class NameOrigins:
    """Tells where global variables were imported from. `own` names the user's modules."""

    def __init__(self, own: Mapping[str, ModuleType]) -> None:
        self._own = own
        self._bindings: dict[int, tuple[dict[str, SettingPlace], dict[str, Chain]]] = {}

    def of(self, name: str, names: dict[str, Any], *, follows_alias: bool = True) -> SettingPlace | None:
        """Return where the value of a global is found by importing; None if the script or notebook has made it."""
        value = names.get(name, MISSING)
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

    def _bindings_of(self, names: dict[str, Any]) -> tuple[dict[str, SettingPlace], dict[str, Chain]]:
        if id(names) not in self._bindings:
            imports, aliases = self._bindings[id(names)] = dict[str, SettingPlace](), dict[str, Chain]()
            for text in texts_of(names):
                body = effects.of_text(text, names.get("__name__") == _PROGRAM)
                imports |= {name: _absolute(place, names) for name, place in body.imports.items()}
                aliases |= body.aliases
        return self._bindings[id(names)]


def value_at(place: SettingPlace) -> Any:
    """Return the value at a place in this process, or `MISSING`. It imports nothing."""
    return read(sys.modules.get(place.module, MISSING), place.path)


def is_cached_result(place: SettingPlace) -> bool:
    """Return whether a place lies in the result of a function with `functools.cache`."""
    if CALLED not in place.path:
        return False
    function = value_at(place._replace(path=place.path[: place.path.index(CALLED)]))
    return hasattr(type(function), "cache_info")


def _peek(value: Any, place: SettingPlace) -> Any:
    """Follow a path to a function or method, without running a property."""
    for step in map(str, place.path):
        member = getattr(type(value), step, None)
        found = attributes_of(value).get(step)
        if type(found) is classmethod:
            value = MethodType(found.__func__, value)
        elif found is None and type(member) is FunctionType:
            value = MethodType(member, value)
        else:
            value = found
    return value


def _entries_for(function: Any, keywords: tuple[str | None, ...]) -> list[SettingPlace]:
    """Return where a `configure(**options)` has put some options, if it keeps them in one dict of its module."""
    if type(function) is MethodType:
        function = function.__func__
    if type(function) is not FunctionType or not function.__code__.co_flags & inspect.CO_VARKEYWORDS:
        return []
    names = function.__globals__
    dicts = [name for name in function.__code__.co_names if issubclass(type(names.get(name)), dict)]
    holders = [name for name in dicts if all(keyword in names[name] for keyword in keywords)]
    if len(holders) != 1:
        return []
    return [SettingPlace(names["__name__"], (holders[0], (keyword,))) for keyword in keywords if keyword]


def _configures(place: SettingPlace) -> bool:
    if _CONFIGURES.fullmatch(place.name):
        return True
    if not _CHANGES_OBJECT.fullmatch(place.name):
        return False
    owner = value_at(place._replace(path=place.path[:-1]))
    return not isinstance(owner, CONTAINERS) and home_of(owner) is not None


@lru_cache(maxsize=8192)
def _may_assign(text: str) -> bool:
    """Rule out most modules of a large project without parsing them."""
    imported = re.findall(r"\w+", " ".join(re.findall(r"import (\([^)]*|.*)", text)))
    return not set(_ASSIGNS.findall(text)).isdisjoint(imported) or bool(_RUNS_ON_IMPORT.search(text))


def _computed_changes(body: CodeEffects, names: dict[str, Any]) -> Iterator[Chain]:
    """For `setattr(owner, name, …)`, try the words of its statement, and the keys of the dicts that it reads."""
    for owner, statement in body.computed:
        words: list[Any] = []
        for node in ast.walk(statement):
            match node:
                case ast.Constant(str(word)) | ast.keyword(str(word)):
                    words.append(word)
                case ast.Name(name) if type(names.get(name)) in (*CONTAINERS, tuple):
                    words += names[name]
        yield from (Chain(owner.root, (*owner.path, word)) for word in words if type(word) is str)


def _absolute(place: SettingPlace, names: dict[str, Any]) -> SettingPlace:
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
