"""Follows a live function to the values that it can use: its variables, its helpers, and theirs in turn.

`reachable` reads only bytecode, so it works on a worker, which has no source. It may find more than the code uses.
Digests need the exact names, and have their own walk in `identity`.
"""

from __future__ import annotations

import inspect
import sys
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from importlib import import_module
from itertools import islice
from types import BuiltinMethodType, CodeType, FunctionType, MethodType, ModuleType
from typing import Any, NamedTuple

from .own_code import THIS, is_library_file, is_own, package_of

#: Options for `inspect`. Since Python 3.14, annotations are evaluated on access, and may have undefined names.
_LAZY: dict[str, Any] = (
    {"format": import_module("annotationlib").Format.FORWARDREF} if sys.version_info >= (3, 14) else {}
)


class ReachedValue(NamedTuple):
    """A value, and how code gets to it, as in `CONFIG['rng']`. `nested`: it is inside a container or an object."""

    name: str
    value: Any
    nested: bool = False


def plain_function(value: Any) -> Any:
    """Return the function under a `@node`; any other value as it is."""
    inner = getattr(value, "__hexdag_fn__", None)
    return value if inner is None else inner


def module_of(value: Any) -> str:
    """Return the module that defines a value. Not `__module__` of a function, which `functools.wraps` changes."""
    if isinstance(value, FunctionType):
        return str(value.__globals__.get("__name__", ""))
    if isinstance(value, ModuleType):
        return value.__name__
    return getattr(value, "__module__", None) or type(value).__module__


def cells_of(fn: FunctionType) -> dict[str, Any]:
    """Return the closure variables of a function that have a value."""
    cells = {}
    for name, cell in zip(fn.__code__.co_freevars, fn.__closure__ or (), strict=True):
        try:
            cells[name] = cell.cell_contents
        except ValueError:  # not yet assigned
            continue
    return cells


def annotations_of(value: FunctionType | type) -> dict[str, Any]:
    """Return the annotations of a function or class, also those with names that are not defined."""
    return inspect.get_annotations(value, **_LAZY)


def signature_of(fn: Callable[..., Any]) -> inspect.Signature:
    """Return the signature of a callable, whatever its annotations name. Raises `ValueError`, `TypeError`."""
    return inspect.signature(fn, **{f"annotation_{key}": value for key, value in _LAZY.items()})


def codes_in(code: CodeType) -> Iterator[CodeType]:
    """Yield a code object and all code objects in it."""
    stack = [code]
    while stack:
        code = stack.pop()
        yield code
        stack += [const for const in reversed(code.co_consts) if isinstance(const, CodeType)]


def names_in_code(fn: FunctionType) -> set[str]:
    """Return the names of all globals and attributes in a function's bytecode."""
    return {name for code in codes_in(fn.__code__) for name in code.co_names}


def globals_of(fn: FunctionType) -> dict[str, Any]:
    """Return the globals whose names are in a function's bytecode, sorted."""
    return {name: fn.__globals__[name] for name in sorted(names_in_code(fn)) if name in fn.__globals__}


def own_variables(fn: FunctionType) -> dict[str, Any]:
    """Return the values that a function holds itself, by name: its closure and its defaults."""
    parameters = fn.__code__.co_varnames[: fn.__code__.co_argcount]
    defaults = zip(reversed(parameters), reversed(fn.__defaults__ or ()), strict=False)  # they belong to the last ones
    return {**cells_of(fn), **dict(defaults), **(fn.__kwdefaults__ or {})}


def is_own_code(code: FunctionType | type) -> bool:
    """Return whether a function or a class is the user's own."""
    if isinstance(code, FunctionType):
        return not is_library_file(code.__code__.co_filename)
    return is_own(str(code.__module__))


