"""Type check of an edge by annotations: can what a function returns be what a parameter takes?

An edge is only refused if a value that fits both types is unlikely: unrelated classes, containers of such, a union
without a member that fits. These pass:

- a parameter or result without an annotation, or with one that says little (a type variable, a protocol, a name that
  cannot be resolved)
- a wider type where a narrower one is wanted, since the value may be of the narrower type
- any number where another kind of number is wanted

`given` is always the type that is returned, and `wanted` the type of the parameter. They "clash" if they do not fit.

Annotations are read from live functions. A graph that is read from text was checked where it was made.
"""

from __future__ import annotations

import inspect
import types
from collections.abc import Awaitable, Callable, Collection, Coroutine, Iterable, Mapping, Sequence
from enum import Enum
from functools import lru_cache, partial
from itertools import product
from numbers import Number
from typing import Annotated, Any, Literal, NewType, TypeVar, Union, get_args, get_origin, is_typeddict
from weakref import WeakKeyDictionary

from hexdag_lab.core.dag.code.references import annotations_of, cells_of

MAX_DEPTH = 20  #: levels of an annotation that are compared
UNKNOWN = Any  #: stands for a missing annotation

_HINTS: WeakKeyDictionary[types.FunctionType, Mapping[str, Any]] = WeakKeyDictionary()
_DEMANDS: WeakKeyDictionary[types.FunctionType, Mapping[str, Any]] = WeakKeyDictionary()
_NO_HINTS: Mapping[str, Any] = {}


def hints(fn: Any) -> Mapping[str, Any]:
    """Return the annotations of a function by parameter, and "return". Those that cannot be evaluated are left out."""
    fn = fn.__func__ if isinstance(fn, types.MethodType) else fn
    if type(fn) is not types.FunctionType:
        return _NO_HINTS
    if fn not in _HINTS:
        _HINTS[fn] = dict(_evaluated_annotations(fn)) or _NO_HINTS
    return _HINTS[fn]


def demands(fn: Any) -> Mapping[str, Any]:
    """Return the types of a function's parameters by name, without those that accept anything, such as `Any`."""
    fn = fn.__func__ if isinstance(fn, types.MethodType) else fn
    if type(fn) is not types.FunctionType:
        return _NO_HINTS
    if fn not in _DEMANDS:
        param_types = {name: hint for name, hint in hints(fn).items() if name != "return"}
        restrictive = {name: hint for name, hint in param_types.items() if not is_open(bare(hint))}
        _DEMANDS[fn] = restrictive or _NO_HINTS  # one shared empty dict saves memory in a large graph
    return _DEMANDS[fn]


def _evaluated_annotations(fn: types.FunctionType) -> Iterable[tuple[str, Any]]:
    """Yield (name, type) for a function's annotations. Strings are evaluated, and left out if that fails."""
    inner = inspect.unwrap(fn)
    scope = getattr(inner, "__globals__", {})
    if closure := cells_of(inner):  # only copy the globals if needed: that is slow in a large module
        scope = {**scope, **closure}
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
    """Return whether a value of type `given` is unlikely to be a `wanted`. This is `clash` with a cache."""
    if given is wanted or given is UNKNOWN or wanted is UNKNOWN:
        return False
    try:
        return _cached_clash(given, wanted)
    except TypeError:  # an annotation may be any object, hashable or not
        return clash(given, wanted)


ClashRule = Callable[[Any, Any], bool]  #: returns whether a given type clashes with a wanted one


def clash(given: Any, wanted: Any, class_rule: ClashRule | None = None, depth: int = 0) -> bool:
    """Return whether a value of type `given` is unlikely to be a `wanted`.

    `class_rule` replaces the rule for whether two plain classes clash. `depth` counts the levels of recursion."""
    if depth > MAX_DEPTH:
        return False
    given, wanted = bare(given), bare(wanted)  # without wrappers such as `Annotated`
    if given is wanted or is_open(given) or is_open(wanted):  # an "open" type, such as `Any`, fits everything
        return False
    parts_clash = partial(clash, class_rule=class_rule, depth=depth + 1)
    if union := members(given):  # a union clashes only if all its members do
        return all(parts_clash(member, wanted) for member in union)
    if union := members(wanted):
        return all(parts_clash(given, member) for member in union)
    if get_origin(given) is Literal or get_origin(wanted) is Literal:
        return _literals_clash(given, wanted, parts_clash)
    given_class, wanted_class = _class_of(given), _class_of(wanted)
    if not (_is_class(given_class) and _is_class(wanted_class)):
        return False
    classes_clash = class_rule or _classes_clash
    return classes_clash(given_class, wanted_class) or _arguments_clash(given, wanted, parts_clash)


_cached_clash = lru_cache(maxsize=1000)(clash)


def _class_of(annotation: Any) -> Any:
    """Return a type without its arguments: `list` for `list[int]`, and also for `list`."""
    return get_origin(annotation) or annotation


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
    kind = _class_of(annotation)
    return not _is_class(kind) and kind not in (Union, types.UnionType, Literal)


