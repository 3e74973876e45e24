"""`Code`: the identity of a node's function, with its parameters and their defaults.

`known` is False if the digest may miss a change: there is no source (`exec`, a deleted file), so that the bytecode is
hashed, or an object does not show its content (a lock). Such a node runs, but its results are never reused.

A "digest" is a hash of a function with all that it uses, and a "walk" is the object that computes one. `FullDigest` is
today's scheme. `ContentDigest` is the first scheme, under which older results were stored.
"""

from __future__ import annotations

import inspect
import json
from collections.abc import Callable, Mapping, Sized
from contextlib import suppress
from dataclasses import dataclass, field, fields, is_dataclass, replace
from enum import Enum
from functools import lru_cache
from itertools import islice
from types import FunctionType
from typing import Any, NamedTuple

from hexdag_lab.core.base.canon import digest, plain
from hexdag_lab.core.base.codec import decode_data, encode_data
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.secrets import MIN_KNOWN_LENGTH
from hexdag_lab.core.base.typed import Typed, kind_of
from hexdag_lab.core.dag.code.references import is_own_code, plain_function, signature_of
from hexdag_lab.core.dag.code.secrets import masked

from .content_digest import SCHEME, ContentDigest
from .full_digest import FullDigest
from .reached_names import OWN_SIZE, own_digest, reached_digests
from .reading import Reading, has_more_items
from .secret_globals import SecretGlobals
from .wrappers import as_written, decorators_of

LONGEST_DEFAULT = 500  #: characters of one default; a longer one is data, not a setting
#: Runs know their catalog's `python_source` by this digest, so it must not change with the code that runs the text.
_FIXED_DIGESTS = {
    ("hexdag_lab.worker.source", "python_source"): bytes.fromhex(
        "cfc9e16e57decaca3a2b439e2f56cfe87d688087f9ca51db5579fae2b37c6eae"
    ),
}


@dataclass(frozen=True, slots=True)
class Param:
    """One parameter of a node's function. `kind`: "plain", "positional" (positional-only) or "many" (`**kw`)."""

    name: str
    required: bool
    kind: str = "plain"

    @property
    def is_var_keyword(self) -> bool:
        """Whether this is `**kw`."""
        return self.kind == "many"


class Shape(NamedTuple):
    """The parameters as wiring needs them: all names, the required ones, and the one that takes remaining upstreams."""

    names: tuple[str, ...]
    required: tuple[str, ...]
    collector: str | None


def _shape_of_params(params: tuple[Param, ...]) -> Shape:
    """Return the names of all parameters but `**kw`, of the required ones, and of the collector.

    The collector gets the results of all upstream nodes that no other parameter takes. It is `**kw`, or a required
    parameter that is named `inputs`."""
    names = tuple(param.name for param in params if not param.is_var_keyword)
    collectors = (param.name for param in params if param.is_var_keyword or (param.name == "inputs" and param.required))
    collector = next(collectors, None)
    required = tuple(param.name for param in params if param.required and param.name != collector)
    return Shape(names=names, required=required, collector=collector)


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
        has_keys: Whether it has a literal key of a model client, which the digest leaves out. Not journaled.
        defaults: The defaults of its parameters, for tables: see `defaults_text`. Empty in earlier releases.
        has_new_prompt: Whether it is stored code in which an agent has replaced a prompt. No function has its digest.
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
    has_keys: bool = field(default=False, compare=False, repr=False, kw_only=True)
    defaults: str = field(default="", compare=False, repr=False, kw_only=True)
    has_new_prompt: bool = field(default=False, compare=False, repr=False, kw_only=True)
    _shape: Shape | None = field(default=None, init=False, compare=False, repr=False)

    @property
    def shape(self) -> Shape:
        """The parameters as wiring needs them. Cached, because many nodes of a graph share one `Code`."""
        shape = self._shape
        if shape is None:
            shape = _shape_of_params(self.params)
            object.__setattr__(self, "_shape", shape)  # the dataclass is frozen
        return shape

    @property
    def collector(self) -> str | None:
        """The parameter that takes all remaining upstreams as a dict: `**kw`, or one named `inputs`."""
        return self.shape.collector

    def accepts(self, name: str) -> bool:
        """Return whether the function has a parameter of this name, or `**kw`."""
        return any(p.kind == "many" or p.name == name for p in self.params)

    def names(self) -> tuple[str, ...]:
        """Return the parameters by name, without `**kw`."""
        return self.shape.names


