"""The options of a node: which values are valid, and how they enter its digest.

An option enters a node's digest only if it is set, and its keys only if results depend on it.
"""

from __future__ import annotations

import builtins
import keyword
import re
from collections.abc import Callable, Iterable
from decimal import Decimal
from fractions import Fraction
from functools import lru_cache
from math import isfinite
from operator import attrgetter
from typing import Any, Protocol, runtime_checkable
from unicodedata import category, normalize

from hexdag_lab.core.base.canon import canonical
from hexdag_lab.core.base.errors import InvalidName, SchemaError

_NAME = re.compile(r"[^\W\d][\w-]{0,127}")
_NOT_WORD = re.compile(r"\W")
_NOTHING = Fraction(0)
_SCHEME = "node/1"


def check_name(name: Any) -> None:
    """Raise `InvalidName` unless `name` can be the name of a node."""
    # Python normalises identifiers to NFKC.
    if (
        type(name) is not str
        or not (_NAME.fullmatch(name) or _NAME.fullmatch(_without_marks(name)))
        or keyword.iskeyword(name)
        or not (name.isascii() or normalize("NFKC", name) == name)
    ):
        raise InvalidName(
            f"{name!r} is not a valid node name; use at most 128 letters, digits, _ and -, begin with a letter or _, "
            "and avoid Python keywords (for a lambda, write NodeSpec('name', lambda …))"
        )


def _without_marks(name: str) -> str:
    """Return a name with a letter in place of each mark after its beginning, such as a vowel sign of Hindi."""
    return name[:1] + _NOT_WORD.sub(lambda found: "a" if category(found[0]) in ("Mn", "Mc") else found[0], name[1:])


Amount = float | Fraction | Decimal
"""Money, or other units of cost."""


def exact(value: Any, what: str) -> Fraction:
    """A finite number of 0 or more as a fraction with denominator <= 10^6; `SchemaError` for anything else."""
    if type(value) is int and value == 0:
        return _NOTHING
    if type(value) is Fraction and value >= 0 and value.denominator <= 10**6:
        return value
    try:
        number = Fraction("not a number" if isinstance(value, str) else value).limit_denominator(10**6)
    except (TypeError, ValueError, OverflowError) as error:
        raise SchemaError(f"{what} must be a number, not {value!r}") from error
    if number < 0:
        raise SchemaError(f"{what} must be 0 or more, not {value!r}")
    return number


def names_of_errors(value: Any, node: str) -> tuple[str, ...]:
    """The names of exception classes, sorted: "ConnectionError", "httpx.TimeoutException". Takes classes and names."""
    found = set()
    for error in (value,) if isinstance(value, type | str) else value if isinstance(value, Iterable) else (value,):
        if isinstance(error, type) and issubclass(error, BaseException):
            found.add(name_of_error(error))
        elif isinstance(error, str) and _is_error(error):
            found.add(error)
        else:
            text = f"{node}: retry_on must be exception classes, not {error!r}"
            raise SchemaError(f"{text}; a name needs its module, as in 'httpx.TimeoutException'")
    return tuple(sorted(found))


@runtime_checkable
class PathLike(Protocol):
    """A `Path`. The core imports neither `os` nor `pathlib`."""

    def __fspath__(self) -> str: ...


def patterns_of(value: Any, node: str) -> tuple[str, ...]:
    """The paths and glob patterns of `files=` as text, sorted. Takes one or several."""
    several = isinstance(value, Iterable) and not isinstance(value, str | bytes)
    found = set()
    for item in value if several else () if value is None else (value,):
        text = item.__fspath__() if isinstance(item, PathLike) else item
        if not isinstance(text, str) or not text or "\0" in text:
            raise SchemaError(f"{node}: files must be paths or glob patterns, as in ['data/*.csv'], not {item!r}")
        if "://" in text:
            raise SchemaError(f"{node}: files must be local paths; a URL such as {item!r} cannot be watched")
        found.add(str(text))
    return tuple(sorted(found))


def names_of_outputs(value: Any, node: str) -> tuple[str, ...]:
    """The names of the parts of a node's result. Raises `SchemaError` or `InvalidName`."""
    names = tuple(value) if isinstance(value, tuple | list) else ()
    for name in names:
        check_name(name)
    if not names or len({*names, node}) <= len(names):
        text = f"{node}: outputs must be different names, and not the node's own, not {value!r}"
        raise SchemaError(f'{text}; write outputs=("train", "test")')
    return names


