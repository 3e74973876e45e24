"""Anthropic's Messages API."""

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
    RemoteServer,
    TokenUsage,
    ToolResult,
    as_object,
    as_text,
    chat_message,
    first_count,
    image_url,
    objects_in,
    placeholder,
    stated_cost_in,
    tier_in,
    tool_use,
)

_SAMPLING = """cache_control max_tokens output_config output_format stop_sequences stream temperature thinking
tool_choice top_k top_p"""
_PARTS = """text image document search_result base64 content tool_use tool_result thinking redacted_thinking ephemeral
direct char_location page_location content_block_location search_result_location compaction tool_reference"""
_OF_MESSAGE = ("message", "fallback_message")
_STORED = ("container", "thread", "resumption")


class AnthropicMessages(ApiFormat):
    provider = "anthropic"
    paths: ClassVar[tuple[str, ...]] = ("/messages",)  # DSPy adds no "/v1" to the address of a gateway
    prompt_fields = ("messages", "system", *_STORED)
    sampling_fields = frozenset(_SAMPLING.split())
    provider_tool_fields = ("mcp_servers",)
    part_types = frozenset(_PARTS.split())
    data_keys = frozenset({"input"})

    def is_call(self, path: str, body: Json) -> bool:
        return ("/v1/" in path or "max_tokens" in body) and super().is_call(path, body)

    def messages(self, body: Json) -> list[ChatMessage]:
        system = [chat_message("system", _text_of(body["system"]))] if body.get("system") else []
        turns = objects_in(body.get("messages"))
        return [*system, *(chat_message(turn.get("role"), _text_of(turn.get("content"))) for turn in turns)]

    def parts(self, body: Json) -> Iterable[PromptPart]:
        yield PromptPart("system", _text_of(body.get("system")))
        for turn in objects_in(body.get("messages")):
            yield from _parts_of(turn.get("role"), turn.get("content"))

    def tool_results(self, body: Json) -> list[ToolResult]:
        blocks = (block for turn in objects_in(body.get("messages")) for block in objects_in(turn.get("content")))
        results = (block for block in blocks if block.get("type") == "tool_result")
        return [ToolResult(as_text(block.get("tool_use_id")), _text_of_block(block)) for block in results]

    def token_limit(self, body: Json, default: int = DEFAULT_TOKEN_LIMIT) -> int:
        return first_count(body, "max_tokens") or default

    def read(self, event: Json, answer: ModelAnswer) -> None:
        delta = as_object(event.get("delta"))
        match event.get("type"):
            case "message_start":
                _read_message(as_object(event.get("message")), answer)
                answer.is_counting = True
            case "content_block_start":
                _read_block(first_count(event, "index"), as_object(event.get("content_block")), answer)
            case "content_block_delta":
                answer.write(delta.get("text"))
                answer.think(delta.get("thinking"))
                _add_arguments(first_count(event, "index"), as_text(delta.get("partial_json")), answer)
            case "message_delta":  # LiteLLM hangs up after it
                _read_message({**delta, "usage": event.get("usage")}, answer)
                answer.is_complete = True
            case "message_stop":
                answer.has_ended = True
            case "message" | None:
                _read_message(event, answer)

    def is_function_tool(self, tool: Json) -> bool:
        return tool.get("type") in (None, "custom")

    def remote_servers(self, body: Json) -> list[RemoteServer]:
        servers = objects_in(body.get("mcp_servers"))
        return [RemoteServer(as_text(server.get("name")), as_text(server.get("url"))) for server in servers]

    def referred_ids(self, body: Json) -> Iterable[object]:
        return filter(None, map(body.get, _STORED))


class AnthropicOnVertex(AnthropicMessages):
    """The model is in the path, which other models of Vertex AI share."""

    paths = (":rawPredict", ":streamRawPredict")

    def model(self, path: str, body: Json) -> str:
        return path.rpartition("/")[2].rpartition(":")[0]

    def is_call(self, path: str, body: Json) -> bool:
        return "anthropic_version" in body and self.model(path, body) != "count-tokens"


