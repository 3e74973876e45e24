"""`RecordedConversation` and its `ConversationTurn`s, and their text for a terminal."""

from __future__ import annotations

import json
import re
import shutil
import textwrap
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from itertools import repeat
from typing import Any, Literal, NamedTuple

from hexdag_lab.core.base import screens
from hexdag_lab.core.base.safe_text import safe, safe_line, visible
from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.runs.computation import TRY_NAMES, TryOutput
from hexdag_lab.core.runs.model_calls import NO_CALLS, CallTotals

from .call_content import parsed

TurnRole = Literal["speaker", "system", "user", "model", "tool", "action", "question", "receive", "result"]

MAX_LINES = 24  #: of a message, unless all is asked for
MAX_RESULT_LINES = 3
MAX_DEPTH = 8  #: of an outline; what lies deeper stays JSON
MIN_WIDTH, MAX_WIDTH = 20, 120  #: columns
MARGIN = 13  #: columns for the number of a step and the role


_FRAME = re.compile(r'<untrusted from="[^"<>]*">\n?|\n?</untrusted>')


class PassedOn(NamedTuple):
    """A person's note or a voter's reason, which a prompt of the lab passes on to the model."""

    kind: Literal["note", "review"]
    by: str
    text: str

    @property
    def verb(self) -> str:
        return "sent a note" if self.kind == "note" else "sent the answer back"


@dataclass(kw_only=True)
class ConversationTurn:
    """A message, a tool call or a question; or the place where another speaker takes over.

    Attributes:
        role: "user", "model", "tool", "action", "question", "receive", "speaker", or "system" for an instruction.
            Only screens have a "result", after the turns inside a tool.
        name: That of the tool or the speaker.
        text: The message or the question. A speaker has its system prompt, where it first speaks.
        thinking: What the model has thought first, as far as the provider shows it.
        images: Their addresses, or `data:` URLs.
        arguments: Those of a tool, by name; None if they are not shown.
        result: That of a tool, or the answer to a question, as text; None if there is none.
        told: What the model was told of that result, if that is something else.
        error: What it has raised, or why it was rejected.
        state: As that of a `RecordedStep`; empty if the lab has not recorded it.
        notes: Short facts, such as "approved by dana", or a speaker's model and cost.
        warning: What a reader should not miss, such as that replay has ended here.
        step: Its index in `Run.steps`, which `from_step=` takes; None if it is no step.
        step_id: The id of that step.
        depth: The number of tool calls inside which it was taken.
        proposed_arguments: What the caller has asked for, if the tool ran with other `arguments`; else None.
        injected: The plain data that a framework has handed to the tool.
        speaker: The name of the agent whose turn it is; empty if none has spoken yet.
        hands_to: For a handoff, the name of the speaker that takes over; else empty.
        began: In unix seconds; None if it is no recorded step. So is `ended`, also while it waits or runs.
        waited: The seconds from `began` on that it has waited for people or a message.
        cost: Dollars, for a replay when it was sent; None if unknown. It is an upper bound if it `is_estimate`.
        replayed: Whether it got a recorded result.
        try_number: For a try of an agent that computes, its number from 1 on; else 0.
        output: The parts of that try's result, once it has ended; else None.
        is_lab_prompt: Whether the lab has written it, for an `LLMAgent`. Screens fold it.
        passes_on: The notes and the voters' reasons in that prompt, each with its `kind`, `by` and `text`.
    """

    role: TurnRole
    name: str = ""
    text: str = ""
    thinking: str = ""
    images: tuple[str, ...] = field(default=(), repr=False)
    arguments: dict[str, Any] | None = None
    result: str | None = None
    told: str = ""
    error: str = ""
    state: str = ""
    notes: list[str] = field(default_factory=list)
    warning: str = ""
    step: int | None = None
    step_id: str = field(default="", repr=False)
    depth: int = 0
    proposed_arguments: dict[str, Any] | None = None
    injected: dict[str, Any] = field(default_factory=dict)
    speaker: str = ""
    hands_to: str = ""
    began: float | None = field(default=None, repr=False, compare=False)
    ended: float | None = field(default=None, repr=False, compare=False)
    waited: float = field(default=0.0, repr=False, compare=False)
    cost: float | None = field(default=0.0, repr=False)
    is_estimate: bool = field(default=False, repr=False)
    replayed: bool = field(default=False, repr=False)
    try_number: int = field(default=0, repr=False)
    output: TryOutput | None = field(default=None, repr=False)
    is_lab_prompt: bool = field(default=False, repr=False)
    passes_on: tuple[PassedOn, ...] = field(default=(), repr=False)