def name_of_error(error: type) -> str:
    """The name of an exception class with its module, which built-in ones do not need."""
    return error.__qualname__ if error.__module__ == "builtins" else f"{error.__module__}.{error.__qualname__}"


def _is_error(name: str) -> bool:
    built_in = getattr(builtins, name, None)
    return "." in name or (isinstance(built_in, type) and issubclass(built_in, BaseException))


def _is_seconds(value: Any) -> bool:
    return isinstance(value, int | float) and type(value) is not bool and isfinite(value) and value >= 0


def _is_worker_count(value: Any) -> bool:
    return (type(value) is int and value >= 1) or (type(value) is str and value == "all")


def _is_text(value: Any) -> bool:
    return value is None or (isinstance(value, str) and bool(value))


#: an option, a function that checks a value, and a description for the error: "retries must be …"
RULES: tuple[tuple[str, Callable[[Any], bool], str], ...] = (
    ("retries", lambda v: type(v) is int and v >= 0, "a number of times, 0 or more"),
    ("backoff", _is_seconds, "a number of seconds, 0 or more"),
    ("timeout", lambda v: v is None or (_is_seconds(v) and v > 0), "a number of seconds above 0"),
    ("cache", lambda v: v is None or type(v) is bool, "True or False"),
    ("effects", lambda v: type(v) is bool, "True or False"),
    ("durable", lambda v: v is None or type(v) is bool, "True, False or None"),
    ("optional", lambda v: type(v) is bool, "True or False"),
    ("always", lambda v: type(v) is bool, "True or False"),
    ("concurrency", lambda v: v is None or (type(v) is int and v >= 1), "a number of nodes, 1 or more"),
    ("workers", _is_worker_count, 'a number of workers, 1 or more, or "all"'),
    ("metric", _is_text, "the name of a metric"),
    ("best", lambda v: v in (None, "max", "min"), '"max" or "min"'),
    ("preview", lambda v: v is None or v is False or callable(v), "False, or a function of the result"),
    ("sample", lambda v: v is None or callable(v), "a function of the node's parameters"),
    ("agent", _is_text, "the id of an agent"),
    ("exclusive", _is_text, "the name of a lease"),
    ("version", _is_text, "text"),
    ("blob", _is_text, "text"),
    ("requires", lambda v: all(isinstance(item, str) and item for item in v), "a set of capabilities, as text"),
)  # fmt: skip

#: the options of a map that apply to each of its items
FOR_EACH_ITEM = frozenset({"cost", "retries", "timeout", "concurrency"})

#: the fields of a spec that many nodes of a graph share
SHARED = attrgetter(
    "requires", "retries", "backoff", "timeout", "version", "agent", "in_model", "out_model", "cache", "effects",
    "durable", "exclusive", "when", "on_error", "optional", "concurrency", "retry_on", "always", "files", "each",
    "workers",
)  # fmt: skip


@lru_cache(maxsize=1000)
def shared_identity(code: bytes, options: tuple[Any, ...]) -> bytes:
    """Canonical bytes of the fields that many nodes of a graph share: all but names and parameters."""
    (
        requires, retries, backoff, timeout, version, agent, in_model, out_model, cache, effects, durable, exclusive,
        *later, files, each, workers,
    ) = options  # fmt: skip
    models = tuple([m and (m.name, m.fields, m.digest) for m in (in_model, out_model)])
    # 2 and 2.0 are the same number of seconds
    seconds = (float(backoff), None if timeout is None else float(timeout))
    return canonical(
        (
            _SCHEME, code, requires, retries, seconds, version, agent, models, cache, effects, durable, exclusive,
            *_later_options(*later), *([("files", files)] if files else []), *([("each", each)] if each else []),
            *([("workers", workers)] if workers else []),
        )
    )  # fmt: skip


def _later_options(when: Any, on_error: Any, optional: bool, concurrency: int | None, *last: Any) -> tuple[Any, ...]:
    """Options that were added after the scheme. They only enter the digest if one is set, so older digests stay."""
    more = () if last == _LAST_UNSET else last
    if not more and (when, on_error, optional, concurrency) == (None, None, False, None):
        return ()
    codes = tuple([callback and callback.code.digest for callback in (when, on_error)])
    return (*codes, optional, concurrency, *more)


_LAST_UNSET = (None, False)  #: the defaults of the options that were added last
