"""Values that a definition took when it ran, and that its text would no longer give.

A digest follows the names in a definition to their present values. But `class Order(BaseModel): line: Line` keeps the
`Line` of the moment in which its cell ran. If only the cell of `Line` is edited, a node still computes with the old
class, and its result must not pass for that of the new one. So the old class counts too, until `Order` runs again.
A definition that is up to date adds nothing to a digest, and neither does a cell that has run again unchanged.
"""

from __future__ import annotations

import ast
import builtins
import dataclasses
from annotationlib import Format, call_annotate_function
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from enum import Enum
from types import FunctionType, SimpleNamespace
from typing import Any, TypeAliasType, get_type_hints

from hexdag_lab.core.dag.code.references import annotations_of, resolved
from hexdag_lab.core.dag.code.syntax import Function

from .class_values import UNKNOWN, WrittenAttribute, is_same_value, written_value
from .content_digest import ContentDigest, scope_of_class
from .definition_source import DefinitionSource, functions_in, source_of
from .reading import Plain, Reading, is_plain

type Pair = tuple[Any, Any]  #: a value that is held, and what its expression gives now
type Pairs = Iterator[Pair]

_FIELD_PARTS = ("default", "default_factory", "metadata", "examples")
#: Where a field gives none of these, pydantic may take them from a docstring or from a generator.
_FIELD_TEXTS = ("description", "title", "alias", "validation_alias", "serialization_alias")


def outdated_annotations(fn: FunctionType, reading: Reading) -> list[Any]:
    """Return the annotations of a function that differ from what their text means now."""
    return _differences(_annotations(fn), reading)


def outdated_parts(cls: type, source: DefinitionSource, reading: Reading) -> list[Any]:
    """Return the bases, fields, members and methods' defaults of a class that differ from what their text means now."""
    return _differences(_parts(cls, source), reading)


def fields_of(cls: type) -> Mapping[str, Any]:
    """Return the fields of a pydantic model or a dataclass, by name; none for any other class."""
    fields: Mapping[str, Any] = vars(cls).get("__pydantic_fields__") or vars(cls).get("__dataclass_fields__", {})
    return fields


def _differences(pairs: Iterable[Pair], reading: Reading) -> list[Any]:
    """Return (position, held value) for each pair that differs. Two fields may hold each other's earlier value."""
    return [(index, held) for index, (held, present) in enumerate(pairs) if not _is_same(held, present, reading)]


def _is_same(held: Any, present: Any, reading: Reading) -> bool:
    with suppress(Exception):  # an array compares item by item
        if is_same_value(held, present):
            return True
    return _content(held, reading) == _content(present, reading)


def _parts(cls: type, source: DefinitionSource) -> list[Pair]:
    scope = scope_of_class(cls)
    names = (*source.names, *(name for name, *_ in source.types))
    namespace = vars(builtins) | {name: resolved(scope[name]) for name in names if name in scope}
    namespace[cls.__name__] = scope.get(cls.__name__, cls)
    pairs = [*_bases(cls, source, namespace), *_defaults(cls, source, namespace), *_members(cls, source, namespace)]
    with suppress(Exception):  # the user's annotations are evaluated again, and may raise anything
        pairs += _model_fields(cls, source, namespace)
        pairs += _dataclass_fields(cls, source, namespace)
    return pairs


def _annotations(definition: FunctionType | type) -> Pairs:
    held = annotations_of(definition)
    return ((held[name], present) for name, present in _present_annotations(definition).items() if name in held)


def _present_annotations(definition: FunctionType | type) -> dict[str, Any]:
    """Evaluate annotations afresh, which Python itself does only once."""
    annotate = getattr(definition, "__annotate__", None)
    if annotate is not None:
        with suppress(TypeError):  # only a type checker can read `pd.Series[float]`
            return call_annotate_function(annotate, Format.FORWARDREF, owner=definition)
    return annotations_of(definition)


def _bases(cls: type, source: DefinitionSource, namespace: Mapping[str, Any]) -> Pairs:
    for base in cls.__bases__:
        if base.__name__ in source.names and base.__module__ == cls.__module__:
            yield base, namespace.get(base.__name__)


def _model_fields(cls: type, source: DefinitionSource, namespace: dict[str, Any]) -> Pairs:
    if not vars(cls).get("__pydantic_complete__"):  # no model, or one that has not looked up its names yet
        return
    fields = fields_of(cls)
    written = {name: kind for name, kind in _present_annotations(cls).items() if name in fields}
    holder = SimpleNamespace(__annotations__=written)
    annotations = get_type_hints(holder, namespace, dict(vars(cls)), include_extras=True)  # with names in quotes
    for name, annotation in annotations.items():
        yield from _model_field(fields[name], annotation, source.written[name], namespace)


