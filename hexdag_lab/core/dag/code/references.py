"""Follows a live function to the values that it can use: its variables, its helpers, and theirs in turn.

`reachable` reads only bytecode, so it works on a worker, which has no source. It may find more than the code uses.
Digests need the exact names, and have their own walk in `identity`.

"Own" code is the user's, as opposed to that of libraries. A `ReachedValue` is a value with the expression by which code
gets to it, such as `CONFIG['rng']`, or with "" if there is none. It is `nested` if it lies in a container or an object.
"""

from __future__ import annotations

import inspect
from annotationlib import Format, call_evaluate_function, get_annotations
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from functools import partial
from itertools import islice
from types import BuiltinMethodType, CodeType, FunctionType, LazyImportType, MethodType, ModuleType
from typing import Any, NamedTuple, TypeAliasType

from .own_code import THIS, is_library_file, is_own, package_of


class ReachedValue(NamedTuple):
    """A value, and how code gets to it, as in `CONFIG['rng']`. `nested`: it is inside a container or an object."""

    name: str
    value: Any
    nested: bool = False


def plain_function(value: Any) -> Any:
    """Return the function under a `@node`; any other value as it is."""
    inner = getattr(value, "__hexdag_fn__", None)
    return value if inner is None else inner


def resolved(value: Any) -> Any:
    """Return what a `lazy import` stands for; any other value as it is. Packing reports an import that fails."""
    if type(value) is LazyImportType:
        with suppress(ImportError):
            return value.resolve()
    return value


def module_of(value: Any) -> str:
    """Return the module that defines a value. Not `__module__` of a function, which `functools.wraps` changes."""
    if isinstance(value, FunctionType):
        return str(value.__globals__.get("__name__", ""))
    if isinstance(value, ModuleType):
        return value.__name__
    module = getattr(value, "__module__", None)  # a descriptor in some classes, such as Cython's metaclass
    return module if isinstance(module, str) and module else str(type(value).__module__)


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
    for wanted in (Format.FORWARDREF, Format.STRING):
        with suppress(TypeError):  # only a type checker can read `pd.Series[float]`
            return get_annotations(value, format=wanted)
    return {}  # Python cannot even give the text of `"Link" | None`


def complete_model(cls: Any) -> bool:
    """Let a pydantic model look up classes that were defined after it, as on its first use. Return whether it did."""
    is_incomplete = vars(cls).get("__pydantic_complete__") is False and hasattr(cls, "model_rebuild")
    if not is_incomplete:
        return False
    from pydantic import PydanticUserError  # slow to load, but a model has loaded it already

    try:
        return bool(cls.model_rebuild(raise_errors=False, _parent_namespace_depth=0))
    except PydanticUserError:  # such as a base whose fields only a subclass's `model_config` allows
        return False


def value_of_alias(alias: TypeAliasType) -> Any:
    """Return what a `type` alias stands for, also if it has names that are not defined."""
    return call_evaluate_function(alias.evaluate_value, Format.FORWARDREF)


