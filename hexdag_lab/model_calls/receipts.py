"""Turns the end of a call into its figures."""

from __future__ import annotations

from fractions import Fraction

from ..core.base.field_types import encodable
from ..core.base.secrets import masked_known
from ..core.base.wording import shortened
from ..core.runs.model_calls import FREE, CallIntent, CallReceipt, Models
from .formats.format import ModelAnswer, TokenUsage
from .prices import price_of
from .recorder import CallEnd
from .request import ModelRequest

TOO_MANY_REQUESTS, SERVER_ERROR = 429, 500
BYTES_IN_TOKEN = 4  #: in usual text
MAX_NAME = 200  #: characters of a model's name in the journal


def name_for_journal(name: str, request: ModelRequest) -> str:
    return encodable(shortened(masked_known(name, request.secrets), MAX_NAME))


def reservation_for(request: ModelRequest, models: Models) -> Fraction | None:
    """Return the most that a call is expected to cost; None if its price is unknown."""
    return price_of(models, request.address, request.model, request.most_usage())


def intent_for(id_: str, request: ModelRequest, models: Models) -> CallIntent:
    """Return the figures of a call that is about to be sent."""
    most = request.most_usage()
    least = None
    if request.format.token_limit(request.body, default=0) < most.output_tokens:
        prompt = TokenUsage(most.input_tokens // BYTES_IN_TOKEN)
        least = price_of(models, request.address, request.model, prompt) or FREE
    model = name_for_journal(request.model, request)
    return CallIntent(id_, model, request.host, reservation_for(request, models), most_tokens=most[:2], least=least)


def receipt_for(id_: str, request: ModelRequest, end: CallEnd, models: Models, seconds: float) -> CallReceipt:
    """Return the figures of a call that was sent."""
    answer = ModelAnswer() if end.response is None else end.response.answer
    error = _describe_error(end)
    usage = answer.usage if answer.is_complete or not error else None  # a broken stream has counted only a part
    is_free = end.fault == "unreachable" or (end.response is not None and not end.response.is_ok)
    price: Fraction | None = FREE
    if not is_free:
        price = _price(models, request, answer, usage or _most_usage(request, answer, is_lost=bool(error)))
    return CallReceipt(
        id=id_,
        model=name_for_journal(request.model or answer.model, request),
        host=request.host,
        operation=request.format.operation,
        provider=request.format.provider,
        served_model=name_for_journal(answer.model, request) if answer.model != request.model else "",
        input_tokens=None if usage is None else usage.input_tokens,
        output_tokens=None if usage is None else usage.output_tokens,
        price=price,
        is_estimate=usage is None and bool(price),
        seconds=seconds,
        error=error,
        is_cut=answer.is_cut,
        is_transient=_is_transient(end),
    )


def _is_transient(end: CallEnd) -> bool:
    if end.response is None or end.fault:
        return True
    return end.response.status == TOO_MANY_REQUESTS or end.response.status >= SERVER_ERROR


def _price(models: Models, request: ModelRequest, answer: ModelAnswer, usage: TokenUsage) -> Fraction | None:
    price = price_of(models, request.address, request.model, usage)
    if price is None and answer.model:  # Azure is asked for a deployment, and answers with its model
        return price_of(models, request.address, answer.model, usage)
    return price


def _most_usage(request: ModelRequest, answer: ModelAnswer, *, is_lost: bool) -> TokenUsage:
    """An answer that has come whole has no more tokens than bytes."""
    most = request.most_usage()
    written = len("".join([answer.text, *map(str, answer.tools.values())]).encode(errors="replace"))
    if is_lost or not written:
        return most
    return most._replace(output_tokens=min(most.output_tokens, written))


def _describe_error(end: CallEnd) -> str:
    """The server's own message may quote the prompt, so it stays out of the journal."""
    cause = f" ({end.cause})" if end.cause else ""
    response = end.response
    if end.fault == "unreachable":
        return f"the server is unreachable{cause}"
    if response is None or end.fault:
        return f"its answer was lost{cause}"
    if not response.is_ok:
        return f"HTTP {response.status}"
    if response.answer.error:
        return "the server has answered with an error"
    if not response.is_readable:
        return "the response is not JSON"
    has_total = response.answer.usage is not None and not response.answer.is_counting
    if response.is_stream and not response.answer.is_complete and not has_total:
        return "its stream has ended early"
    return ""
