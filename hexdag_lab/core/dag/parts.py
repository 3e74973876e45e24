"""The nodes that hand on the parts of a result: `@node(outputs=("train", "test"))` gives the nodes `train` and `test`.

As nodes, the parts are wired, cached and shown like any other result.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from hexdag_lab.core.base.errors import SchemaError


def part(_whole: Any, /, *, of: str, part: str, outputs: Sequence[str]) -> Any:
    """Return one part of the tuple or the dict that the node `of` has returned."""
    named = f"its outputs= names {len(outputs)}: {', '.join(outputs)}"
    if isinstance(_whole, Mapping):
        key = next((key for key in _keys_for(part, of) if key in _whole), None)
        if key is None:
            raise SchemaError(f"{of} returned a dict without the key {part!r}, but {named}; add the key")
        return _whole[key]
    if not isinstance(_whole, tuple | list):
        raise SchemaError(f"{of} returned a {type(_whole).__name__}, but {named}; return a tuple or a dict")
    if len(_whole) != len(outputs):
        raise SchemaError(f"{of} returned {len(_whole)} values, but {named}; return one value for each name")
    return _whole[list(outputs).index(part)]


def _keys_for(part: str, of: str) -> Iterator[str]:
    """Yield the keys that a part may have. In a named subgraph, `asia_train` is the "train" of `asia_split`."""
    yield part
    for end, character in enumerate(part, 1):
        if character == "_" and of.startswith(part[:end]):
            yield part[end:]
