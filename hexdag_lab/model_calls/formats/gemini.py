"""Google's Gemini API, also on Vertex AI. It takes each field in camelCase or in snake_case."""

from __future__ import annotations

import re
from collections.abc import Iterable
from itertools import product
from typing import ClassVar

from .format import (
    DEFAULT_TOKEN_LIMIT,
    ApiFormat,
    ChatMessage,
    Json,
    ModelAnswer,
    PromptPart,
    TokenUsage,
    ToolResult,
    as_json,
    as_object,
    as_text,
    chat_message,
    first_count,
    image_url,
    objects_in,
    tool_use,
)

_SAMPLING = """candidateCount frequencyPenalty logprobs maxOutputTokens presencePenalty responseJsonSchema
responseLogprobs responseMimeType responseSchema seed stopSequences temperature thinkingConfig topK topP"""


def _in_both_cases(*names: str) -> frozenset[str]:
    """Return each name, such as "generationConfig.topP", with each of its parts in camelCase or in snake_case."""
    spellings = ([(part, re.sub("([A-Z])", r"_\1", part).lower()) for part in name.split(".")] for name in names)
    return frozenset(".".join(parts) for spelling in spellings for parts in product(*spelling))


class GeminiContent(ApiFormat):
    provider = "gcp.gemini"
    operation = "generate_content"
    paths: ClassVar[tuple[str, ...]] = (":generateContent", ":streamGenerateContent")
    prompt_fields: ClassVar[tuple[str, ...]] = (
        "contents",
        "systemInstruction",
        "system_instruction",
        "cachedContent",
        "cached_content",
    )
    sampling_fields = _in_both_cases(
        "toolConfig.functionCallingConfig", *(f"generationConfig.{name}" for name in _SAMPLING.split())
    )
    option_groups = _in_both_cases("generationConfig", "toolConfig")
    data_keys = frozenset({"args", "response"})

    def model(self, path: str, body: Json) -> str:
        return path.rpartition("/")[2].rpartition(":")[0]

    def messages(self, body: Json) -> list[ChatMessage]:
        instruction = as_object(body.get("systemInstruction") or body.get("system_instruction"))
        system = [_message({**instruction, "role": "system"})] if instruction else []
        return [*system, *map(_message, _one_or_many(body.get("contents")))]

    def parts(self, body: Json) -> Iterable[PromptPart]:
        yield from _parts_of("system", as_object(body.get("systemInstruction") or body.get("system_instruction")))
        for content in _one_or_many(body.get("contents")):
            yield from _parts_of(content.get("role"), content)

    def tool_results(self, body: Json) -> list[ToolResult]:
        parts = (part for turn in objects_in(body.get("contents")) for part in objects_in(turn.get("parts")))
        results = (part for part in parts if part.get("functionResponse") or part.get("function_response"))
        return [ToolResult("", _text_of(part)) for part in results]

    def token_limit(self, body: Json, default: int = DEFAULT_TOKEN_LIMIT) -> int:
        config = as_object(body.get("generationConfig") or body.get("generation_config"))
        limit = first_count(config, "maxOutputTokens", "max_output_tokens") or default
        return limit * (first_count(config, "candidateCount", "candidate_count") or 1)

    def read(self, event: Json, answer: ModelAnswer) -> None:
        answer.model = as_text(event.get("modelVersion")) or answer.model
        answer.is_complete |= bool(as_object(event.get("promptFeedback")).get("blockReason"))
        for candidate in objects_in(event.get("candidates")):
            reason = candidate.get("finishReason")
            answer.is_complete |= bool(reason)
            answer.is_cut |= reason == "MAX_TOKENS"
            if not candidate.get("index"):  # of several candidates, the first is shown
                _read_parts(as_object(candidate.get("content")), answer)
            else:
                answer.count_unshown(as_object(candidate.get("content")).get("parts"))
        usage = as_object(event.get("usageMetadata"))
        if input_tokens := first_count(usage, "promptTokenCount") + first_count(usage, "toolUsePromptTokenCount"):
            output_tokens = first_count(usage, "candidatesTokenCount") + first_count(usage, "thoughtsTokenCount")
            answer.usage = TokenUsage(input_tokens, output_tokens, first_count(usage, "cachedContentTokenCount"))
            answer.reasoning_tokens = first_count(usage, "thoughtsTokenCount")
        if tier := as_text(usage.get("serviceTier")) or as_text(usage.get("trafficType")).partition("ON_DEMAND_")[2]:
            answer.tier["service_tier"] = tier.lower()

    def is_function_tool(self, tool: Json) -> bool:
        return tool.keys() <= {"functionDeclarations", "function_declarations"}

    def referred_ids(self, body: Json) -> Iterable[object]:
        return filter(None, [body.get("cachedContent"), body.get("cached_content")])

    def error_body(self, status: int, message: str) -> Json:
        return {"error": {"code": status, "message": message, "status": "FAILED_PRECONDITION"}}


