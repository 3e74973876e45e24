"""Class attributes that the source of the class does not determine: set from outside, or the result of a call.

The digest of a class covers its syntax tree and what that refers to. To find the attributes that are not covered, each
one is computed again from its expression: constants, names, operators, and calls without side effects. If the value is
equal, it adds nothing to the digest. So a class that nobody has changed keeps its digest. Any other value is hashed.
"""

from __future__ import annotations

import ast
import builtins
from collections.abc import Iterator, Mapping
from dataclasses import Field
from enum import Enum
from types import BuiltinMethodType, CodeType, FunctionType, MappingProxyType
from typing import Any, NamedTuple

from ....base.canon import canonical, order_of
from ....base.errors import SchemaError
from ..syntax import Function, attribute_chain, string_of

_EFFECTLESS = frozenset({
    *(f"builtins.{name}" for name in (
        "abs", "bool", "bytes", "bytes.fromhex", "chr", "complex", "dict", "dict.fromkeys", "divmod", "enumerate",
        "float", "frozenset", "int", "len", "list", "map", "max", "min", "object", "ord", "pow", "range", "reversed",
        "round", "set", "slice", "sorted", "str", "str.maketrans", "sum", "tuple", "zip",
    )),
    "collections.Counter", "collections.OrderedDict", "collections.defaultdict", "collections.deque",
    "dataclasses.field", "datetime.date", "datetime.datetime", "datetime.time", "datetime.timedelta",
    "decimal.Decimal", "enum.auto", "fractions.Fraction", "logging.getLogger", "pathlib.Path", "pathlib.PurePath",
    "pathlib.PurePosixPath", "re.compile", "types.MappingProxyType", "typing.TypeVar",
})  # fmt: skip


class WrittenAttribute(NamedTuple):
    """How the body of a class defines one attribute.

    code       its expression, if it can be computed again;  calls  the functions that this calls
    bound      it is a function or a class, whose source is part of the digest
    decorated  a decorator may have replaced it by anything
    inner      for a nested class: the attributes of its body
    """

    code: CodeType | None = None
    calls: tuple[tuple[str, ...], ...] = ()
    bound: bool = False
    decorated: bool = False
    inner: Mapping[str, WrittenAttribute] = MappingProxyType({})


def written_in(body: list[ast.stmt], cls: str = "") -> dict[str, WrittenAttribute]:
    """Return the attributes that the body of a module, or of the class `cls`, defines, by name."""
    attributes = (pair for statement in body for pair in _written(statement))
    return {mangled(cls, name) if cls else name: attribute for name, attribute in attributes}


def _written(statement: ast.stmt) -> Iterator[tuple[str, WrittenAttribute]]:
    match statement:
        case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.ClassDef():
            inner = written_in(statement.body, statement.name) if isinstance(statement, ast.ClassDef) else {}
            yield statement.name, WrittenAttribute(bound=True, decorated=bool(statement.decorator_list), inner=inner)
        case ast.Assign(targets=targets, value=value) if all(isinstance(target, ast.Name) for target in targets):
            yield from ((target.id, expression(value)) for target in targets if isinstance(target, ast.Name))
        case ast.Assign(targets=[ast.Tuple(elts=targets)], value=ast.Tuple(elts=parts)) if len(targets) == len(parts):
            for target, given in zip(targets, parts, strict=True):
                yield from _written(ast.Assign([target], given))
        case ast.AnnAssign(target=ast.Name(id=name), value=ast.expr() as value):
            yield name, expression(value)
        case _:  # a loop, a condition, an unpacking: its names are hashed by value
            for part in ast.walk(statement):
                if isinstance(part, Function | ast.ClassDef):
                    yield part.name, WrittenAttribute(bound=True, decorated=True)
                elif isinstance(part, ast.Name) and isinstance(part.ctx, ast.Store):
                    yield part.id, WrittenAttribute()


def expression(value: ast.expr) -> WrittenAttribute:
    """Return an attribute that is defined by an expression."""
    calls = []
    for part in ast.walk(value):
        if isinstance(part, ast.Lambda):
            return WrittenAttribute(bound=True) if part is value else WrittenAttribute()
        if isinstance(part, ast.Await | ast.Yield | ast.YieldFrom | ast.NamedExpr):
            return WrittenAttribute()
        if isinstance(part, ast.Call):
            calls.append(_called(part.func))
    code = compile(ast.Expression(value), "<class>", "eval", dont_inherit=True)
    return WrittenAttribute(code, tuple(calls))