@dataclass(frozen=True, kw_only=True)
class RecordedConversation:
    """What a node or an item has said and done in its latest pass. Print it to read it.

    An agent inside a tool is indented below that call, and replayed steps are marked. If your code has trimmed
    the history, all messages stay, and an answer says how many were dropped from its prompt. If your code pastes the
    history into one growing message, each version of that message is shown. A prompt appears when its call has ended.
    Tools that OpenAI or Anthropic run themselves are only named, and those of Gemini are not shown.

    The code that reviewers have run on an answer follows at the end, each with its reviewer as the `speaker`.

    Screens render Markdown without HTML or remote images. They load the first and the last 75 turns, with 8,000
    characters of each text, and more on request. Text is as private as that of model calls, and a saved report has no
    conversations.

    Attributes:
        title: Such as "Item 17 of solve".
        turns: Each message once, in order.
        totals: How many calls of models it has made, and what they have cost; a replayed one when it was sent.
        notes: Why some text is not shown.
        result: The beginning of the result of the node or the item; empty if it has none.
        error: Why the node or the item has failed; empty if it has not.

    Notes:
        With several agents:

        - A tool's turn has `hands_to` if it is named like `transfer_to_billing` and another agent speaks next, or if an
          agent with another name goes on from its result.
        - An agent that works inside a tool is indented below that call, and the result follows its turns. Without
          `@hx.tool`, the lab sees this only if the tool has the agent's name, an argument is the agent's task, or the
          result has the agent's answer.
        - A name is only shown, as one line of at most 60 characters with secrets masked. Two agents with one name each
          keep their instructions and their cost.
        - A request for approval names the agent that asks: on its card, in the terminal, in notices, and as
          `proposal.speaker`. There, and in `run.calls`, the name is one from `hx.speaker`, the framework or the system
          message; otherwise it is None.
    """

    title: str
    turns: list[ConversationTurn]
    totals: CallTotals = NO_CALLS
    notes: tuple[str, ...] = ()
    result: str = ""
    error: str = ""

    def to_text(self, *, full: bool = False, width: int | None = None) -> str:
        """Return it as text for a terminal.

        Args:
            full: Whether to include all of the system prompts, the thinking and the long texts.
            width: The number of columns. Defaults to that of the terminal.
        """
        width = width or min(shutil.get_terminal_size().columns, MAX_WIDTH)
        heading = f"{self.title} · {self.totals}" if self.totals.calls else self.title
        lines = [line for text in (heading, *self.notes) for line in textwrap.wrap(safe_line(text), width)]
        for _, turn in in_reading_order(self.turns):
            lines += _lines_of(turn, width, full=full)
        if not self.turns:
            lines.append("No call of a model or a tool is recorded.")
        if self.error or self.result:
            outcome = f"Failed: {self.error}" if self.error else f"Result: {self.result}"
            lines += _wrapped(safe_line(outcome), width, None if full else MAX_LINES)
        return "\n".join(lines)

    def __repr__(self) -> str:
        return self.to_text()

    def _repr_mimebundle_(self, **_: Any) -> dict[str, Any]:
        return screens.bundle(self, self.to_text())


def unframed(text: str) -> str:
    """Return a text of the lab without the tags that mark others' words. Only a model needs them."""
    return _FRAME.sub("", text)


def in_reading_order(turns: Sequence[ConversationTurn]) -> Iterator[tuple[int, ConversationTurn]]:
    """Yield the turns with their places. A tool with turns inside it comes again after those, as its result."""
    results: list[tuple[int, ConversationTurn]] = []
    for at, turn in enumerate(turns):
        next_depth = turns[at + 1].depth if at + 1 < len(turns) else 0
        if next_depth > turn.depth and (turn.result is not None or turn.error):
            result = ConversationTurn(role="result", name=turn.name, speaker=turn.speaker, step_id=turn.step_id)
            results.append(
                (at, replace(result, depth=turn.depth, result=turn.result, told=turn.told, error=turn.error))
            )
            yield at, replace(turn, result=None, told="", error="")
        else:
            yield at, turn
        while results and results[-1][1].depth >= next_depth:
            yield results.pop()


def argument_texts(turn: ConversationTurn) -> list[tuple[str, str]]:
    """Return the names and values of a tool's arguments, so that no value can imitate another argument.

    A value is JSON, unless it has a text with line breaks. It then has several lines, and is shown as a block."""
    arguments = (turn.arguments or {}).items()
    return [(visible(name), "\n".join(map(visible, _outline(value)))) for name, value in arguments]


def readable_result(result: str) -> str:
    """Return a tool's result as it is, unless it is JSON that would hide the line breaks of its texts."""
    value = parsed(result) if "\\n" in result else None
    return "\n".join(_outline(value)) if _has_line_breaks(value) else result


def _has_line_breaks(value: Any) -> bool:
    return any(isinstance(leaf, str) and "\n" in leaf for leaf in _leaves(value))


