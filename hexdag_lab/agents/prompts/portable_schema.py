"""Writes the schema of a change with only the keywords that OpenAI, Anthropic and Gemini all take.

Answers are still validated by the form itself, so a keyword that is left out here allows nothing.
"""

from __future__ import annotations

from typing import Any

MAX_BOUND = 12  #: Gemini refuses long bounds of nested lists, for "too many states"
_SCALARS = [{"type": kind} for kind in ("string", "number", "boolean", "null")]
_ANY_VALUE = [*_SCALARS, {"type": "array", "items": {"anyOf": _SCALARS}}]


def portable(schema: dict[str, Any]) -> dict[str, Any]:
    """Return a schema without `oneOf`, `discriminator`, `const`, `prefixItems`, and values of no type."""
    made = {key: value for key, value in schema.items() if key != "discriminator"}
    if "oneOf" in made:
        made["anyOf"] = made.pop("oneOf")
    if made.get("type") == "array":
        made["items"] = _item_schema([*made.pop("prefixItems", ()), made.get("items")])
    if made.get("maxItems", 0) > MAX_BOUND:
        del made["maxItems"]
    if "const" in made:
        made["enum"] = [made.pop("const")]
    if made.keys().isdisjoint({"type", "anyOf", "allOf", "$ref", "enum"}):  # a parameter without an annotation
        made["anyOf"] = [{"type": "object"}] if isinstance(made.get("default"), dict) else _ANY_VALUE
    if made.get("properties"):
        made.setdefault("additionalProperties", False)
    for key in ("properties", "$defs"):
        if key in made:
            made[key] = {name: portable(part) for name, part in made[key].items()}
    if "anyOf" in made:
        made["anyOf"] = [portable(part) for part in made["anyOf"]]
    if isinstance(made.get("items"), dict):
        made["items"] = portable(made["items"])
    if isinstance(values := made.get("additionalProperties"), dict) and values:
        made["additionalProperties"] = portable(values)
    return made


def _item_schema(parts: list[Any]) -> dict[str, Any]:
    """Return one schema for all positions of a tuple. OpenAI refuses an array without `items`."""
    kinds: list[dict[str, Any]] = []
    for part in parts:
        if isinstance(part, dict) and part not in kinds:
            kinds.append(part)
    if len(kinds) > 1:
        return {"anyOf": kinds}
    return kinds[0] if kinds else {}
