"""Runs source text as a node: exactly the text that was voted on.

The text is a parameter of the node, so the approval covers it. Its SHA-256 is another parameter, and is checked before
the text is compiled.

`python_source` is an operation for catalogs, and defines `run`. `SourceText` is a function like any other that was
written as text; it can also take the place of one.
"""

from __future__ import annotations

import builtins
import inspect
import linecache
import sys
from collections.abc import Callable, Iterable, Iterator
from contextvars import ContextVar
from hashlib import sha256
from inspect import Parameter, Signature
from types import ModuleType, SimpleNamespace
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.safe_text import python_lines
from hexdag_lab.core.dag.code.proposed_text.parsing import ENTRY, TextParam
from hexdag_lab.core.dag.code.source.definitions import Definition
from hexdag_lab.core.dag.node import TEXT_PARAMS
from hexdag_lab.pickling.pickler import Classes, mark_as_copy
from hexdag_lab.pickling.ship import LoadedCode, load

from .unnamed_code import compile_without_files


def python_source(source: str, digest: str, **inputs: Any) -> Any:
    """Run Python source that defines `run(...)`, whose parameters are the names of the upstream nodes."""
    found = sha256(source.encode()).hexdigest()
    if found != digest:
        raise SchemaError(f"this source has the SHA-256 {found[:12]}…, but the vote was on {digest[:12]}…")
    space: dict[str, Any] = {"__name__": _TEXT.__name__}
    _run(source, f"<python_source {digest[:12]}>", space)
    return space[ENTRY](**inputs)


class DefinedText(NamedTuple):
    """The function that a text defines, and the classes that it sees, which its inputs must have, too."""

    fn: Callable[..., Any]
    classes: Classes


class SourceText:
    """The code of a node that is a function written as text.

    entry       the name of the function in the text;  parameters  its parameters
    replaced    the packed code of the function in whose place it came, whose names it can use; empty if there is none
    scope       a function whose global names come before those: helpers that the owner has edited since
    prelude     the definitions of the owner's other names that the text uses;  module  the one that it belongs to
    """

    def __init__(
        self,
        entry: str,
        parameters: Iterable[tuple[Any, ...]],
        replaced: bytes = b"",
        scope: Callable[[], Any] | None = None,
        prelude: Iterable[tuple[Any, ...]] = (),
        module: str = "",
    ) -> None:
        self.entry, self.replaced, self.scope = entry, replaced, scope
        self.prelude, self.module = tuple(Definition(*part) for part in prelude), module
        self.parameters = [TextParam(*param) for param in parameters]
        self.__name__ = self.__qualname__ = entry
        own = [Parameter(name, Parameter.KEYWORD_ONLY) for name in sorted(TEXT_PARAMS)]
        found = [
            Parameter(p.name, _KINDS[p.kind], default=p.default if p.has_default else _EMPTY) for p in self.parameters
        ]
        self.__signature__ = Signature(sorted((*found, *own), key=lambda p: p.kind))

    def __reduce__(self) -> Any:
        more: tuple[Any, ...] = () if self.scope is None else (self.scope,)  # so released digests stay the same
        if self.prelude or self.module:
            more = (self.scope, [tuple(part) for part in self.prelude], self.module)
        return SourceText, (self.entry, [tuple(p) for p in self.parameters], self.replaced, *more)

    def defined(self, source: str, digest: str, brought: Classes) -> DefinedText:
        """Run a text. Raises `SchemaError` if it is not the text that was voted on.

        `brought`: the classes that were loaded with this object."""
        found = sha256(source.encode()).hexdigest()
        if found != digest:
            raise SchemaError(f"this source has the SHA-256 {found[:12]}…, but the vote was on {digest[:12]}…")
        replaced = self._replaced()
        space = {**self._names(replaced), "__name__": _TEXT.__name__}
        stored = {**(replaced.brought if replaced else {}), **(brought if self.scope else {})}
        spaces = _define(self.prelude, self.module, space, stored)
        _run(source, f"<{self.entry} {digest[:12]}>", space)
        for cls in _new_classes(space.values()):
            cls.__module__ = self.module or _TEXT.__name__
        seen = _classes_in(value for names in (*spaces, space) for value in names.values())
        named = {(cls.__module__, cls.__qualname__): cls for cls in seen}
        modules = {self.module, *(part.module for part in self.prelude), *(module for module, _ in stored)}
        return DefinedText(space[self.entry], {**brought, **stored, **{k: named[k] for k in named if k[0] in modules}})

    def stored_classes(self) -> Classes:
        """The classes that come with the code that it replaces."""
        loaded = self._replaced()
        return {} if loaded is None else loaded.brought

    def names(self) -> dict[str, Any]:
        """The names that come with the stored code."""
        return self._names(self._replaced())

    def _names(self, replaced: LoadedCode | None) -> dict[str, Any]:
        return {**(_names_of(replaced) if replaced else {}), **getattr(self.scope, "__globals__", {})}

    def _replaced(self) -> LoadedCode | None:
        try:
            return load(self.replaced, sha256(self.replaced).hexdigest()) if self.replaced else None
        except SchemaError:  # it may have been replaced because it cannot be loaded
            return None

    def __call__(self, *args: Any, source: str, digest: str, replaced: str = "", **inputs: Any) -> Any:
        """Run it here."""
        return self.defined(source, digest, {}).fn(*args, **inputs)


