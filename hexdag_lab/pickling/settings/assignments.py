"""`Assignments`: the places in imported things that this program assigns.

The text of the program tells only where to look. Values are read from the live objects, so no statement runs again,
and one that has not run, or whose cell was deleted, does no harm.
"""

from __future__ import annotations

import ast
import inspect
import linecache
import re
import sys
import threading
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from functools import lru_cache
from importlib.util import resolve_name
from io import TextIOWrapper
from pathlib import Path
from types import CodeType, FunctionType, MethodType, ModuleType
from typing import Any, NamedTuple

from ...core.base.thread_frames import innermost_frames, stack_from
from ...core.dag.code.identity.clients.history import texts_of
from ...core.dag.code.own_code import is_library_file
from ...core.runs.settings import SettingPlace
from . import effects
from .call_state import SETTER
from .effects import CALLED, COMPUTED, Chain, CodeEffects
from .library_globals import home_of, is_vendored
from .values import CONTAINERS, MISSING, SCALARS, attributes_of, read

MAX_ARGUMENT_DEPTH = 2  #: as in `prepare(vendor.config.http)`; a recursive function would go on forever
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
    by_function: bool = False
    importers: set[str] = field(default_factory=set)
    setups: set[str] = field(default_factory=set)

    @property
    def by_setup(self) -> bool:
        return bool(self.setups)

    @property
    def has_run(self) -> bool:
        return self.by_program or bool(self.importers)


class _SettingsScope(NamedTuple):
    """Where some code finds its variables. `local` has None for one that is nothing imported."""

    names: dict[str, Any]
    local: Mapping[str, SettingPlace | None]


_GivenPlace = tuple[str, SettingPlace] | None  #: a parameter, and the imported thing that a call passes for it

# Who runs some code, if not the import of a module. The function's name follows `_SETUP`.
_PROGRAM, _SETUP, _NOBODY = "__main__", "<setup>", "<nobody>"


