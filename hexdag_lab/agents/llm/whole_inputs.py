"""`WholeInputs`: the values that a model gets in full, and what is said if they do not fit its prompt."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from hashlib import sha256
from typing import Any

from hexdag_lab.agents.models.config import ContextFull, Mind, NoAnswer
from hexdag_lab.agents.prompts.context import framed, framed_whole
from hexdag_lab.agents.prompts.shown_pictures import ShownPicture
from hexdag_lab.agents.prompts.whole_values import MAX_CHARACTERS, TooLarge, WholeText, whole_text
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.runs.agent_calls import CallOutcome
from hexdag_lab.model_calls.prices import context_window
from hexdag_lab.serialization.data_values import leaves_of

LONG = 2000  #: characters from which an input may be why a request is refused
MAX_UNASKED = 1_000_000  #: characters of a node's inputs, unless its model is known to read more
CHARACTERS_PER_TOKEN = 4
MAX_NAMED = 3  #: inputs in an error
LONGER_CONTEXT = "use a model with a longer context, which on your own server is a setting"
_FIX = "use a model with a longer context, or pass on less, for example through a node that splits or shortens it"

_LET_IT_COMPUTE = ". An agent with python=True computes on a table of any size, in place of reading it"


class WholeInputs:
    """Values by name, as text for a prompt.

    Args:
        values: The values.
        reader: Who gets them as the inputs of a node. Only a reader gets pictures as images.

    Raises:
        ContextFull: If a value is too large for any model, or a table or an array for the reader.
    """

    def __init__(self, values: Mapping[str, Any], *, reader: Mind | None = None) -> None:
        self._values = dict(sorted(values.items()))
        self._texts: dict[str, WholeText] = {}
        self._has_reader = reader is not None
        for name, value in self._values.items():
            try:
                self._texts[name] = _written(name, value, with_pictures=self._has_reader)
            except ContextFull as error:
                raise ContextFull(error.outcome, f"{error}{self._advice_on_tables()}") from None
        if reader is not None and self._size() > MAX_UNASKED:
            self._check_tables(reader)

    def _size(self) -> int:
        return sum(len(whole.text) for whole in self._texts.values())

    def _check_tables(self, reader: Mind) -> None:
        """Refuse tables that the reader has no room for. On a long text, the server decides."""
        windows = [context_window(each.url or each.host, each.name) for each in reader.endpoints]
        room = CHARACTERS_PER_TOKEN * max(reader.context_tokens, *windows)
        if self._size() <= room or not any(map(_has_shape, leaves_of(self._values))):
            return
        needed = self._size() // CHARACTERS_PER_TOKEN + 1
        problem = f"the prompt has no room for {self._long_ones()}"
        fix = f"pass on less, or set the agent's context_tokens={needed} if its model reads that much"
        raise ContextFull(CallOutcome.REFUSED, f"{problem}; {fix}{_LET_IT_COMPUTE}")

    def _advice_on_tables(self) -> str:
        has_table = self._has_reader and any(map(_has_shape, leaves_of(self._values)))
        return _LET_IT_COMPUTE if has_table else ""

    @property
    def text(self) -> str:
        """The part of the prompt that has them, each marked as untrusted."""
        return "\n".join(f"{name}: {framed_whole(whole.text, name)}" for name, whole in self._texts.items())

    @property
    def pictures(self) -> tuple[ShownPicture, ...]:
        """Those that `text` names, in its order."""
        return tuple(picture for whole in self._texts.values() for picture in whole.pictures)

    @property
    def recording_key(self) -> str:
        """What stands for them in a recording. For short ones, it is the prompt that earlier releases recorded."""
        lines = []
        for name, value in self._values.items():
            text = self._texts[name].text
            digest = f" {sha256(text.encode(errors='replace')).hexdigest()}" if len(text) > LONG else ""
            # An image of Pillow prints its address, and nothing of what it shows.
            printed = text if self._texts[name].pictures else value
            lines.append(f"{name}: {framed(printed, name, LONG)}{digest}")
        return "\n".join(lines)

    def gaps(self) -> Iterator[str]:
        """Yield a sentence for each value of which a part has no text."""
        for name, whole in self._texts.items():
            if whole.summarized:
                kinds = listed(whole.summarized)
                yield f"the model may see only a summary of the {kinds} in {name}; turn that into text or a table first"

    @contextmanager
    def named_if_too_long(self) -> Iterator[None]:
        """Add the long values and the fix to the error of a request that was refused, or was too expensive."""
        try:
            yield
        except NoAnswer as error:
            may_be_length = error.outcome in (CallOutcome.REFUSED, CallOutcome.OVER_LIMIT)
            long_ones = self._long_ones()
            if isinstance(error, ContextFull) and error.cause != str(error) and self._has_reader and not long_ones:
                # `context_tokens` limits descriptions of the graph, and the prompt of a node has none.
                raise ContextFull(error.outcome, f"{error.cause}; {LONGER_CONTEXT}") from None
            if not may_be_length or not long_ones:
                raise
            cause = error.cause if isinstance(error, ContextFull) else str(error)
            fix = _FIX + self._advice_on_tables()
            raise type(error)(error.outcome, f"{cause}. The prompt has all of {long_ones}: {fix}") from None

    def _long_ones(self) -> str:
        """Return the longest values with their sizes; empty if all of them together are short."""
        sizes = {name: len(whole.text) for name, whole in self._texts.items()}
        if sum(sizes.values()) <= LONG:
            return ""
        longest_first = sorted(sizes, key=lambda name: -sizes[name])
        return listed([f"{name} ({sizes[name]:,} characters)" for name in longest_first], most=MAX_NAMED)


def _has_shape(value: Any) -> bool:
    """Whether `value` is a table or an array."""
    return isinstance(getattr(value, "shape", None), tuple)


def _written(name: str, value: Any, *, with_pictures: bool) -> WholeText:
    try:
        return whole_text(value, with_pictures=with_pictures)
    except TooLarge:
        text = f"{name} has more than {MAX_CHARACTERS:,} characters as text, which fit no prompt"
        raise ContextFull(CallOutcome.REFUSED, f"{text}; pass on less, through a node that shortens it") from None
