"""Amazon Bedrock's Converse API. A block of content has no "type": its one key says what it is."""

from __future__ import annotations

from collections.abc import Iterable
from urllib.parse import unquote

from .format import (
    DEFAULT_TOKEN_LIMIT,
    ApiFormat,
    ChatMessage,
    Json,
    ModelAnswer,
    PromptPart,
    TokenUsage,
    ToolResult,
    ToolUse,
    as_json,
    as_object,
    as_text,
    chat_message,
    first_count,
    image_url,
    objects_in,
    tool_use,
)


class BedrockConverse(ApiFormat):
    provider = "aws.bedrock"
    paths = ("/converse", "/converse-stream")
    prompt_fields = ("messages", "system", "promptVariables")
    sampling_fields = frozenset({"inferenceConfig", "outputConfig", "toolConfig"})
    part_types = frozenset({"default", "tool_use"})
    data_keys = frozenset({"input", "json"})

    def model(self, path: str, body: Json) -> str:
        return unquote(path.partition("/model/")[2].rpartition("/converse")[0])

    def messages(self, body: Json) -> list[ChatMessage]:
        system = [chat_message("system", _text_of(body["system"]))] if body.get("system") else []
        turns = objects_in(body.get("messages"))
        return [*system, *(chat_message(turn.get("role"), _text_of(turn.get("content"))) for turn in turns)]

    def parts(self, body: Json) -> Iterable[PromptPart]:
        yield PromptPart("system", _text_of(body.get("system")))
        for turn in objects_in(body.get("messages")):
            yield from _parts_of(turn.get("role"), turn.get("content"))

    def tool_results(self, body: Json) -> list[ToolResult]:
        return [ToolResult(part.id, part.text) for part in self.parts(body) if part.role == "tool_result"]

    def token_limit(self, body: Json, default: int = DEFAULT_TOKEN_LIMIT) -> int:
        return first_count(as_object(body.get("inferenceConfig")), "maxTokens") or default

    def read(self, event: Json, answer: ModelAnswer) -> None:
        match event:
            case {"contentBlockStart": dict(start)}:
                _read_block(first_count(start, "contentBlockIndex"), as_object(start.get("start")), answer)
            case {"contentBlockDelta": dict(delta)}:
                _read_block(first_count(delta, "contentBlockIndex"), as_object(delta.get("delta")), answer)
            case {"messageStop": dict(stop)}:
                _read_stop(stop, answer)
            case {"metadata": dict(metadata)}:
                _read_metadata(metadata, answer)
                answer.has_ended = answer.is_complete
            case {"output": dict(output)}:
                for index, block in enumerate(objects_in(as_object(output.get("message")).get("content"))):
                    _read_block(index, block, answer)
                _read_stop(event, answer)
                _read_metadata(event, answer)

    def tools(self, body: Json) -> object:
        return as_object(body.get("toolConfig")).get("tools")

    def is_function_tool(self, tool: Json) -> bool:
        return tool.keys() <= {"toolSpec", "cachePoint"}

    def error_body(self, status: int, message: str) -> Json:
        return {"__type": "hexdag_lab_refusal", "message": message}


def _parts_of(role: object, content: object) -> Iterable[PromptPart]:
    said = []
    calls = []
    for block in objects_in(content):
        if result := as_object(block.get("toolResult")):
            told = result.get("content")
            yield PromptPart.of_result(_text_of(told), "", result.get("toolUseId"), _images_in(told))
        elif "toolUse" in block:
            calls.append(_tool_use(block))
        elif "reasoningContent" not in block:
            said.append(block)
    yield PromptPart.of_message(role, _text_of(said), _images_in(said))
    yield from map(PromptPart.of_call, calls)


def _images_in(content: object) -> list[str]:
    images = (as_object(block.get("image")) for block in objects_in(content))
    return [image_url(f"image/{each.get('format')}", as_object(each.get("source")).get("bytes")) for each in images]


def _tool_use(block: Json) -> ToolUse:
    call = as_object(block["toolUse"])
    return tool_use(call.get("name"), call.get("input"), call.get("toolUseId"))


def _text_of(content: object) -> str:
    return "\n".join(_text_of_block(block) for block in objects_in(content) if "cachePoint" not in block)


def _text_of_block(block: Json) -> str:
    match block:
        case {"text": text} | {"guardContent": {"text": {"text": text}}}:
            return as_text(text)
        case {"json": data}:
            return as_json(data)
        case {"toolUse": _}:
            return str(_tool_use(block))
        case {"toolResult": {"content": content}} | {"citationsContent": {"content": content}}:
            return _text_of(content)
    return f"[{next(iter(block), 'data')}]"


def _read_block(index: int, block: Json, answer: ModelAnswer) -> None:
    """Add a whole block, or a piece of one."""
    match block:
        case {"text": _} | {"citationsContent": _}:
            answer.write(_text_of_block(block))
        case {"reasoningContent": {"text": text} | {"reasoningText": {"text": text}}}:
            answer.think(text)
        case {"toolUse": {"type": "server_tool_use"}}:
            answer.provider_tools += (_tool_use(block).name,)
        case {"toolUse": {"name": _}}:
            answer.tools[index] = _tool_use(block)
        case {"toolUse": {"input": str(piece)}} if index in answer.tools:
            answer.tools[index].arguments += piece
        case {"toolUse": {"input": output}} | {"reasoningContent": {"redactedContent": output}}:
            answer.count_unshown(output)


def _read_stop(stop: Json, answer: ModelAnswer) -> None:
    answer.is_cut = stop.get("stopReason") in ("max_tokens", "model_context_window_exceeded")
    answer.is_complete = True
    for tool in answer.tools.values():  # a stream has no piece for a call without arguments
        tool.arguments = tool.arguments or "{}"


def _read_metadata(metadata: Json, answer: ModelAnswer) -> None:
    router = as_object(as_object(metadata.get("trace")).get("promptRouter"))
    answer.model = as_text(router.get("invokedModelId"))
    usage = as_object(metadata.get("usage"))
    if not usage:
        return
    read = first_count(usage, "cacheReadInputTokens")
    written = first_count(usage, "cacheWriteInputTokens")
    details = objects_in(usage.get("cacheDetails"))
    for_an_hour = sum(first_count(each, "inputTokens") for each in details if each.get("ttl") == "1h")
    input_tokens = first_count(usage, "inputTokens") + read + written  # it leaves out the cached ones
    answer.usage = TokenUsage(input_tokens, first_count(usage, "outputTokens"), read, written, for_an_hour)
