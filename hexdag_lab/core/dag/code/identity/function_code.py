"""`Code`: the identity of a node's function, with its parameters.

`known` is False if the digest may miss a change: there is no source (`exec`, a deleted file), so that the bytecode is
hashed, or an object does not show its content (a lock). Such a node runs, but its results are never reused.
"""

from __future__ import annotations

import inspect
import sys
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from types import FunctionType
from typing import Any, NamedTuple

from ....base.canon import digest
from ....base.errors import SchemaError
from ..references import plain_function
from .content_digest import SCHEME, ContentDigest
from .defaults import defaults_text
from .full_digest import FullDigest
from .reached_names import OWN_SIZE, decorators_of, own_digest, reached_digests
from .reading import Reading


@dataclass(frozen=True, slots=True)
class Param:
    """One parameter of a node's function. `kind`: "plain", "positional" (positional-only) or "many" (`**kw`)."""

    name: str
    required: bool
    kind: str = "plain"


class Shape(NamedTuple):
    """The parameters as wiring needs them: all names, the required ones, and the one that takes remaining upstreams."""

    names: tuple[str, ...]
    required: tuple[str, ...]
    collector: str | None


@dataclass(frozen=True, slots=True)
class Code:
    """A reference to code: its name, its parameters and its content hash (32 bytes).

    The other digests only serve comparisons. They are journaled, but are in neither graph files nor a node's digest.

    Attributes:
        own: A short digest of the function alone: its syntax tree, defaults and decorators. Empty if the code was
            stored under the first scheme.
        reached: Short digests of the helpers, constants and packages that it reaches, by name.
        first: Its digest under the first scheme, if that is not `digest`.
        looks_up: Whether strings in a node's parameters can name globals that it uses. Not journaled.
        defaults: The defaults of its parameters, for tables: see `defaults_text`. Empty in earlier releases.
    """

    name: str
    module: str
    digest: bytes
    params: tuple[Param, ...] = ()
    known: bool = True
    own: bytes = field(default=b"", compare=False, repr=False, kw_only=True)
    reached: tuple[tuple[str, str], ...] = field(default=(), compare=False, repr=False, kw_only=True)
    first: bytes = field(default=b"", compare=False, repr=False, kw_only=True)
    looks_up: bool = field(default=False, compare=False, repr=False, kw_only=True)
    defaults: str = field(default="", compare=False, repr=False, kw_only=True)
    _shape: Shape | None = field(default=None, init=False, compare=False, repr=False)

    @property
    def shape(self) -> Shape:
        """The parameters as wiring needs them. Cached, because many nodes of a graph share one `Code`."""
        if self._shape is None:
            names = tuple(p.name for p in self.params if p.kind != "many")
            many = [p.name for p in self.params if p.kind == "many" or (p.name == "inputs" and p.required)]
            collector = many[0] if many else None
            required = tuple(p.name for p in self.params if p.required and p.name != collector)
            object.__setattr__(self, "_shape", Shape(names, required, collector))
        assert self._shape is not None
        return self._shape

    @property
    def collector(self) -> str | None:
        """The parameter that takes all remaining upstreams as a dict: `**kw`, or one named `inputs`."""
        return self.shape.collector

    def accepts(self, name: str) -> bool:
        """Whether a value can be passed by this name."""
        return any(p.kind == "many" or p.name == name for p in self.params)

    def names(self) -> tuple[str, ...]:
        """The parameters by name, without `**kw`."""
        return self.shape.names


