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

from hexdag_lab.core.base.canon import canonical, order_of
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.dag.code.own_code import package_of
from hexdag_lab.core.dag.code.syntax import Function, attribute_chain, name_nodes, string_of

_EFFECTLESS = frozenset({
    *(f"builtins.{name}" for name in (
        "abs", "bool", "bytes", "bytes.fromhex", "chr", "complex", "dict", "dict.fromkeys", "divmod", "enumerate",
        "float", "frozenset", "int", "len", "list", "map", "max", "min", "object", "ord", "pow", "range", "reversed",
        "round", "set", "slice", "sorted", "str", "str.maketrans", "sum", "tuple", "zip",
    )),
    "collections.Counter", "collections.OrderedDict", "collections.defaultdict", "collections.deque",
    "dataclasses.field", "datetime.date", "datetime.datetime", "datetime.time", "datetime.timedelta",
    "decimal.Decimal", "enum.auto", "fractions.Fraction", "logging.getLogger", "pathlib.Path", "pathlib.PurePath",
    "pathlib.PurePosixPath", "pydantic.Field", "re.compile", "types.MappingProxyType", "typing.TypeVar",
})  # fmt: skip
UNKNOWN = sentinel("UNKNOWN")  #: the value of an expression that cannot be evaluated again


class WrittenAttribute(NamedTuple):
    """How the body of a class defines one attribute.

    code       its expression, if it can be computed again;  calls  the functions that this calls
    is_definition  it is a function or a class, whose source is part of the digest
    decorated  a decorator may have replaced it by anything
    is_bare    it has an annotation, but no value
    inner      for a nested class: the attributes of its body
    """

    code: CodeType | None = None
    calls: tuple[tuple[str, ...], ...] = ()
    is_definition: bool = False
    decorated: bool = False
    is_bare: bool = False
    inner: Mapping[str, WrittenAttribute] = MappingProxyType({})


_NOT_COMPUTABLE = WrittenAttribute()  #: the source does not tell its value, so the value itself is hashed


def written_in(body: list[ast.stmt], class_name: str = "") -> dict[str, WrittenAttribute]:
    """Return the attributes that the body of a class defines, by name. Without `class_name`, it is a module's body."""
    return {
        mangled(class_name, name) if class_name else name: attribute
        for statement in body
        for name, attribute in _defined_by(statement)
    }


def _defined_by(statement: ast.stmt) -> Iterator[tuple[str, WrittenAttribute]]:
    """Yield each name that a statement defines, with a record of how it does so."""
    match statement:
        case ast.FunctionDef(name=name) | ast.AsyncFunctionDef(name=name):
            yield name, WrittenAttribute(is_definition=True, decorated=bool(statement.decorator_list))
        case ast.ClassDef(name=name):
            inner = written_in(statement.body, class_name=name)
            yield name, WrittenAttribute(is_definition=True, decorated=bool(statement.decorator_list), inner=inner)
        case ast.Assign(targets=targets, value=value) if all(isinstance(target, ast.Name) for target in targets):
            for variable in name_nodes(*targets):  # a = 1, or a = b = 1
                yield variable.id, attribute_from(value)
        case ast.Assign(targets=[ast.Tuple(elts=targets)], value=ast.Tuple(elts=values)) if len(targets) == len(values):
            for target, value in zip(targets, values, strict=True):  # `a, b = 1, 2` counts as `a = 1; b = 2`
                yield from _defined_by(ast.Assign([target], value))
        case ast.AnnAssign(target=ast.Name(id=name), value=ast.expr() as value):  # a: int = 1
            yield name, attribute_from(value)
        case ast.AnnAssign(target=ast.Name(id=name)):  # a: int
            yield name, WrittenAttribute(is_bare=True)
        case _:
            yield from _defined_somewhere_in(statement)


def _defined_somewhere_in(statement: ast.stmt) -> Iterator[tuple[str, WrittenAttribute]]:
    """Yield the names that a loop, a condition or an unpacking may set. The source does not tell their final values."""
    for node in ast.walk(statement):
        if isinstance(node, Function | ast.ClassDef):  # as with a decorator, the name may end up as something else
            yield node.name, WrittenAttribute(is_definition=True, decorated=True)
        elif isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
            yield node.id, _NOT_COMPUTABLE


def attribute_from(expression: ast.expr) -> WrittenAttribute:
    """Return how `name = expression` defines an attribute: the compiled expression, and the functions that it calls.

    A lambda counts as a definition, like a `def`. An expression that cannot be evaluated again is `_NOT_COMPUTABLE`."""
    if isinstance(expression, ast.Lambda):
        return WrittenAttribute(is_definition=True)
    nodes = list(ast.walk(expression))
    if any(isinstance(node, ast.Lambda | ast.Await | ast.Yield | ast.YieldFrom | ast.NamedExpr) for node in nodes):
        return _NOT_COMPUTABLE
    calls = tuple(_path_of_called(node.func) for node in nodes if isinstance(node, ast.Call))
    code = compile(ast.Expression(expression), "<class>", "eval", dont_inherit=True)
    return WrittenAttribute(code=code, calls=calls)


def _path_of_called(function: ast.expr) -> tuple[str, ...]:
    """Return the names that lead to a called function: ("re", "compile") for `re.compile(…)`."""
    if isinstance(function, ast.Attribute) and string_of(function.value) is not None:
        return ("str",)  # a method of a string literal, as in "a b".split(), is as harmless as `str`
    return attribute_chain(function) or ("<unnamed>",)  # as in `make()()`; no such function is known to be harmless


