"""Prepares the arguments for a node's function, and validates them and the result with its pydantic models."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Mapping, Sequence
from reprlib import Repr
from typing import Any

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.wording import and_more
from hexdag_lab.core.dag.code.signature.models import is_model
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.pickling.ship import LoadedCode, parameters_of

from .agent_node import GivenTask

MAX_FAULTS = 5  #: fields that an error names
_SHORT = Repr()
_SHORT.maxstring = _SHORT.maxother = 60


def validated_input(loaded: LoadedCode, task: Task, arguments: dict[str, Any]) -> dict[str, Any]:
    """Return the arguments by name, validated by the node's `in_model` if it has one.

    A single argument is validated as the model itself. Several arguments are validated as the model's fields.
    """
    arguments = named_arguments(loaded, task, arguments)
    model = loaded.in_model
    if model is None:
        return arguments
    if len(arguments) == 1:
        ((name, value),) = arguments.items()
        return {name: as_model(model, value, f"{task.node}: the input {name!r}")}
    instance = as_model(model, arguments, f"{task.node}: its input")
    # A field that was not given is passed too, with its default, if the function has such a parameter.
    field_names = [
        name for name in type(instance).model_fields if name in arguments or _has_named_parameter(loaded, name)
    ]
    return {**arguments, **{name: getattr(instance, name) for name in field_names}}


def named_arguments(loaded: LoadedCode, task: Task, arguments: dict[str, Any]) -> dict[str, Any]:
    """Arguments by name. The items of `**kw` become arguments of their own."""
    arguments, collector = dict(arguments), task.collector
    if collector and not (_is_parameter(loaded, collector) or isinstance(loaded.fn, GivenTask)):
        arguments.update(arguments.pop(collector, {}))
    return arguments


def call_callback(fn: Callable[..., Any], node: Callable[..., Any], arguments: Mapping[str, Any], *first: Any) -> Any:
    """Call a node's `when` or `on_error` with the arguments `first`, then those arguments of the node that it takes.

    If it has `**kw`, it gets all of them. Missing arguments have the defaults of the node's function."""
    defaults = {name: p.default for name, p in parameters_of(node).items() if p.default is not p.empty}
    results = arguments["results"] if isinstance(node, GivenTask) else {}
    available = {**defaults, **results, **arguments}
    takes = list(parameters_of(fn).values())
    if any(p.kind is p.VAR_KEYWORD for p in takes):
        return fn(*first, **available)
    named = [p.name for p in takes[len(first) :] if p.kind is not p.VAR_POSITIONAL]
    return fn(*first, **{name: available[name] for name in named if name in available})


def call_condition_of_map(loaded: LoadedCode, node: str, arguments: Mapping[str, Any]) -> Any:
    """Call the `when` of a map, which decides for all items at once."""
    assert loaded.when is not None
    for name, param in parameters_of(loaded.when).items():
        own = loaded.parameters.get(name)
        if own is not None and own.default is own.empty and param.default is param.empty and name not in arguments:
            text = f"{node}: when decides for the whole map, so it cannot take the item {name!r}"
            raise SchemaError(f"{text}; filter the items in a node above")
    return call_callback(loaded.when, loaded.fn, arguments)


def sample_of(loaded: LoadedCode, task: Task, arguments: Mapping[str, Any]) -> dict[str, Any]:
    """The arguments with what the node's `sample` makes of them: a dict of new values, or that of its one parameter."""
    assert loaded.sample is not None
    made = call_callback(loaded.sample, loaded.fn, arguments)
    takes = [name for name in parameters_of(loaded.sample) if name in arguments]
    if len(takes) == 1:
        return {**arguments, takes[0]: made}
    if not isinstance(made, Mapping) or not set(made) <= set(arguments):
        names = ", ".join(sorted(arguments)) or "the node's inputs, and it has none"
        raise SchemaError(f"{task.node}: sample must return a dict with some of {names}")
    return {**arguments, **made}


def skip_reason(condition: Callable[..., Any]) -> str:
    """Why a node is skipped: "its condition enough() is false"."""
    name = getattr(condition, "__name__", "<lambda>")
    return "its condition is false" if name == "<lambda>" else f"its condition {name}() is false"


def validated_output(loaded: LoadedCode, task: Task, value: Any) -> Any:
    """A result, validated by the node's `out_model`."""
    return value if loaded.out_model is None else as_model(loaded.out_model, value, f"{task.node}: its result")


class ValidationError(SchemaError):
    """A value does not fit a node's model. Names the node, the fields and the values."""


def as_model(model: Any, value: Any, what: str) -> Any:
    """A value as an instance of a model. An instance of another model is read field by field."""
    other = hasattr(value, "model_fields_set") and not isinstance(value, model)
    return _valid(lambda: model.model_validate(value, from_attributes=True if other else None), model, what)


def as_type(kind: Any, value: Any, what: str) -> Any:
    """A value as an instance of a model, or of any type that pydantic knows."""
    if is_model(kind):
        return as_model(kind, value, what)
    from pydantic import TypeAdapter

    return _valid(lambda: TypeAdapter(kind).validate_python(value), kind, what)


def _valid(validate: Callable[[], Any], kind: Any, what: str) -> Any:
    """Calls `validate`, and turns pydantic's error into a short one saying that `what` does not fit `kind`."""
    try:
        return validate()
    except Exception as error:  # pydantic's error, recognised without importing pydantic, or that of a validator
        faults = getattr(error, "errors", None)
        if not callable(faults) or not hasattr(error, "error_count"):
            raise
        texts = [_fault(fault) for fault in faults(include_url=False, include_context=False)[:MAX_FAULTS]]
        more = error.error_count() - len(texts)
        text = "; ".join([*texts, *([and_more(more)] if more > 0 else [])])
        raise ValidationError(f"{what} does not fit {getattr(kind, '__qualname__', kind)}: {text}") from None


def _fault(fault: Mapping[str, Any]) -> str:
    place = ".".join(str(part) for part in fault["loc"])
    value = fault["input"]
    kind, message = type(value).__name__, fault["msg"]
    return f"{place + ': ' if place else ''}{message[:1].lower() + message[1:]}, not {_SHORT.repr(value)} ({kind})"


def with_positional(
    fn: Callable[..., Any], names: Sequence[str], arguments: Mapping[str, Any]
) -> tuple[list[Any], dict[str, Any]]:
    """Split arguments into positional and named ones. `names` are the positional-only parameters, in order.

    A position cannot be skipped, so a gap gets its default: `f(a=1, b=2, /)` with `{"b": 5}` gives `[1, 5], {}`.
    """
    keywords = dict(arguments)
    given_names = [name for name in names if name in keywords]
    if not given_names:
        return [], keywords
    count = names.index(given_names[-1]) + 1
    positional = [keywords.pop(name) if name in keywords else _default(fn, name) for name in names[:count]]
    return positional, keywords


def _default(fn: Callable[..., Any], name: str) -> Any:
    default = parameters_of(fn)[name].default
    if default is inspect.Parameter.empty:
        raise SchemaError(f"the parameter {name!r} has no value; add an edge that fills it, or params=")
    return default


def _is_parameter(loaded: LoadedCode, name: str) -> bool:
    """Whether `name` is an ordinary parameter, not `**name`."""
    found = loaded.parameters.get(name)
    return found is None or found.kind is not inspect.Parameter.VAR_KEYWORD


def _has_named_parameter(loaded: LoadedCode, name: str) -> bool:
    found = loaded.parameters.get(name)
    return found is not None and found.kind not in (inspect.Parameter.VAR_KEYWORD, inspect.Parameter.VAR_POSITIONAL)
