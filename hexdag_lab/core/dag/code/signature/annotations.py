"""Type check of an edge by annotations: can what a function returns be what a parameter takes?

An edge is only refused if a value that fits both types is unlikely: unrelated classes, containers of such, a union
without a member that fits. These pass:

- a parameter or result without an annotation, or with one that says little (a type variable, a protocol, a name that
  cannot be resolved)
- a wider type where a narrower one is wanted, since the value may be of the narrower type
- any number where another kind of number is wanted

Annotations are read from live functions. A graph that is read from text was checked where it was made.
"""

from __future__ import annotations

import inspect
import types
from collections.abc import Awaitable, Callable, Collection, Coroutine, Iterable, Mapping, Sequence
from functools import lru_cache
from numbers import Number
from typing import Annotated, Any, Literal, NewType, TypeVar, Union, get_args, get_origin, is_typeddict
from weakref import WeakKeyDictionary

from ..references import annotations_of, cells_of

MAX_DEPTH = 20  #: levels of an annotation that are compared
UNKNOWN = Any  #: stands for a missing annotation

_HINTS: WeakKeyDictionary[types.FunctionType, Mapping[str, Any]] = WeakKeyDictionary()
_DEMANDS: WeakKeyDictionary[types.FunctionType, Mapping[str, Any]] = WeakKeyDictionary()
_NO_HINTS: Mapping[str, Any] = {}


def hints(fn: Any) -> Mapping[str, Any]:
    """Return the annotations of a function by parameter, and "return". Those that cannot be evaluated are left out."""
    if isinstance(fn, types.MethodType):
        fn = fn.__func__
    if type(fn) is not types.FunctionType:
        return _NO_HINTS
    if fn not in _HINTS:
        _HINTS[fn] = dict(_read(fn)) or _NO_HINTS
    return _HINTS[fn]


def demands(fn: Any) -> Mapping[str, Any]:
    """Return the annotations of a function's parameters that can be checked: those that are not `is_open`."""
    fn = fn.__func__ if isinstance(fn, types.MethodType) else fn
    if type(fn) is not types.FunctionType:
        return _NO_HINTS
    if fn not in _DEMANDS:
        checked = {name: wants for name, wants in hints(fn).items() if name != "return" and not is_open(bare(wants))}
        _DEMANDS[fn] = checked or _NO_HINTS
    return _DEMANDS[fn]


def _read(fn: types.FunctionType) -> Iterable[tuple[str, Any]]:
    inner = inspect.unwrap(fn)
    scope = getattr(inner, "__globals__", {})
    if cells := cells_of(inner):  # others need no copy, which would take long for each function of a large module
        scope = {**scope, **cells}
    for name, annotation in annotations_of(fn).items():
        if isinstance(annotation, str):
            try:
                annotation = eval(annotation, scope, {})  # as `typing.get_type_hints` does, one by one
            except Exception:  # a name in it cannot be resolved
                continue
        yield name, annotation


def returned(fn: Any) -> Any:
    """Return the type of a node's result: what its function returns, or the result of awaiting that.

    `-> None` counts as unknown, because people also write it for functions that only raise."""
    result = hints(fn).get("return", UNKNOWN)
    if get_origin(result) in (Awaitable, Coroutine):
        result = get_args(result)[-1]
    return UNKNOWN if result is None else result


def shown(annotation: Any) -> str:
    """Return a type as it is written in code: "int", "list[str]", "str | None"."""
    if annotation is None or annotation is type(None):
        return "None"
    return annotation.__qualname__ if _is_class(annotation) else str(annotation).replace("typing.", "")


def misfits(given: Any, wanted: Any) -> bool:
    """`clash` with a cache: in large graphs the same pairs of functions come up many times."""
    if given is wanted or given is UNKNOWN or wanted is UNKNOWN:
        return False
    try:
        return _cached_clash(given, wanted)
    except TypeError:  # an annotation may be any object, hashable or not
        return clash(given, wanted)


@lru_cache(maxsize=1000)
def _cached_clash(given: Any, wanted: Any) -> bool:
    return clash(given, wanted)


Leaf = Callable[[type, type], bool]