def beyond(cls: type, written: Mapping[str, WrittenAttribute], scope: Mapping[str, Any]) -> Iterator[tuple[str, Any]]:
    """Yield (name, value) for the attributes of a class whose values do not follow from its source.

    After `class A: x = 1; y = 2` and then `A.x = 5; A.z = 6`, these are ("x", 5) and ("z", 6).
    `written` says how the body of the class defines each attribute. `scope` has the globals that the body can use."""
    members = dict(vars(cls))
    members.pop("model_config", None)  # pydantic adds to it, so it would always differ from the source
    namespace = {**vars(builtins), **scope}
    for name, attribute in written.items():
        if name not in members:
            continue
        member = members[name]
        if not _follows_from_source(cls, name, member, attribute, namespace):
            yield name, (member._value_ if isinstance(member, Enum) else member)
        elif isinstance(member, type) and attribute.inner:  # a nested class is checked in the same way
            for inner_name, value in beyond(member, attribute.inner, scope):
                yield f"{name}.{inner_name}", value
        namespace[name] = member  # later expressions in the body can use it
    added_from_outside = members.keys() - written.keys()
    for name in added_from_outside:
        if not name.startswith("_") and not _is_descriptor(members[name]):  # Python and frameworks add those
            yield name, members[name]


def _follows_from_source(
    cls: type, name: str, member: Any, attribute: WrittenAttribute, namespace: Mapping[str, Any]
) -> bool:
    """Return whether `member`, the present value of `cls.name`, is what the class's body defines as `attribute`."""
    if attribute.is_definition:  # a decorator may return anything, so its result cannot be checked
        return attribute.decorated or _is_original_definition(cls, name, member)
    if _is_descriptor(member):  # a framework has replaced the written value
        return True
    if is_inside(cls, member):  # a second name for a method, as in `__radd__ = __add__`
        return True
    return has_written_value(attribute, member, namespace)


def _is_descriptor(member: Any) -> bool:
    """Return whether a member is a descriptor that a framework made, such as a slot or a table column."""
    return hasattr(type(member), "__get__") and not isinstance(member, FunctionType | staticmethod | classmethod)


def is_inside(cls: type, member: Any) -> bool:
    """Return whether a function is written inside a class, so that its source is already in the digest."""
    return isinstance(member, FunctionType) and member.__code__.co_qualname.startswith(f"{cls.__qualname__}.")


def _is_original_definition(cls: type, name: str, member: Any) -> bool:
    """Return whether the member `name` of a class is still the function or class that the class's body defines."""
    if isinstance(member, FunctionType):
        if name == "__new__" and issubclass(cls, Enum):  # `Enum` always replaces it
            return True
        defined_in, _, defined_as = member.__code__.co_qualname.rpartition(".")  # "Model" and "fit" for "Model.fit"
        has_same_name = defined_as in (name, "<lambda>") or mangled(cls.__name__, defined_as) == name
        return defined_in == cls.__qualname__ and has_same_name
    if isinstance(member, type):
        return member.__qualname__ == f"{cls.__qualname__}.{name}"
    # Python itself wraps `__new__`, `__init_subclass__` and `__class_getitem__` in these.
    return isinstance(member, staticmethod | classmethod)


def mangled(cls: str, name: str) -> str:
    """Return the mangled name of an attribute: `__name` becomes `_Class__name`."""
    return f"_{cls.lstrip('_')}{name}" if name.startswith("__") and not name.endswith("__") else name


def has_written_value(attribute: WrittenAttribute, value: Any, namespace: Mapping[str, Any]) -> bool:
    """Return whether an attribute's expression, evaluated again in `namespace`, gives its present `value`.

    Return False if the expression cannot be evaluated, or might have side effects."""
    if isinstance(value, Enum):  # cannot be changed after the class was made
        return _is_computable(attribute, namespace)
    expected = written_value(attribute, namespace)
    try:
        # `dataclass` replaces `field(…)` by its default.
        return is_same_value(value, expected.default if isinstance(expected, Field) else expected)
    except Exception:  # an array compares item by item
        return False


def _is_computable(attribute: WrittenAttribute, namespace: Mapping[str, Any]) -> bool:
    return attribute.code is not None and all(_has_no_effect(path, namespace) for path in attribute.calls)


def written_value(attribute: WrittenAttribute, namespace: Mapping[str, Any]) -> Any:
    """Evaluate an attribute's expression again. Return `UNKNOWN` if that fails, or might have side effects."""
    if attribute.code is None or not _is_computable(attribute, namespace):
        return UNKNOWN
    try:
        return eval(attribute.code, dict(namespace))
    except Exception:  # a name has been deleted since the class was made
        return UNKNOWN


def is_same_value(first: Any, second: Any) -> bool:
    """Return whether two values are equal in type, in content and in the order of their dicts."""
    if first is second:
        return True
    if type(first) is not type(second):
        return False
    try:
        return canonical(first) == canonical(second) and order_of(first) == order_of(second)
    except SchemaError:  # not plain data
        return bool(first == second) and repr(first) == repr(second)


def _has_no_effect(path: tuple[str, ...], namespace: Mapping[str, Any]) -> bool:
    """Return whether the function at a path such as ("re", "compile") is known to have no side effects."""
    function = namespace.get(path[0])
    for attribute in path[1:]:
        function = getattr(function, attribute, None)
    if isinstance(function, BuiltinMethodType) and type(function.__self__) in (str, bytes, frozenset):
        return True  # a method of an immutable value
    module = getattr(function, "__module__", None) or "builtins"
    return f"{package_of(module)}.{getattr(function, '__qualname__', '')}" in _EFFECTLESS
