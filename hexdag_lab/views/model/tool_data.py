"""The types of the card on which people decide calls of tools. No text in them is markup."""

from typing import NotRequired, TypedDict

from hexdag_lab.core.machine.explain.outline import CaseLine


class ArgumentData(TypedDict):
    """An argument in full, with its invisible characters written out.

    Attributes:
        before: If it differs, what was done earlier; or, after a correction, what was proposed.
        draft: If the viewer can edit it, the text with which its field begins.
    """

    name: str
    text: str
    is_number: bool
    before: NotRequired[str]
    draft: NotRequired[str]


class FieldData(TypedDict):
    """A field of an item, or of injected data. A value without fields has no `name`."""

    name: str
    text: str


class CallVote(TypedDict):
    """A ballot on a call."""

    voter: str
    choice: str
    reason: str


class CallMessage(TypedDict):
    """A case of a group. `body` is its main text. If it has `why_hidden`, it has neither that nor `fields`."""

    key: str
    at: float
    body: str
    fields: list[FieldData]
    why_hidden: str


class CallGroup(TypedDict):
    """What the approver of a call needs to know of its case's group.

    Attributes:
        count: How many messages the case has not read, or were edited. `unread` has the latest of both kinds.
        earlier: The latest ones before those.
        polled_at: When the source was last read, in unix seconds.
    """

    headline: str
    count: int
    unread: list[CallMessage]
    earlier: list[CallMessage]
    polled_at: float | None


class InboxRow(TypedDict):
    """A call of a tool, as one viewer may see it.

    Attributes:
        id: That of its proposal, or else of its step.
        item: Empty outside a map.
        noun: What its item is called: "case" in a queue.
        item_fields: That item, while the call waits and if screens may show it.
        arguments: Null if the viewer may not read them.
        injected: What a framework hands to the tool besides them.
        at: Since when it has waited, in unix seconds.
    """

    id: str
    item: str
    noun: str
    item_fields: NotRequired[list[FieldData]]
    arguments: list[ArgumentData] | None
    injected: list[FieldData]
    at: float


class DoubtedCall(InboxRow):
    """A call that waits for an answer to "was it done?"."""

    tool: str


class ToolCallRow(InboxRow):
    """A call that is put to the vote.

    Attributes:
        title: That of its task, or else the name of its node.
        speaker: The name of the agent that asks; empty if none is known.
        why_person: Why only people decide it, if the policy would not say so.
        done_before: If it differs from what was done, the actions that have run before it.
        status: Its outcome; or else whom it waits for, unless the viewer's yes decides it.
        has_failed: Whether it was approved, and has raised.
        deadline: When the policy decides it, in unix seconds.
        barred: Why the viewer cannot vote on it.
        has_voted: Whether the viewer has, so that "all" leaves it out.
        advice: Says so if the viewer's vote cannot decide it.
        is_repeat: Whether it takes the vote "it was done".
        why_no_edit: Why the viewer cannot correct it.
        tells_model: Whether a correction adds a sentence to its result.
        so_far: What has led to it, while it waits. Only a reader of stored values can add that.
        group: Its case's messages, while it waits and if that case is in a group.
    """

    node: str
    title: str
    speaker: str
    why_person: str
    done_before: list[str]
    votes: list[CallVote]
    status: str
    deadline: float | None
    barred: str
    has_voted: bool
    has_failed: bool
    advice: str
    is_repeat: bool
    why_no_edit: str
    tells_model: bool
    group: CallGroup | None
    so_far: NotRequired[list[CaseLine]]


class ToolCallsData(TypedDict):
    """The calls of one tool that share a card. `key` stays while they come and go, and `more` have no row yet.

    `reworded` has the ids of those that the viewer can settle with one "it was done". `caller` names the nodes
    and the `speakers` that ask, and `wants` is its verb. `node` is that of the first call."""

    key: str
    node: str
    speakers: list[str]
    caller: str
    wants: str
    needs: str  # whose vote is missing: "you or marie"
    tool: str
    rows: list[ToolCallRow]
    more: int
    trust: str
    reworded: list[str]


class DecidedCallsData(TypedDict):
    """A page of the decided calls of a run, the latest first, each with the state of its proposal."""

    first: int
    size: int
    total: int
    calls: list[tuple[str, ToolCallsData]]
