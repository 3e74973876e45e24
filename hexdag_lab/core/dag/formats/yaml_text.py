"""A safe subset of YAML, equivalent to JSON, for graphs in git.

Some features of YAML are dangerous in text from untrusted sources. So there are no tags, no references (ten lines of
them can expand to gigabytes), no duplicate keys, and only the numbers of JSON. Values without quotes are read as
`Written`, and the type of the parameter decides what they are.

The data is built from the parser's events, because PyYAML's own tree takes many times the memory of the graph.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress
from itertools import takewhile
from typing import Any

import yaml

from hexdag_lab.core.base.errors import SchemaError

from .untyped import FLOAT, Written, scalar

MAX_DEPTH = 100  #: levels, of which a parameter's value may have 64
_PREFIX = "tag:yaml.org,2002:"
_UNTAGGED = (None, "!")


def loads(text: str) -> Any:
    """The data in a YAML text; raises `SchemaError` with its line."""
    # Neither reads all graphs: libyaml refuses the lone surrogates that `dumps` writes, and PyYAML a tab after a value.
    if yaml.__with_libyaml__:
        with suppress(yaml.YAMLError, UnicodeError):
            return _document(yaml.parse(text, yaml.CSafeLoader))
    try:
        return _document(yaml.parse(text, yaml.SafeLoader))
    except SchemaError:
        raise
    except (yaml.YAMLError, ValueError, OverflowError) as error:
        raise SchemaError(f"invalid YAML: {' '.join(str(error).split())}") from error


def _document(events: Iterator[Any]) -> Any:
    starts = (event for event in events if isinstance(event, yaml.DocumentStartEvent))
    data = _data(next(events), events, 0) if next(starts, None) else None
    if second := next(starts, None):
        raise SchemaError(f"invalid YAML: expected a single document, but another begins in {_line(second)}; remove it")
    return data


def _line(event: Any) -> str:
    return f"line {event.start_mark.line + 1}"


def _data(event: Any, events: Iterator[Any], depth: int) -> Any:
    """The value that begins with `event`. Takes the rest of it from `events`."""
    if depth > MAX_DEPTH:
        raise SchemaError(f"invalid YAML: {_line(event)}: data is nested deeper than {MAX_DEPTH} levels; flatten it")
    if isinstance(event, yaml.ScalarEvent):
        return _scalar(event)
    if isinstance(event, yaml.AliasEvent):
        raise SchemaError(f"{_line(event)}: references (*{event.anchor}) are not supported; write the value itself")
    if event.tag not in (*_UNTAGGED, _PREFIX + "seq", _PREFIX + "map"):
        raise SchemaError(f"{_line(event)}: tags are not supported; remove {event.tag}")
    inside = takewhile(lambda each: not isinstance(each, yaml.CollectionEndEvent), events)
    if isinstance(event, yaml.SequenceStartEvent):
        return [_data(item, events, depth + 1) for item in inside]
    found: dict[str, Any] = {}
    for item in inside:
        key = _data(item, events, depth + 1)
        key = key.value if isinstance(key, Written) else key
        if not isinstance(key, str):
            written = repr(item.value) if isinstance(item, yaml.ScalarEvent) else "a list or an object"
            raise SchemaError(f"{_line(item)}: a key must be text, not {written}; put it in quotes")
        if key in found:
            raise SchemaError(f"{_line(item)}: an object has the key {key!r} twice; remove one")
        found[key] = _data(next(events), events, depth + 1)
    return found


def _scalar(event: Any) -> Any:
    """A text in quotes, or a `Written` for a value without quotes."""
    line = event.start_mark.line + 1
    if event.tag in _UNTAGGED:
        return event.value if event.style and not event.tag else scalar(event.value, line)
    match event.tag.removeprefix(_PREFIX):
        case "str":
            return event.value
        case "null" | "bool" | "int" | "float" | "timestamp":
            return scalar(event.value, line).settled()
    raise SchemaError(f"{_line(event)}: tags are not supported; remove {event.tag}")


def dumps(data: Any) -> str:
    """JSON-able data as readable YAML."""
    text: str = yaml.dump(data, Dumper=_Dumper, sort_keys=False, allow_unicode=True, width=100)
    return text


class _Dumper(yaml.SafeDumper):
    """Also quotes texts that YAML 1.2 reads as numbers. PyYAML follows YAML 1.1."""


_Dumper.add_implicit_resolver(_PREFIX + "float", re.compile(rf"(?:{FLOAT.pattern})\Z"), list("-+.0123456789"))
