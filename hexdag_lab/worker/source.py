"""Runs source text as a node: exactly the text that was voted on.

The text is a parameter of the node, so the approval covers it. Its SHA-256 is another parameter, and is checked before
the text is compiled.

`python_source` is an operation for catalogs, and defines `run`. `SourceText` is a function like any other that was
written as text; it can also take the place of one.
"""

from __future__ import annotations

import inspect
import linecache
from collections.abc import Callable, Iterable
from hashlib import sha256
from inspect import Parameter, Signature
from typing import Any, NamedTuple

from ..core.base.errors import SchemaError
from ..core.dag.code_text import TEXT_PARAMS
from .ship import load

ENTRY = "run"  #: the function that the text defines


def python_source(source: str, digest: str, **inputs: Any) -> Any:
    """Run Python source that defines `run(...)`, whose parameters are the names of the upstream nodes."""
    found = sha256(source.encode()).hexdigest()
    if found != digest:
        raise SchemaError(f"this source has the SHA-256 {found[:12]}…, but the vote was on {digest[:12]}…")
    name = f"<python_source {digest[:12]}>"
    linecache.cache[name] = (
        len(source),
        None,
        source.splitlines(keepends=True),
        name,
    )  # so that tracebacks show its lines
    space: dict[str, Any] = {"__name__": f"python_source_{digest[:12]}"}
    exec(compile(source, name, "exec"), space)  # it runs only after a person has approved it
    return space[ENTRY](**inputs)


class TextParam(NamedTuple):
    """A parameter of a function that is text. `kind` is that of `inspect`, as a number; `default`: if it is plain."""

    name: str
    kind: int
    has_default: bool
    default: Any = None


class SourceText:
    """The code of a node that is a function written as text.

    entry       the name of the function in the text;  parameters  its parameters
    replaced    the packed code of the function in whose place it came, whose names it can use; empty if there is none
    scope       a function whose global names come before those: helpers that the owner has edited since
    """

    def __init__(
        self,
        entry: str,
        parameters: Iterable[tuple[Any, ...]],
        replaced: bytes = b"",
        scope: Callable[[], Any] | None = None,
    ) -> None:
        self.entry, self.replaced, self.scope = entry, replaced, scope
        self.parameters = [TextParam(*param) for param in parameters]
        self.__name__ = self.__qualname__ = entry
        own = [Parameter(name, Parameter.KEYWORD_ONLY) for name in sorted(TEXT_PARAMS)]
        found = [
            Parameter(p.name, _KINDS[p.kind], default=p.default if p.has_default else _EMPTY) for p in self.parameters
        ]
        self.__signature__ = Signature(sorted((*found, *own), key=lambda p: p.kind))

    def __reduce__(self) -> Any:
        scope = () if self.scope is None else (self.scope,)  # without one, the digest stays as it was released
        return SourceText, (self.entry, [tuple(p) for p in self.parameters], self.replaced, *scope)

    def function(self, source: str, digest: str, replaced: str = "") -> Callable[..., Any]:
        """The function that a text defines. Raises `SchemaError` if it is not the text that was voted on."""
        found = sha256(source.encode()).hexdigest()
        if found != digest:
            raise SchemaError(f"this source has the SHA-256 {found[:12]}…, but the vote was on {digest[:12]}…")
        name = f"<{self.entry} {digest[:12]}>"
        linecache.cache[name] = (len(source), None, source.splitlines(keepends=True), name)
        space = {**self._names(), **getattr(self.scope, "__globals__", {}), "__name__": f"source_{digest[:12]}"}
        exec(compile(source, name, "exec"), space)  # it runs only after a person has approved it
        made: Callable[..., Any] = space[self.entry]
        return made

    def _names(self) -> dict[str, Any]:
        """The names that the replaced function could use."""
        if not self.replaced:
            return {}
        try:
            fn = inspect.unwrap(load(self.replaced, sha256(self.replaced).hexdigest()).fn)
        except SchemaError:  # it may have been replaced because it cannot be loaded
            return {}
        return {
            **getattr(fn, "__globals__", {}),
            **(inspect.getclosurevars(fn).nonlocals if inspect.isfunction(fn) else {}),
        }

    def __call__(self, *args: Any, source: str, digest: str, replaced: str = "", **inputs: Any) -> Any:
        """Run it here, as `Run.debug` does."""
        return self.function(source, digest)(*args, **inputs)


_EMPTY = Parameter.empty
_KINDS = {int(kind): kind for kind in (
    Parameter.POSITIONAL_ONLY, Parameter.POSITIONAL_OR_KEYWORD, Parameter.KEYWORD_ONLY, Parameter.VAR_KEYWORD,
)}  # fmt: skip
