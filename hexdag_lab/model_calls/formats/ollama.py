"""Ollama's own API. A stream has one JSON object on each line."""

from __future__ import annotations

from collections.abc import Iterable
from typing import ClassVar

from .format import (
    DEFAULT_TOKEN_LIMIT,
    ApiFormat,
    ChatMessage,
    Json,
    ModelAnswer,
    PromptPart,
    TokenUsage,
    as_object,
    as_text,
    chat_message,
    first_count,
    image_url,
    objects_in,
    plain_inputs,
    tool_use,
)

_SAMPLING = """frequency_penalty min_p mirostat mirostat_eta mirostat_tau num_predict presence_penalty repeat_last_n
repeat_penalty seed stop temperature top_k top_p typical_p"""
_SHAPE_OF_ANSWER = ("format", "logprobs", "stream", "think", "top_logprobs")


class OllamaChat(ApiFormat):
    provider = "ollama"
    paths: ClassVar[tuple[str, ...]] = ("/api/chat",)
    prompt_fields: ClassVar[tuple[str, ...]] = ("messages",)
    sampling_fields = frozenset({*_SHAPE_OF_ANSWER, *(f"options.{name}" for name in _SAMPLING.split())})
    option_groups = frozenset({"options"})
    part_types = frozenset({"function"})
    data_keys = frozenset({"arguments"})

    def messages(self, body: Json) -> list[ChatMessage]:
        return [_message(each.get("role"), each.get("content"), each) for each in objects_in(body.get("messages"))]

    def parts(self, body: Json) -> Iterable[PromptPart]:
        for message in objects_in(body.get("messages")):
            text = as_text(message.get("content"))
            if message.get("role") == "tool":
                yield PromptPart.of_result(text, message.get("tool_name") or message.get("name"), "")
                continue
            yield _part(message.get("role"), text, message)
            for function in _functions_in(message):
                yield PromptPart.of_call(tool_use(function.get("name"), function.get("arguments")))

    def token_limit(self, body: Json, default: int = DEFAULT_TOKEN_LIMIT) -> int:
        return first_count(as_object(body.get("options")), "num_predict") or default

    def read(self, event: Json, answer: ModelAnswer) -> None:
        message = as_object(event.get("message"))
        answer.model = as_text(event.get("model")) or answer.model
        answer.write(message.get("content") or event.get("response"))
        answer.think(message.get("thinking") or event.get("thinking"))
        for function in _functions_in(message):
            answer.add_tool(function.get("name"), function.get("arguments"))
        answer.is_cut |= event.get("done_reason") == "length"
        answer.is_complete = answer.has_ended = bool(event.get("done"))
        usage = TokenUsage(first_count(event, "prompt_eval_count"), first_count(event, "eval_count"))
        if any(usage):
            answer.usage = usage

    def is_function_tool(self, tool: Json) -> bool:
        return tool.get("type") in (None, "function")

    def error_body(self, status: int, message: str) -> Json:
        return {"error": message}


class OllamaGenerate(OllamaChat):
    operation = "text_completion"
    paths = ("/api/generate",)
    prompt_fields = ("prompt", "system", "suffix", "images")

    def messages(self, body: Json) -> list[ChatMessage]:
        system = [chat_message("system", text)] if (text := as_text(body.get("system"))) else []
        return [*system, _message("user", body.get("prompt"), body)]

    def parts(self, body: Json) -> Iterable[PromptPart]:
        return [PromptPart("system", as_text(body.get("system"))), _part("user", as_text(body.get("prompt")), body)]


class OllamaEmbeddings(OllamaChat):
    operation = "embeddings"
    paths = ("/api/embed", "/api/embeddings")
    prompt_fields = ("input", "prompt")
    sampling_fields = frozenset({"dimensions", "truncate"})

    def messages(self, body: Json) -> list[ChatMessage]:
        return plain_inputs(body.get("input", body.get("prompt")))

    def token_limit(self, body: Json, default: int = DEFAULT_TOKEN_LIMIT) -> int:
        return 0


def _functions_in(message: Json) -> list[Json]:
    return [as_object(call.get("function")) for call in objects_in(message.get("tool_calls"))]


def _message(role: object, text: object, message: Json) -> ChatMessage:
    images = message.get("images")
    placeholders = ["[image]"] * len(images) if isinstance(images, list) else []
    calls = [str(tool_use(function.get("name"), function.get("arguments"))) for function in _functions_in(message)]
    return chat_message(role, as_text(text), *placeholders, *calls)


def _part(role: object, text: str, message: Json) -> PromptPart:
    """Return a message as a `PromptPart`. Ollama names no image type, but a browser tells it by the first bytes."""
    images = message.get("images")
    urls = [image_url("image/png", data) for data in images] if isinstance(images, list) else []
    return PromptPart.of_message(role, "\n".join([text, *["[image]"] * len(urls)]), urls)
