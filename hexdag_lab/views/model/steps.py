"""A try or another call of a tool, as a block: its code or its arguments, and what has come of it."""

from __future__ import annotations

from collections.abc import Callable

from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.base.wording import duration, shortened
from hexdag_lab.core.machine.answers import computes
from hexdag_lab.core.runs.computation import PRESENT_CODE
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.runtime.publish.conversations.conversation import (
    ConversationTurn,
    argument_texts,
    readable_result,
    tried_code,
)
from hexdag_lab.runtime.publish.conversations.reader import ConversationReader
from hexdag_lab.runtime.publish.conversations.transcript import REPLAYED
from hexdag_lab.runtime.publish.run_view import RunView

from .conversation_data import LatestStep, ShownStep
from .wording import clean

MAX_TEXT = 8_000  #: characters of one text
MAX_NAME = 100


def latest_step(view: RunView, node: str, *, most: int = MAX_TEXT, with_plots: bool = True) -> LatestStep:
    """Return what the agent of a node is doing, with its latest call of a tool. This reads no call of a model."""
    turns = ConversationReader(node).read_tools(view, last=1)
    step = shown_step(turns[0], lambda text: safe(shortened(text, most))) if turns else None
    if step is not None and not with_plots:
        step["plots"] = []
    is_running = view.state.nodes[node].state is NodeState.RUNNING
    return {"doing": _describe_work(turns[0] if turns else None) if is_running else "", "step": step}


def tries_of(view: RunView, node: str) -> list[ShownStep]:
    """Return all tries of a node, the first one first."""
    if not computes(view.state, view.dag.nodes[node]):
        return []
    turns = ConversationReader(node).read_tools(view)
    return [shown_step(turn, lambda text: safe(shortened(text, MAX_TEXT))) for turn in turns if turn.try_number]


def shown_step(turn: ConversationTurn, excerpt: Callable[[str], str]) -> ShownStep:
    """`excerpt` makes a text safe, and as short as the screen needs it."""
    code, output = tried_code(turn), turn.output
    return {
        "title": _title_of(turn),
        "number": turn.try_number,
        "about": _describe_run(turn),
        "code": excerpt(code),
        "arguments": [] if code else [(name, excerpt(text)) for name, text in argument_texts(turn)],
        "output": excerpt(output["printed"] if output else readable_result(turn.result or "")),
        "value": excerpt(output["value"]) if output else "",
        "error": excerpt(turn.error),
        "plots": list(turn.images) if output else [],
    }


def _title_of(turn: ConversationTurn) -> str:
    if turn.try_number:
        return f"Try {turn.try_number}"
    return "The present code" if turn.name == PRESENT_CODE else clean(turn.name, MAX_NAME)


def _describe_run(turn: ConversationTurn) -> str:
    if turn.output is not None:
        verb = "failed" if turn.error else "ran"
        place = "in the sandbox" if turn.output["is_sandboxed"] else "without a sandbox"
        return f"{verb} {place}, {duration(max(turn.output['seconds'], 0.1))}"
    notes = [note for note in turn.notes if note != REPLAYED]
    if turn.arguments is None:
        notes.append("its text is not shown")
    return clean(" · ".join(notes), MAX_NAME)


def _describe_work(latest: ConversationTurn | None) -> str:
    if latest is None:
        return "is reading its task"
    name = f"try {latest.try_number}" if latest.try_number else clean(latest.name, MAX_NAME)
    if latest.name == PRESENT_CODE:
        name = "its earlier code"
    if latest.state == "waiting":
        return f"waits for a decision on {name}"
    return f"is running {name}" if latest.state == "running" else f"is reading the output of {name}"
