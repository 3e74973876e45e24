"""Identifies items and arguments by their content, so that another process recognises a finished item.

A wrong match would give a wrong result, and a missed one only repeats work. So a value that cannot be read whole is
equal to no other.
"""

from __future__ import annotations

import pickle
import secrets
from collections import Counter
from collections.abc import Callable, Iterable
from hashlib import sha256
from types import FunctionType
from typing import Any

from hexdag_lab.core.dag.code.identity.content_digest import ContentDigest
from hexdag_lab.core.dag.code.identity.reading import Reading

ID_LENGTH = 32  #: hexadecimal digits
UNSTABLE = "?"  #: begins the id of a value that is equal to no other


class ContentIds:
    """Makes the ids of values. It remembers the classes and functions that it has met."""

    def __init__(self) -> None:
        self._definitions: dict[int, tuple[Any, bytes]] = {}  # with the object, so that its id is not used twice

    def of(self, value: Any) -> str:
        """Return the id of a value's content."""
        try:
            return self._digest(value).hex()[:ID_LENGTH]
        except Exception:  # pickling runs the code of any class
            return UNSTABLE + secrets.token_hex(ID_LENGTH // 2)

    def of_items(self, values: Iterable[Any]) -> list[str]:
        """Return an id for each item: its content, and its count among equal ones."""
        seen = Counter[str]()
        ids = []
        for value in values:
            content = self.of(value)
            ids.append(f"{content}.{seen[content]}")
            seen[content] += 1
        return ids

    def _digest(self, value: Any) -> bytes:
        file = _HashedFile()
        _StablePickler(file, self._stand_in).dump(value)
        return file.hash.digest()

    def _stand_in(self, value: Any) -> Any:
        """Replace what pickles differently from one process to the next; None leaves a value as it is."""
        kind = type(value)
        if kind is str:  # a pickle tells whether two equal strings are one object
            return [0, value.encode("utf-8", "surrogatepass")]
        if kind is set or kind is frozenset:  # their order follows the process's hash seed
            return [1 if kind is set else 2, *sorted(map(self._digest, value))]
        if isinstance(value, type | FunctionType):  # those of a notebook have no name that pickle could find
            return [3, self._definition(value)]
        return None

    def _definition(self, value: type | FunctionType) -> bytes:
        if id(value) not in self._definitions:
            self._definitions[id(value)] = (value, ContentDigest(value, Reading()).digest())
        return self._definitions[id(value)][1]


class _StablePickler(pickle.Pickler):
    """Writes what `stand_in` returns for an object in its place. Nobody reads these pickles."""

    def __init__(self, file: _HashedFile, stand_in: Callable[[Any], Any]) -> None:
        super().__init__(file, protocol=5)
        self._stand_in = stand_in

    def persistent_id(self, value: Any) -> Any:
        return self._stand_in(value)


class _HashedFile:
    def __init__(self) -> None:
        self.hash = sha256()

    def write(self, data: Any) -> None:
        self.hash.update(pickle.PickleBuffer(data).raw())