def _parts_of(role: object, content: object) -> Iterable[PromptPart]:
    said, calls = [], []
    for block in objects_in(content):
        if block.get("type") == "tool_result":
            images = _images_in(block.get("content"))
            yield PromptPart.of_result(_text_of_block(block), "", block.get("tool_use_id"), images)
        elif block.get("type") == "tool_use":
            calls.append(tool_use(block.get("name"), block.get("input"), block.get("id")))
        elif role != "assistant" or block.get("type") == "text":
            said.append(block)
    yield PromptPart.of_message(role, as_text(content) or _text_of(said), _images_in(said))
    yield from map(PromptPart.of_call, calls)


def _images_in(content: object) -> list[str]:
    sources = (as_object(block.get("source")) for block in objects_in(content) if block.get("type") == "image")
    return [as_text(each.get("url")) or image_url(each.get("media_type"), each.get("data")) for each in sources]


def _text_of(content: object) -> str:
    return content if isinstance(content, str) else "\n".join(map(_text_of_block, objects_in(content)))


def _text_of_block(block: Json) -> str:
    match block.get("type"):
        case "text":
            return as_text(block.get("text"))
        case "tool_use":
            return str(tool_use(block.get("name"), block.get("input")))
        case "tool_result":
            return _text_of(block.get("content"))
    return placeholder(block)


def _read_message(message: Json, answer: ModelAnswer) -> None:
    answer.model = as_text(message.get("model")) or answer.model
    answer.is_cut |= message.get("stop_reason") in ("max_tokens", "model_context_window_exceeded")
    for index, block in enumerate(objects_in(message.get("content"))):
        _read_block(index, block, answer)
    if usage := as_object(message.get("usage")):
        if _side_usages(usage) and first_count(usage, "input_tokens"):  # a stream's first count was the compaction's
            answer.usage = None
        answer.usage = _merge_usage(answer.usage or TokenUsage(), usage)
        answer.stated_cost = stated_cost_in(usage)
        answer.tier |= tier_in(usage)
        answer.side_usages = _side_usages(usage) or answer.side_usages
        answer.reasoning_tokens = first_count(as_object(usage.get("output_tokens_details")), "thinking_tokens")


def _side_usages(usage: Json) -> list[tuple[str, TokenUsage]]:
    """The model and usage of each iteration that does not write the message, which the top counts leave out."""
    apart = [each for each in objects_in(usage.get("iterations")) if each.get("type") not in _OF_MESSAGE]
    return [(as_text(each.get("model")), _merge_usage(TokenUsage(), each)) for each in apart]


def _merge_usage(known: TokenUsage, usage: Json) -> TokenUsage:
    """Return `known` updated with the counts of an event."""
    # A later event has only the counts that have changed. "input_tokens" leaves out the cached ones.
    uncached = known.input_tokens - known.cache_read_tokens - known.cache_write_tokens
    uncached = first_count(usage, "input_tokens") or uncached
    read = first_count(usage, "cache_read_input_tokens") or known.cache_read_tokens
    written = first_count(usage, "cache_creation_input_tokens") or known.cache_write_tokens
    output_tokens = first_count(usage, "output_tokens") or known.output_tokens
    for_an_hour = first_count(as_object(usage.get("cache_creation")), "ephemeral_1h_input_tokens")
    for_an_hour = min(for_an_hour or known.cache_write_1h_tokens, written)
    return TokenUsage(uncached + read + written, output_tokens, read, written, for_an_hour)


def _read_block(index: int, block: Json, answer: ModelAnswer) -> None:
    if block.get("type") == "text":
        answer.write(block.get("text"))
    elif block.get("type") == "thinking":
        answer.think(block.get("thinking"))
    elif block.get("type") == "redacted_thinking":
        answer.count_unshown(block.get("data"))
    elif block.get("type") == "tool_use":
        answer.tools[index] = tool_use(block.get("name"), block.get("input"), block.get("id"))
    elif block.get("type") in ("server_tool_use", "mcp_tool_use"):
        answer.provider_tools += (as_text(block.get("name")),)


def _add_arguments(index: int, piece: str, answer: ModelAnswer) -> None:
    tool = answer.tools.get(index)
    if tool is None:  # the provider runs it
        answer.count_unshown(piece)
    elif piece:
        tool.arguments = piece if tool.arguments == "{}" else tool.arguments + piece  # a stream's block starts empty
