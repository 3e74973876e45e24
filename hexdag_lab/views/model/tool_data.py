"""The types of the card on which people decide calls of tools. No text in them is markup."""

from typing import NotRequired

from typing_extensions import TypedDict


class ArgumentData(TypedDict):
    """An argument in full, with its invisible characters written out."""

    name: str
    text: str
    is_number: bool


class CallVote(TypedDict):
    """A ballot on a call."""

    voter: str
    choice: str
    reason: str


class ToolCallRow(TypedDict):
    """A call of a tool, as one viewer may see it.

    Attributes:
        id: That of its proposal.
        item: Empty outside a map.
        item_preview: The beginning of that item, while the call waits and if screens may show it.
        arguments: Null if the viewer may not read them.
        why_person: Why only people decide it, if the policy would not say so.
        done_before: If it is off the record, the actions that have run before it.
        status: Its outcome; or else whom it waits for, unless that is the viewer.
        deadline: When the policy decides it, in unix seconds.
        barred: Why the viewer cannot vote on it.
        has_voted: Whether the viewer has, so that "all" leaves it out.
        advice: Says so if the viewer's vote cannot decide it.
    """

    id: str
    item: str
    item_preview: NotRequired[str]
    arguments: list[ArgumentData] | None
    why_person: str
    done_before: list[str]
    votes: list[CallVote]
    status: str
    deadline: float | None
    barred: str
    has_voted: bool
    advice: str


class ToolCallsData(TypedDict):
    """The calls that one node makes of one tool. `key` stays while they come and go, and `more` have no row yet."""

    key: str
    node: str
    tool: str
    rows: list[ToolCallRow]
    more: int
    trust: str


class DecidedCallsData(TypedDict):
    """A page of the decided calls of a run, the latest first, each with the state of its proposal."""

    first: int
    size: int
    total: int
    calls: list[tuple[str, ToolCallsData]]
