"""Reads the plain state of one of the user's modules, and gives it to a fresh import of that module.

The state travels with the module's file, to any worker. So it has no secrets: those go with the run's surroundings.
"""

from __future__ import annotations

import ast
import os
import pickle
import sys
from abc import ABCMeta
from base64 import b64decode, b64encode
from collections.abc import Callable, Collection, Iterator
from contextlib import suppress
from enum import Enum
from functools import lru_cache
from itertools import islice
from types import ModuleType
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from hexdag_lab.core.dag.code.identity.clients.history import texts_of
from hexdag_lab.core.dag.code.own_code import is_own
from hexdag_lab.core.dag.code.syntax import body_of, run_at_once
from hexdag_lab.core.runs.settings import PathStep, SettingPlace
from hexdag_lab.pickling.stored_pickles import load_stored

from .effects import lazy_names
from .library_globals import is_vendored
from .values import CONTAINERS, MAX_PARTS, MISSING, SCALARS, attributes_of, is_plain, read, secrets_in, write

MAX_DEPTH = 4  #: as in `settings.database.pool.size`
MAX_FIELDS = 200  #: of an object or a dict with settings
MAX_BYTES = 100_000  #: of one value

State = dict[tuple[PathStep, ...], bytes]


class _Member(NamedTuple):
    """A member of an enum, whose class is another one after a fresh import. Stored code names this."""

    name: str

    def __repr__(self) -> str:
        return self.name


def state_of(name: str, assigned: Callable[[], Collection[SettingPlace]]) -> str:
    """Return the state of an imported module as a text. `assigned` returns the places that the program assigns."""
    if is_vendored(name) and all(place.module != name for place in assigned()):
        return ""  # a library may have thousands of modules
    names = attributes_of(sys.modules.get(name))
    text = "".join(texts_of(names))
    literals, computed = _bindings_in(text)
    state = State()
    for variable, value in list(names.items()):
        if variable.startswith("__") or (is_plain(value) and literals.get(variable, MISSING) == value):
            continue
        place = SettingPlace(name, (variable,))
        # What the import computes, such as a folder or the id of the process, may be right only here.
        if variable in computed and type(value) in SCALARS and place not in assigned():
            continue
        lazy = lazy_names(text)
        if variable in lazy and type(value) in SCALARS and place in assigned():
            lazy -= {variable}
        for inner, plain in islice(_plain_parts(place, value, lazy), MAX_PARTS):
            if len(data := pickle.dumps(plain)) <= MAX_BYTES:
                state[inner.path] = data
    return _encoded(state)


def without(name: str, text: str, is_left_out: Callable[[SettingPlace], bool]) -> str:
    """Return the state of a module without some places."""
    return _encoded({path: data for path, data in _decoded(text).items() if not is_left_out(SettingPlace(name, path))})


def _encoded(state: State) -> str:
    return b64encode(pickle.dumps(state)).decode() if state else ""


@lru_cache(maxsize=1000)
def _bindings_in(text: str) -> tuple[dict[str, Any], set[str]]:
    """Return the variables that the import sets to one literal, and those that only the import computes."""
    literals: dict[str, Any] = {}
    bound: list[str] = []
    rebound: set[str] = set()
    for tree in body_of(text):
        rebound.update(name for node in ast.walk(tree) if isinstance(node, ast.Global) for name in node.names)
        for node in () if isinstance(tree, ast.ClassDef) else run_at_once(tree):
            match node:
                case ast.Name(name, ast.Store()):
                    bound.append(name)
                case ast.alias(name, alias):
                    bound.append(alias or name)
                case ast.Assign([ast.Name(name)], value) | ast.AnnAssign(ast.Name(name), value=ast.expr() as value):
                    with suppress(ValueError, TypeError):
                        literals[name] = ast.literal_eval(value)
    literals = {name: value for name, value in literals.items() if bound.count(name) == 1}
    return literals, set(bound) - literals.keys() - rebound


