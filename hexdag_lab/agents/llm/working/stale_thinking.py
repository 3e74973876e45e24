"""Lets Claude go on after its conversation was changed.

Newer models bind each block of thinking to all that came before it, and refuse a request in which that differs. A
block cannot be left out either, so the server is asked to drop it:
https://platform.claude.com/docs/en/build-with-claude/preserved-thinking
"""

from __future__ import annotations

from typing import Any, cast

from pydantic_ai.messages import ModelMessage, ModelResponse
from pydantic_ai.models import Model, ModelRequestParameters
from pydantic_ai.models.wrapper import WrapperModel
from pydantic_ai.settings import ModelSettings

_DROP = {"type": "adaptive", "block_binding": {"prefix_mismatch_behavior": "drop_block"}}


def without_stale_thinking(model: Model) -> Model:
    """Return a model that takes a conversation whose earlier messages have changed."""
    return _DroppingModel(model) if model.profile.get("anthropic_binds_thinking_blocks") else model


class _DroppingModel(WrapperModel):
    """pydantic-ai would find this out by itself, but with a refusal in each turn, and a warning."""

    async def request(
        self, messages: list[ModelMessage], model_settings: ModelSettings | None, parameters: ModelRequestParameters
    ) -> ModelResponse:
        settings: dict[str, Any] = {**(self.wrapped.settings or {}), **(model_settings or {})}
        thinking = _DROP | settings.get("anthropic_thinking", {})
        if thinking["type"] == "adaptive" and settings.get("thinking") is not False:  # no other kind has the field
            settings["anthropic_thinking"] = thinking
        return await self.wrapped.request(messages, cast(ModelSettings, settings), parameters)