def _leaves(value: Any) -> Iterator[Any]:
    parts = [value]  # no recursion, since a model may nest without end
    while parts:
        part = parts.pop()
        if isinstance(part, dict | list):
            parts += part.values() if isinstance(part, dict) else part
        else:
            yield part


def _outline(value: Any, depth: int = 0) -> list[str]:
    """Return the lines of a value. Its texts with line breaks stand as they are, indented below their names."""
    if depth > MAX_DEPTH or not _has_line_breaks(value):
        return [json.dumps(value, ensure_ascii=False)]
    if isinstance(value, str):
        return value.replace("\r\n", "\n").split("\n")
    parts = [(f"{name}:", part) for name, part in value.items()] if isinstance(value, dict) else zip(repeat("-"), value)
    lines = []
    for label, part in parts:
        inner = _outline(part, depth + 1)
        lines += [f"{label} {inner[0]}"] if len(inner) == 1 else [label, *(f"  {line}" for line in inner)]
    return lines


def tried_code(turn: ConversationTurn) -> str:
    """Return the code of a call of the tool `run_python`, which is read as code; empty for any other turn."""
    arguments = turn.arguments or {}
    is_try = turn.role == "tool" and (turn.name in TRY_NAMES or turn.output is not None) and list(arguments) == ["code"]
    return arguments["code"] if is_try and isinstance(arguments["code"], str) else ""


def changed_texts(turn: ConversationTurn) -> list[tuple[str, str, str]]:
    """Return the name, the proposed value and the real one of each argument that differs."""
    ran = dict(argument_texts(turn))
    proposed = argument_texts(replace(turn, arguments=turn.proposed_arguments))
    return [(name, text, ran.get(name, "")) for name, text in proposed if text != ran.get(name)]


def _lines_of(turn: ConversationTurn, width: int, *, full: bool) -> Iterator[str]:
    """Yields a turn's terminal lines. Its text is indented, so that it cannot pass for another turn."""
    indent = "│ " * turn.depth
    room = max(MIN_WIDTH, width - MARGIN - len(indent))
    heading = f"{'' if turn.step is None else turn.step:>3} {turn.role}"
    # Under the turn's own label, a warning would read like the model's words.
    blocks = {"  ! warning": [(turn.warning, MAX_LINES)], heading: list(_paragraphs(turn, room, full=full))}
    for label, paragraphs in blocks.items():
        for text, most in paragraphs:
            for line in _wrapped(text, room, None if full else most):
                yield f"{label:<{MARGIN}}{indent}{line}".rstrip()
                label = ""


def _paragraphs(turn: ConversationTurn, room: int, *, full: bool) -> Iterator[tuple[str, int]]:
    """Yields the texts that show a turn in a terminal, each with the most lines that it may take."""

    def folded(text: str) -> str:
        return text if full else shortened(" ".join(text.split()), room)

    if turn.role in ("speaker", "system"):
        yield " · ".join([turn.name, *turn.notes]), MAX_LINES
        yield folded(turn.text), 1
        return
    if turn.thinking:
        yield folded(f"thinks: {turn.thinking}"), 1
    if code := tried_code(turn):
        yield "python:", 1
        yield "\n".join(f"  {line}" for line in code.splitlines()), MAX_LINES
    elif turn.role in ("tool", "action"):
        texts = (f"{name}={json.dumps(value, ensure_ascii=False)}" for name, value in (turn.arguments or {}).items())
        listed = "…" if turn.arguments is None else visible(", ".join(texts))
        yield f"{turn.name}({listed})", MAX_LINES
    for name, proposed, _ in changed_texts(turn):
        yield f"proposed: {name}={proposed}", MAX_LINES
    if turn.injected:
        yield folded(f"also gets: {json.dumps(turn.injected, ensure_ascii=False)}"), 1
    yield turn.text, MAX_LINES
    if turn.hands_to:
        yield f"hands over to {turn.hands_to}", 1
    if turn.result is not None:
        yield f"-> {turn.result}", MAX_LINES if code else MAX_RESULT_LINES
    if turn.error:
        yield f"✕ {turn.error}", MAX_LINES
    if turn.told:
        yield folded(f"the model was told: {turn.told}"), 1
    if turn.notes:
        yield f"({' · '.join(turn.notes)})", MAX_LINES


def _wrapped(text: str, width: int, most: int | None) -> list[str]:
    shown = text if most is None else text[: (most + 1) * width]
    lines = [line for paragraph in safe(shown).splitlines() for line in textwrap.wrap(paragraph, width)]
    if most is None or (len(lines) <= most and shown == text):
        return lines
    return [*lines[:most], f"… {len(text):,} characters in all"]