def _plain_parts(place: SettingPlace, value: Any, lazy: frozenset[str]) -> Iterator[tuple[SettingPlace, Any]]:
    """The plain values at or below `place`, without secrets and lazily filled names."""
    if place.name in lazy:
        return
    has_lazy_key = type(value) is dict and any(name in value for name in lazy)
    if issubclass(type(value), Enum):
        yield place, _Member(value.name)
    elif is_plain(value) and not has_lazy_key and not any(secrets_in(place.name, value)):
        yield place, value
    elif len(place.path) < MAX_DEPTH and (fields := _fields_of(value, place.module)):
        if is_own(home := str(type(value).__module__)):
            lazy = lazy.union(*map(lazy_names, texts_of(attributes_of(sys.modules.get(home)))))
        for step, inner in fields:
            yield from _plain_parts(place.below(step), inner, lazy)


def _fields_of(value: Any, module: str) -> list[tuple[PathStep, Any]]:
    """Return the parts of a dict, a namespace, or a class or an object of the user's."""
    kind = type(value)
    if kind is dict and len(value) <= MAX_FIELDS:
        return [((key,), item) for key, item in list(value.items()) if type(key) in (str, int)]
    fields: dict[str, Any] = {}
    if kind in (type, ABCMeta):  # other metaclasses keep their own books in a class
        fields = dict(vars(value)) if value.__module__ == module else {}
    elif not issubclass(kind, type) and (kind.__name__.endswith("Namespace") or is_own(str(kind.__module__))):
        fields = {slot: read(value, [slot]) for slot in getattr(kind, "__slots__", ())} | attributes_of(value)
        if not all(is_own(base.__module__) for base in kind.__mro__[:-1]):  # the same for a library's base class
            fields = {name: item for name, item in fields.items() if not name.startswith("_")}
    names = [name for name in fields if not name.startswith("__")]
    return [(name, fields[name]) for name in names[:MAX_FIELDS]]


_applied = WeakKeyDictionary[ModuleType, State]()


@lru_cache(maxsize=256)
def _decoded(text: str) -> State:
    state: State = load_stored(b64decode(text)) if text else {}
    return state


def values_in(source: str, text: str) -> State:
    """Return a state together with the literals that the source of its module assigns."""
    literals = _bindings_in(source)[0]
    as_written: State = {(name,): pickle.dumps(value) for name, value in literals.items()}
    return as_written | _decoded(text)


def has(module: ModuleType, text: str) -> bool:
    """Return whether a module was given this state. Nothing is set on an object that stands in for a module."""
    return not issubclass(type(module), ModuleType) or _applied.get(module, {}) == _decoded(text)


def apply(module: ModuleType, text: str, *, keeps_environment: bool) -> list[SettingPlace]:
    """Give a module its state. Returns the places that keep another value.

    A value is set once, so what nodes have added to a list stays. With `keeps_environment`, so does a text that
    the module has taken from the environment of this process."""
    state = _decoded(text)
    before = _applied.get(module, {})
    _applied[module] = state
    undone = before.keys() - state.keys()
    literals = values_in("".join(texts_of(vars(module))), "") if undone else {}
    as_written = {path: data for path, data in literals.items() if path in undone}
    kept = []
    for path, data in (as_written | state).items():
        if before.get(path) != data and not _set(module, path, load_stored(data), keeps_environment):
            kept.append(SettingPlace(module.__name__, path))
    return kept


def _set(module: ModuleType, path: tuple[PathStep, ...], value: Any, keeps_environment: bool) -> bool:
    """Put `value` at `path` in the module. False if that fails, or the worker's environment has to win."""
    owner = read(module, path[:-1])
    old = read(module, path)
    if owner is MISSING or owner is None:  # an entry of a cache, or an object that is a setting as a whole
        return True
    try:
        if type(value) is _Member:
            if getattr(old, "name", MISSING) == value.name:
                return True
            value = type(old)[value.name]
        if type(old) is type(value) and old == value:
            return True
        if keeps_environment and type(old) is str and old and old in os.environ.values():
            return False
        if isinstance(path[-1], str) and not isinstance(owner, type) and type(old) not in CONTAINERS:
            object.__setattr__(owner, path[-1], value)  # also if it is frozen
        else:
            write(owner, path[-1], value, in_place=True)
    except Exception:  # the user's class may raise anything
        return False
    return True
