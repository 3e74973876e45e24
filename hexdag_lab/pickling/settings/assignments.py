"""`Assignments`: the places in imported things that this program assigns.

The text of the program tells only where to look. Values are read from the live objects, so no statement runs again,
and one that has not run, or whose cell was deleted, does no harm.

The search follows a library that is passed as an argument or held by a global object of the user. It also reads the
files of `%run`, and a string or a `.py` file that is given to `exec`. `mock.patch(…).start()` counts as an assignment.
The lab warns if it cannot tell which name `setattr` has assigned, or which entry of a library's dict
`lib.get_config("x").y = …` has changed.
"""

from __future__ import annotations

import ast
import inspect
import linecache
import re
import sys
import threading
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from io import TextIOWrapper
from itertools import product
from pathlib import Path
from types import CodeType, FunctionType, MethodType, ModuleType
from typing import Any, ClassVar, NamedTuple

from hexdag_lab.core.base.thread_frames import innermost_frames, stack_from
from hexdag_lab.core.dag.code.identity.clients.history import texts_of
from hexdag_lab.core.dag.code.own_code import THIS, is_library_file
from hexdag_lab.core.runs.settings import SettingPlace

from . import effects
from .call_state import SETTER
from .effects import CALLED, COMPUTED, CodeEffects, VariablePath
from .library_globals import home_of, is_vendored
from .origins import NameOrigins, absolute_place, is_cached_result
from .setters import effect_of
from .values import CONTAINERS, MISSING, SCALARS, attributes_of, value_at

MAX_ARGUMENT_DEPTH = 2  #: as in `prepare(vendor.config.http)`; a recursive function would go on forever
MAX_OWNER_DEPTH = 4  #: the same for `self.parent.prepare()`
MAX_INSTANCES = 5  #: of one class; more are data
#: Functions whose effect stays inside their library. Those for plots, seeds and logs are not worth a warning.
_CONFIGURES = re.compile(r"configure|set_(global_\w+|\w*(key|url|uri|base|host|endpoint|provider|client))")
#: The same for the methods of a library's global object.
_CHANGES_OBJECT = re.compile(r"(add|append|configure|disable|enable|init|load|merge|register|set|update|use)(_\w+)?")
_ASSIGNS = re.compile(
    r"^[ \t]*(\w+)[.\[][^\n=(]*(?:=|\b(?:add|append|configure|extend|update|(?:set|use|enable|disable)_\w+)\()", re.M
)
#: A call, a loop or an assignment inside an object at the top level, or a call of an imported setter anywhere.
_RUNS_ON_IMPORT = re.compile(r"^(?:[\w.]+\(|for |\w+[.\[][^\n=(]*=|[ \t]+(?:set|use|enable|disable)_\w+\()", re.M)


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
_WITHOUT_SETTINGS = (_PROGRAM, THIS, "os", "sys")  #: what is assigned on these travels in other ways


