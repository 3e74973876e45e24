"""`RecordedCall`: one call of a file, as the table of answers keeps it for all versions of that file."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from math import inf
from typing import NamedTuple

from hexdag_lab.core.base.codec import decode, encode
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.evidence.row_changes import CostOfPass
from hexdag_lab.core.machine.model_calls.ledger import CallEntry
from hexdag_lab.core.runs.model_calls import DEFAULT_MODELS, CallReceipt, CallSource, CallText, Models
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.model_calls.formats.format import TokenUsage
from hexdag_lab.model_calls.listener import HeardCall
from hexdag_lab.model_calls.prices import price_at
from hexdag_lab.model_calls.receipts import name_for_journal, receipt_for
from hexdag_lab.model_calls.recorder import MadeResponse
from hexdag_lab.model_calls.request import schema_order
from hexdag_lab.model_calls.texts import CallTexts, encode_batch
from hexdag_lab.runtime.publish.call_list import CallList

from .words import words_of

_ONE_TOKEN = re.compile(r'"(max\w+tokens|num_predict)": ?1\b', re.IGNORECASE)


class RecordedCall(NamedTuple):
    """A call at its public price, without its key.

    Attributes:
        digest: Identifies the request.
        at: When it was answered. A replay leaves that as it is.
        is_transient: Whether it has failed for a reason that says nothing about the prompt, such as a 429.
    """

    digest: str
    address: str
    at: float
    receipt: CallReceipt
    texts: CallTexts
    is_transient: bool = False

    @classmethod
    def of(cls, heard: HeardCall) -> RecordedCall:
        """Return the record of a call that was sent."""
        request, end, seconds, at = heard
        receipt = receipt_for("", request, end, DEFAULT_MODELS, seconds)
        texts = CallTexts.of(request, end.response)
        if end.fault:  # half an answer cannot be replayed
            texts = texts._replace(status=0)
        address = name_for_journal(request.address, request)
        return cls(request.digest(), address, at, receipt, texts, receipt.is_transient)

    @property
    def has_failed(self) -> bool:
        """Whether it has no answer."""
        return bool(self.receipt.error)

    @property
    def is_chat(self) -> bool:
        """Whether it asks for a text, and not for an embedding."""
        return self.receipt.operation != "embeddings"

    def is_cut_short(self, classes: set[str]) -> bool:
        """Return whether the token limit has spoiled its answer. A limit may be just enough for the longest label."""
        return self.receipt.is_cut and words_of(self.answer()) not in classes and not self._is_for_probabilities()

    def _is_for_probabilities(self) -> bool:
        """Whether it asks for one token, to read how likely each option is."""
        return _ONE_TOKEN.search(self.texts.request) is not None and "logprobs" in self.texts.request.lower()

    def prompt(self) -> str:
        """Return the text of all its messages."""
        return "\n".join(message["content"] for message in self.texts.messages())

    def answer(self) -> str:
        """Return the text of its answer, or else its calls of tools; "" if it has failed."""
        if self.has_failed:
            return ""
        answer = self.texts.answer()
        return answer.text or " ".join(map(str, answer.tools.values()))

    def as_replayed(self) -> RecordedCall:
        """Return it as a call that costs nothing."""
        return self._replace(receipt=replace(self.receipt, replayed=True))

    def response(self) -> MadeResponse:
        """Return what its client gets in a replay."""
        return MadeResponse.of(self.texts.status, self.texts.content_type, self.texts.response.encode())

    def receipt_at(self, models: Models) -> CallReceipt:
        """Return its figures with the prices of a lab."""
        receipt = self.receipt
        rates = models.price_of(receipt.model) or models.price_of(receipt.served_model)
        if rates is None or receipt.input_tokens is None:
            return receipt
        return replace(receipt, price=price_at(rates, TokenUsage(receipt.input_tokens, receipt.output_tokens or 0)))


RecordedAnswers = Mapping[str, Sequence[RecordedCall]]
"""By the digest of a request. Equal requests of one run each have their own answer, in order."""


def by_digest(calls: Iterable[RecordedCall]) -> dict[str, list[RecordedCall]]:
    """Return some calls as `RecordedAnswers`."""
    answers: dict[str, list[RecordedCall]] = {}
    for call in calls:
        answers.setdefault(call.digest, []).append(call)
    return answers


def is_pass_mark_exit(error: BaseException, calls: Sequence[RecordedCall]) -> bool:
    """Return whether a file has had its answers, and then set an exit code, as many do below a pass mark."""
    is_exit = isinstance(error, SystemExit) and isinstance(error.code, int)
    return is_exit and bool(calls) and not calls[-1].has_failed


def encode_calls(calls: Iterable[RecordedCall]) -> bytes:
    """Return a line of JSON for each call."""
    lines = (json.dumps(call._replace(receipt=encode(call.receipt))) + "\n" for call in calls)
    return "".join(lines).encode()


def decode_calls(data: bytes) -> Iterator[RecordedCall]:
    """The inverse of `encode_calls`. It skips a damaged line, as the last one may be after an interrupt."""
    for line in data.splitlines():
        with suppress(ValueError, TypeError, SchemaError):
            digest, address, at, receipt, texts, is_transient = json.loads(line)
            texts = CallTexts(*texts)
            if "/" not in digest:  # older tables lack the order of schemas
                digest += schema_order(texts.request.encode())
            yield RecordedCall(digest, address, at, decode(receipt), texts, is_transient)


def cost_of(calls: Sequence[RecordedCall], models: Models) -> CostOfPass:
    """Return what some calls cost if none is replayed."""
    receipts = [call.receipt_at(models) for call in calls if not call.has_failed]
    prices = [receipt.price for receipt in receipts if receipt.price is not None]
    dollars = float(sum(prices)) if len(prices) == len(receipts) else None
    names = tuple(dict.fromkeys(call.receipt.model for call in calls))
    seconds = round(sum(receipt.seconds for receipt in receipts), 2)
    elapsed = _elapsed_time(call for call in calls if not call.has_failed)
    is_estimate = any(receipt.is_estimate for receipt in receipts)
    return CostOfPass(len(receipts), dollars, seconds, names, round(elapsed, 2), is_estimate)


def _elapsed_time(calls: Iterable[RecordedCall]) -> float:
    """Return for how long at least one of some calls was under way."""
    elapsed = 0.0
    busy_until = -inf
    for start, end in sorted((call.at - call.receipt.seconds, call.at) for call in calls):
        elapsed += max(0.0, end - max(start, busy_until))
        busy_until = max(busy_until, end)
    return elapsed


def list_calls(calls: Sequence[RecordedCall], models: Models) -> CallList:
    """Return the calls with the prices and settings of a lab."""
    entries = []
    for number, call in enumerate(calls):
        texts = encode_batch([call.texts])
        text = CallText(ValueRef("json", len(texts), "", texts)) if models.text else None
        receipt = replace(call.receipt_at(models), id=str(number), text=text)
        entries.append(CallEntry(number, call.at, 1, CallSource(), receipt))
    return CallList(lambda: entries, lambda batch: json.loads(batch.inline or b""))