def _is_class(value: Any) -> bool:
    return isinstance(value, type) and not isinstance(value, types.GenericAlias)


def members(annotation: Any) -> tuple[Any, ...]:
    """Return the types of a union; none of anything else."""
    return get_args(annotation) if get_origin(annotation) in (Union, types.UnionType) else ()


def _literals_clash(given: Any, wanted: Any, types_clash: ClashRule) -> bool:
    """Return whether two types clash, of which at least one is a `Literal`.

    Two of them clash if they share no value. Against any other type, a `Literal` counts as the types of its values."""
    if get_origin(wanted) is not Literal:
        return all(types_clash(type(value), wanted) for value in get_args(given))
    if get_origin(given) is not Literal:
        return all(types_clash(given, type(value)) for value in get_args(wanted))
    given_values = set(map(_literal_key, get_args(given)))
    return given_values.isdisjoint(map(_literal_key, get_args(wanted)))


def _literal_key(value: Any) -> tuple[str, str, Any]:
    """Identify a value with its class, because True == 1. An enum counts by name, as its cell may have run again."""
    kind = type(value)
    return kind.__module__, kind.__qualname__, value.name if isinstance(value, Enum) else value


def _classes_clash(given: type, wanted: type) -> bool:
    """Return whether an object of the class `given` is unlikely to be an instance of the class `wanted`."""
    if _related(given, wanted) or (issubclass(given, Number) and issubclass(wanted, Number)):
        return False
    if _is_abstract(given):  # the real object is of some subclass, which may fit
        return False
    # A class may implement an abstract one without inheriting from it. Only those of collections.abc detect that.
    return wanted.__module__ == "collections.abc" or not _is_abstract(wanted)


def _related(first: type, second: type) -> bool:
    """Return whether one class is a subclass of the other; also True if Python cannot tell."""
    try:
        return _is_subclass(first, second) or _is_subclass(second, first)
    except TypeError:  # a protocol or a metaclass that does not support the check
        return True


def _is_subclass(kind: type, base: type) -> bool:
    """Like `issubclass`, but a class of the same name counts too, because a cell that runs again makes a new one."""
    # A node gets its inputs as objects of its own class of that name.
    names = {(each.__module__, each.__qualname__) for each in kind.__mro__}
    return (base.__module__, base.__qualname__) in names or issubclass(kind, base)


def _is_abstract(kind: type) -> bool:
    return inspect.isabstract(kind) or bool(getattr(kind, "_is_protocol", False))


#: containers with one type argument, that of their items
_ITEM_CONTAINERS = (list, set, frozenset, Sequence, Collection, Iterable)


def _arguments_clash(given: Any, wanted: Any, items_clash: ClashRule) -> bool:
    """Return whether the type arguments of two containers clash, as those of `list[int]` and `Sequence[str]` do."""
    given_class, wanted_class = _class_of(given), _class_of(wanted)
    given_items, wanted_items = get_args(given), get_args(wanted)
    if not given_items or not wanted_items:  # a bare `list` says nothing about its items
        return False
    if given_class is tuple and wanted_class is tuple:
        return _tuples_clash(given_items, wanted_items, items_clash)
    if not _have_comparable_arguments(given_class, wanted_class):
        return False
    if given_class is tuple:  # each item of `tuple[int, str]` must fit the one item type of `Sequence[int]`
        given_items = tuple(item for item in given_items if item is not ...)
        wanted_items *= len(given_items)
    if len(given_items) != len(wanted_items):  # as for `Counter[str]` and `dict[str, int]`: they cannot be paired
        return False
    return any(map(items_clash, given_items, wanted_items, strict=False))


def _have_comparable_arguments(given_class: type, wanted_class: type) -> bool:
    """Return whether the type arguments of two containers mean the same: keys and values, or the type of the items."""
    if issubclass(given_class, Mapping):
        return issubclass(wanted_class, Mapping)
    return wanted_class in _ITEM_CONTAINERS


def _tuples_clash(given_items: tuple[Any, ...], wanted_items: tuple[Any, ...], items_clash: ClashRule) -> bool:
    """Return whether two tuple types clash, by their arguments: `(int, str)`, or `(int, ...)` for any length."""
    if ... in given_items or ... in wanted_items:  # positions do not matter, so compare each item with each
        return any(
            items_clash(given, wanted)
            for given, wanted in product(given_items, wanted_items)
            if given is not ... and wanted is not ...
        )
    return len(given_items) != len(wanted_items) or any(map(items_clash, given_items, wanted_items, strict=False))


def values_of(annotation: Any) -> Any:
    """Return `V` for a type such as `dict[K, V]`; `UNKNOWN` for a type without two arguments."""
    arguments = get_args(bare(annotation))
    return arguments[1] if len(arguments) == 2 else UNKNOWN
