"""Steps as people and agents read them."""

from __future__ import annotations

import json
from dataclasses import dataclass, field
from typing import Any, Literal

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import duration, span
from hexdag_lab.core.machine.steps.record import StepEntry, StepState
from hexdag_lab.core.proposals.tool_call import ProposedCall
from hexdag_lab.core.runs.budget import DAY
from hexdag_lab.core.runs.steps import call_text

from .call_list import ModelCall


@dataclass(frozen=True, kw_only=True)
class RecordedStep:
    """A model call, a tool call, a question or a call of `ctx.receive`, of a node or an item.

    Attributes:
        item: In a map, the position of the item, or its key in a dict.
        name: That of the model or the tool, or the text of the question.
        arguments: Those of a tool by name, with secrets masked. A question has its "text" and its "options".
        result: That of the tool, the answer of the model or of people, or the received message.
        error: What it has raised, or why it was rejected; None if neither.
        replayed: Whether it got a recorded result.
        cost: Dollars; None if the price is unknown.
        call: For a model, the whole call.
        recorded: False for a tool without `hx.tool`, which is only known from the model's messages.
        approved_by: The voters who have said yes to an action, or who has answered a question.
        state: "waiting" for people, "running", "done", "raised", "rejected", "dropped" before it ran, or "unknown".
        is_action: Whether it is a call of an `hx.tool` that is not read-only.
        is_planned: Whether a dry run has only listed that action. Its `result` is then that of its stand-in.
        is_refused: Whether it is an HTTP request that a dry run has not sent. Its `error` says what to do.
        is_sent: Whether it is an unmarked request or mail that may write, and that a dry run has really sent.
            Its `error` says how to hold it back.
        needs_vote: Whether its tool's `approve=` asks for a vote on this call.
        depth: The number of tool calls inside which it was taken. It follows the innermost of them in the list.
        id: Unique in its run.
        request: The id of the proposal or question that it waits for, or that has decided it.
        why_no_text: Why its arguments or its result are not shown; empty if they are.
        injected: The plain data that a framework has handed to a tool, such as `{"deps": "Ann"}`.
        proposed_arguments: What its caller has asked for, if the action ran with other `arguments`; else None. An
            approver has corrected it, or it got the result of an earlier call.
        corrected_by: Who has corrected its arguments; empty if nobody has.
        changing: The fields of `injected` that have differed twice from its requests, so that no yes covers them.
        message: For a receive, the key of the case that it has got; empty if none came.
        speaker: The name of the agent that has taken it, as in `ModelCall`; empty if none is known.
        repeat_warning: If it was put to the vote although an equal call had run, a sentence that says so.
        began: In unix seconds; None if it is not `recorded`. So is `ended`, also while it waits or runs.
        waited: The seconds from `began` on that it has waited for people or a message.
    """

    node: str
    item: Any
    kind: Literal["model", "tool", "question", "receive"]
    name: str
    arguments: dict[str, Any]
    result: Any = None
    error: str | None = None
    replayed: bool = False
    seconds: float = 0.0
    cost: float | None = 0.0
    call: ModelCall | None = None
    recorded: bool = True
    approved_by: tuple[str, ...] = ()
    state: StepState = "done"
    is_action: bool = False
    is_planned: bool = False
    is_refused: bool = False
    needs_vote: bool = False
    depth: int = 0
    id: str = ""
    request: str = ""
    why_no_text: str = ""
    injected: dict[str, Any] = field(default_factory=dict)
    proposed_arguments: dict[str, Any] | None = None
    corrected_by: str = ""
    changing: tuple[str, ...] = ()
    is_sent: bool = False
    message: str = ""
    speaker: str = ""
    repeat_warning: str = ""
    began: float | None = field(default=None, compare=False)
    ended: float | None = field(default=None, compare=False)
    waited: float = field(default=0.0, compare=False)

    @property
    def is_estimate(self) -> bool:
        """Whether `cost` is an upper bound."""
        return self.call is not None and self.call.is_estimate

    @property
    def caller(self) -> str:
        """Who has taken it: "solve[3]" or "plan"."""
        return self.node if self.item is None else f"{self.node}[{self.item!r}]"

    def __str__(self) -> str:
        if self.is_refused:
            return safe_line(f"request {self.name} · refused in this dry run")
        if self.is_sent:
            return safe_line(f"request {self.name} · really sent in this dry run")
        text = " · ".join([self.title, *self.remarks])
        return safe_line(text if self.kind == "receive" else f"{self.kind} {text}")

    @property
    def title(self) -> str:
        """Its name, with the arguments of a tool.

        :meta private:"""
        if self.kind != "tool":
            return self.name
        is_hidden = self.why_no_text and not self.arguments
        return call_text(self.name, "" if is_hidden else json.dumps(self.arguments))

    @property
    def remarks(self) -> list[str]:
        """Short facts, such as "approved by dana".

        :meta private:"""
        parts: list[str] = []
        if self.kind == "receive":
            parts.append(self.message or "no message")
        if self.state != "done":
            parts.append(self.state)
        if self.is_planned:
            parts.append("planned, would need a vote" if self.needs_vote else "planned")
        elif self.replayed:
            parts.append("replayed")
        if not self.recorded:
            parts.append("not recorded")
        if self.corrected_by:
            parts.append(f"corrected by {self.corrected_by}")
        if self.changing:
            parts.append(f"changing: {', '.join(self.changing)}")
        if self.approved_by:
            verb = "answered" if self.kind == "question" else "approved"
            parts.append(f"{verb} by {', '.join(self.approved_by)}")
        return parts

    def __repr__(self) -> str:
        return safe_line(f"<RecordedStep {self.caller}: {self}>")


def describe_receive(entry: StepEntry) -> str:
    """Return "received after 2 days", or "no message within 3 days"."""
    intent = entry.intent
    if not intent.message:
        if not intent.seconds:
            return "no message"
        limit = span(intent.seconds) if intent.seconds < 2 * DAY else f"{intent.seconds / DAY:g} days"
        return f"no message within {limit}"
    waited = 0.0 if entry.outcome is None else entry.outcome.seconds
    return f"received after {duration(waited)}" if waited >= 1 else "received"


def proposed_step(call: ProposedCall) -> RecordedStep:
    """Return a call as it was put to the vote, so without a result."""
    arguments = json.loads(call.arguments or "{}")
    return RecordedStep(
        node=call.node,
        item=call.item,
        kind="tool",
        name=call.name,
        arguments=arguments,
        injected=json.loads(call.injected or "{}"),
        state="waiting",
        is_action=True,
        needs_vote=True,
        speaker=call.speaker,
    )