def _called(function: ast.expr) -> tuple[str, ...]:
    """Return the dotted path of a called function; ("str",) for a method of a literal, as in "a b".split()."""
    if isinstance(function, ast.Attribute) and string_of(function.value) is not None:
        return ("str",)
    return attribute_chain(function) or ("",)


def beyond(cls: type, written: Mapping[str, WrittenAttribute], scope: Mapping[str, Any]) -> Iterator[tuple[str, Any]]:
    """Yield the attributes of a class whose values do not follow from its source."""
    members = {name: member for name, member in vars(cls).items() if name != "model_config"}  # pydantic adds to it
    names = {**vars(builtins), **scope}
    for name, attribute in written.items():
        if name not in members:
            continue
        member = members[name]
        if attribute.bound:
            as_written = attribute.decorated or _is_at_home(cls, name, member)
        else:
            as_written = _is_descriptor(member) or _is_inside(cls, member) or follows(attribute, member, names)
        if not as_written:
            yield name, member._value_ if isinstance(member, Enum) else member
        elif isinstance(member, type) and attribute.inner:
            yield from ((f"{name}.{key}", value) for key, value in beyond(member, attribute.inner, scope))
        names[name] = member  # later expressions in the body can use it
    for name in members.keys() - written.keys():
        if not name.startswith("_") and not _is_descriptor(members[name]):
            yield name, members[name]


def _is_descriptor(member: Any) -> bool:
    """Return whether a member is a descriptor that a framework made, such as a slot or a table column."""
    return hasattr(type(member), "__get__") and not isinstance(member, FunctionType | staticmethod | classmethod)


def _is_inside(cls: type, member: Any) -> bool:
    """Return whether a function is written inside a class, so that its source is already in the digest."""
    return isinstance(member, FunctionType) and member.__code__.co_qualname.startswith(f"{cls.__qualname__}.")


def _is_at_home(cls: type, name: str, member: Any) -> bool:
    """Return whether a function or class is the one that the source defines under this name."""
    if isinstance(member, FunctionType):
        home, _, last = member.__code__.co_qualname.rpartition(".")
        replaced_by_enum = name == "__new__" and issubclass(cls, Enum)
        same_name = last in (name, "<lambda>") or name == mangled(cls.__name__, last)
        return replaced_by_enum or (home == cls.__qualname__ and same_name)
    if isinstance(member, type):
        return member.__qualname__ == f"{cls.__qualname__}.{name}"
    return isinstance(member, staticmethod | classmethod)  # __new__, __init_subclass__, __class_getitem__


def mangled(cls: str, name: str) -> str:
    """Return the mangled name of an attribute: `__name` becomes `_Class__name`."""
    private = name.startswith("__") and not name.endswith("__")
    return f"_{cls.lstrip('_')}{name}" if private else name


def follows(attribute: WrittenAttribute, member: Any, names: Mapping[str, Any]) -> bool:
    """Return whether an attribute still has the value of its expression."""
    if attribute.code is None or not all(_has_no_effect(path, names) for path in attribute.calls):
        return False
    if isinstance(member, Enum):  # cannot be changed after the class was made
        return True
    try:
        expected = eval(attribute.code, dict(names))
        return _alike(member, expected.default if isinstance(expected, Field) else expected)
    except Exception:  # a name has been deleted since the class was made, or an array compares item by item
        return False


def _alike(first: Any, second: Any) -> bool:
    if first is second or type(first) is not type(second):
        return first is second
    try:
        return canonical(first) == canonical(second) and order_of(first) == order_of(second)
    except SchemaError:  # not plain data
        return bool(first == second) and repr(first) == repr(second)


def _has_no_effect(path: tuple[str, ...], names: Mapping[str, Any]) -> bool:
    value = names.get(path[0])
    for part in path[1:]:
        value = getattr(value, part, None)
    if isinstance(value, BuiltinMethodType) and type(value.__self__) in (str, bytes, frozenset):
        return True
    package = (getattr(value, "__module__", None) or "builtins").partition(".")[0]
    return f"{package}.{getattr(value, '__qualname__', '')}" in _EFFECTLESS
