"""Prints the messages between page and server as a JSON Schema, from which bundles.ts makes TypeScript."""

from __future__ import annotations

import json
from typing import Any

from pydantic import TypeAdapter
from pydantic.json_schema import GenerateJsonSchema
from pydantic_core import core_schema

from hexdag_lab.views.model.messages import ToPage, ToServer


class Plain(GenerateJsonSchema):
    """Writes a schema as json-schema-to-typescript reads it."""

    def field_title_should_be_set(self, schema: object) -> bool:
        return False  # each title would become a type

    def tuple_schema(self, schema: core_schema.TupleSchema) -> dict[str, Any]:
        made = super().tuple_schema(schema)
        made["items"] = made.pop("prefixItems")  # as in draft 7
        return made


def message_schema() -> dict[str, Any]:
    """Return the schema of a message in either direction."""
    unions: dict[str, TypeAdapter[Any]] = {"ToServer": TypeAdapter(ToServer), "ToPage": TypeAdapter(ToPage)}
    named, shared = TypeAdapter.json_schemas(
        [(name, "validation", union) for name, union in unions.items()], schema_generator=Plain
    )
    return {"anyOf": [{"title": name, **union} for (name, _), union in named.items()], **shared}


if __name__ == "__main__":
    print(json.dumps(message_schema()))