def _model_field(field: Any, annotation: Any, attribute: WrittenAttribute, namespace: Mapping[str, Any]) -> Pairs:
    default = written_value(attribute, namespace)
    if default is UNKNOWN:
        present = field.from_annotation(annotation)
    else:
        present = field.from_annotated_attribute(annotation, default)
    yield field.annotation, present.annotation
    if default is not UNKNOWN or attribute.is_bare:
        yield from ((getattr(field, part), getattr(present, part)) for part in _FIELD_PARTS)
        given = (part for part in _FIELD_TEXTS if getattr(present, part))
        yield from ((getattr(field, part), getattr(present, part)) for part in given)
    elif is_plain(field.default):  # as in `= os.getenv("REGION")`: only the value tells what the call gave
        yield field.default, UNKNOWN


def _dataclass_fields(cls: type, source: DefinitionSource, namespace: Mapping[str, Any]) -> Pairs:
    """Yield their types and factories. Their defaults are attributes of the class, which `beyond` checks."""
    if "__dataclass_fields__" not in vars(cls):
        return
    yield from _annotations(cls)
    for name, field in vars(cls)["__dataclass_fields__"].items():
        written = written_value(source.written[name], namespace) if name in source.written else None
        if isinstance(written, dataclasses.Field):
            yield field.default_factory, written.default_factory


def _defaults(cls: type, source: DefinitionSource, namespace: Mapping[str, Any]) -> Pairs:
    """Yield the defaults of methods that are a global's name, as in `def price(self, rate=RATE)`."""
    methods = {method.__name__: method for method in functions_in(cls)}
    trees = {tree.name: tree for tree in getattr(source.node, "body", ()) if isinstance(tree, Function)}
    for name in sorted(methods.keys() & trees.keys()):
        written = [*trees[name].args.defaults, *filter(None, trees[name].args.kw_defaults)]
        held = [*(methods[name].__defaults__ or ()), *(methods[name].__kwdefaults__ or {}).values()]
        for expression, value in zip(written, held, strict=False):
            if isinstance(expression, ast.Name) and expression.id not in source.written:
                yield value, namespace.get(expression.id)


def _members(cls: type, source: DefinitionSource, namespace: Mapping[str, Any]) -> Pairs:
    """Yield the values of an enum's members, unless the enum has converted them, as it does `auto()`."""
    members = cls.__members__ if issubclass(cls, Enum) and "__new__" not in source.written else {}
    for name, attribute in source.written.items():
        if name in members:
            held = members[name].value
            present = written_value(attribute, namespace)
            if type(held) is type(present):
                yield held, present


def _content(value: Any, reading: Reading) -> set[bytes]:
    """Return a digest of a value, and one of each own class or alias that it holds.

    It is a set, because a type that names itself holds its earlier, equal version once its cell has run again."""
    digests = set()
    values = [value]
    for each in values:  # grows during the loop
        walk = _HeldDigest(each, reading)
        digests.add(walk.digest())
        values += [kind for kind in walk.types if not any(kind is known for known in values)]
    return digests


class _HeldDigest(ContentDigest):
    """Hashes what a value holds, without following names to their present values.

    Own classes and aliases count by name only, and are collected in `types`."""

    def __init__(self, root: Any, reading: Reading) -> None:
        super().__init__(root, reading)
        self.types: list[Any] = []

    def digest(self) -> bytes:
        references = self.refer_parts_of_root()
        return self.reading.digest([*references, *self.described()])

    def refer_parts_of_root(self) -> list[bytes]:
        if isinstance(self.root, TypeAliasType):
            return self.describe(self.root)
        source = self.source_of_own(self.root)
        if source is None:
            return [self.refer(self.root)]
        held = [self.refer(value) for value, _ in _parts(self.root, source)]
        attributes = dict(self.attributes_set_later(self.root, source))
        return [source.tree, *held, *self.refer_all(attributes)]

    def refer(self, value: Any) -> bytes:
        is_own_alias = isinstance(value, TypeAliasType) and self.is_own(value)
        if not is_own_alias and self.source_of_own(value) is None:
            return super().refer(value)
        self.types.append(value)
        return f"type {value.__name__}".encode()

    def by_value(self, plain: Plain) -> bytes:
        return plain.ordered

    def source_of_own(self, value: Any) -> DefinitionSource | None:
        return source_of(value) if isinstance(value, type) and self.is_own(value) else None
