"""The types of what screens get about calls of language models. No text in them is markup."""

from typing import TypedDict


class CallRow(TypedDict):
    """The figures of a call. `fault` says why it has no answer, and `excerpt` is the beginning of one."""

    id: str
    caller: str
    model: str
    version: int
    tokens: str
    money: str
    seconds: float
    fault: str
    is_cut: bool
    excerpt: str


class CallPage(TypedDict):
    """A page of a list of calls. `advice` sets an unknown price, and `opened` is the id of a call, or empty."""

    name: str
    summary: str
    advice: str
    failed: int
    only_failed: bool
    first: int
    size: int
    total: int
    opened: str
    rows: list[CallRow]


class CallPages(TypedDict, total=False):
    """The lists on a screen: those of the whole run and of the selected node."""

    run: CallPage
    node: CallPage


class MessageData(TypedDict):
    """A message with its role, or the arguments of a tool with its name."""

    role: str
    text: str


class CallTextData(TypedDict):
    """What an opened call has asked and got. `why_none` says why that is not shown."""

    why_none: str
    messages: list[MessageData]
    answer: str
    tools: list[MessageData]
    more_tools: int
    error: str


class StreamedAnswer(TypedDict):
    """The end of an answer that is still coming."""

    id: str
    caller: str
    text: str


class CallsUnderWay(TypedDict):
    """How many calls have been sent and have not ended, and what some of them have streamed."""

    count: int
    answers: list[StreamedAnswer]
