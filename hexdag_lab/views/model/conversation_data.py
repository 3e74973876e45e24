"""The types of what screens get about a conversation. No text in them is HTML."""

from typing import Any, Literal, NotRequired, TypedDict

from .item_data import ChangedAction, ItemField
from .tool_data import FieldData, ToolCallRow


class ConversationAsked(TypedDict):
    """What a page wants to see.

    Attributes:
        run: Empty for the run of the screen.
        item: A position, or a key as text.
        call: The id of a proposed tool call or answer, in place of the run, the node and the item.
        version: An earlier one, for an item that has not run since.
        trial: The id of a rewind, to be shown beside the run's conversation.
        test: A proposal, in whose test `item` is a case. `pair` chooses one of its runs on each side.
        lanes_only: Whether `item` is a case, and only the lanes of all its stages are wanted.
        pages: Of a long conversation, how many pages are shown before its last one.
        whole: The ids of the turns that are not to be shortened.
    """

    run: NotRequired[str]
    node: NotRequired[str]
    item: NotRequired[int | str | None]
    call: NotRequired[str]
    version: NotRequired[int]
    trial: NotRequired[str]
    test: NotRequired[str]
    pair: NotRequired[int]
    lanes_only: NotRequired[bool]
    pages: NotRequired[int]
    whole: NotRequired[list[str]]


class ShownStep(TypedDict):
    """A try, or another call of a tool."""

    title: str  # "Try 2", or the name of the tool
    number: int  # of a try; 0 for another tool
    about: str  # such as "ran in the sandbox, 0.3 s", or "running"
    code: str
    arguments: list[tuple[str, str]]  # of a tool that takes no code
    output: str  # what a try has printed, with the value of its last line; or the result of a tool
    value: str  # what the function returns that a try has defined
    error: str
    plots: list[str]  # `data:` URLs


class LatestStep(TypedDict):
    """How far the agent of a node has got."""

    doing: str  # follows the agent's name: "is reading the output of try 2"; empty unless the node runs
    step: ShownStep | None  # None until it has called a tool


class TurnData(TypedDict):
    """A `ConversationTurn`.

    Attributes:
        role: "result" is that of a tool, after the turns that were taken inside it.
        images: `data:` URLs. A page loads no other.
        omitted: The number of characters that its texts lack.
        changes: For each argument that did not run as proposed, its name, that value and the real one.
        done_at: When an action has run, in unix seconds.
        rewind: Whether the viewer may rewind to it, and whether also with another result.
        vote: A call that waits for a decision. `question` is an open one, as its card has it.
    """

    role: Literal["speaker", "system", "user", "model", "tool", "action", "question", "receive", "result"]
    name: str
    text: str
    thinking: str
    images: list[str]
    arguments: list[tuple[str, str]] | None
    result: str | None
    told: str
    error: str
    notes: list[str]
    warning: str
    step_id: str
    depth: int
    omitted: int
    speaker: str
    hands_to: str
    began: float | None
    ended: float | None
    waited: float
    cost: float | None
    changes: NotRequired[list[tuple[str, str, str]]]
    passes_on: NotRequired[list[tuple[str, str, str, str]]]  # only of the lab's own prompt: kind, by, verb and text
    tried: NotRequired[ShownStep]  # code that it has run, in place of the arguments and the result
    readable: NotRequired[str]  # a result whose JSON would hide the line breaks of its texts
    injected: NotRequired[list[FieldData]]
    done_at: NotRequired[float]
    rewind: NotRequired[Literal["afresh", "edit"]]
    vote: NotRequired[ToolCallRow]
    question: NotRequired[dict[str, Any]]


class ThreadData(TypedDict):
    """Some turns, by id. `hidden` more are between the `first` and the `last` ones.

    `writing` has the end of each answer that is under way, as far as it has been streamed."""

    first: list[str]
    hidden: int
    last: list[str]
    writing: list[str]
    summary: str
    notes: list[str]
    result: str
    error: str


MarkKind = Literal["model", "tool", "action", "call", "handoff", "people", "message"]
"""A "call" is that of a tool with an agent inside. The last two are waits."""


class AgentLane(TypedDict):
    """An agent, or the plain code of a node. `text` says in words what its lane shows."""

    name: str
    cost: str
    text: str


class LaneMark(TypedDict):
    """A step or a wait. Its place is in shares of the picture's width.

    Attributes:
        name: That of an action. It is written into the free `room` behind it.
        state: "open", "failed" or empty.
        turn: Its position in the conversation of `node`.
    """

    lane: int
    kind: MarkKind
    left: float
    width: float
    room: float
    name: str
    label: str
    state: str
    node: str
    turn: int


class LaneLink(TypedDict):
    """An arrow from the lane `source` to the lane `target`."""

    source: int
    target: int
    left: float
    right: float
    is_handoff: bool


class LanePause(TypedDict):
    """A time without work, which is not drawn to scale. `label` is its length."""

    left: float
    width: float
    label: str


class LanesData(TypedDict):
    """Who worked when. The `marks` are in the order of their turns."""

    summary: str
    lanes: list[AgentLane]
    marks: list[LaneMark]
    links: list[LaneLink]
    pauses: list[LanePause]


class RewindData(TypedDict):
    """A rewind: what both conversations share, and how the trial goes on."""

    id: str
    shared: ThreadData
    thread: ThreadData
    is_over: bool


class ConversationData(TypedDict):
    """A conversation. Beside a `rewind`, its `thread` begins where they part.

    `rewinds` has the ids of all, and `unmarked` warns of tools that another would really run."""

    run: str
    node: str
    item: str | None
    title: str
    thread: ThreadData
    rewind: RewindData | None
    rewinds: list[str]
    unmarked: str


class ComparedStage(TypedDict):
    """In `conversations`, the proposed side stands in the place of a rewind."""

    name: str
    result: list[ItemField]
    conversations: ConversationData


class ComparedCaseData(TypedDict):
    """One of the `pairs` of runs of a tested case. `faults` say what is wrong on the current and the proposed side."""

    finding: str
    rating: str
    value: list[ItemField]
    pairs: int
    faults: tuple[str, str]
    actions: list[ChangedAction]
    stages: list[ComparedStage]
