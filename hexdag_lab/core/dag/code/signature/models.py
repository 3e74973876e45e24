"""Type check of an edge by pydantic models: a description that can be stored, and whether two ends fit.

At run time, `in_model` validates the single input of a node, or the dict of all its inputs. An edge is only refused if
that is sure to fail. Values that pydantic may convert, or that a model's own validators may change first, pass.

`given` is always the upstream's model or type, and `wanted` the model that validates it. A `Model` only has its live
class, `cls`, in a process that has the code. Without it, the names of the fields' types are compared.

Two types "clash" if a value of one cannot be valid as the other. A "before validator" runs ahead of pydantic's own
check of a field, and may convert anything, so such a field is never refused. A field's "key" is its alias or its name.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.dag.code.identity.function_code import class_digest

from .annotations import clash, shown


@dataclass(frozen=True, slots=True)
class Model:
    """The description of a pydantic model class: its name, its fields (name, type, required), the hash of its code.

    `cls` is the live class, if this process has it.
    """

    name: str
    fields: tuple[tuple[str, str, bool], ...]
    digest: bytes = b""
    cls: Any = field(default=None, compare=False, repr=False)

    @classmethod
    def of(cls, model: Any) -> Model:
        """Return the description of a pydantic model class; raises `SchemaError` for anything else."""
        if not is_model(model):
            raise SchemaError(f"in_model and out_model must be a pydantic model class, not {model!r}")
        fields = [
            (info.alias or name, _type_name(info.annotation), info.is_required())
            for name, info in model.model_fields.items()
        ]
        return cls(model.__qualname__, tuple(sorted(fields)), class_digest(model), model)


def _type_name(annotation: Any) -> str:
    return annotation.__qualname__ if isinstance(annotation, type) else str(annotation)


def model_to_data(model: Model) -> dict[str, Any]:
    """Return a model as JSON-able data."""
    return {"name": model.name, "fields": [list(part) for part in model.fields], "digest": model.digest.hex()}


def model_from_data(data: Mapping[str, Any]) -> Model:
    """Return the model that `model_to_data` was given, without its class."""
    fields = tuple((str(name), str(kind), bool(required)) for name, kind, required in data["fields"])
    return Model(str(data["name"]), fields, bytes.fromhex(data.get("digest", "")))


def misfit(given: Model, wanted: Model) -> str | None:
    """Return why a value of one model cannot be validated by another one; None if it may be valid."""
    if given.cls is not None and wanted.cls is not None:
        return misfit_of_classes(given.cls, wanted.cls)
    given_types = {name: type_name for name, type_name, _ in given.fields}
    for name, wanted_type, required in wanted.fields:
        if name not in given_types:
            if required:
                return f"{given.name} has no field {name!r}, which {wanted.name} requires"
        elif not _may_convert(given_types[name], wanted_type):
            return f"{given.name}.{name} is {given_types[name]}, but {wanted.name}.{name} is {wanted_type}"
    return None


def misfit_of_classes(given: Any, wanted: Any) -> str | None:
    """Return why an object of one model class cannot be validated by another one; None if it may be valid.

    The classes are compared field by field, and so is each pair of models that is nested in them."""
    todo = [(given, wanted)]
    seen = set()  # a model may contain itself
    while todo:
        given, wanted = todo.pop()
        if issubclass(given, wanted) or (given, wanted) in seen or _takes_anything(wanted):
            continue
        seen.add((given, wanted))
        if reason := _misfit_of_fields(given, wanted):
            return reason
        todo += _nested_model_pairs(given, wanted)
    return None


def _misfit_of_fields(given: Any, wanted: Any) -> str | None:
    """Return why the first field of the model class `wanted` that `given` cannot fill is invalid; else None."""
    given_types = _field_types(given)
    for name, wanted_field in wanted.model_fields.items():
        if _has_before_validator(wanted, name):
            continue
        key = wanted_field.alias or name
        if key not in given_types:
            if wanted_field.is_required():
                return f"{given.__qualname__} has no field {key!r}, which {wanted.__qualname__} requires"
            continue
        given_type, wanted_type = given_types[key], wanted_field.annotation
        if is_model(given_type) and is_model(wanted_type):  # the caller compares nested models
            continue
        if clash(given_type, wanted_type, class_rule=_surely_invalid):
            return (
                f"{given.__qualname__}.{key} is {shown(given_type)}, "
                f"but {wanted.__qualname__}.{key} is {shown(wanted_type)}"
            )
    return None


def _nested_model_pairs(given: Any, wanted: Any) -> Iterator[tuple[Any, Any]]:
    """Yield (given type, wanted type) for each field that holds a model in both of two model classes."""
    given_types = _field_types(given)
    for name, wanted_field in wanted.model_fields.items():
        given_type = given_types.get(wanted_field.alias or name)
        if is_model(given_type) and is_model(wanted_field.annotation):
            yield given_type, wanted_field.annotation


def _field_types(model: Any) -> dict[str, Any]:
    """Return the types of the fields of a model class, by key."""
    return {info.alias or name: info.annotation for name, info in model.model_fields.items()}


def misfit_in_dict(given: Model, param: str, wanted: Model) -> str | None:
    """Return why a value of the model `given` cannot be the field `param` of `wanted`; None if it may be valid."""
    if given.cls is not None and wanted.cls is not None:
        return misfit_of_type(given.cls, param, wanted)
    for name, type_name, _ in wanted.fields:
        if name == param and type_name in _SIMPLE:  # pydantic never makes a builtin such as `int` of a model
            return f"{param!r} gets a {given.name}, but {wanted.name}.{param} is {type_name}"
    return None


def misfit_of_type(given: Any, param: str | None, wanted: Model) -> str | None:
    """Return why a value of the type `given` cannot be the field `param` of a model; None if it may be valid.

    If `param` is None, the value is validated as the whole model."""
    if wanted.cls is None or _takes_anything(wanted.cls):
        return None
    if param is not None:
        return _misfit_as_field(given, param, wanted)
    if is_model(given):
        return misfit_of_classes(given, wanted.cls)
    if clash(given, wanted.cls, class_rule=_surely_invalid):
        return f"{shown(given)} does not fit {wanted.name}"
    return None


def _misfit_as_field(given: Any, key: str, wanted: Model) -> str | None:
    """Return why a value of the type `given` cannot be the field `key` of a live model; None if it may be valid."""
    fields = wanted.cls.model_fields
    names_by_key = {info.alias or name: name for name, info in fields.items()}
    field_name = names_by_key.get(key)
    if field_name is None or _has_before_validator(wanted.cls, field_name):
        return None
    field_type = fields[field_name].annotation
    if is_model(given) and is_model(field_type):
        return misfit_of_classes(given, field_type)
    if clash(given, field_type, class_rule=_surely_invalid):
        return f"{key!r} gets a {shown(given)}, but {wanted.name}.{key} is {shown(field_type)}"
    return None


def is_model(kind: Any) -> bool:
    """Return whether this is a pydantic model class."""
    return isinstance(kind, type) and isinstance(getattr(kind, "model_fields", None), dict)


def _takes_anything(model: Any) -> bool:
    """Return whether a model may accept any input: a validator sees the raw input first, or it is a root model."""
    decorators = getattr(model, "__pydantic_decorators__", None)
    before = any(validator.info.mode != "after" for validator in getattr(decorators, "model_validators", {}).values())
    return before or bool(getattr(model, "__pydantic_root_model__", False))


def _has_before_validator(model: Any, field: str) -> bool:
    """Return whether a field has a validator that runs before its type is checked."""
    decorators = getattr(model, "__pydantic_decorators__", None)
    for validator in getattr(decorators, "field_validators", {}).values():
        if validator.info.mode != "after" and {field, "*"} & set(validator.info.fields):  # "*" is every field
            return True
    metadata = model.model_fields[field].metadata
    return any(type(part).__name__ in ("BeforeValidator", "WrapValidator", "PlainValidator") for part in metadata)


_PLAIN = (str, int, float, bool, bytes, list, tuple, set, type(None))
_SIMPLE = frozenset({"str", "int", "float", "bool", "bytes", "list", "tuple", "set"})
_CONVERSIONS = frozenset({("int", "float"), ("bool", "int"), ("bool", "float"), ("list", "tuple"), ("tuple", "list")})


def _may_convert(given: str, wanted: str) -> bool:
    """Return whether pydantic may accept one type for another, by their names. Only simple builtins are ruled out."""
    return given not in _SIMPLE or wanted not in _SIMPLE or given == wanted or (given, wanted) in _CONVERSIONS


def _surely_invalid(given: type, wanted: type) -> bool:
    """Return whether pydantic refuses every value of class `given` for a field of class `wanted`."""
    if is_model(given) or is_model(wanted):  # a model and a builtin such as `int` never convert to each other
        return given in _PLAIN or wanted in _PLAIN
    if type(None) in (given, wanted):  # neither do None and another builtin
        return given is not wanted and given in _PLAIN and wanted in _PLAIN
    return not _may_convert(given.__name__, wanted.__name__)
