"""Finds the text that may be paths in a pickle for another process, without running any of its code."""

from __future__ import annotations

import io
import pickle
from contextlib import suppress
from functools import cached_property
from itertools import islice
from pathlib import PurePath
from typing import Any, Self

from .mentions import MOST_VALUES

LARGEST = 2**20  #: bytes; a larger pickle holds data, and reading it would slow the node down


def paths_in(data: bytes | memoryview) -> list[str]:
    """Return the strings and paths of a pickle, without the source files of its functions."""
    if len(data) > LARGEST:
        return []
    reader = _TextFinder(data)
    with suppress(Exception):  # any bytes can be sent; what was found until then counts
        reader.found.append(reader.load())
    for value in islice(reader.found, MOST_VALUES):  # the list grows meanwhile
        if isinstance(value, dict | list | tuple | set | frozenset) and len(reader.found) < MOST_VALUES:
            reader.found += value.values() if isinstance(value, dict) else value
    texts = (str(value) for value in islice(reader.found, MOST_VALUES) if isinstance(value, str | PurePath))
    return [text for text in texts if not text.endswith(".py")]


class _TextFinder(pickle.Unpickler):
    """Reads a pickle with a placeholder for each class and function. `found` has what these were given."""

    def __init__(self, data: bytes | memoryview) -> None:
        super().__init__(io.BytesIO(data))
        self.found: list[Any] = []

    def find_class(self, module: str, name: str) -> Any:
        return PurePath if module.partition(".")[0] == "pathlib" else self._placeholder

    @cached_property
    def _placeholder(self) -> type:
        found = self.found

        class Placeholder:
            def __new__(cls, *values: Any, **named: Any) -> Self:
                found.extend((*values, *named.values()))
                return super().__new__(cls)

            def __call__(self, *values: Any) -> Self:
                found.extend(values)
                return self

            __setstate__ = __setitem__ = extend = __call__

        return Placeholder