def _names_of(loaded: LoadedCode) -> dict[str, Any]:
    """The names of a stored function. A class of its module may also come with a default or a constant."""
    fn = inspect.unwrap(loaded.fn)
    home = getattr(fn, "__module__", None)
    return {
        **{name: cls for (module, name), cls in loaded.brought.items() if module == home and name.isidentifier()},
        **getattr(fn, "__globals__", {}),
        **(inspect.getclosurevars(fn).nonlocals if inspect.isfunction(fn) else {}),
    }


def _run(source: str, file: str, space: dict[str, Any]) -> None:
    lines = [f"{line}\n" for line in python_lines(source)]
    linecache.cache[file] = (len(source), None, lines, file)  # so that tracebacks show its lines
    compile_without_files()
    token = _running.set(space)
    try:
        exec(compile(source, file, "exec"), space)  # it runs only in a sandbox, or after a person has approved it
    finally:
        _running.reset(token)


def _define(prelude: Iterable[Definition], home: str, space: dict[str, Any], stored: Classes) -> list[dict[str, Any]]:
    """Run the definitions of names that a text lacks, except `stored` classes, and return the names of all modules.

    The owner's other modules are made from their text, too, and the text imports these in place of their files."""
    modules = {module: ModuleType(_TEXT.__name__) for part in prelude for module in (part.module, *(part.origin or ()))}
    spaces = {name: vars(module) for name, module in modules.items()} | {home: space}

    def import_(name: str, *args: Any, **options: Any) -> Any:
        fromlist = args[2] if len(args) > 2 else options.get("fromlist")
        if name == home and fromlist:
            return SimpleNamespace(**space)
        return modules[name] if name in pinned and (fromlist or "." not in name) else usual(name, *args, **options)

    usual = space.get("__builtins__", vars(builtins))["__import__"]  # it may know modules that were sent
    pinned = {part.module for part in prelude} - {home}
    if home:
        space["__builtins__"] = {**vars(builtins), "__import__": import_}
    for part in prelude:
        names = spaces[part.module]
        if part.kind == "class" and part.place in stored:
            names.setdefault(part.name, stored[part.place])
        elif part.origin is None and part.name not in names:
            _run(part.text, f"<{part.name} {sha256(part.text.encode()).hexdigest()[:12]}>", names)
            for cls in _new_classes([names.get(part.name)]):
                cls.__module__ = part.module
                mark_as_copy(cls)
        elif part.origin is not None and "." not in part.name:
            module, member = part.origin
            names.setdefault(part.name, spaces[module][member] if member else modules[module])
    return list(spaces.values())


def _classes_in(values: Iterable[Any]) -> Iterator[type]:
    """The classes among some values, and those that are defined inside them."""
    for cls in values:
        if issubclass(type(cls), type):
            yield cls
            inner = {name: one for name, one in vars(cls).items() if issubclass(type(one), type)}
            yield from _classes_in(
                one for name, one in inner.items() if one.__qualname__ == f"{cls.__qualname__}.{name}"
            )


def _new_classes(values: Iterable[Any]) -> list[type]:
    """The classes that a text has just made. They still need the module that they have in the owner's file."""
    return [cls for cls in _classes_in(values) if cls.__module__ == _TEXT.__name__]


class _TextModule(ModuleType):
    """The module of all texts. Dataclasses and pydantic look up annotations here, in the running text."""

    @property
    def __dict__(self) -> dict[str, Any]:  # type: ignore[override]
        return _running.get() or super().__dict__


_running: ContextVar[dict[str, Any] | None] = ContextVar("hexdag_lab_running_text", default=None)
_TEXT = sys.modules.setdefault("proposed_text", _TextModule("proposed_text"))
_EMPTY = Parameter.empty
_KINDS = {int(kind): kind for kind in (
    Parameter.POSITIONAL_ONLY, Parameter.POSITIONAL_OR_KEYWORD, Parameter.KEYWORD_ONLY, Parameter.VAR_KEYWORD,
)}  # fmt: skip