def code_of(
    fn: Callable[..., Any], version: str | None = None, *, reading: Reading | None = None, given: Any = None
) -> Code:
    """The `Code` of a function, class or other callable.

    Args:
        fn: The callable.
        version: Is hashed instead of the content.
        reading: Shares the work on constants with other calls.
        given: The values of a node's parameters, whose strings may name globals.

    Raises:
        SchemaError: If `fn` is not callable.
    """
    fn = plain_function(fn)
    if not callable(fn):
        raise SchemaError(f"a node needs a function, not {fn!r}")
    name = getattr(fn, "__qualname__", None) or type(fn).__qualname__
    module = getattr(fn, "__module__", None) or ""
    params = _params(fn)
    if version is not None:
        whole = digest(SCHEME, b"version", name.encode(), version.encode())
        return Code(name, module, whole, params, own=whole[:OWN_SIZE], defaults=defaults_text(fn, _signature))
    return _walked(FullDigest(fn, reading or Reading(), given), name, module, params)


def class_digest(cls: type) -> bytes:
    """The digest of a model or of the class of a parameter; empty if some of its content cannot be seen.

    Stored parameters name their classes by it, so it stays that of the first scheme."""
    walk = ContentDigest(cls, Reading())
    whole = walk.digest()
    return whole if walk.known else b""


# The other digests take more walks, and follow from the whole digest and the decorators. So code that has not changed
# is walked once, and the nodes of a loop share one `Code`.
_CODES: dict[tuple[bytes, str, bytes], Code] = {}
_MAX_CODES = 10_000


def _walked(walk: FullDigest, name: str, module: str, params: tuple[Param, ...]) -> Code:
    whole = walk.digest()
    known, looks_up, key = walk.known, walk.looks_up, (whole, module, decorators_of(walk.root))
    found = _CODES.get(key)
    if found is None:
        first = ContentDigest(walk.root, walk.reading).digest() if walk.extended else whole
        if len(_CODES) >= _MAX_CODES:
            _CODES.clear()
        found = _CODES[key] = Code(
            name,
            module,
            whole,
            params,
            known,
            own=own_digest(walk),
            reached=reached_digests(walk),
            first=b"" if first == whole else first,
            looks_up=looks_up,
            defaults=defaults_text(walk.root, _signature),
        )
    elif (found.name, found.params, found.known, found.looks_up) != (name, params, known, looks_up):
        found = _CODES[key] = replace(found, name=name, params=params, known=known, looks_up=looks_up)
    return found


def _params(fn: Callable[..., Any]) -> tuple[Param, ...]:
    if type(fn) is FunctionType and not fn.__dict__:  # no decorator has changed its signature
        return _params_of_plain(fn)
    try:
        signature = _signature(fn)
    except (ValueError, TypeError):  # some builtins have no signature
        return (Param("value", required=True, kind="positional"),)
    found = []
    for p in signature.parameters.values():
        if p.kind is p.VAR_POSITIONAL:
            continue
        kind = "many" if p.kind is p.VAR_KEYWORD else "positional" if p.kind is p.POSITIONAL_ONLY else "plain"
        found.append(Param(p.name, p.default is p.empty and kind != "many", kind))
    return tuple(found)


def _params_of_plain(fn: FunctionType) -> tuple[Param, ...]:
    """The parameters of an undecorated function, read from its code. `inspect.signature` is slow for large graphs."""
    code, keywords = fn.__code__, fn.__kwdefaults__ or {}
    names, count, end = code.co_varnames, code.co_argcount, code.co_argcount + code.co_kwonlyargcount
    required = count - len(fn.__defaults__ or ())
    kinds = ("positional",) * code.co_posonlyargcount + ("plain",) * count
    found = [Param(name, place < required, kinds[place]) for place, name in enumerate(names[:count])]
    found += [Param(name, name not in keywords) for name in names[count:end]]
    if code.co_flags & inspect.CO_VARKEYWORDS:
        found.append(Param(names[end + bool(code.co_flags & inspect.CO_VARARGS)], required=False, kind="many"))
    return tuple(found)


# Since Python 3.14, annotations are evaluated on access and may contain names that do not exist.
if sys.version_info >= (3, 14):
    from annotationlib import Format

    def _signature(fn: Callable[..., Any]) -> inspect.Signature:
        return inspect.signature(fn, annotation_format=Format.FORWARDREF)

else:
    _signature = inspect.signature
