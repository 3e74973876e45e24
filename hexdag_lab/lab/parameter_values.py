"""Checks the values of a node's parameters against their annotations, so that "5" for an `int` becomes 5.

Annotations in proposed text are read, never run. One that cannot be understood accepts every value.
"""

from __future__ import annotations

import ast
import re
import reprlib
import typing
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import fields, is_dataclass
from enum import Enum, EnumType
from functools import cache
from pathlib import Path
from typing import Any, Literal

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.dag.code.signature.annotations import shown
from hexdag_lab.core.dag.code.signature.params import is_value
from hexdag_lab.core.dag.code.syntax import Function, body_of, written_defaults

_JSON = (str, int, float, bool, type(None), list, dict)
_FORMS = ("Any", "Optional", "Union", "List", "Dict", "Tuple", "Set", "Sequence", "Mapping")
_TYPES: Mapping[str, Any] = {
    **{kind.__name__: kind for kind in (int, float, str, bool, list, dict, tuple, set, frozenset, Path)},
    **{name: getattr(typing, name) for name in _FORMS},
}
_OF_VALUES = re.compile(r"Enum\b|Flag\b|\b(NamedTuple|BaseModel|dataclass)\b")

ClassNames = Callable[[], Mapping[str, type | None]]
"""Returns the owner's classes by their names in a text; None for one that is not loaded."""


class _NotLoaded(Exception):
    """An annotation names a class that only exists as text, which is not run here."""


def checked_values(
    node: str,
    values: Mapping[str, Any],
    function: Function | None,
    hints: Callable[[], Mapping[str, Any]] = dict,
    names: ClassNames = dict,
) -> dict[str, Any]:
    """Return parameter values, converted to their annotated types.

    Args:
        node: The node's name.
        values: The values by parameter. Those that JSON cannot have stay as they are.
        function: The syntax of the node's function, if it is known.
        hints: Returns the annotations of the loaded function. It is only called for those that the syntax leaves open.
        names: The same for the classes that annotations and defaults can name.

    Raises:
        SchemaError: If a value does not fit.
    """
    args = ast.arguments([], [], None, [], [], None, []) if function is None else function.args
    written = {arg.arg: arg for arg in (*args.posonlyargs, *args.args, *args.kwonlyargs)}
    defaults = written_defaults(args)
    found, names = dict(values), cache(names)
    for name, value in values.items():
        arg, default = written.get(name), defaults.get(name)
        usual = default.value if isinstance(default, ast.Constant) else ...
        if type(value) not in _JSON or (value is None and usual is None):
            continue
        if arg is not None and arg.annotation is None:
            if isinstance(value, str) and isinstance(usual, int | float):
                with suppress(SchemaError):  # a default is only a hint: max_features=1.0 also takes "sqrt"
                    found[name] = _converted(node, name, value, bool if isinstance(usual, bool) else int | float)
            elif value is not None and (kind := _class_of(default, names)) is not None:
                found[name] = _converted(node, name, _member(kind, value), kind, names)
            continue
        try:
            kind = _type_of(arg.annotation if arg else None, names)
        except _NotLoaded as error:
            if value is None:
                continue
            raise _not_made(node, name, value, str(error)) from None
        except LookupError, TypeError, ValueError, SyntaxError:
            kind = hints().get(name, Any)
        found[name] = _converted(node, name, _member(kind, value), kind, names)
    return found


def value_classes(text: str) -> list[str]:
    """Return the enums, dataclasses, named tuples and models that a text defines, going by their first lines."""
    classes = [part for part in body_of(text) if isinstance(part, ast.ClassDef)]
    heads = {part.name: " ".join(map(ast.unparse, [*part.bases, *part.decorator_list])) for part in classes}
    return [name for name, head in heads.items() if _OF_VALUES.search(head)]


def _class_of(default: ast.expr | None, names: ClassNames) -> type | None:
    """Return the class of a default such as `Config()` or `Mode.FAST`, if its objects can be parameters."""
    match default:
        case ast.Call(func=ast.Name(id=name)) if (cls := names().get(name)) and is_value(cls):
            return cls
        case ast.Attribute(value=ast.Name(id=name)) if (cls := names().get(name)) and issubclass(cls, Enum):
            return cls
    return None


def _member(kind: Any, value: Any) -> Any:
    """Return the enum member that `value` names, since tables show members by name; otherwise `value` itself."""
    members: Mapping[str, Enum] = kind.__members__ if isinstance(kind, EnumType) and isinstance(value, str) else {}
    return members[value] if members and value in members and all(m.value != value for m in members.values()) else value


def _not_made(node: str, name: str, value: Any, kind: str) -> SchemaError:
    text = f"{node}: the parameter {name} takes {kind}, which cannot be made of {reprlib.repr(value)} here"
    return SchemaError(f"{text}; pass such an object from Python, or write it as the default in the code")


def _type_of(syntax: ast.expr | None, names: ClassNames) -> Any:
    """Return the type that an annotation of built-in types and `names` means. Raises `LookupError` for others."""
    match syntax:
        case ast.Constant(value=str(text)):
            return _type_of(ast.parse(text, mode="eval").body, names)
        case ast.Constant(value=value):
            return value
        case ast.Name(id=name) if name not in _TYPES:
            if (cls := names()[name]) is None:
                raise _NotLoaded(name)
            return cls
        case ast.Name(id=name) | ast.Attribute(value=ast.Name(id="typing" | "t" | "pathlib"), attr=name):
            return _TYPES[name]
        case ast.Tuple(elts=items):
            return tuple(_type_of(item, names) for item in items)
        case ast.BinOp(left=left, op=ast.BitOr(), right=right):
            return _type_of(left, names) | _type_of(right, names)
        case ast.Subscript(value=ast.Name(id="Literal") | ast.Attribute(attr="Literal"), slice=choices):
            return Literal[ast.literal_eval(choices)]
        case ast.Subscript(value=outer, slice=inner):
            return _type_of(outer, names)[_type_of(inner, names)]
    raise LookupError(syntax)


def _converted(node: str, name: str, value: Any, kind: Any, names: ClassNames = dict) -> Any:
    from pydantic import PydanticUserError, TypeAdapter, ValidationError  # slow to load

    try:
        adapter = TypeAdapter(kind)
        if not adapter.pydantic_complete:  # the annotations of its fields are text
            known = {**vars(typing), **_TYPES, **{key: cls for key, cls in names().items() if cls}}
            adapter.rebuild(raise_errors=False, _types_namespace=known)
        made = adapter.validate_python(value)
    except PydanticUserError, TypeError:  # pydantic cannot check this type
        own = [cls for cls in names().values() if cls and is_value(cls)]
        if value is not None and any(is_dataclass(part) or part in own for part in (kind, *typing.get_args(kind))):
            raise _not_made(node, name, value, shown(kind)) from None
        return value
    except ValidationError as error:
        problem = error.errors()[0]["msg"]
    else:
        if is_dataclass(made) and isinstance(value, dict) and (more := value.keys() - {f.name for f in fields(made)}):
            problem = f"It has no field {min(more)}"
        elif isinstance(value, bool) and not isinstance(made, bool):
            problem = "A bool is not a number"
        else:
            return value if isinstance(made, Iterator) else made
    text = f"{node}: the parameter {name} takes {shown(kind)}, not {reprlib.repr(value)} ({problem})"
    raise SchemaError(f"{text}; pass a value of that type, or change the annotation in its code")