class Assignments:
    """Searches the script or the cells, the user's modules `own`, and the functions that those call."""

    def __init__(self, own: Mapping[str, ModuleType]) -> None:
        self.places: dict[SettingPlace, SettingAssignment] = {}
        self._own = own
        self._seen: set[tuple[CodeType, str, _GivenPlace]] = set()
        self._executed: set[tuple[str, str]] = set()
        self._called: list[tuple[CodeType, dict[str, Any], str, _GivenPlace]] = []
        self._setters: list[SettingPlace] = []
        self._origins = NameOrigins(own)
        main = attributes_of(sys.modules.get("__main__"))
        if not is_library_file(str(main.get("__file__"))):
            self._search_top_level(main, _PROGRAM)
        for name, module in own.items():
            if not is_vendored(name) and any(_may_assign(text) for text in texts_of(vars(module))):
                self._search_top_level(vars(module), name)
        for frame in stack_from(innermost_frames().get(threading.main_thread().ident or 0) or sys._getframe()):
            if not frame.f_code.co_name.startswith("<"):
                self._search_function(frame.f_code, frame.f_globals, _PROGRAM, None)
        for call in self._called:  # grows during the loop; a large project would exceed the limit of recursion
            self._search_function(*call)
        for place in self._setters:  # last, because the program may have replaced such a function
            self.places.setdefault(place, SettingAssignment(is_call=True))

    def _search_top_level(self, names: dict[str, Any], runner: str) -> None:
        for text in texts_of(names):
            self._search(effects.of_text(text, runner == _PROGRAM), _SettingsScope(names, {}), runner)

    def _search_function(self, code: CodeType, names: dict[str, Any], runner: str, given: _GivenPlace) -> None:
        if is_library_file(code.co_filename) or (code, runner, given) in self._seen:
            return
        self._seen.add((code, runner, given))
        body = effects.of_function(code)
        self._search(body, self._enter(body, _SettingsScope(names, dict.fromkeys(code.co_freevars)), given), runner)

    def _enter(self, body: CodeEffects, outer: _SettingsScope, given: _GivenPlace = None) -> _SettingsScope:
        local = {**outer.local, **dict.fromkeys(body.local)}
        if given is not None:
            local.update([given])
        local |= {name: _absolute(place, outer.names) for name, place in body.imports.items()}
        scope = _SettingsScope(outer.names, local)
        for name, chain in body.aliases.items():
            if name in body.local:
                local[name] = self._place_of(chain, scope)
        return scope

    def _search(self, body: CodeEffects, scope: _SettingsScope, runner: str) -> None:
        for chain in (*body.changes, *self._computed_changes(body, scope)):
            self._note_change(chain, scope, runner)
        for chain in body.setups:
            self._follow(chain, scope, _SETUP)
        for chain in body.calls:
            self._note_setter(chain, scope, runner)
            if runner != _NOBODY:
                self._follow(chain, scope, runner)
        for text in _executed_texts(body, scope.names):
            if (text, runner) not in self._executed:
                self._executed.add((text, runner))
                executed = effects.of_text(text, runner == _PROGRAM)
                self._search(executed, self._enter(executed, scope), runner)
        for function in body.functions:
            if function.changes or function.functions or function.setups or any(map(_is_setter, function.calls)):
                self._search(function, self._enter(function, scope), _NOBODY)

    def _note_change(self, chain: Chain, scope: _SettingsScope, runner: str) -> None:
        place = self._place_of(chain, scope)
        if place is None or not place.path or self._is_internal(place, chain, scope, runner):
            return
        if place.name != COMPUTED:
            self._note(place, runner).in_place &= chain.in_place
        elif place.module not in self._own:  # the plain state of those travels anyway
            self._note(place, runner).is_call = True

    def _computed_changes(self, body: CodeEffects, scope: _SettingsScope) -> Iterator[Chain]:
        """For `setattr(owner, name, …)`, try the words of its statement. If none fits, the name is `COMPUTED`."""
        for owner, statement in body.computed:
            if place := self._place_of(owner, scope):
                words = _words_of(statement, scope.names)
                if all(value_at(place.below(word)) is MISSING for word in words):
                    words.append(COMPUTED)
                yield from (Chain(owner.root, (*owner.path, word)) for word in words)

    def _note_setter(self, call: Chain, scope: _SettingsScope, runner: str) -> None:
        """Note a call that a worker may make, and has to undo for the next run."""
        place = self._place_of(call, scope) if runner != _PROGRAM and _is_setter(call) else None
        if place is not None and place.path and place.module not in self._own and CALLED not in place.path:
            self._setters.append(place)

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
        elif runner.startswith(_SETUP):
            assignment.setups.add(runner.removeprefix(_SETUP) or place.name)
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
        arguments = {key: self._argument_place(chain, scope) for key, chain in call.arguments}
        self._add_call(function, owner, arguments, runner)

    def _argument_place(self, argument: Chain, scope: _SettingsScope) -> SettingPlace | None:
        """Return the place of a module, or of something in a library. The user's own objects are mostly data."""
        place = self._place_of(argument, scope)
        if place is None or argument.in_place or len(place.path) > MAX_ARGUMENT_DEPTH:
            return None
        return None if place.module in self._own and place.path else place

    def _add_call(
        self, function: Any, owner: SettingPlace | None, arguments: Mapping[Any, SettingPlace | None], runner: str
    ) -> None:
        """Have a function searched, and once more for each imported thing that it gets."""
        first = 0
        if type(function) is MethodType:
            function = function.__func__
            first = -1  # `self` comes before the call's first argument
            arguments = {**arguments, first: owner}
        if type(function) is not FunctionType:
            return
        if runner == _SETUP:
            runner += function.__name__
        for each in (function, vars(function).get("__wrapped__")):
            if type(each) is FunctionType:
                code = each.__code__
                self._called.append((code, each.__globals__, runner, None))
                for position, name in enumerate(inspect.getargs(code).args, first):
                    if place := arguments.get(name) or arguments.get(position):
                        self._called.append((code, each.__globals__, runner, (name, place)))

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
        attribute = attributes_of(value).get(step)
        if type(attribute) is classmethod:
            value = MethodType(attribute.__func__, value)
        elif attribute is None and type(member) is FunctionType:
            value = MethodType(member, value)
        else:
            value = attribute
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


def _is_setter(call: Chain) -> bool:
    name = call.path[-1] if call.path else call.root
    return not call.in_place and SETTER.fullmatch(str(name)) is not None


def _words_of(statement: ast.stmt, names: dict[str, Any]) -> list[str]:
    """Return the strings and keywords of a statement, and the strings in the containers that it reads."""
    words: list[Any] = []
    for node in ast.walk(statement):
        match node:
            case ast.Constant(str(word)) | ast.keyword(str(word)):
                words.append(word)
            case ast.Name(name) if type(names.get(name)) in (*CONTAINERS, tuple):
                words += names[name]
    return [word for word in words if type(word) is str]


def _executed_texts(body: CodeEffects, names: dict[str, Any]) -> Iterator[str]:
    """Yield what `exec` may have run: the strings of its statement, and the Python files that it names."""
    for node in (node for statement in body.executed for node in ast.walk(statement)):
        match node:
            case ast.Constant(str(text)):
                pass
            case ast.Name(name) if issubclass(type(names.get(name)), str | Path):
                text = str(names[name])
            case ast.Name(name) if type(names.get(name)) is TextIOWrapper:
                text = str(getattr(names[name], "name", ""))
            case ast.JoinedStr(parts):
                text = "".join(str(part.value) if isinstance(part, ast.Constant) else COMPUTED for part in parts)
            case _:
                continue
        if text.endswith(".py"):
            linecache.checkcache(text)
            text = "".join(linecache.getlines(text))
        yield text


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
