"""Stores a dataclass with the fields of its parts among its own, as it was stored before it was split."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import MISSING, fields, is_dataclass
from typing import Any

from .codec import STORED_AS, decode, encode, register


def store_flat(kind: type[Any], order: Sequence[str]) -> None:
    """Teach the codec a dataclass whose parts are the fields that have a record as their default.

    Signatures cover the stored text, so the keys in `order` keep their places. All others follow."""
    parts = _parts_of(kind)
    rank = {key: index for index, key in enumerate(order)}

    def to_data(value: Any) -> dict[str, Any]:
        """Encodes a record as one dict, into which the fields of its parts are merged."""
        data: dict[str, Any] = {}
        for field in fields(kind):
            item = encode(getattr(value, field.name))
            if field.name in parts:
                del item["!"]  # the tag of the part, which the stored form has never had
                data |= item
            elif field.default is MISSING or repr(item) != repr(encode(field.default)):
                data[field.name] = item
        return dict(sorted(data.items(), key=lambda pair: rank.get(pair[0], len(rank))))

    def from_data(data: dict[str, Any]) -> Any:
        rest = {key: item for key, item in data.items() if key != "!"}
        given = {}
        for name, part in parts.items():
            keys = [field.metadata.get(STORED_AS, field.name) for field in fields(part)]
            given[name] = decode({"!": part.__name__, **{key: rest.pop(key) for key in keys if key in rest}})
        return kind(**given, **{key: decode(item) for key, item in rest.items()})

    register(kind, kind.__name__, to_data, from_data)


def parts_by_old_name(kind: type[Any]) -> dict[str, tuple[str, str]]:
    """Return the part and its field, for each name and stored key that a field had before the split."""
    names = {}
    for name, part in _parts_of(kind).items():
        for field in fields(part):
            # `old_notes` is stored as "notes", but the whole has a `notes` of its own.
            old_name = field.name if field.name.startswith("old_") else field.metadata.get(STORED_AS, field.name)
            names[old_name] = name, field.name
    return names


def _parts_of(kind: type[Any]) -> dict[str, Any]:
    return {field.name: type(field.default) for field in fields(kind) if is_dataclass(field.default)}
