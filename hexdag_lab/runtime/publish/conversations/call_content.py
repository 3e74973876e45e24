"""`CallContent`: what a call of a model has sent and got, in the same form for all providers."""

from __future__ import annotations

import json
from itertools import takewhile
from typing import Any, NamedTuple

from hexdag_lab.model_calls.formats import format_of
from hexdag_lab.model_calls.formats.format import ApiFormat, Json, ModelAnswer, PromptPart, as_object
from hexdag_lab.model_calls.texts import CallTexts


class CallContent(NamedTuple):
    """`system` is the system prompt that it begins with, and `parts` the rest. `author` is the name on the former."""

    answer: ModelAnswer
    system: str = ""
    parts: tuple[PromptPart, ...] = ()
    has_stored_history: bool = False
    is_embedding: bool = False
    author: str = ""


class ContentReader:
    """Reads the calls of one conversation. Those of 500 turns have 250,000 messages, so it keeps each only once."""

    def __init__(self) -> None:
        self._known: dict[PromptPart, PromptPart] = {}
        self._latest_body: Json = {}
        self._latest_parts: tuple[PromptPart, ...] = ()

    def read(self, texts: CallTexts) -> CallContent:
        """Parses a call's stored request and response. Of a request that extends the last one, parses only the rest."""
        api_format = format_of(texts.path)
        if api_format is None or api_format.operation == "embeddings":
            return CallContent(ModelAnswer(), is_embedding=api_format is not None)
        body = as_object(parsed(texts.request))
        added = _added_to(self._latest_body, body, api_format)
        parts = self._parts(api_format, body) if added is None else self._latest_parts + self._parts(api_format, added)
        self._latest_body, self._latest_parts = body, parts
        system = [part.text for part in takewhile(lambda part: part.role == "system", parts)]
        rest = parts[len(system) :]
        is_stored = api_format.has_stored_history(body)
        return CallContent(texts.answer(), "\n\n".join(system), rest, is_stored, author=api_format.speaker(body))

    def _parts(self, api_format: ApiFormat, body: Json) -> tuple[PromptPart, ...]:
        found = (part for part in api_format.parts(body) if part.text.strip() or part.role.startswith("tool"))
        return tuple(self._known.setdefault(part, part) for part in found)


def _added_to(earlier: Json, body: Json, api_format: ApiFormat) -> Json | None:
    """Return a request with only the new messages; None unless it is the earlier one with more of them."""
    field = api_format.prompt_fields[0]
    old, new = earlier.get(field), body.get(field)
    if isinstance(old, list) and isinstance(new, list) and {**body, field: new[: len(old)]} == earlier:
        return {field: new[len(old) :]}
    return None


def parsed(text: str) -> Any:
    """Return the value of JSON, and other text as it is: a model may write anything."""
    try:
        return json.loads(text)
    except ValueError, RecursionError:
        return text
