"""Finds the source of a function or class among the stored definitions of a node.

A worker has neither the cells of a notebook nor, on another machine, the user's files, and a file may have been edited
since its code was sent. But the node that runs there was stored with the text of all that it reaches. So that is where
the code of the nodes that it proposes is read from.
"""

from __future__ import annotations

import ast
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from types import CodeType, FunctionType

from hexdag_lab.core.dag.code.identity.definition_source import (
    DefinitionSource,
    class_in,
    functions_named_like,
    shape_of,
)
from hexdag_lab.core.dag.code.references import codes_in

from .definitions import Definition


class _StoredTexts:
    def __init__(self, definitions: Iterable[Definition]) -> None:
        self._definitions = [part for part in definitions if part.kind in ("function", "class")]
        self._found: dict[CodeType | type, DefinitionSource | None] = {}  # a fan-out asks again for each of its nodes

    def source_of(self, value: FunctionType | type) -> DefinitionSource | None:
        key = value if isinstance(value, type) else value.__code__
        if key not in self._found:
            self._found[key] = self._class(key) if isinstance(key, type) else self._function(key)
        return self._found[key]

    def _class(self, cls: type) -> DefinitionSource | None:
        named = (part for part in self._definitions if part.place == (cls.__module__, cls.__qualname__))
        return _only([_marked(source, part) for part in named if (source := class_in(part.text, cls.__name__))])

    def _function(self, code: CodeType) -> DefinitionSource | None:
        """The stored source that compiles to `code`, or failing that to similar code; None unless there is just one."""
        alike: list[DefinitionSource] = []
        equal: list[DefinitionSource] = []
        for part in self._definitions:
            for source, compiled in functions_named_like(part.text, code):
                # The bytecode of a text alone may differ: it lacks its closure and the imports of its file.
                if _names(compiled) == _names(code) and (part.lacks or _constants(compiled) == _constants(code)):
                    alike.append(_marked(source, part))
                if shape_of(compiled) == shape_of(code):
                    equal.append(_marked(source, part))
        return _only(equal or alike)


def _marked(source: DefinitionSource, part: Definition) -> DefinitionSource:
    return source._replace(is_masked=bool(part.lacks))


def _only(sources: list[DefinitionSource]) -> DefinitionSource | None:
    """Return the source if all are written alike. Otherwise none: no text is better than a wrong one."""
    trees = {ast.dump(source.node) for source in sources if source.node is not None}
    return sources[0] if len(trees) == 1 else None


def _names(code: CodeType) -> set[str]:
    return {name for inner in codes_in(code) for name in (*inner.co_names, *inner.co_freevars, *inner.co_varnames)}


def _constants(code: CodeType) -> set[str]:
    constants = (constant for inner in codes_in(code) for constant in inner.co_consts)
    return {repr(constant) for constant in constants if not isinstance(constant, CodeType | frozenset)}


_current: ContextVar[_StoredTexts | None] = ContextVar("hexdag_lab_stored_texts", default=None)


@contextmanager
def reading_from(definitions: Iterable[Definition]) -> Iterator[None]:
    """Within this block, `stored_source` looks among these definitions."""
    token = _current.set(_StoredTexts(definitions))
    try:
        yield
    finally:
        _current.reset(token)


def stored_source(value: FunctionType | type) -> DefinitionSource | None:
    """Return the source of a function or class from the definitions of `reading_from`; None if they do not have it."""
    stored = _current.get()
    return None if stored is None else stored.source_of(value)
