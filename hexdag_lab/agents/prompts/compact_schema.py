"""Writes the schema of a change in few bytes, for a provider's model.

A small local model needs every name spelled out. For a provider's, those lists are more than Gemini compiles, and they
change with each turn, which defeats its cache. Answers are still validated by the form itself.
"""

from __future__ import annotations

import json
from typing import Any

from hexdag_lab.core.dag.tasks import TEXT, TITLE

from .portable_schema import portable

Schema = dict[str, Any]

#: the definitions in which the form lists names
NAME_LISTS = NEW_NODE, NODE, SOURCE, EXISTING_NODE, PROMPT = "NewNode", "Node", "Source", "ExistingNode", "Prompt"
_NULL = {"type": "null"}
_STRING = {"type": "string"}
_TASK_PARAMS = {"$ref": "#/$defs/TaskParams"}


def compact(schema: Schema) -> Schema:
    """Return a portable schema with any string for each name, and without what the prompt says already."""
    whole = portable(schema)
    definitions = whole.pop("$defs", {})
    steps = whole.get("properties", {}).get("steps")
    if steps is not None and definitions:
        kinds = steps["items"].get("anyOf", [steps["items"]])
        steps["items"] = {"anyOf": _merge([_step(kind, definitions) for kind in kinds])}
    result = _plain(whole, definitions)
    used: Schema = {}
    while names := [name for name in definitions if name not in used and _refers_to(name, [result, used])]:
        used |= {name: _plain(definitions[name], definitions) for name in names}
    return {**result, "$defs": used} if used else result


def _resolve(part: Schema, definitions: Schema) -> Schema:
    definition: Schema = definitions.get(part.get("$ref", "").rpartition("/")[2], part)
    return definition


def _refers_to(name: str, parts: list[Schema]) -> bool:
    return json.dumps(f"#/$defs/{name}") in json.dumps(parts)


def _step(reference: Schema, definitions: Schema) -> Schema:
    """Return one kind of step with its parts in place, and without its description, which the prompt has."""
    step = _resolve(reference, definitions)
    fields = dict(step["properties"])
    if fields.get("params") == _TASK_PARAMS and definitions["TaskParams"]["properties"].keys() == {TITLE, TEXT}:
        fields.pop("inputs", None)  # "after" does the same for a task
        params = _resolve(_TASK_PARAMS, definitions)
        fields["params"] = {**params, "properties": dict.fromkeys(params["properties"], _STRING)}
    for name in fields.keys() & {"inputs", "params"}:
        fields[name] = _resolve(fields[name], definitions)
    return {"type": "object", "properties": fields, "required": step["required"]}


def _merge(steps: list[Schema]) -> list[Schema]:
    """Join the steps that differ only in "do", such as the tasks of all agents."""
    by_fields: dict[str, Schema] = {}
    for step in steps:
        fields = step["properties"]
        key = json.dumps({**fields, "do": None})
        if (first := by_fields.setdefault(key, step)) is not step:
            verbs = [*first["properties"]["do"]["enum"], *fields["do"]["enum"]]
            first["properties"]["do"] = {"type": "string", "enum": verbs}
    return list(by_fields.values())


def _plain(part: Schema, definitions: Schema) -> Schema:
    """Return a part with strings for lists of names, and without the keywords that tell a model nothing."""
    result = {key: value for key, value in part.items() if key != "title"}
    if result.get("$ref", "").rpartition("/")[2] in NAME_LISTS and "enum" in _resolve(result, definitions):
        return _STRING
    if result.get("additionalProperties") is False:
        del result["additionalProperties"]
    if "properties" in result:
        result["properties"] = {name: _plain(field, definitions) for name, field in result["properties"].items()}
    if "items" in result:
        result["items"] = _plain(result["items"], definitions)
    if "anyOf" not in result:
        return result
    choices = [_plain(choice, definitions) for choice in result.pop("anyOf")]
    if "default" in result and result["default"] is None:  # to leave it out says the same as null
        del result["default"]
        choices = [choice for choice in choices if choice != _NULL]
    if {"type": "number"} in choices:
        choices = [choice for choice in choices if choice != {"type": "integer"}]
    if len(choices) == 1 and "$ref" not in choices[0]:  # OpenAI takes no other keyword beside a reference
        return result | choices[0]
    return result | {"anyOf": choices}
