"""Checks the values of a node's parameters against their annotations, so that "5" for an `int` becomes 5.

Annotations in proposed text are read, never run. One that cannot be understood accepts every value.
"""

from __future__ import annotations

import ast
import reprlib
import typing
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Literal

from ..core.base.errors import SchemaError
from ..core.dag.code.annotations import shown
from ..core.dag.source.pieces import Function

_JSON = (str, int, float, bool, type(None), list, dict)
_FORMS = ("Any", "Optional", "Union", "List", "Dict", "Tuple", "Set", "Sequence", "Mapping")
_TYPES: Mapping[str, Any] = {
    **{kind.__name__: kind for kind in (int, float, str, bool, list, dict, tuple, set, frozenset, Path)},
    **{name: getattr(typing, name) for name in _FORMS},
}


def checked_values(
    node: str, values: Mapping[str, Any], function: Function | None, hints: Callable[[], Mapping[str, Any]] = dict
) -> dict[str, Any]:
    """Return parameter values, converted to their annotated types.

    Args:
        node: The node's name.
        values: The values by parameter. Those that JSON cannot have stay as they are.
        function: The syntax of the node's function, if it is known.
        hints: Returns the annotations of the loaded function. It is only called for those that the syntax leaves open.

    Raises:
        SchemaError: If a value does not fit.
    """
    written = {} if function is None else {arg.arg: (arg, default) for arg, default in _arguments(function)}
    found = dict(values)
    for name, value in values.items():
        arg, default = written.get(name, (None, None))
        usual = default.value if isinstance(default, ast.Constant) else ...
        if type(value) not in _JSON or (value is None and usual is None):
            continue
        if arg is not None and arg.annotation is None:
            if isinstance(value, str) and isinstance(usual, int | float):
                with suppress(SchemaError):  # a default is only a hint: max_features=1.0 also takes "sqrt"
                    found[name] = _converted(node, name, value, bool if isinstance(usual, bool) else int | float)
            continue
        try:
            kind = _type_of(arg.annotation if arg else None)
        except (LookupError, TypeError, ValueError, SyntaxError):
            kind = hints().get(name, Any)
        found[name] = _converted(node, name, value, kind)
    return found


def _arguments(function: Function) -> Iterator[tuple[ast.arg, ast.expr | None]]:
    args = function.args
    plain = [*args.posonlyargs, *args.args]
    yield from zip(plain, [*[None] * (len(plain) - len(args.defaults)), *args.defaults], strict=True)
    yield from zip(args.kwonlyargs, args.kw_defaults, strict=True)


def _type_of(syntax: ast.expr | None) -> Any:
    """Return the type that an annotation of built-in types means. Raises `LookupError` for others."""
    match syntax:
        case ast.Constant(value=str(text)):
            return _type_of(ast.parse(text, mode="eval").body)
        case ast.Constant(value=value):
            return value
        case ast.Name(id=name) | ast.Attribute(value=ast.Name(id="typing" | "t" | "pathlib"), attr=name):
            return _TYPES[name]
        case ast.Tuple(elts=items):
            return tuple(map(_type_of, items))
        case ast.BinOp(left=left, op=ast.BitOr(), right=right):
            return _type_of(left) | _type_of(right)
        case ast.Subscript(value=ast.Name(id="Literal") | ast.Attribute(attr="Literal"), slice=choices):
            return Literal[ast.literal_eval(choices)]
        case ast.Subscript(value=outer, slice=inner):
            return _type_of(outer)[_type_of(inner)]
    raise LookupError(syntax)


def _converted(node: str, name: str, value: Any, kind: Any) -> Any:
    from pydantic import PydanticUserError, TypeAdapter, ValidationError  # slow to load

    try:
        made = TypeAdapter(kind).validate_python(value)
    except PydanticUserError:  # pydantic cannot check this type
        return value
    except ValidationError as error:
        problem = error.errors()[0]["msg"]
    else:
        if not isinstance(value, bool) or isinstance(made, bool):
            return value if isinstance(made, Iterator) else made
        problem = "A bool is not a number"
    text = f"{node}: the parameter {name} takes {shown(kind)}, not {reprlib.repr(value)} ({problem})"
    raise SchemaError(f"{text}; pass a value of that type, or change the annotation in its code")
