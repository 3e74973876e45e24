"""What is read of each response as it arrives: which of its text is thoughts, and whether the prompt was cut."""

from dataclasses import replace

from pydantic_ai.messages import ModelResponse, ModelResponsePart, TextPart, ThinkingPart
from pydantic_ai.usage import RequestUsage

from hexdag_lab.model_calls.listener import HeardCall
from hexdag_lab.model_calls.thoughts import has_thought_tag, split_thoughts

MIN_CONTEXT = 1000  #: tokens. No server cuts a prompt to fewer, so one that counts fewer has left out its cache


def with_thoughts_apart(response: ModelResponse, heard: HeardCall | None) -> ModelResponse:
    """Return a response whose text is only the answer.

    This reads the text that the server has sent. pydantic-ai has already removed each `<think>` from its own copy, also
    one that the answer talks about, and one whose thoughts never end.
    """
    text = response.text or ""
    if heard is not None and heard.end.response is not None:
        text = heard.end.response.answer.text or text
    if not has_thought_tag(text):
        return response
    thoughts, answer = split_thoughts(text)
    parts = [part for part in response.parts if not _is_taken_from(text, part)]
    # The new parts follow the thinking that the server has sent apart, and precede the calls.
    place = next((place for place, part in enumerate(parts) if not isinstance(part, ThinkingPart)), len(parts))
    new_parts: list[ModelResponsePart] = [ThinkingPart(thoughts)] if thoughts else []
    if answer:
        old_texts = [part for part in response.parts if isinstance(part, TextPart)] or [TextPart("")]
        new_parts.append(replace(old_texts[-1], content=answer))  # it may have Gemini's signature
    return replace(response, parts=[*parts[:place], *new_parts, *parts[place:]])


def _is_taken_from(text: str, part: ModelResponsePart) -> bool:
    if isinstance(part, ThinkingPart):
        return not part.signature and f">{part.content}</" in text
    return isinstance(part, TextPart)


def is_prompt_cut(usage: RequestUsage, words: int) -> bool:
    """Whether a server has counted far fewer tokens than its prompt has words. Ollama cuts one without an error."""
    tokens = usage.input_tokens
    other_counts = sum(count for name, count in usage.details.items() if "cache" in name)
    cached_tokens = max(usage.cache_read_tokens + usage.cache_write_tokens, other_counts)
    if cached_tokens > tokens:  # this server counts them apart
        tokens += cached_tokens
    return MIN_CONTEXT <= tokens < words / 2