def code_of(
    fn: Callable[..., Any], version: str | None = None, *, reading: Reading | None = None, given: Any = None
) -> Code:
    """Return the `Code` of a function, class or other callable.

    Args:
        fn: The callable.
        version: A label that the user chose. If there is one, it is hashed instead of the function's content.
        reading: A cache of hashed values, to share between several calls.
        given: The values of a node's parameters, whose strings may name globals.

    Raises:
        SchemaError: If `fn` is not callable.
    """
    fn = plain_function(fn)  # the function under a `@node`
    if not callable(fn):
        raise SchemaError(f"a node needs a function, not {fn!r}")
    name = getattr(fn, "__qualname__", None) or type(fn).__qualname__
    module = getattr(fn, "__module__", None) or ""
    params = _params(fn)
    if version is not None:
        version_digest = digest(SCHEME, b"version", name.encode(), version.encode())
        return Code(name, module, version_digest, params, own=version_digest[:OWN_SIZE], defaults=defaults_text(fn))
    if fixed_digest := _FIXED_DIGESTS.get((module, name)):  # not `known`: it misses what the text imports
        return Code(name, module, fixed_digest, params, known=False, own=fixed_digest[:OWN_SIZE])
    walk = FullDigest(fn, reading or Reading(), param_values=given)
    return _code_from_walk(walk, name, module, params)


def class_digest(cls: type) -> bytes:
    """Return the digest of a model or of the class of a parameter; empty if some of its content cannot be seen.

    Stored parameters name their classes by it, so it stays that of the first scheme."""
    walk = ContentDigest(cls, Reading())
    whole = walk.digest()
    return whole if walk.known else b""


# The other digests take more walks, and follow from the whole digest and the decorators. So code that has not changed
# is walked once, and the nodes of a loop share one `Code`.
_CODES: dict[tuple[bytes, str, bytes], Code] = {}
_MAX_CODES = 10_000


def _code_from_walk(walk: FullDigest, name: str, module: str, params: tuple[Param, ...]) -> Code:
    """Hash the function `walk.root` and return its `Code`. A cached `Code` is reused if the digest is the same."""
    full_digest = walk.digest()  # this also sets `walk.known` and `walk.looks_up`
    decorators = decorators_of(as_written(walk.root))  # they are not in the digest, but a `Code` depends on them
    key = (full_digest, module, decorators)
    code = _CODES.get(key)
    if code is None:
        if len(_CODES) >= _MAX_CODES:
            _CODES.clear()
        code = _CODES[key] = _new_code(walk, full_digest, name, module, params)
    elif (code.name, code.params, code.known, code.looks_up) != (name, params, walk.known, walk.looks_up):
        # The key does not cover these fields. The slow ones, which are more digests, can be kept.
        code = _CODES[key] = replace(code, name=name, params=params, known=walk.known, looks_up=walk.looks_up)
    if code.has_keys != walk.has_keys:  # the variable of a key was None
        code = _CODES[key] = replace(code, has_keys=walk.has_keys)
    return code


def _new_code(walk: FullDigest, full_digest: bytes, name: str, module: str, params: tuple[Param, ...]) -> Code:
    """Return the `Code` of the function that `walk` has hashed to `full_digest`, and compute its other digests."""
    first_digest = full_digest
    if walk.exceeds_first_scheme:  # only then can the two schemes differ
        first_digest = ContentDigest(walk.root, walk.reading).digest()
    return Code(
        name=name,
        module=module,
        digest=full_digest,
        params=params,
        known=walk.known,
        looks_up=walk.looks_up,
        has_keys=walk.has_keys,
        own=own_digest(walk),  # of the function alone, without what it uses
        reached=reached_digests(walk),  # of each helper and constant that it uses
        first=b"" if first_digest == full_digest else first_digest,  # only stored if it differs
        defaults=defaults_text(walk.root),
    )


