"""OpenAI's Responses API."""

from __future__ import annotations

import re
from collections.abc import Iterable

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
    as_object,
    as_text,
    chat_message,
    first_count,
    objects_in,
    placeholder,
    stated_cost_in,
    tier_in,
    tool_use,
)
from .openai import images_in, text_of_content

_SAMPLING = """max_output_tokens parallel_tool_calls reasoning.effort reasoning.summary stream stream_options
temperature text tool_choice top_logprobs top_p truncation"""
_PARTS = """message input_text input_image input_file output_text refusal function_call function_call_output reasoning
summary_text reasoning_text item_reference custom_tool_call custom_tool_call_output direct compaction"""
#: The API defines these tools, but the caller runs them.
_BUILT_IN_CALLS = ("shell_call", "local_shell_call", "apply_patch_call", "computer_call")
_TOOL_CALLS = ("function_call", "custom_tool_call", *_BUILT_IN_CALLS)
_BUILT_IN_OUTPUTS = tuple(f"{kind}_output" for kind in _BUILT_IN_CALLS)
_PROVIDER_CALLS = ("web_search_call", "file_search_call", "code_interpreter_call", "image_generation_call", "mcp_call")
#: https://platform.openai.com/docs/guides/background. Surveys have "/responses/" too, but other ids.
_RETRIEVAL = re.compile(r"GET .*/responses/resp[_-][^/]+/?|POST .*/responses/resp[_-][^/]+/cancel/?")
_THINKING_DELTAS = ("response.reasoning_text.delta", "response.reasoning_summary_text.delta")
_ARGUMENT_DELTAS = ("response.function_call_arguments.delta", "response.custom_tool_call_input.delta")
_UNFINISHED = ("queued", "in_progress")


class OpenAIResponses(ApiFormat):
    provider = "openai"
    paths = ("/responses", "/responses/compact")
    prompt_fields = ("input", "instructions", "previous_response_id", "conversation", "prompt")
    sampling_fields = frozenset(_SAMPLING.split())
    option_groups = frozenset({"reasoning"})  # its "mode" changes the price
    part_types = frozenset(_PARTS.split())
    data_keys = frozenset({"arguments"})

    def messages(self, body: Json) -> list[ChatMessage]:
        system = [chat_message("system", text)] if (text := as_text(body.get("instructions"))) else []
        if isinstance(prompt := body.get("input"), str):
            return [*system, chat_message("user", prompt)]
        return [*system, *map(_message, objects_in(prompt))]

    def parts(self, body: Json) -> Iterable[PromptPart]:
        yield PromptPart("system", as_text(body.get("instructions")))
        yield PromptPart("user", as_text(body.get("input")))
        for item in objects_in(body.get("input")):
            if item.get("type") in _TOOL_CALLS:
                yield PromptPart.of_call(_tool_use(item))
            elif _is_result(item):
                yield _result_of(item)
            elif item.get("type") in ("message", None):
                content = item.get("content")
                yield PromptPart.of_message(item.get("role"), text_of_content(content), images_in(content))

    def has_stored_history(self, body: Json) -> bool:
        return bool(body.get("previous_response_id") or body.get("conversation"))

    def is_retrieval(self, method: str, path: str) -> bool:
        return _RETRIEVAL.fullmatch(f"{method} {path}") is not None

    def tool_results(self, body: Json) -> list[ToolResult]:
        results = (_result_of(item) for item in objects_in(body.get("input")) if _is_result(item))
        return [ToolResult(each.id, each.text) for each in results]

    def token_limit(self, body: Json, default: int = DEFAULT_TOKEN_LIMIT) -> int:
        return first_count(body, "max_output_tokens") or default

    def read(self, event: Json, answer: ModelAnswer) -> None:
        kind = event.get("type")
        if kind in ("response.output_text.delta", "response.refusal.delta"):
            answer.write(event.get("delta"))
        elif kind in _THINKING_DELTAS:
            answer.think(event.get("delta"))
        elif kind in _ARGUMENT_DELTAS:
            tool = answer.tools.setdefault(first_count(event, "output_index"), ToolUse())
            tool.arguments += as_text(event.get("delta"))
        elif as_text(kind).endswith(".delta"):  # such as the code for one of the provider's tools, or audio
            answer.count_unshown(event.get("delta"))
        elif kind == "response.output_item.added":
            _begin_item(first_count(event, "output_index"), as_object(event.get("item")), answer)
        elif kind == "response.output_item.done":  # a caller may send the next request before this one has ended
            item = as_object(event.get("item"))
            answer.ids |= {as_text(item.get("id"))} - {""}
            answer.count_unshown(item.get("encrypted_content"))
        elif kind == "response.created":  # a background response goes on if its stream breaks
            answer.response_id = as_text(as_object(event.get("response")).get("id"))
        elif kind == "error":
            answer.note_error({"message": "the stream has an error", **event})
        elif kind in (None, "response.completed", "response.incomplete", "response.failed", "response.cancelled"):
            _read_response(as_object(event.get("response")) if kind else event, answer)
            answer.has_ended = True

    def is_function_tool(self, tool: Json) -> bool:
        tools = objects_in(tool.get("tools")) if tool.get("type") == "namespace" else [tool]
        return all(each.get("type") in ("function", "custom") for each in tools)

    def writes_conversation(self, body: Json) -> bool:
        return bool(body.get("conversation"))  # `previous_response_id` only branches

    def referred_ids(self, body: Json) -> Iterable[object]:
        stored = [body.get(name) for name in ("previous_response_id", "conversation", "prompt")]
        return filter(None, [*stored, *(item.get("id") for item in objects_in(body.get("input")))])