def signature_of(fn: Callable[..., Any]) -> inspect.Signature:
    """Return the signature of a callable, whatever its annotations name. Raises `ValueError`, `TypeError`."""
    try:
        return inspect.signature(fn, annotation_format=Format.FORWARDREF)
    except TypeError:  # as in `annotations_of`
        return inspect.signature(fn, annotation_format=Format.STRING)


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
    return {name: resolved(fn.__globals__[name]) for name in sorted(names_in_code(fn)) if name in fn.__globals__}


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
    queue = [ReachedValue("", value) for value in roots]  # keeps all values alive, so that no id is used twice
    entered_ids: set[int] = set()
    for reached in queue:  # grows during the loop
        yield reached
        is_scalar = type(reached.value) in (str, int, float, bool)
        if is_scalar or id(reached.value) in entered_ids:
            continue
        entered_ids.add(id(reached.value))
        room_left = max(0, most - len(queue))
        queue += islice(_references_from(reached, opens), room_left // 2)


def _references_from(reached: ReachedValue, opens: Callable[[Any], bool]) -> Iterable[ReachedValue]:
    """Return the values that a value refers to directly, such as a function's variables or a list's items.

    `opens` says whether to look into a container or an object."""
    name, value, nested = reached
    kind = type(value)  # not `isinstance`, which can run the code of a proxy
    if kind is FunctionType:
        return _used_by(value)
    if kind in (MethodType, BuiltinMethodType, staticmethod, classmethod):  # its object and its function
        return [ReachedValue(name, getattr(value, key, None), nested) for key in ("__self__", "__func__")]
    if kind is partial:
        return _function_and_arguments(reached)
    is_node = package_of(str(kind.__module__)) == THIS and plain_function(value) is not value
    if is_node:  # our `@node`, which wraps the user's function
        return [ReachedValue(name, plain_function(value), nested)]
    if issubclass(kind, ModuleType):  # only the members that a function names count, and `_used_by` yields those
        return ()
    is_class = issubclass(kind, type)
    may_look_inside = is_own_code(value) if is_class else opens(value)
    if not may_look_inside:
        return ()
    # If the object has no name, the expression for its attribute is "seed", not ".seed".
    return (ReachedValue(expression.lstrip("."), part, nested=True) for expression, part in _contents(name, value))


def _function_and_arguments(reached: ReachedValue) -> list[ReachedValue]:
    """Return the function of a `functools.partial`, and the arguments that it has bound."""
    name, value, nested = reached
    positional = [ReachedValue(f"{name}[{index}]", argument, nested) for index, argument in enumerate(value.args)]
    by_keyword = [ReachedValue(keyword, argument, nested) for keyword, argument in value.keywords.items()]
    return [ReachedValue(name, value.func, nested), *positional, *by_keyword]


def _used_by(fn: FunctionType) -> Iterator[ReachedValue]:
    """Yield the values that a function uses: its literals, its variables, and what it names in the user's modules.

    A library's function only gives the function that it wraps as a decorator, or None."""
    yield ReachedValue("", vars(fn).get("__wrapped__"))
    if not is_own_code(fn):
        return
    for literal in _literals_in(fn):
        yield ReachedValue("", literal)
    used_globals = {name: value for name, value in globals_of(fn).items() if not name.startswith("__")}
    for name, value in (*used_globals.items(), *own_variables(fn).items()):
        yield ReachedValue(name, value)
    for name, value in used_globals.items():
        if type(value) is ModuleType and is_own(value.__name__):
            members = vars(value)
            for member in sorted(names_in_code(fn) & members.keys()):
                yield ReachedValue(f"{name}.{member}", resolved(members[member]))


def _literals_in(fn: FunctionType) -> Iterator[Any]:
    """Yield the constants in the bytecode of a function and of its inner functions, without its docstring."""
    for code in codes_in(fn.__code__):
        yield from (value for value in code.co_consts if value is not fn.__doc__ and type(value) is not CodeType)


def _contents(name: str, value: Any) -> Iterable[tuple[str, Any]]:
    """Return (expression, value) for the items of a container, or for the class and the attributes of an object.

    The expressions begin with `name`, as in `CONFIG['rng']`, `models[0]` or `model.seed`. The class, and an item
    whose key is no string or integer, get just `name`."""
    kind = type(value)
    if issubclass(kind, dict | frozendict):
        items = dict.items(value) if issubclass(kind, dict) else frozendict.items(value)
        return ((f"{name}[{key!r}]" if type(key) in (str, int) else name, item) for key, item in items)
    if issubclass(kind, list | tuple | set | frozenset):
        return ((f"{name}[{index}]", item) for index, item in enumerate(value))
    contents = [(name, kind)]
    for key, item in list(getattr(value, "__dict__", {}).items()):
        is_python_metadata = str(key).startswith("__") and not callable(item)  # `__doc__`, but not `__init__`
        if not is_python_metadata:
            contents.append((f"{name}.{key}", item))
    return contents
