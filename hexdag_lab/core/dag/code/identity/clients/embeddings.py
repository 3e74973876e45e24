"""A recipe for LangChain's embeddings from their own fields, since a vector store is often their only holder.

With it, the store travels with its vectors, and no worker pays to embed the documents again.
"""

from __future__ import annotations

from typing import Any

from .libraries import has_base, library_of
from .recipe import ClientRecipe, Variable

_MADE_BY_ITSELF = frozenset({"client", "async_client"})


def recipe_from_fields(value: Any) -> ClientRecipe | None:
    """Return a recipe that passes embeddings the fields that they were given; None for any other value."""
    if not (library_of(value) and has_base(value, "Embeddings") and hasattr(type(value), "model_fields")):
        return None
    fields = type(value).model_fields
    given = sorted(value.model_fields_set & fields.keys() - _MADE_BY_ITSELF)
    options = {fields[name].alias or name: getattr(value, name) for name in given}
    steps = Variable("cls", type(value)), Variable("options", options), "embeddings = cls(**options)"
    return ClientRecipe(steps, "embeddings", "__main__", client=value)
