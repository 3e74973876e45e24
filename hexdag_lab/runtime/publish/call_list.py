"""Calls of language models as people see them: `ModelCall` and `CallList`. A text is read when it is asked for."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cached_property
from importlib import import_module
from typing import Any, NamedTuple, overload

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.screens import bundle
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import dots_more, shortened, spell_cost
from hexdag_lab.core.machine.model_calls.ledger import CallEntry
from hexdag_lab.core.runs.model_calls import (
    NO_CALLS,
    CallSource,
    CallText,
    CallTotals,
    advise_price,
    explain_uncounted,
)
from hexdag_lab.model_calls.formats.format import ChatMessage, ModelAnswer
from hexdag_lab.model_calls.texts import CallTexts, TextReader

from . import item_list

MAX_PRINTED = 10  #: calls in a repr
MAX_LINE = 120  #: characters of a call in a repr
MAX_SERVER_MESSAGE = 2000  #: characters
FIGURES = (
    "node", "item", "agent", "experiment", "version", "model", "input_tokens", "output_tokens", "cost", "is_estimate",
    "seconds", "replayed", "is_cut",
)  # fmt: skip
LAST_COLUMNS = ("speaker",)  #: new columns come after the texts, since programs also read a table by position

ReadTexts = Callable[[CallText], CallTexts]
WhyHidden = Callable[[CallEntry], str]
"""Returns why the reader may not see the text of a call; empty if they may."""


class _ShownText(NamedTuple):
    answer: ModelAnswer
    why_none: str = ""
    stored: CallTexts | None = None


class ModelCall:
    """One call of a language model.

    Attributes:
        node: The node that has made it. None for an agent's vote or proposal, and in a checked file.
        item: In a map, the position of the item, or its key in a dict.
        agent: The `LLMAgent` that has made it, if any.
        speaker: The name of the agent of your code that has made it, from its framework or `hx.speaker`; else None.
        experiment: In a study, the experiment that has made it.
        version: The version of the graph when it ended.
        at: When it ended, in unix seconds.
        input_tokens: As the server has counted them; None if it has not. So is `output_tokens`.
        cached_tokens: Those of `input_tokens` that the provider has read from its cache.
        reasoning_tokens: Those of `output_tokens` that the model has thought with, if the server says so.
        cost: Dollars; None if the price is unknown. A replayed call costs 0.
        is_estimate: Whether `cost` is an upper bound, because the answer was lost, or has had no usage so far.
        replayed: Whether it got a recorded answer.
        is_cut: Whether the answer has hit its token limit.
    """

    def __init__(self, entry: CallEntry, read: ReadTexts, why_hidden: WhyHidden) -> None:
        source, receipt = entry.source, entry.receipt
        self.id, self.at, self.version = receipt.id, entry.at, entry.version
        self.node = source.node or None
        self.item = source.item
        self.agent = source.agent or source.payer or None
        self.speaker = receipt.speaker or None
        self.experiment = source.experiment or None
        self.model, self.host = receipt.model, receipt.host
        self.input_tokens, self.output_tokens = receipt.input_tokens, receipt.output_tokens
        self.cached_tokens, self.reasoning_tokens = receipt.cached_tokens, receipt.reasoning_tokens
        self.cost = None if receipt.cost is None else float(receipt.cost)
        self.is_estimate = receipt.has_estimated_cost
        self.seconds, self.replayed, self.is_cut = receipt.seconds, receipt.replayed, receipt.is_cut
        self._entry, self._read, self._why_hidden = entry, read, why_hidden

    @cached_property
    def _text(self) -> _ShownText:
        """Reads the call's stored request and answer, or says why they cannot be shown."""
        stored = self._entry.receipt.text
        why = self._why_hidden(self._entry) or ("its text was not stored" if stored is None else "")
        if why or stored is None:
            return _ShownText(ModelAnswer(), why)
        try:
            texts = self._read(stored)
            if (late_text := self._entry.receipt.late_text) is not None:
                texts = self._read(late_text)._replace(path=texts.path, request=texts.request)
        except (HexdagError, OSError) as error:
            return _ShownText(ModelAnswer(), f"its text cannot be read: {error}")
        return _ShownText(texts.answer(), stored=texts)

    @cached_property
    def messages(self) -> list[ChatMessage] | None:
        """The prompt, as a list of {"role", "content"}, with keys masked. None if `why_no_text` has a reason."""
        if self._text.stored is None:
            return None
        return [{**message, "content": masked_words(message["content"])} for message in self._text.stored.messages()]

    @property
    def answer(self) -> str | None:
        """The text of the answer. None if `why_no_text` has a reason."""
        return None if self.why_no_text else self._text.answer.text

    @property
    def thinking(self) -> str | None:
        """What the model has thought first, as far as the provider shows it. None if `why_no_text` has a reason."""
        return None if self.why_no_text else self._text.answer.thinking

    @property
    def tool_calls(self) -> list[dict[str, Any]]:
        """The tools that the answer calls, as {"name", "arguments"}."""
        return [{"name": tool.name, "arguments": _parse(tool.arguments)} for tool in self._text.answer.tools.values()]

    @property
    def request_text(self) -> str:
        """The body of its request; empty if `why_no_text` has a reason.

        :meta private:"""
        return "" if self._text.stored is None else self._text.stored.request

    def split_off_texts(self) -> tuple[ModelCall, CallTexts | None]:
        """Return a copy that keeps only the answer in memory, and the texts; None if `why_no_text` has a reason.

        :meta private:"""
        no_texts = CallTexts("", "")  # the reader would keep its batches and the run's state in memory
        light = ModelCall(self._entry, lambda where: no_texts, lambda entry: "")
        light._text = self._text._replace(stored=None)
        return light, self._text.stored

    def results_for(self, earlier: ModelCall) -> list[str]:
        """Return what its prompt has as the results of the `tool_calls` of an earlier call.

        :meta private:"""
        ours, theirs = self._text.stored, earlier._text.stored
        return [] if ours is None or theirs is None else ours.results_for(theirs)

    @property
    def why_no_text(self) -> str:
        """Why its prompt and answer are not shown; empty if they are."""
        return self._text.why_none

    @property
    def is_withheld(self) -> bool:
        """Whether the reader may not see its text. Unlike `why_no_text`, this does not read it.

        :meta private:"""
        return bool(self._why_hidden(self._entry))

    @property
    def error(self) -> str | None:
        """Why it has no answer, with the server's message if its text is shown; None if it has one."""
        if not self.fault:
            return None
        message = shortened(self._text.answer.error, MAX_SERVER_MESSAGE)
        return f"{self.fault}: {message}" if message else self.fault

    @property
    def fault(self) -> str:
        """`error` without the server's message, such as "HTTP 429"; empty if it has an answer."""
        return self._entry.receipt.error

    @property
    def money(self) -> str:
        """The cost in words: "$0.0031", "at most $0.04", "replayed", "price unknown" or "not counted"."""
        if self.replayed:
            return "replayed"
        if self.cost is None:
            return "not counted" if self._entry.receipt.is_uncounted else "price unknown"
        return spell_cost(self.cost, is_estimate=self.is_estimate)

    @property
    def caller(self) -> str:
        """Who has made it: "read[3]", "e2 classify" or "scout"."""
        return caller_of(self._entry.source)

    def figures(self) -> dict[str, Any]:
        """Return its attributes without any text of the prompt, the answer or the server."""
        figures = {name: getattr(self, name) for name in FIGURES}
        return figures | {"error": self.fault or None, "speaker": self.speaker}

    def __eq__(self, other: object) -> bool:
        return isinstance(other, ModelCall) and self._entry == other._entry

    def __hash__(self) -> int:
        return hash(self.id)

    def __repr__(self) -> str:
        tokens = "" if self.input_tokens is None else f"{self.input_tokens:,} + {self.output_tokens:,} tokens"
        parts = [self.caller, self.speaker, self.model, tokens, self.money, f"{self.seconds:.1f} s", self.fault]
        return safe_line(f"<ModelCall {' · '.join(filter(None, parts))}>")