class Assignments:
    """Searches the script or the cells, the user's modules `own`, and the functions that those call."""

    #: The state of the user's modules at the last search, and those in which it found something.
    _last_search: ClassVar[tuple[object, list[str]]] = None, []

    def __init__(self, own: Mapping[str, ModuleType]) -> None:
        self.places: dict[SettingPlace, SettingAssignment] = {}
        self._own = own
        self._seen: set[tuple[CodeType, str, _GivenPlace]] = set()
        self._executed: set[tuple[str, str]] = set()
        self._called: list[tuple[CodeType, dict[str, Any], str, _GivenPlace]] = []
        self._setters: list[SettingPlace] = []
        self._n_findings = 0
        self._origins = NameOrigins(own)
        self._main = attributes_of(sys.modules.get("__main__"))
        if not is_library_file(str(self._main.get("__file__"))):
            self._search_top_level(self._main, _PROGRAM)
        for frame in stack_from(innermost_frames().get(threading.main_thread().ident or 0) or sys._getframe()):
            if not frame.f_code.co_name.startswith("<"):
                self._search_function(frame.f_code, frame.f_globals, _PROGRAM, None)
        self._search_called()
        self._search_modules()
        for place in self._setters:  # last, because the program may have replaced such a function
            self.places.setdefault(place, SettingAssignment(is_call=True))

    def _search_modules(self) -> None:
        """Search the user's modules for assignments."""
        # Most modules assign nothing, so they are searched again only after an import, a reload or a new variable.
        sizes = [(name, id(vars(module).get("__spec__")), len(vars(module))) for name, module in self._own.items()]
        specs = [vars(module).get("__spec__") for module in self._own.values()]  # so that their ids are not reused
        state = len(sys.modules), sizes, specs
        last_state, names = Assignments._last_search
        with_findings = []
        for name in names if state == last_state else self._own:
            variables = vars(self._own[name])
            if is_vendored(name) or not any(_may_assign(text) for text in texts_of(variables)):
                continue
            before = self._n_findings
            self._search_top_level(variables, name)
            self._search_called()
            if self._n_findings > before:
                with_findings.append(name)
        if state != last_state:
            Assignments._last_search = state, with_findings

    def _search_called(self) -> None:
        for call in self._called:  # grows during the loop; a large project would exceed the limit of recursion
            self._search_function(*call)
        self._called.clear()

    def _search_top_level(self, names: dict[str, Any], runner: str) -> None:
        """Note what the top-level code of the module or notebook with the globals `names` assigns."""
        texts = texts_of(names)
        self._search_replaced_functions(texts, names, runner)
        imported: dict[str, SettingPlace] = {}
        for text in texts:
            body = effects.of_text(text, runner == _PROGRAM)
            self._search(body, _SettingsScope(names, {}), runner)
            imported |= body.imports
            for name in body.bound:
                imported.pop(name, None)
            for chain in body.changes:
                if chain.root in imported:  # a later cell may have deleted the name, or given it to something else
                    local = {chain.root: absolute_place(imported[chain.root], names)}
                    self._note_change(chain, _SettingsScope(names, local), runner)

    def _search_replaced_functions(self, texts: list[str], names: dict[str, Any], runner: str) -> None:
        """Search the functions that were called and then defined again, which only the text still has."""
        latest: dict[str, CodeEffects] = {}
        called = []
        for text in texts:
            body = effects.of_text(text, runner == _PROGRAM)
            latest |= {function.name: function for function in body.functions}
            called += [latest[call.root] for call in body.calls if call.root in latest and not call.path]
        for function in dict.fromkeys(called):
            if function is not latest[function.name]:
                self._search(function, self._enter(function, _SettingsScope(names, {})), runner)

    def _search_function(self, code: CodeType, names: dict[str, Any], runner: str, given: _GivenPlace) -> None:
        if is_library_file(code.co_filename) or (code, runner, given) in self._seen:
            return
        self._seen.add((code, runner, given))
        body = effects.of_function(code)
        self._search(body, self._enter(body, _SettingsScope(names, dict.fromkeys(code.co_freevars)), given), runner)

    def _enter(self, body: CodeEffects, outer: _SettingsScope, given: _GivenPlace = None) -> _SettingsScope:
        """The scope inside `body`: its local names, each with the imported thing that it stands for, if any."""
        local = {**outer.local, **dict.fromkeys(body.local)}
        if given is not None:
            local.update([given])
        local |= {name: absolute_place(place, outer.names) for name, place in body.imports.items()}
        scope = _SettingsScope(outer.names, local)
        for name, chain in body.aliases.items():
            if name in body.local:
                local[name] = self._locate(chain, scope)
        return scope

    def _search(self, body: CodeEffects, scope: _SettingsScope, runner: str) -> None:
        """Note the assignments in `body` and in what it calls. `runner` says who executes that code."""
        for chain in (*body.changes, *self._computed_changes(body, scope)):
            self._note_change(chain, scope, runner)
        for chain in body.setups:
            self._follow(chain, scope, _SETUP)
        for chain in body.setters if runner != _PROGRAM else ():
            self._note_setter(chain, scope)
        for chain in body.calls if runner != _NOBODY else ():
            self._follow(chain, scope, runner, body.methods)
        for text in _executed_texts(body, scope.names):
            if (text, runner) not in self._executed:
                self._executed.add((text, runner))
                executed = effects.of_text(text, runner == _PROGRAM)
                self._search(executed, self._enter(executed, scope), runner)
        for function in body.functions:
            if function.changes or function.functions or function.setups or function.setters:
                self._search(function, self._enter(function, scope), _NOBODY)

    def _note_change(self, chain: VariablePath, scope: _SettingsScope, runner: str) -> None:
        place = self._place_of(chain, scope)
        if place is None or not place.path or self._is_internal(place, chain, scope, runner):
            return
        if place.name != COMPUTED:
            self._note(place, runner).in_place &= chain.in_place
        elif place.module not in self._own:  # the plain state of those travels anyway
            self._note(place, runner).is_call = True

    def _computed_changes(self, body: CodeEffects, scope: _SettingsScope) -> Iterator[VariablePath]:
        """Yield what a `setattr(owner, name, …)` may set: each word of its statement, and `COMPUTED` if none fits."""
        for owner, statement in body.computed:
            if place := self._place_of(owner._replace(in_place=True), scope):
                words = _words_of(statement, scope.names)
                if all(value_at(place.below(word)) is MISSING for word in words):
                    words.append(COMPUTED)
                yield from (VariablePath(owner.root, (*owner.path, word)) for word in words)

    def _note_setter(self, call: VariablePath, scope: _SettingsScope) -> None:
        """Note a call that a worker may make, and has to undo for the next run."""
        place = self._place_of(call, scope)
        if place is None or place.package in sys.stdlib_module_names:
            return
        if place.path and place.module not in self._own and CALLED not in place.path:
            self._setters.append(place)
            self._n_findings += 1

    def _is_internal(self, place: SettingPlace, chain: VariablePath, scope: _SettingsScope, runner: str) -> bool:
        """Whether a module only builds itself, or fills a cache of its own."""
        if place.module != scope.names.get("__name__"):
            return False
        if runner in (place.module, _NOBODY) or chain.in_place:
            return True
        if chain.is_given and type(value_at(place)) in SCALARS:  # first use only gives such a setting its default
            return False
        return any(place.name in effects.lazy_names(text) for text in texts_of(scope.names))

    def _note(self, place: SettingPlace, runner: str) -> SettingAssignment:
        """Record that `runner` assigns `place`: the program, a `setup=`, an uncalled function or an import."""
        self._n_findings += 1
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

    def _follow(self, call: VariablePath, scope: _SettingsScope, runner: str, methods: Collection[str] = ()) -> None:
        """Search a function of the user's, or note one that configures a library.

        If it is a class, `methods` are those that the same code may call on the new object."""
        if call.in_place:
            return
        if CALLED in call.path:
            index = call.path.index(CALLED)
            if getter := self._locate(VariablePath(call.root, call.path[:index]), scope):
                self._note_cached_setter(getter.below(*call.path[index:]), scope, runner)
            return
        place = self._locate(call, scope)
        if place is not None:
            self._note_cached_setter(place, scope, runner)
        if place is not None and place.module != _PROGRAM and place.module not in self._own:
            if place.path:
                self._note_library_call(place, call, runner)
            return
        owner = None
        if place is not None:
            function = _peek(self._own.get(place.module) or sys.modules.get(_PROGRAM), place)
            owner = place._replace(path=place.path[:-1]) if len(place.path) <= MAX_OWNER_DEPTH else None
        elif call.root not in scope.local:
            function = _peek(scope.names.get(call.root), SettingPlace("", call.path))
        else:
            return
        arguments = {key: self._argument_place(chain, scope) for key, chain in call.arguments}
        if not issubclass(type(function), type):
            self._add_call(function, owner, arguments, runner)
        elif not is_vendored(str(function.__module__)):
            variables = [name for name, value in scope.names.copy().items() if type(value) is function]
            instances = [self._locate(VariablePath(name), scope) for name in variables[:MAX_INSTANCES]]
            for name, instance in product(("__init__", "__post_init__", *sorted(methods)), instances or [None]):
                if type(method := inspect.getattr_static(function, name, None)) is FunctionType:
                    given = arguments if name == "__init__" else {}
                    self._add_call(MethodType(method, function), instance, given, runner)

    def _note_cached_setter(self, call: SettingPlace, scope: _SettingsScope, runner: str) -> None:
        """Note `get_settings().go_dry()`. What `functools.cache` holds cannot travel, so a worker warns of it."""
        if call.module not in self._own or call.module == scope.names.get("__name__") or not is_cached_result(call):
            return
        classes = [value for value in vars(self._own[call.module]).copy().values() if issubclass(type(value), type)]
        if any(_only_assigns(inspect.getattr_static(kind, call.name, None)) for kind in classes):
            self._note(call, runner)

    def _note_library_call(self, place: SettingPlace, call: VariablePath, runner: str) -> None:
        """Note where a call has put its settings, or else the call itself, of which a worker warns."""
        if _configures(place):
            entries = dict.fromkeys(_entries_for(value_at(place), call.keywords), False)
        elif (effect := effect_of(place)) is not None:
            entries = effect.places if effect.can_be_copied else {}
        else:
            return
        for entry, in_place in entries.items():
            self._note(entry, runner).in_place &= in_place
        if not entries:
            self._note(place, runner).is_call = True

    def _argument_place(self, argument: VariablePath, scope: _SettingsScope) -> SettingPlace | None:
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

    def _place_of(self, chain: VariablePath, scope: _SettingsScope) -> SettingPlace | None:
        place = self._locate(chain, scope)
        return None if place is None or place.package in _WITHOUT_SETTINGS else place

    def _locate(self, chain: VariablePath, scope: _SettingsScope) -> SettingPlace | None:
        """Like `_place_of`, but also for an object of the script or notebook, which may hold a library."""
        if chain.root in scope.local:
            start = scope.local[chain.root]
        else:
            start = self._origins.of(chain.root, scope.names)
            if start is None and chain.root in scope.names and scope.names is self._main:
                start = SettingPlace(_PROGRAM, (chain.root,))
        return start and self._origins.resolve(start.below(*chain.path), scope.names, in_place=chain.in_place)


def _peek(value: Any, place: SettingPlace) -> Any:
    """Follow a path to a function or method, without running a property."""
    for step in map(str, place.path):
        member = getattr(type(value), step, None)
        attribute = attributes_of(value).get(step)
        if type(attribute) is classmethod:
            value = MethodType(attribute.__func__, value)
        elif type(attribute) is staticmethod:
            value = attribute.__func__
        elif attribute is None and type(member) is FunctionType:
            value = MethodType(member, value)
        else:
            value = attribute
    return value


def _only_assigns(method: Any) -> bool:
    """Whether `method` is a setter, by its name or because it only assigns. Others may just count their calls."""
    if type(method) is not FunctionType:
        return False
    body = effects.of_function(method.__code__)
    assigns = any(change.root == "self" for change in body.changes)
    return assigns and (SETTER.fullmatch(body.name) is not None or not (body.calls or body.returns))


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
    """Whether a module may assign a setting. This rules out most modules of a large project without parsing them."""
    imported = re.findall(r"\w+", " ".join(re.findall(r"import (\([^)]*|.*)", text)))
    return not set(_ASSIGNS.findall(text)).isdisjoint(imported) or bool(_RUNS_ON_IMPORT.search(text))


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
