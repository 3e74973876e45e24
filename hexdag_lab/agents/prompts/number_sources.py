"""The results in which the numbers of an answer's words, or of a memo, are looked up."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Any

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.runs.computation import NumberSources

from .data_text import value_text
from .whole_values import TooLarge, whole_text


def readable_results(sources: NumberSources, read: Callable[[str], Any]) -> dict[str, Any]:
    """Return the results by node, without those that are lost, or need a class that this process lacks."""
    values = {}
    for node in sources.results:
        with suppress(HexdagError, ImportError, AttributeError, OSError):
            values[node] = read(node)
    return values


def texts_as_seen(sources: NumberSources, values: dict[str, Any], inputs: dict[str, Any]) -> Iterator[str]:
    """Yield a part of each long result, as an analyst sees it. The writer of a memo also gets its `inputs` whole."""
    yield from (value_text(value) for node, value in values.items() if node not in sources.memos)
    whole_values = {node: value for node, value in values.items() if node in sources.read_whole} | inputs
    for name, value in whole_values.items():
        if name not in sources.memos:
            with suppress(TooLarge):
                yield whole_text(value).text