class GeminiEmbeddings(GeminiContent):
    operation = "embeddings"
    paths = (":embedContent", ":batchEmbedContents")
    prompt_fields = ("content", "requests")
    sampling_fields = _in_both_cases("outputDimensionality", "taskType", "title")

    def messages(self, body: Json) -> list[ChatMessage]:
        requests = objects_in(body.get("requests")) or [body]
        return [_message(as_object(request.get("content"))) for request in requests]

    def token_limit(self, body: Json, default: int = DEFAULT_TOKEN_LIMIT) -> int:
        return 0


def _message(content: Json) -> ChatMessage:
    role = "assistant" if content.get("role") == "model" else content.get("role")
    return chat_message(role, *map(_text_of, _one_or_many(content.get("parts"))))


def _one_or_many(value: object) -> list[Json]:
    return [value] if isinstance(value, dict) else objects_in(value)


def _parts_of(role: object, content: Json) -> Iterable[PromptPart]:
    said, calls = [], []
    for part in _one_or_many(content.get("parts")):
        if result := as_object(part.get("functionResponse") or part.get("function_response")):
            yield PromptPart.of_result(_text_of(part), result.get("name"), result.get("id"))
        elif call := as_object(part.get("functionCall") or part.get("function_call")):
            calls.append(tool_use(call.get("name"), call.get("args"), call.get("id")))
        elif role != "model" or ("text" in part and not part.get("thought")):
            said.append(part)
    files = (as_object(part.get("inlineData") or part.get("inline_data")) for part in said)
    images = (image_url(file.get("mimeType") or file.get("mime_type"), file.get("data")) for file in files)
    yield PromptPart.of_message(role, "\n".join(map(_text_of, said)), images)
    yield from map(PromptPart.of_call, calls)


def _text_of(part: Json) -> str:
    if call := as_object(part.get("functionCall") or part.get("function_call")):
        return str(tool_use(call.get("name"), call.get("args")))
    if result := as_object(part.get("functionResponse") or part.get("function_response")):
        return as_json(result.get("response"))
    if "text" in part:
        return as_text(part["text"])
    data = next(filter(None, map(as_object, part.values())), {})
    media_type = as_text(data.get("mimeType") or data.get("mime_type"))
    return "[image]" if media_type.startswith("image/") else "[file]"


def _read_parts(content: Json, answer: ModelAnswer) -> None:
    for part in objects_in(content.get("parts")):
        if call := as_object(part.get("functionCall")):
            answer.add_tool(call.get("name"), call.get("args"), call.get("id"))
            answer.count_unshown(call.get("partialArgs"))
        elif "text" not in part:  # such as code that the provider runs, or an image
            answer.count_unshown(part)
        elif part.get("thought"):
            answer.think(part["text"])
        else:
            answer.write(part["text"])
