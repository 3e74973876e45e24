"""`ProposedCall`: a call of a tool that runs only after a vote."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from typing import Any

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.errors import AlreadyDecided, Refused
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.runs.correction import Correction
from hexdag_lab.core.runs.steps import call_text

MAX_SPEAKERS = 3  #: that a title names
NEW_MESSAGE = "a new or edited message has come"
CALL_FAILED = "The call failed"
CALL_NOT_RUN = "The call was not run"
EARLIER_NO = "An equal call was rejected before"
LATER_NOTE = "A note has come since"
REPLACED = "replaced"  #: the rule by which a vote is refused that has not seen it

EditedField = tuple[str, str]  #: the key of a message, and the name of its field


@record
class EarlierCall:
    """The action whose result a call gets if a person says that it was done.

    Attributes:
        step: The id of its step.
        arguments: Those that it ran with, as a JSON object; empty if they were not stored.
        is_reworded: Whether it has a result, and only prose differs. One answer can cover all such calls.
    """

    step: str
    arguments: str = ""
    is_reworded: bool = False


@record
class RepeatedCall:
    """Says that a call equals one that has run in its scope."""

    is_done: bool  #: otherwise, the outcome of that one is unknown
    asked_by: str = ""  #: who has answered that it should run again; empty if nobody was asked

    @property
    def warning(self) -> str:
        verb = "has already run" if self.is_done else "may have run already"
        if not self.asked_by:
            return f"This call {verb}, and an approval repeats it"
        return f"This call {verb}, and {self.asked_by} has asked to repeat it"


@record
class ProposedCall:
    """What voters are shown of a call. A yes covers these arguments, once.

    Attributes:
        item: In a map, the position or key of its item.
        scope: Identifies that item across attempts: see `StepPlace`.
        name: That of the tool.
        arguments: All of them as a JSON object, with secrets masked.
        digest: Identifies the tool and its arguments, in any run.
        code: Identifies the code of the tool.
        needs_person: Why only people are asked, whatever the policy; empty if the policy decides.
        done_before: If it differs from what was done, the actions that its scope has run before, a line for each.
        is_private: Whether its node, or one above it, has `preview=False`.
        earlier_run: The latest earlier run in which an equal call has run; empty if none is known.
        injected: The plain data that a framework hands to the tool, such as `ctx.deps`, in the form of `arguments`.
        earlier: The action of the same tool that it may repeat; None if there is none.
        editable: The JSON schemas of the arguments that can be corrected, as a JSON object; empty if none can.
        has_edited: Whether the tool has `edited=`, by which its caller learns of a correction.
        tells_model: Whether a model has asked for it, and would be told of a correction in the result instead.
        first_message: The key of the oldest case that waited behind its own when it was made; empty if none did.
            `last_message` is that of the newest. Only these two are stored, since thousands may lie between them.
        read_messages: Those between them that had been received already, because a `where=` had passed over others.
        replaces: The request for the same call that a message has ended. `replacements` counts all such before it,
            and `original` is the first of them.
        earlier_correction: What the approver of such a request had changed. It is only shown.
        speaker: The name of the agent that asks. It is only shown, too, and no signature covers it.
        edited_fields: The edits of messages that have replaced its requests.
        earlier_no: Who has rejected an equal call in the latest such vote, and why.
        later_note: The latest note that its node has read since that no, with its author.
        repeat: What is known of an equal call that has run before; None if there is none.
    """

    node: str
    item: Any
    scope: str
    name: str
    arguments: str
    digest: str
    code: str
    needs_person: str = ""
    done_before: tuple[str, ...] = ()
    is_private: bool = False
    earlier_run: str = ""
    injected: str = ""
    earlier: EarlierCall | None = None
    editable: str = ""
    has_edited: bool = False
    tells_model: bool = False
    first_message: str = ""
    last_message: str = ""
    replaces: str = ""
    replacements: int = 0
    original: str = ""
    earlier_correction: Correction | None = None
    speaker: str = ""
    edited_fields: tuple[EditedField, ...] = ()
    earlier_no: str = ""
    read_messages: tuple[str, ...] = ()
    later_note: str = ""
    repeat: RepeatedCall | None = None

    def without_text(self) -> ProposedCall:
        """Return it for those who do not vote on it."""
        call = replace(self, arguments="", injected="", done_before=(), earlier=None, editable="", earlier_no="")
        call = replace(call, first_message="", last_message="", read_messages=())
        return replace(call, earlier_correction=None, edited_fields=(), later_note="")

    def __str__(self) -> str:
        return call_text(self.name, self.arguments)


def caller_in(node: str, speakers: Iterable[str]) -> str:
    """Return who asks: "solve", or "agent Billing in solve". The word keeps an agent from passing for a member."""
    names = [name for name in dict.fromkeys(speakers) if name]
    if not names:
        return node
    if len(names) == 1 and names[0].lower() == "agent":  # pydantic-ai names an agent after its variable
        return f"the agent in {node}"
    return f"{'agent' if len(names) == 1 else 'agents'} {listed(names, most=MAX_SPEAKERS)} in {node}"


def call_id(run: str, number: int) -> str:
    """Return the id of the proposal for a run's call that needs a vote. They are numbered from 1."""
    return f"{run}/t{number}"


def only_by_its_node(proposal: str, what: str) -> Refused:
    """Return the refusal to treat a call like a change. `what` cannot be done with it: "renewed"."""
    text = f"{proposal} is a call of a tool, which only its node can make, so it cannot be {what}"
    fix = "approve or reject it while it is open; afterwards, run.rerun(node) lets the node ask again"
    return Refused(text, rule="tool-call", fix=fix)


def replaced_call(proposal: str, latest: str, edits: str = "") -> AlreadyDecided:
    """Return the refusal of a vote on a request that a message has replaced. `edits` describes the edited fields."""
    text = f"no vote on {proposal} counts any longer, because {NEW_MESSAGE} since it was made"
    fix = f"read the messages on {latest}, which replaces it, and vote there"
    if edits:
        text = f"{text}: {edits}"
        fix = f"{fix}. If such a field changes by itself, as a signed link does, name it in lab.queue(…, ignore=[…])"
    return AlreadyDecided(text, rule="replaced", fix=fix)


def unread_call(proposal: str, voter: str) -> Refused:
    """Return the refusal of a yes by somebody who is not shown the arguments."""
    text = f"{voter} may not read the arguments of {proposal}, and so cannot approve it"
    return Refused(text, rule="unread-call", fix="leave it to a person")


def takes_no_arguments(proposal: str) -> Refused:
    """Return the refusal to correct a change like a call."""
    text = f"{proposal} is no call of a tool, so it has no arguments to edit"
    return Refused(text, rule="no-tool-call", fix="ask for changes, or propose your own")
