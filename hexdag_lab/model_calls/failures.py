"""Why a call has no answer, and whether that is due to the provider, the account or the request."""

from __future__ import annotations

import re

from .recorder import CallEnd
from .response import ResponseReader

FORBIDDEN, TOO_MANY_REQUESTS, SERVER_ERROR = 403, 429, 500
BUSY = frozenset({TOO_MANY_REQUESTS, 529})  #: the provider has not begun the call; 529 is "overloaded"
_OF_ACCESS = frozenset({401, 402, 403, 404})  #: the key, the credit, a permission, and the model or its address
#: The key, the credit, a timeout, a conflict, a failed upstream, too early, the rate, Groq's capacity, and cancelled.
_OF_PROVIDER = frozenset({401, 402, 408, 409, 424, 425, 429, 498, 499})
#: Anthropic, Gemini and LiteLLM say these with a 400. They are whole phrases, because a message may quote the prompt.
_ABOUT_ACCOUNT = re.compile(
    r"credit balance is too low|insufficient[ _](credit|balance|quota)|billing[ _](error|hard[ _]limit|not[ _]active)"
    r"|exceeded your current quota|API usage limits|budget( has been |_)exceeded|API key (not valid|expired)"
    r"|organization has been (disabled|restricted)",
    re.IGNORECASE,
)
_ABOUT_MODEL = re.compile(
    r"model_not_found|model_decommissioned|invalid[ _]model|not a valid model|model not exist", re.IGNORECASE
)
_LASTING_QUOTA = re.compile(r"per[ _-]?(day|month)|(daily|monthly) (\w+ )?(quota|limit)|\blimit: 0\b", re.IGNORECASE)
#: Alibaba's limit on tokens a minute has the code and the words of an empty account. So has the end of its free tier.
ALIBABA_TOKENS = re.compile(r"#token-limit|allocated quota exceeded", re.IGNORECASE)
_ALIBABA_PLAN = re.compile(r"(free|hour|week|month) allocated quota", re.IGNORECASE)
_ABOUT_REQUEST = re.compile(
    r"invalid[ _](request_error|prompt|argument|image)|context[ _](length|size|window)", re.IGNORECASE
)
_ABOUT_CONTENT = re.compile(r"moderation|flagged|guardrail|content[ _](filter|policy)", re.IGNORECASE)


def describe_error(end: CallEnd) -> str:
    """Return why a call has no answer; empty if it has one. It omits the server's words, which may be private."""
    cause = f" ({end.cause})" if end.cause else ""
    response = end.response
    if end.fault == "unreachable":
        return f"the server is unreachable{cause}"
    if response is not None and response.is_ok and response.answer.error:  # an SDK hangs up after such an event
        return "the server has answered with an error"
    if response is None or end.fault:
        return f"its answer was lost{cause}"
    if not response.is_ok:
        return f"HTTP {response.status}"
    if not response.is_readable:
        return "the response is not JSON"
    has_total = response.answer.usage is not None and not response.answer.is_counting
    if response.is_stream and not response.answer.is_complete and not has_total:
        return "its stream has ended early"
    return ""


def has_provider_failed(end: CallEnd) -> bool:
    """Whether a call has failed for a reason that says nothing about its request, as in an outage or without credit."""
    response = end.response
    if response is None:
        return True
    if not describe_error(end):
        return False
    answer = response.answer
    said = f"{answer.error_kind} {answer.error}"
    status = answer.error_status if response.is_ok else response.status
    if status >= SERVER_ERROR or status in _OF_PROVIDER or _ABOUT_ACCOUNT.search(said) or "overloaded_error" in said:
        return True
    if _ABOUT_CONTENT.search(said):
        return False
    if status:
        return status == FORBIDDEN
    return not _ABOUT_REQUEST.search(said)


def is_denied(response: ResponseReader | None) -> bool:
    """Whether the provider has refused the key, the model or the account, so that it would refuse any other request."""
    if response is None or not response.has_error:
        return False
    answer = response.answer
    said = f"{answer.error_kind} {answer.error}"
    status = answer.error_status if response.is_ok else response.status
    if status == TOO_MANY_REQUESTS:
        if _LASTING_QUOTA.search(response.content.decode(errors="replace")):  # Gemini names it only in the details
            return True
        if ALIBABA_TOKENS.search(said):
            return bool(_ALIBABA_PLAN.search(said))
        # Gemini has OpenAI's words for an empty account, but means any limit.
        return "RESOURCE_EXHAUSTED" not in said and bool(_ABOUT_ACCOUNT.search(said))
    if status >= SERVER_ERROR or _ABOUT_CONTENT.search(said):
        return False
    return status in _OF_ACCESS or bool(_ABOUT_ACCOUNT.search(said) or _ABOUT_MODEL.search(said))
