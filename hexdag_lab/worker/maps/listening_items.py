"""Keeps an item that would listen, in a dry run or a trial, from the nodes below its map.

Its place in the map's result has `WOULD_LISTEN`, so the keys and positions of the others stay. As in a queue, the later
stages of that item do not run: a map passes over it, and a plain node gets its inputs without it.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Any

from hexdag_lab.core.runs.items import WOULD_LISTEN
from hexdag_lab.worker.steps.scope import WouldListen


def _keys_of(value: Any) -> Collection[Any]:
    if type(value) is dict:
        return value.keys()
    return range(len(value)) if type(value) is list else ()


def _listening_in(value: Any) -> set[Any]:
    return {key for key in _keys_of(value) if isinstance(value[key], str) and value[key] == WOULD_LISTEN}


def listening_keys(keys: Collection[Any], arguments: Iterable[Any]) -> set[Any]:
    """Return those keys or positions of a map's items that would listen in a map over the same items."""
    found = set()
    for value in arguments:
        listening = _listening_in(value)
        if listening and (type(value) is dict or len(value) == len(keys)):
            found |= listening
    return found.intersection(keys)


class PlainInputs:
    """The `arguments` of a plain node, without the items that would listen. Raises `WouldListen` if none is left."""

    def __init__(self, arguments: Mapping[str, Any]) -> None:
        self.arguments = dict(arguments)
        self._marked = [value for value in arguments.values() if _listening_in(value)]
        for marked in self._marked:
            listening = _listening_in(marked)
            if len(listening) == len(marked):
                raise WouldListen("all items of its input would listen for a message")
        for name, value in arguments.items():
            if self._marked and (listening := self._listening_for(value)):
                self.arguments[name] = _without(value, listening)

    def _listening_for(self, value: Any) -> set[Any]:
        alike = (marked for marked in self._marked if type(marked) is type(value))
        return listening_keys(_keys_of(value), alike)

    def completed(self, result: Any) -> Any:
        """Return a result for each key with those that would listen, so that the next map knows of them."""
        for marked in self._marked:
            if type(result) is dict and type(marked) is dict and result.keys() <= marked.keys():
                result = result | dict.fromkeys(sorted(_listening_in(marked), key=str), WOULD_LISTEN)
        return result


def _without(value: dict[Any, Any] | list[Any], keys: Collection[Any]) -> Any:
    if isinstance(value, dict):
        return {key: each for key, each in value.items() if key not in keys}
    return [each for position, each in enumerate(value) if position not in keys]