def _message(item: Json) -> ChatMessage:
    match item.get("type"):
        case kind if kind in _TOOL_CALLS:
            return chat_message("assistant", str(_tool_use(item)))
        case kind if kind in ("function_call_output", "custom_tool_call_output", *_BUILT_IN_OUTPUTS):
            return chat_message("tool", _result_of(item).text)
        case "message" | None if "content" in item:
            return chat_message(item.get("role"), text_of_content(item["content"]))
    return chat_message("assistant", placeholder(item))


def _tool_use(call: Json) -> ToolUse:
    if call["type"] not in _BUILT_IN_CALLS:
        return tool_use(call.get("name"), call.get("arguments", call.get("input")), call.get("call_id"))
    fields = as_object(call.get("action") or call.get("operation")) or {"actions": call.get("actions")}
    # An SDK sends the call back with or without its empty fields.
    arguments = {name: value for name, value in fields.items() if value is not None}
    return tool_use(call["type"].removesuffix("_call"), arguments, call.get("call_id"))


def _is_result(item: Json) -> bool:
    return item.get("type") in _BUILT_IN_OUTPUTS or ("call_id" in item and "output" in item)


def _result_of(item: Json) -> PromptPart:
    output = item.get("output")
    match item.get("type"):
        case "shell_call_output" if isinstance(output, list):
            output = "\n".join(map(_text_of_command, objects_in(output)))
        case "apply_patch_call_output":
            output = ": ".join(filter(None, [as_text(item.get("status")), as_text(output)]))
        case "computer_call_output":
            output = [{**as_object(output), "type": "input_image"}]
    call_id = item.get("call_id") or item.get("id")  # the output of a local shell has only the latter
    return PromptPart.of_result(text_of_content(output), "", call_id, images_in(output))


def _text_of_command(output: Json) -> str:
    lines = [as_text(output.get("stdout")), as_text(output.get("stderr"))]
    outcome = as_object(output.get("outcome"))
    if outcome.get("type") == "timeout":
        lines.append("[timed out]")
    elif code := outcome.get("exit_code"):
        lines.append(f"[exit code {code}]")
    return "\n".join(filter(None, lines))


def _begin_item(index: int, item: Json, answer: ModelAnswer) -> None:
    if item.get("type") in _TOOL_CALLS:
        answer.tools[index] = _tool_use(item)
    elif item.get("type") != "message":  # the model works, although hidden thinking has no deltas
        answer.count_unshown(item)


def _read_response(response: Json, answer: ModelAnswer) -> None:
    output = objects_in(response.get("output"))
    if output:  # it repeats what a stream has sent
        answer.pieces.clear()
        answer.thoughts.clear()
        answer.tools.clear()
    answered = [item.get("call_id") for item in output if _is_result(item)]
    for item in output:
        if item.get("type") == "message" and item.get("role") != "user":  # a compaction repeats the user's messages
            answer.write(text_of_content(item.get("content")))
        elif item.get("type") == "reasoning":
            answer.think(text_of_content(item.get("content") or item.get("summary")))
        elif item.get("type") in _BUILT_IN_CALLS and item.get("call_id") in answered:  # in the provider's container
            answer.provider_tools += (_tool_use(item).name,)
        elif item.get("type") in _TOOL_CALLS:
            answer.tools[len(answer.tools)] = _tool_use(item)
        elif item.get("type") in _PROVIDER_CALLS:
            answer.provider_tools += (as_text(item.get("name")) or item["type"].removesuffix("_call"),)
    answer.ids |= {as_text(each.get("id")) for each in (response, *output)} - {""}
    answer.model = as_text(response.get("model"))
    answer.tier |= tier_in(response)
    answer.note_error(response.get("error"))
    if response.get("status") == "failed":
        answer.note_error("the response has failed")
    answer.is_cut = as_object(response.get("incomplete_details")).get("reason") == "max_output_tokens"
    answer.is_complete = True
    answer.response_id = as_text(response.get("id"))
    usage = as_object(response.get("usage"))
    if usage and response.get("status") not in _UNFINISHED:
        answer.stated_cost = stated_cost_in(usage)
        answer.reasoning_tokens = first_count(as_object(usage.get("output_tokens_details")), "reasoning_tokens")
        details = as_object(usage.get("input_tokens_details"))
        cached = first_count(details, "cached_tokens"), first_count(details, "cache_write_tokens")
        answer.usage = TokenUsage(first_count(usage, "input_tokens"), first_count(usage, "output_tokens"), *cached)