def reachable(roots: Iterable[Any], *, opens: Callable[[Any], bool], most: int) -> Iterator[ReachedValue]:
    """Yield some values and all that they reach, the nearest first. Code is only entered if it is the user's own.

    Args:
        roots: The values to begin with.
        opens: Returns whether to look into a container, or into the attributes of an object.
        most: The limit on values. No single container gets more than half of what is left of it.
    """
    todo = [ReachedValue("", value) for value in roots]
    entered: set[int] = set()
    for reached in todo:  # grows during the loop, and keeps the values alive, so that no id is used twice
        yield reached
        if type(reached.value) not in (str, int, float, bool) and id(reached.value) not in entered:
            entered.add(id(reached.value))
            todo += islice(_referred_to_by(reached, opens), max(0, most - len(todo)) // 2)  # half of the room left


def _referred_to_by(owner: ReachedValue, opens: Callable[[Any], bool]) -> Iterable[ReachedValue]:
    """Return the values that a value refers to directly. `opens` says whether to look into a container or object."""
    name, value, nested = owner
    kind = type(value)  # not `isinstance`, which can run the code of a proxy
    if kind is FunctionType:
        return _used_by(value)
    if kind in (MethodType, BuiltinMethodType, staticmethod, classmethod):  # its object and its function
        return [ReachedValue(name, getattr(value, key, None), nested) for key in ("__self__", "__func__")]
    if kind is partial:
        return [
            ReachedValue(name, value.func, nested),
            *(ReachedValue(f"{name}[{index}]", argument, nested) for index, argument in enumerate(value.args)),
            *(ReachedValue(keyword, argument, nested) for keyword, argument in value.keywords.items()),
        ]
    if package_of(str(kind.__module__)) == THIS and plain_function(value) is not value:  # a `@node`
        return [ReachedValue(name, plain_function(value), nested)]
    if issubclass(kind, ModuleType):  # `_used_by` yields the members that a function names
        return ()
    may_look_inside = is_own_code(value) if issubclass(kind, type) else opens(value)
    contents = _contents(name, value) if may_look_inside else ()
    # The expression begins with a dot if the owner has no name.
    return (ReachedValue(expression.lstrip("."), part, nested=True) for expression, part in contents)


def _used_by(fn: FunctionType) -> Iterator[ReachedValue]:
    """Yield the function that a wrapper wraps; for own code also its literals, variables and members of modules.

    The wrapped function and the literals have no name, so theirs is ""."""
    yield ReachedValue("", vars(fn).get("__wrapped__"))
    if not is_own_code(fn):
        return
    constants = (constant for code in codes_in(fn.__code__) for constant in code.co_consts)
    literals = (value for value in constants if value is not fn.__doc__ and type(value) is not CodeType)
    yield from (ReachedValue("", value) for value in literals)
    used_globals = [(name, value) for name, value in globals_of(fn).items() if not name.startswith("__")]
    yield from (ReachedValue(name, value) for name, value in (*used_globals, *own_variables(fn).items()))
    for name, value in used_globals:
        if type(value) is ModuleType and is_own(value.__name__):
            used_members = sorted(names_in_code(fn) & vars(value).keys())
            yield from (ReachedValue(f"{name}.{member}", vars(value)[member]) for member in used_members)


def _contents(name: str, value: Any) -> Iterable[tuple[str, Any]]:
    """Return (expression, value) for the items of a container, or for the class and the attributes of an object.

    The expressions begin with `name`, as in `CONFIG['rng']`, `models[0]` or `model.seed`."""
    kind = type(value)
    if issubclass(kind, dict):
        return ((f"{name}[{key!r}]" if type(key) in (str, int) else name, item) for key, item in dict.items(value))
    if issubclass(kind, list | tuple | set | frozenset):
        return ((f"{name}[{index}]", item) for index, item in enumerate(value))
    attributes = list(getattr(value, "__dict__", {}).items())
    shown = ((f"{name}.{key}", item) for key, item in attributes if callable(item) or not str(key).startswith("__"))
    return [(name, kind), *shown]