def _params(fn: Callable[..., Any]) -> tuple[Param, ...]:
    """Return the parameters of a callable, without `*args`. The kind of `**kw` is "many"."""
    if type(fn) is FunctionType and not fn.__dict__:  # no decorator has changed its signature
        return _params_of_plain(fn)
    try:
        signature = signature_of(fn)
    except ValueError, TypeError:  # some builtins have no signature; assume that they take one value
        return (Param("value", required=True, kind="positional"),)
    params = []
    for name, parameter in signature.parameters.items():
        if parameter.kind is parameter.VAR_KEYWORD:
            params.append(Param(name, required=False, kind="many"))
        elif parameter.kind is not parameter.VAR_POSITIONAL:
            kind = "positional" if parameter.kind is parameter.POSITIONAL_ONLY else "plain"
            params.append(Param(name, required=parameter.default is parameter.empty, kind=kind))
    return tuple(params)


def _params_of_plain(fn: FunctionType) -> tuple[Param, ...]:
    """Return the parameters of an undecorated function, without `*args`. `inspect.signature` would be slower."""
    code = fn.__code__
    names = iter(code.co_varnames)  # in this order: positional parameters, keyword-only ones, `*args`, `**kw`
    required_count = code.co_argcount - len(fn.__defaults__ or ())  # the defaults belong to the last ones
    params = []
    for index in range(code.co_argcount):
        kind = "positional" if index < code.co_posonlyargcount else "plain"
        params.append(Param(next(names), required=index < required_count, kind=kind))
    for name in islice(names, code.co_kwonlyargcount):
        params.append(Param(name, required=name not in (fn.__kwdefaults__ or {})))
    if code.co_flags & inspect.CO_VARARGS:
        next(names)  # skip `*args`
    if code.co_flags & inspect.CO_VARKEYWORDS:
        params.append(Param(next(names), required=False, kind="many"))  # `**kw`
    return tuple(params)


def defaults_text(fn: Callable[..., Any]) -> str:
    """Return a function's defaults as a JSON object, with secrets masked; "" if it has none.

    Defaults that are large or cannot be written as plain data are left out."""
    if type(fn) is FunctionType and not (fn.__dict__ or fn.__defaults__ or fn.__kwdefaults__):
        return ""  # a shortcut: it has no defaults, and no decorator that could add some
    try:
        parameters = signature_of(fn).parameters.values()
    except ValueError, TypeError:  # some builtins have no signature
        return ""
    defaults = {}
    for parameter in parameters:
        default = parameter.default
        if default is parameter.empty:
            continue
        with suppress(Exception):  # a default can be any object, so each of these steps may fail
            is_long = isinstance(default, Sized) and len(default) > LONGEST_DEFAULT
            if is_long or has_more_items(default, LONGEST_DEFAULT):  # too large to be worth converting
                continue
            plain_data = plain(default, other=_as_plain)
            if type(default) is str and len(default) >= MIN_KNOWN_LENGTH and is_own_code(as_written(fn)):
                plain_data = SecretGlobals(getattr(as_written(fn), "__globals__", {})).masked(default)
            json_data = encode_data(masked(parameter.name, plain_data))
            if len(json.dumps(json_data)) <= LONGEST_DEFAULT:
                defaults[parameter.name] = json_data
    return json.dumps(defaults, separators=(",", ":")) if defaults else ""


def _as_plain(value: Any, copy: Callable[[Any], Any]) -> Any:
    """Return an object as plain data: a date or path as `Typed`, an enum member by name, a dataclass as a dict.

    `canon.plain` calls this for what is not of a builtin type. `copy` converts a nested value in the same way."""
    if (kind := kind_of(type(value))) is not None:
        return Typed(kind.name, copy(kind.write(value)))
    if isinstance(value, Enum):
        return value.name
    if is_dataclass(value):
        return copy({field.name: getattr(value, field.name) for field in fields(value)})
    return plain(value)


@lru_cache(maxsize=1000)
def defaults_in(text: str) -> Mapping[str, Any]:
    """Return the defaults in a text of `defaults_text`, in the form of `NodeSpec.data`."""
    return {name: decode_data(data) for name, data in json.loads(text or "{}").items()}
