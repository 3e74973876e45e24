"""Pickles what cloudpickle 3.1 loses or refuses of Python's lazy annotations: forward references and `type` aliases.

An alias or a `sentinel` pickles as its name, which a worker cannot look up if a notebook or a script has defined it.
Stored code and results name the functions here that rebuild them.
"""

import sys
from annotationlib import Format, ForwardRef
from dataclasses import is_dataclass
from functools import cache, partial, update_wrapper
from types import FunctionType
from typing import Any, TypeAliasType

from cloudpickle import cloudpickle as inner

from hexdag_lab.core.dag.code.references import annotations_of, value_of_alias

_ANNOTATION_ATTRIBUTES = ("__annotations__", "__annotations_cache__")


def with_readable_annotations(fn: FunctionType) -> FunctionType:
    """Return a function, or a copy of it with forward references if its annotations cannot be evaluated."""
    try:
        _ = fn.__annotations__
    except NameError, TypeError:  # such as an import under TYPE_CHECKING, or `pd.Series[float]`
        copy = FunctionType(
            fn.__code__, fn.__globals__, fn.__name__, fn.__defaults__, fn.__closure__, fn.__kwdefaults__
        )
        update_wrapper(copy, fn, assigned=("__module__", "__qualname__", "__doc__"), updated=())
        copy.__dict__ = vars(fn)  # which also drops the `__wrapped__` that was just set
        copy.__annotations__ = annotations_of(fn)
        return copy
    return fn


def set_function_state(fn: FunctionType, state: tuple[dict[str, Any], dict[str, Any]]) -> None:
    """Restore a pickled function so that its decorators see its annotations.

    Cloudpickle sets only `__annotations__`, while `functools.wraps` copies only `__annotate__`."""
    inner._function_setstate(fn, state)
    if annotations := fn.__annotations__:
        fn.__annotate__ = partial(_annotate, annotations)


def _annotate(annotations: dict[str, Any], wanted: int, /) -> dict[str, Any]:
    if wanted != Format.VALUE:
        raise NotImplementedError  # `annotationlib` then derives that format from the values
    return annotations


def with_lazy_attributes(cls: type, attributes: dict[str, Any]) -> dict[str, Any]:
    """Return a class's pickled attributes with those that Python computes on first use, whether or not it has done so.

    Cloudpickle drops annotations that nobody has read. And equal results must have equal pickles."""
    completed = {name: value for name, value in attributes.items() if name not in _ANNOTATION_ATTRIBUTES}
    if annotations := annotations_of(cls):
        completed["__annotations__"] = annotations
    if is_dataclass(cls) and "__doc__" in attributes:
        completed["__doc__"] = cls.__doc__
    return completed


def reduce_forward_reference(reference: ForwardRef) -> tuple[Any, ...]:
    """Keep only its text. It also holds all globals of its module, and so a whole notebook."""
    return partial(ForwardRef, module=reference.__forward_module__), (reference.evaluate(format=Format.STRING),)


def reduce_alias(alias: TypeAliasType) -> str | tuple[Any, ...]:
    """Reduce an alias to its name if that can be imported, and else to its value."""
    if _is_importable(alias):
        return alias.__name__
    place = alias.__module__, alias.__name__
    value = value_of_alias(alias)
    if alias.__type_params__:  # a `type` statement would make other type variables than those in the value
        return _generic_alias, (*place, value, alias.__type_params__)
    return _blank_alias, place, {"value": value}, None, None, _fill_alias  # the value may hold the alias itself


def _blank_alias(module: str, name: str) -> Any:
    """Return an alias that looks its value up on first use. Only the `type` statement makes such a one."""
    aliases: dict[str, Any] = {}
    exec(f"type {name} = value", {"__name__": module}, aliases)
    return aliases[name]


def _fill_alias(alias: Any, variables: dict[str, Any]) -> None:
    alias.evaluate_value.__globals__.update(variables)


def _generic_alias(module: str, name: str, value: Any, type_params: tuple[Any, ...]) -> Any:
    return _made_in(module, partial(TypeAliasType, name, value, type_params=type_params))


def reduce_sentinel(marker: Any) -> str | tuple[Any, ...]:
    """Reduce a sentinel so that each process has one object for it, since code compares it with `is`."""
    if _is_importable(marker):
        return str(marker.__name__)
    return _sentinel_named, (marker.__module__, marker.__name__)


def _sentinel_named(module: str, name: str) -> Any:
    existing = getattr(sys.modules.get(module), name, None)
    return existing if type(existing) is sentinel else _new_sentinel(module, name)


@cache
def _new_sentinel(module: str, name: str) -> Any:
    return _made_in(module, partial(sentinel, name))


def _made_in(module: str, make: partial[Any]) -> Any:
    """Call the constructor of an alias or a sentinel, which takes its `__module__` from its caller."""
    return eval("make()", {"__name__": module, "make": make})


def _is_importable(value: Any) -> bool:
    return inner._lookup_module_and_qualname(value, name=value.__name__) is not None