def clash(given: Any, wanted: Any, leaf: Leaf | None = None, depth: int = 0) -> bool:
    """Return whether a value of type `given` is unlikely to be a `wanted`. `leaf` compares two classes."""
    if depth > MAX_DEPTH:
        return False
    given, wanted = bare(given), bare(wanted)
    if given is wanted or is_open(given) or is_open(wanted):
        return False
    if inner := members(given):
        return all(clash(member, wanted, leaf, depth + 1) for member in inner)
    if inner := members(wanted):
        return all(clash(given, member, leaf, depth + 1) for member in inner)
    if get_origin(given) is Literal or get_origin(wanted) is Literal:
        return _literals_clash(given, wanted, leaf, depth)
    given_class, wanted_class = get_origin(given) or given, get_origin(wanted) or wanted
    if not (_is_class(given_class) and _is_class(wanted_class)):
        return False
    return (leaf or _classes_clash)(given_class, wanted_class) or _arguments_clash(
        given_class, wanted_class, get_args(given), get_args(wanted), leaf, depth
    )


def bare(annotation: Any) -> Any:
    """Return the type without wrappers such as `Annotated`, `NewType` and aliases."""
    for _ in range(MAX_DEPTH):
        if get_origin(annotation) is Annotated:
            annotation = get_args(annotation)[0]
        elif isinstance(annotation, NewType):
            annotation = annotation.__supertype__
        elif type(annotation).__name__ == "TypeAliasType":
            annotation = annotation.__value__
        else:
            break
    if is_typeddict(annotation):
        return dict
    return type(None) if annotation is None else annotation


def is_open(annotation: Any) -> bool:
    """Return whether a type accepts anything as far as this check can tell."""
    if annotation is Any or annotation is object or isinstance(annotation, TypeVar | str):
        return True
    kind = get_origin(annotation) or annotation
    return not _is_class(kind) and kind not in (Union, types.UnionType, Literal)


def _is_class(value: Any) -> bool:
    return isinstance(value, type) and not isinstance(value, types.GenericAlias)


def members(annotation: Any) -> tuple[Any, ...]:
    """Return the types of a union; none of anything else."""
    return get_args(annotation) if get_origin(annotation) in (Union, types.UnionType) else ()


def _literals_clash(given: Any, wanted: Any, leaf: Leaf | None, depth: int) -> bool:
    given_values, wanted_values = (get_args(a) if get_origin(a) is Literal else None for a in (given, wanted))
    if given_values is not None and wanted_values is not None:
        return not {(type(value), value) for value in given_values} & {(type(value), value) for value in wanted_values}
    if given_values is not None:
        return all(clash(type(value), wanted, leaf, depth + 1) for value in given_values)
    return all(clash(given, type(value), leaf, depth + 1) for value in wanted_values or ())


def _classes_clash(given: type, wanted: type) -> bool:
    if _related(given, wanted) or (issubclass(given, Number) and issubclass(wanted, Number)):
        return False
    # `issubclass` is reliable for the classes of collections.abc. For others, a subclass may implement both.
    return not _is_abstract(given) and (not _is_abstract(wanted) or wanted.__module__ == "collections.abc")


def _related(first: type, second: type) -> bool:
    try:
        return issubclass(first, second) or issubclass(second, first)
    except TypeError:  # a protocol or a metaclass that does not support the check
        return True


def _is_abstract(kind: type) -> bool:
    return inspect.isabstract(kind) or bool(getattr(kind, "_is_protocol", False))


#: containers with one type argument, that of their items
_ITEM_CONTAINERS = (list, set, frozenset, Sequence, Collection, Iterable)


Args = tuple[Any, ...]


def _arguments_clash(given: type, wanted: type, have: Args, want: Args, leaf: Leaf | None, depth: int) -> bool:
    if not have or not want:
        return False
    if given is tuple and wanted is tuple:
        return _tuples_clash(have, want, leaf, depth)
    if given is tuple:
        have, want = tuple(a for a in have if a is not ...), want * (len(have) - (... in have))
    keyed = issubclass(given, Mapping) and issubclass(wanted, Mapping)
    items = wanted in _ITEM_CONTAINERS and not issubclass(given, Mapping)
    if len(have) != len(want) or not (keyed or items):
        return False
    return any(clash(a, b, leaf, depth + 1) for a, b in zip(have, want, strict=True))


def _tuples_clash(have: Args, want: Args, leaf: Leaf | None, depth: int) -> bool:
    if ... in have or ... in want:
        return any(clash(a, b, leaf, depth + 1) for a in have if a is not ... for b in want if b is not ...)
    return len(have) != len(want) or any(clash(a, b, leaf, depth + 1) for a, b in zip(have, want, strict=True))


def values_of(annotation: Any) -> Any:
    """Return the type of the values in a dict of this type."""
    arguments = get_args(bare(annotation))
    return arguments[1] if len(arguments) == 2 else UNKNOWN