def caller_of(source: CallSource) -> str:
    """Return who makes a call, as in `ModelCall.caller`."""
    node = source.node if source.item is None else f"{source.node}[{source.item!r}]"
    return " ".join(filter(None, [source.experiment, node or source.agent]))


def _parse(arguments: str) -> Any:
    try:
        return json.loads(arguments or "{}")
    except ValueError, RecursionError:  # a model may write anything
        return arguments


class CallList(Sequence[ModelCall]):
    """Calls of language models, in the order of their ends.

    Example:
        >>> for call in run.calls:
        ...     print(call.node, call.cost, call.answer)
    """

    def __init__(
        self,
        entries: Callable[[], Iterable[CallEntry]] = tuple,
        read: item_list.ReadBatch = lambda batch: None,
        why_hidden: WhyHidden = lambda entry: "",
    ) -> None:
        self._find, self._read_batch, self._why_hidden = entries, read, why_hidden

    @cached_property
    def _entries(self) -> list[CallEntry]:
        return sorted(self._find(), key=lambda entry: entry.seq)

    @cached_property
    def _read(self) -> ReadTexts:
        return TextReader(self._read_batch).read

    def __len__(self) -> int:
        return len(self._entries)

    @overload
    def __getitem__(self, index: int) -> ModelCall: ...

    @overload
    def __getitem__(self, index: slice) -> list[ModelCall]: ...

    def __getitem__(self, index: int | slice) -> ModelCall | list[ModelCall]:
        if isinstance(index, slice):
            return [ModelCall(entry, self._read, self._why_hidden) for entry in self._entries[index]]
        if not -len(self) <= index < len(self):
            raise IndexError(f"there are {len(self):,} calls, so there is none at {index}")
        return ModelCall(self._entries[index], self._read, self._why_hidden)

    def __iter__(self) -> Iterator[ModelCall]:
        return (ModelCall(entry, self._read, self._why_hidden) for entry in self._entries)

    def call_of(self, entry: CallEntry) -> ModelCall:
        """Return an entry of the ledger as its reader may see it.

        :meta private:"""
        return ModelCall(entry, self._read, self._why_hidden)

    def where(self, is_wanted: Callable[[CallEntry], bool]) -> CallList:
        """Return some of the calls.

        :meta private:"""
        return CallList(lambda: filter(is_wanted, self._entries), self._read_batch, self._why_hidden)

    @cached_property
    def totals(self) -> CallTotals:
        """How many there are and what they have cost."""
        totals = NO_CALLS
        for entry in self._entries:
            totals = totals.plus(entry.receipt)
        return totals

    @property
    def price_advice(self) -> str:
        """The line that sets the price of a model, if one is unknown; else empty."""
        receipt = next((entry.receipt for entry in self._entries if entry.receipt.cost is None), None)
        if receipt is None:
            return ""
        model = receipt.model
        if receipt.is_uncounted:
            return explain_uncounted(model)
        return f"The price of {model} is unknown. Set dollars for a million tokens with {advise_price(model)}"

    def table(self) -> Any:
        """Return a pandas DataFrame with a row for each call, with its prompt and its answer."""
        pd: Any = import_module("pandas")
        columns = [*FIGURES, "error", "messages", "answer", "tool_calls", *LAST_COLUMNS]
        rows = [{name: getattr(call, name) for name in columns} for call in self]
        table = pd.DataFrame(rows, columns=columns)
        table["item"] = pd.Series([row["item"] for row in rows], dtype=object)  # beside None, 29 would become 29.0
        return table

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Sequence) and list(self) == list(other)

    def __hash__(self) -> int:
        return hash(tuple(self))

    def _repr_mimebundle_(self, **_: Any) -> dict[str, str]:
        return bundle(self, repr(self))

    def __reduce__(self) -> tuple[Any, ...]:
        return _of_figures, (self._entries,)

    def __repr__(self) -> str:
        if not self._entries:
            return "no calls"
        lines = [shortened(f"  {repr(call).removeprefix('<ModelCall ')[:-1]}", MAX_LINE) for call in self[:MAX_PRINTED]]
        if len(self) > MAX_PRINTED:
            lines.append(f"  {dots_more(len(self) - MAX_PRINTED)}")
        return "\n".join(filter(None, [str(self.totals), *lines, safe_line(self.price_advice)]))


def _of_figures(entries: list[CallEntry]) -> CallList:
    return CallList(lambda: entries, why_hidden=lambda entry: "its text stays in the lab; use calls.table() to copy it")
