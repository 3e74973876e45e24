"""OpenAI's chat completions, completions and embeddings, which most other servers speak too."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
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
    ToolUse,
    as_json,
    as_object,
    as_text,
    chat_message,
    first_count,
    objects_in,
    placeholder,
    plain_inputs,
    stated_cost_in,
    tier_in,
    tool_use,
)

_SAMPLING = """frequency_penalty logit_bias logprobs max_completion_tokens max_tokens min_p n presence_penalty
repetition_penalty seed stop stream stream_options temperature top_k top_logprobs top_p"""
_SHAPE_OF_ANSWER = "function_call functions parallel_tool_calls reasoning_effort response_format tool_choice verbosity"
#: Gateways also take back the thinking that they have sent.
_PARTS = """text refusal image_url input_audio file function custom ephemeral thinking redacted_thinking reasoning.text
reasoning.summary reasoning.encrypted"""
#: The "finish_reason" of an answer that the provider has broken off: at OpenRouter and Mistral, DeepSeek, Z.ai, vLLM.
_BROKEN_OFF = ("error", "insufficient_system_resource", "network_error", "abort")
THINKING = ("thinking", "redacted_thinking")


class OpenAIChat(ApiFormat):
    provider = "openai"
    paths: ClassVar[tuple[str, ...]] = ("/chat/completions",)
    prompt_fields: ClassVar[tuple[str, ...]] = ("messages",)
    sampling_fields = frozenset(f"{_SAMPLING} {_SHAPE_OF_ANSWER}".split())
    # Those of OpenAI, Azure, OpenRouter and xAI.
    provider_tool_fields = ("web_search_options", "data_sources", "plugins", "search_parameters")
    part_types = frozenset(_PARTS.split())
    data_keys = frozenset({"arguments"})

    def is_call(self, path: str, body: Json) -> bool:
        return "messages" in body  # a server with one model needs no name

    def messages(self, body: Json) -> list[ChatMessage]:
        return [_message(each) for each in objects_in(body.get("messages"))]

    def parts(self, body: Json) -> Iterable[PromptPart]:
        for message in objects_in(body.get("messages")):
            content = message.get("content") or message.get("refusal")
            if isinstance(content, list):
                content = [part for part in objects_in(content) if part.get("type") not in THINKING]
            text, images = text_of_content(content), images_in(content)
            if message.get("role") in ("tool", "function"):
                yield PromptPart.of_result(text, message.get("name"), message.get("tool_call_id"), images)
            else:
                author = as_text(message.get("name"))
                yield PromptPart.of_message(message.get("role"), text, images)._replace(author=author)
                yield from (PromptPart.of_call(tool)._replace(author=author) for _, tool in _tool_uses(message))

    def speaker(self, body: Json) -> str:
        first = next(iter(objects_in(body.get("messages"))), {})
        return as_text(first.get("name")) if first.get("role") in ("system", "developer") else ""

    def tool_results(self, body: Json) -> list[ToolResult]:
        results = (each for each in objects_in(body.get("messages")) if each.get("role") in ("tool", "function"))
        return [ToolResult(as_text(each.get("tool_call_id")), text_of_content(each.get("content"))) for each in results]

    def token_limit(self, body: Json, default: int = DEFAULT_TOKEN_LIMIT) -> int:
        limit = first_count(body, "max_completion_tokens", "max_tokens") or default
        return limit * (first_count(body, "best_of", "n") or 1)

    def read(self, event: Json, answer: ModelAnswer) -> None:
        _read_usage(event, answer)
        for choice in objects_in(event.get("choices")):
            reason = choice.get("finish_reason")
            answer.is_complete |= bool(reason)
            answer.is_cut |= reason == "length"
            answer.note_error(choice.get("error"))
            if reason in _BROKEN_OFF:
                answer.note_error(f"the answer has ended with the reason {reason!r}")
            if not choice.get("index"):  # of several choices, the first is shown
                _read_choice(choice, answer)
            else:
                answer.count_unshown(_output_of(choice))

    def with_usage(self, body: Json) -> Json | None:
        options = as_object(body.get("stream_options"))
        if body.get("stream") is not True or options.get("include_usage"):
            return None
        return {**body, "stream_options": {**options, "include_usage": True}}

    def is_only_usage(self, event: Json) -> bool:
        return not event.get("choices") and bool(event.get("usage"))

    def is_function_tool(self, tool: Json) -> bool:
        return tool.get("type") in ("function", "custom") or tool.keys() == {"function"}  # Mistral needs no type

    def referred_ids(self, body: Json) -> Iterable[object]:
        return [each["audio"] for each in objects_in(body.get("messages")) if each.get("audio")]


class OpenAICompletions(OpenAIChat):
    operation = "text_completion"
    paths = ("/completions",)
    prompt_fields = ("prompt", "suffix")

    def is_call(self, path: str, body: Json) -> bool:
        return ApiFormat.is_call(self, path, body)

    def messages(self, body: Json) -> list[ChatMessage]:
        return plain_inputs(body.get("prompt"))

    def parts(self, body: Json) -> Iterable[PromptPart]:
        return ApiFormat.parts(self, body)

    def token_limit(self, body: Json, default: int = DEFAULT_TOKEN_LIMIT) -> int:
        return super().token_limit(body, default) * max(1, len(self.messages(body)))


class OpenAIEmbeddings(ApiFormat):
    provider = "openai"
    operation = "embeddings"
    paths = ("/embeddings",)
    prompt_fields = ("input",)
    sampling_fields = frozenset({"dimensions", "encoding_format"})

    def messages(self, body: Json) -> list[ChatMessage]:
        return plain_inputs(body.get("input"))

    def token_limit(self, body: Json, default: int = DEFAULT_TOKEN_LIMIT) -> int:
        return 0

    def read(self, event: Json, answer: ModelAnswer) -> None:
        _read_usage(event, answer)
        if answer.usage is not None:  # some servers count only a total
            answer.usage = TokenUsage(answer.usage.input_tokens + answer.usage.output_tokens)

    def referred_ids(self, body: Json) -> Iterable[object]:
        """Some servers take {"image": URL} in place of a text."""
        inputs = body.get("input")
        return [inputs] if isinstance(inputs, dict) else objects_in(inputs)


def _message(message: Json) -> ChatMessage:
    calls = [str(tool) for _, tool in _tool_uses(message)]
    return chat_message(message.get("role"), text_of_content(message.get("content")), *calls)


def _tool_uses(message: Json) -> Iterator[tuple[int, ToolUse]]:
    """Yield the tool calls of a message, or the pieces in a delta, each with its index."""
    calls = objects_in(message.get("tool_calls"))
    if not calls and any(as_object(message.get("function_call")).values()):  # the older form; Snowflake's is empty
        calls = [{"function": message["function_call"]}]
    for position, call in enumerate(calls):
        index = call.get("index")
        function = as_object(call.get("function") or call.get("custom"))
        arguments = function.get("arguments", function.get("input"))
        yield index if isinstance(index, int) else position, tool_use(function.get("name"), arguments, call.get("id"))


def text_of_content(content: object) -> str:
    """Return the text of a content, which is a string or a list of parts."""
    if not isinstance(content, list):
        return "" if content is None else as_json(content)
    return "\n".join(map(_text_of_part, objects_in(content)))


def images_in(content: object) -> list[str]:
    """Return the addresses of the images in a content."""
    found = (part.get("image_url") for part in objects_in(content))
    return [as_text(image) or as_text(as_object(image).get("url")) for image in found]


def _text_of_part(part: Json) -> str:
    if isinstance(part.get("text"), str) or part.get("type") in ("text", "output_text"):
        return as_text(part.get("text"))
    return as_text(part.get("refusal")) or placeholder(part)


def _read_choice(choice: Json, answer: ModelAnswer) -> None:
    message = as_object(choice.get("message") or choice.get("delta"))
    content = message.get("content")
    reasoning = message.get("reasoning") or message.get("reasoning_content")
    answer.think(reasoning)
    if not reasoning:  # otherwise these repeat it
        answer.count_unshown(message.get("reasoning_details") or message.get("thinking_blocks"))
    answer.count_unshown(message.get("audio"))
    if thoughts := [part for part in objects_in(content) if part.get("type") == "thinking"]:  # Mistral's
        answer.think("".join(text_of_content(part.get("thinking")) for part in thoughts))
        content = [part for part in objects_in(content) if part not in thoughts]
    answer.write(choice.get("text") or text_of_content(content) or message.get("refusal"))
    for index, piece in _tool_uses(message):
        tool = answer.tools.setdefault(index, ToolUse())
        if piece.name and _is_object(tool.arguments) and _is_object(piece.arguments):
            answer.tools[index, len(answer.tools)] = piece  # Gemini's and Ollama's whole calls share an index
            continue
        tool.name = tool.name or piece.name
        tool.id = tool.id or piece.id
        tool.arguments += piece.arguments


def _output_of(choice: Json) -> str:
    answer = ModelAnswer()
    _read_choice(choice, answer)
    return answer.shown_output


def _is_object(arguments: str) -> bool:
    return arguments.startswith("{") and arguments.endswith("}")


def _read_usage(event: Json, answer: ModelAnswer) -> None:
    answer.model = as_text(event.get("model")) or answer.model
    answer.tier |= tier_in(event)
    usage = as_object(event.get("usage") or as_object(event.get("x_groq")).get("usage"))
    if usage:
        answer.stated_cost = stated_cost_in(usage)
        answer.reasoning_tokens = first_count(as_object(usage.get("completion_tokens_details")), "reasoning_tokens")
    input_tokens = first_count(usage, "prompt_tokens")
    # Gemini's compatible endpoint counts its thinking only in the total.
    output_tokens = max(first_count(usage, "completion_tokens"), first_count(usage, "total_tokens") - input_tokens)
    if input_tokens or output_tokens:
        details = as_object(usage.get("prompt_tokens_details"))
        cached = first_count(details, "cached_tokens"), first_count(details, "cache_write_tokens")
        answer.usage = TokenUsage(input_tokens, output_tokens, *cached)
