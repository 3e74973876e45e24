"""What the errors of pydantic-ai and of providers mean, and how to tell a user of them.

A provider's message may repeat the key of the request, so only `reason_of` takes words from it.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from http import HTTPStatus

from pydantic_ai import exceptions as errors

from hexdag_lab.core.base.field_types import encodable
from hexdag_lab.core.base.safe_text import clean
from hexdag_lab.core.base.secrets import HIDDEN, masked_known, masked_text
from hexdag_lab.core.runs.agent_calls import CallOutcome
from hexdag_lab.model_calls.question import ABOUT_LENGTH, MAX_SERVER_MESSAGE, REJECTED
from hexdag_lab.support.environment_secrets import environment_secrets

#: the outcomes for errors of pydantic-ai, by class name; the first match along the bases of an error counts
OUTCOMES = {
    "ModelTimeoutError": CallOutcome.SLOW,
    "RunTimedOut": CallOutcome.SLOW,
    "TimeoutError": CallOutcome.SLOW,
    "ModelConnectionError": CallOutcome.DOWN,
    "ModelAuthenticationError": CallOutcome.UNAUTHORISED,
    "ModelRateLimitError": CallOutcome.RATE_LIMITED,
    "ModelQuotaExceededError": CallOutcome.RATE_LIMITED,
    "ModelServerError": CallOutcome.SERVER_ERROR,
    "ModelUnavailableError": CallOutcome.SERVER_ERROR,
    "OutputTokenLimitExceeded": CallOutcome.TRUNCATED,
    "UsageLimitExceeded": CallOutcome.OVER_LIMIT,
    "UnexpectedModelBehavior": CallOutcome.MALFORMED,
    "NotRecorded": CallOutcome.NOT_RECORDED,
    "SchemaError": CallOutcome.NOT_RECORDED,
    "ModelAPIError": CallOutcome.REFUSED,
}
_ABOUT_CONTEXT = re.compile(
    r"context[ _](length|size|window|limit)"  # OpenAI, Anthropic, Mistral, vLLM, llama.cpp, LM Studio
    r"|(prompt|input|string|request|message)s? (is |are )?too (long|large)"  # Anthropic, Bedrock, Ollama, Groq
    r"|input token count|maximum (prompt|model|input) length|range of input length"  # Gemini, xAI, vLLM, Alibaba
    r"|too many (input )?tokens|model token limit|reduce the length of the messages"  # Cohere, Moonshot, Groq
    r"|`inputs` (tokens|must have less)",  # Hugging Face's TGI
    re.IGNORECASE,
)
_ABOUT_TOOLS = re.compile(
    r"(not|n't) support (tool|function)|support tool use"  # Ollama, Bedrock, OpenRouter
    r"|(tools?|tool use|(tool|function) calling)\W? (is |are )?not (supported|enabled)"  # Groq, Gemini
    r"|--tool-call-parser|--jinja",  # vLLM and llama.cpp name the flag that they lack
    re.IGNORECASE,
)
_ABOUT_FILTER = re.compile(
    r"content[ _](filter|management policy|policy)"  # Anthropic, Bedrock, Azure, LiteLLM
    r"|violating our usage policy|data_inspection_failed|content exists risk",  # OpenAI, Alibaba, DeepSeek
    re.IGNORECASE,
)
_STARRED_KEY = re.compile(r"[\w-]*\*{3,}[\w-]*")  # OpenAI shows both ends of a key that it refuses


def outcome_by_class(error: Exception) -> CallOutcome:
    bases = (base.__name__ for base in type(error).__mro__)
    return next((OUTCOMES[base] for base in bases if base in OUTCOMES), CallOutcome.REFUSED)


def status_of(error: BaseException) -> int | None:
    return getattr(error, "status_code", None)


def words_of(error: Exception) -> str:
    """Return all that an error says, to be searched. It may have a key."""
    if isinstance(error, errors.ModelHTTPError):
        return str(error.body or "")
    return str(getattr(error, "body", None) or error)


def message_of(error: Exception) -> str:
    """Return a provider's message without its envelope. It may have a key."""
    body = getattr(error, "body", None)
    while isinstance(body, dict) and (inner := body.get("error") or body.get("message") or body.get("detail")):
        body = inner
    return body if isinstance(body, str) else words_of(error)


def reason_of(error: Exception, keys: Iterable[str]) -> str:
    """Return a provider's message as one short line, without these keys or any other secret."""
    message = masked_known(message_of(error), [*keys, *environment_secrets()])
    # Only a part is shown, and a page of a proxy may be huge. A key must not be cut in two before it is masked.
    message = masked_text(message[: 10 * MAX_SERVER_MESSAGE])
    return encodable(clean(_STARRED_KEY.sub(HIDDEN, message), MAX_SERVER_MESSAGE))


def is_about_context(refusal: str) -> bool:
    return _ABOUT_CONTEXT.search(refusal) is not None


def is_context_full(error: Exception) -> bool:
    """Whether a server has refused a request as too long."""
    status = status_of(error)
    words = words_of(error)
    if isinstance(error, errors.ModelContextWindowExceededError) or status == HTTPStatus.REQUEST_ENTITY_TOO_LARGE:
        return True
    if status == HTTPStatus.TOO_MANY_REQUESTS:  # OpenAI: it has more tokens than a minute allows, so no wait helps
        return "Request too large" in words
    may_be_refusal = status in (*REJECTED, HTTPStatus.INTERNAL_SERVER_ERROR)  # llama.cpp says it with a 500
    return may_be_refusal and is_about_context(words)


def refuses_length(error: Exception) -> bool:
    """Whether a request with less room for its answer may pass."""
    if is_context_full(error):
        return True
    words = words_of(error)
    return status_of(error) in REJECTED and (not words or ABOUT_LENGTH.search(words) is not None)


def refuses_tools(error: Exception) -> bool:
    """Whether a server says that its model takes no tools."""
    if getattr(error, "feature", None) in ("function_tools", "tool_output"):  # pydantic-ai has foreseen it
        return True
    return isinstance(error, errors.ModelAPIError) and _ABOUT_TOOLS.search(words_of(error)) is not None


def is_filtered(error: Exception) -> bool:
    """Whether a provider's filter has stopped a request or its answer, and says so with an error."""
    return status_of(error) == HTTPStatus.BAD_REQUEST and _ABOUT_FILTER.search(words_of(error)) is not None


def may_have_been_billed(error: BaseException) -> bool:
    """Whether the model may have worked on a request whose answer was lost."""
    if isinstance(error, errors.ModelConnectionError):
        return error.phase == "read"
    return isinstance(error, errors.UnexpectedModelBehavior)


def advice_after_refusal(error: Exception, *, has_settings: bool) -> str:
    """Return what a user can do about a request that was refused; empty if only the provider's reason tells."""
    words = words_of(error)
    if refuses_tools(error):
        return "choose a model that can call tools, or leave out tools="
    if is_filtered(error):
        return "it was stopped by a filter, so use another model"
    if status_of(error) == HTTPStatus.NOT_FOUND:
        return "check the name in model=, and url= if you have set it"
    if "budget_tokens" in words:  # Claude's thinking has to fit into the room of its answer
        return "raise answer_tokens, or ask for less thinking in settings="
    if "response_format" in words:
        return 'try output="tool"'
    if has_settings:
        return "try it without settings="
    if "temperature" in words:
        return "try temperature=None"
    return ""
