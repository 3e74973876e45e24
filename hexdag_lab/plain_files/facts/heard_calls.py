"""The calls of language models that a file makes in its first run. They are the user's own, so nothing limits them."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from ...core.machine.model_calls.ledger import CallEntry
from ...core.runs.model_calls import DEFAULT_MODELS, CallReceipt, CallSource, CallText, Models
from ...core.runs.value import Kept
from ...model_calls.formats.format import TokenUsage
from ...model_calls.listener import CallListener
from ...model_calls.prices import price_at
from ...model_calls.receipts import receipt_for
from ...model_calls.texts import CallTexts, encode_batch
from ...runtime.publish.call_list import CallList


class FileCall(NamedTuple):
    """A call at its public price, without its key."""

    receipt: CallReceipt
    texts: bytes
    at: float


def calls_heard_by(listener: CallListener) -> tuple[FileCall, ...]:
    calls = []
    for number, (request, end, seconds, at) in enumerate(listener.calls):
        receipt = receipt_for(str(number), request, end, DEFAULT_MODELS, seconds)
        calls.append(FileCall(receipt, encode_batch([CallTexts.of(request, end.response)]), at))
    return tuple(calls)


def list_calls(calls: Sequence[FileCall], models: Models) -> CallList:
    """Return the calls with the prices and settings of a lab."""
    entries = []
    for number, (receipt, texts, at) in enumerate(calls):
        text = CallText(Kept("json", len(texts), "", texts)) if models.text else None
        entries.append(CallEntry(number, at, 1, CallSource(), replace(_at_own_price(receipt, models), text=text)))
    return CallList(lambda: entries, lambda batch: json.loads(batch.inline or b""))


def _at_own_price(receipt: CallReceipt, models: Models) -> CallReceipt:
    rates = models.price_of(receipt.model)
    if rates is None or receipt.input_tokens is None:
        return receipt
    return replace(receipt, price=price_at(rates, TokenUsage(receipt.input_tokens, receipt.output_tokens or 0)))
