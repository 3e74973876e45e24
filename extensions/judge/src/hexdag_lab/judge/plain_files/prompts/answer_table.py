"""`AnswerTable`: the answers that any version of a file has paid for."""

from __future__ import annotations

import zlib
from collections.abc import Iterable, Sequence
from contextlib import suppress
from functools import cached_property

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.runs.model_calls import DEFAULT_MODELS, Models
from hexdag_lab.judge.file_changes.history.history import FileHistory

from .calls import RecordedAnswers, RecordedCall, by_digest, decode_calls, encode_calls

MAX_AGE_SECONDS = 24 * 3600  #: by which an answer of the base may be older than those of the edit


class AnswerTable:
    """Reads the answers from the history of a file, and adds new ones to it.

    Args:
        history: None if nothing is kept.
        models: The prices, and whether answers are stored and replayed.
        seen: The answers that the user has just seen in the notebook's kernel. They replace recorded ones.
    """

    def __init__(
        self, history: FileHistory | None = None, models: Models = DEFAULT_MODELS, seen: RecordedAnswers | None = None
    ) -> None:
        self.models = models
        self._history = history if models.text else None
        self._seen = seen or {}

    @cached_property
    def _stored(self) -> dict[str, list[RecordedCall]]:
        answers: dict[str, list[RecordedCall]] = {}
        batches = () if self._history is None or not self.models.replay else self._history.answer_batches()
        for batch in batches:
            with suppress(zlib.error):  # its requests are sent again
                answers |= by_digest(decode_calls(zlib.decompress(batch)))
        return answers

    def answers(self) -> RecordedAnswers:
        """Return what the first run of the file need not ask."""
        return {**self._stored, **self._seen}

    def has_fresh_answers(self) -> bool:
        """Return whether the kernel has made calls that no check has scored yet."""
        return any(self._is_new(digest, calls) for digest, calls in self._seen.items())

    def _is_new(self, digest: str, calls: Sequence[RecordedCall]) -> bool:
        return not {call.at for call in calls} <= {call.at for call in self._stored.get(digest, ())}

    def add(self, calls: Iterable[RecordedCall]) -> None:
        """Keep the answers of one run."""
        answered = by_digest(call for call in calls if not call.has_failed)
        new = {digest: equal for digest, equal in answered.items() if self._is_new(digest, equal)}
        self._stored.update(new)
        if new and self._history is not None:
            batch = encode_calls(call for equal in new.values() for call in equal)
            with suppress(HexdagError, OSError):  # the check says that it cannot keep its history
                self._history.record_answers(zlib.compress(batch))

    def answers_beside(self, edit: Sequence[RecordedCall]) -> RecordedAnswers:
        """Return the answers that a base may use, if it is compared with a run that has made these calls.

        Providers change their models. So an answer does not count if it is a day older, or of another served model."""
        answered = [call for call in edit if not call.has_failed]
        newest = max((call.at for call in answered), default=0.0)
        served = {(call.receipt.model, call.receipt.served_model) for call in answered}
        asked = {model for model, _ in served}

        def is_current(call: RecordedCall) -> bool:
            receipt = call.receipt
            is_replaced = receipt.model in asked and (receipt.model, receipt.served_model) not in served
            return call.at >= newest - MAX_AGE_SECONDS and not (is_replaced and call.at < newest)

        current = {digest: calls for digest, calls in self._stored.items() if all(map(is_current, calls))}
        return current | by_digest(edit)

    def addresses(self) -> set[str]:
        """Return the addresses that versions of the file have called."""
        return {calls[0].address for calls in self._stored.values()}
