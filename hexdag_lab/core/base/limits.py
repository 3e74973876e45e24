"""The most that a lab takes. Each limit is far above what people bring; beyond it comes a quick refusal that says what
to do. `docs/guarantees.md` has them as a table."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from math import ceil
from typing import Any

from .errors import Refused, SchemaError

MOST_NODES = 200_000  #: in the graph of a run
MOST_PARAM = 10_000_000  #: characters, bytes or items of one parameter
MOST_DEPTH = 64  #: levels of lists and dicts in a parameter
MOST_REASON = 2_000_000  #: characters of a reason
MOST_SOURCE = 20_000  #: characters of a function that is proposed as text
MOST_NESTING = 500  #: levels of its syntax tree; Python's own readers of trees cannot go deeper
MOST_OPEN = 2_000  #: open proposals in a run
MOST_CHANGE = 128 * 2**20  #: bytes of a change, or of a first graph, in any store; 200,000 nodes take 75 MB
MOST_FILE = 256 * 2**20  #: bytes of a graph's text, of a draft, and of any other text file
MOST_JOURNALS = 2 * 2**30  #: bytes of an export without its blobs, unpacked; an import reads them into memory
MOST_BLOB = 16 * 2**30  #: bytes of one blob in an export, unpacked
MOST_ANSWER = 64 * 2**10  #: characters of the answer to a question, as JSON
MOST_BODY = 32 * 2**20  #: bytes of an HTTP request; the longest reason fits, however it is escaped
MOST_REQUESTS = 6_000  #: HTTP requests of one agent to one route within a minute
MOST_CALLS = 120  #: proposals and other tool calls of an external agent within a minute
MOST_PROPOSALS = 1_000  #: of one agent in one run, unless its `Caps` say otherwise
MOST_PROPOSED = 200  #: nodes in one proposal of an agent, unless its `Caps` say otherwise

_CONTAINERS = (list, tuple, dict, set, frozenset)
_TEXTS = (str, bytes, bytearray)


class RateLimit:
    """Admits at most so many calls within any minute."""

    def __init__(self, most: int) -> None:
        self._calls = deque[float](maxlen=most)

    def admit(self, now: float) -> int:
        """Count a call and return 0, or return the seconds until one is admitted again."""
        if len(self._calls) == self._calls.maxlen and (wait := self._calls[0] + 60 - now) > 0:
            return ceil(wait)
        self._calls.append(now)
        return 0


def check_file(what: str, size: int) -> None:
    """Raise `SchemaError` for a file, or its text, that is too large to read."""
    if size > MOST_FILE:
        raise SchemaError(
            f"{what} has a size of {size:,}; the limit is {MOST_FILE:,} bytes; "
            "check that it is the right file, and keep data out of it"
        )


def check_params(node: str, params: Mapping[str, Any]) -> None:
    """Raise `SchemaError` for a parameter that is too large. The journal has a copy of each."""
    for name, value in params.items():
        if (length := _length(value)) > MOST_PARAM:
            raise SchemaError(
                f"{node}: the parameter {name} has a length of at least {length:,}; the limit is {MOST_PARAM:,}; "
                "pass large values as inputs of the run, or load them inside the node"
            )


def _length(value: Any) -> int:
    """The length of a text, or the items or the characters on all levels of a container, whichever are more.

    Counting stops beyond the limit."""
    if not isinstance(value, _CONTAINERS):
        return len(value) if isinstance(value, _TEXTS) else 0
    level, items, characters = [value], 0, 0
    for _ in range(MOST_DEPTH):  # a list can contain itself
        items += sum(map(len, level))
        if not level or max(items, characters) > MOST_PARAM:
            break
        inner = [item for each in level for item in ((*each, *each.values()) if isinstance(each, dict) else each)]
        characters += sum(len(item) for item in inner if isinstance(item, _TEXTS))
        level = [item for item in inner if isinstance(item, _CONTAINERS)]
    return max(items, characters)


TOO_DEEP = "the code is nested too deeply; split its longest expression into several statements"


@contextmanager
def limited_nesting() -> Iterator[None]:
    """Raise `SchemaError` if proposed code is nested deeper than Python lets its readers go. Also a decorator."""
    try:
        yield
    except RecursionError:
        raise SchemaError(TOO_DEEP) from None


def long_reason(reason: object) -> Refused | None:
    """Why a reason is refused; None if it is text, and short enough."""
    if not isinstance(reason, str):
        text = f"the reason must be text, not {type(reason).__name__}"
        return Refused(text, rule="not-text", fix='write reason="…", or leave it out')
    if len(reason) <= MOST_REASON:
        return None
    text = f"the reason has {len(reason):,} characters; the limit is {MOST_REASON:,}"
    return Refused(text, rule="too-long", fix="shorten it, and link to the rest")


def many_open(proposals: int) -> Refused | None:
    """Why one more proposal is refused while so many are open; None if it can be made."""
    if proposals < MOST_OPEN:
        return None
    text = f"{proposals:,} proposals of this run are open, which is the limit"
    return Refused(text, rule="too-many-open", fix="decide or withdraw some: lab.inbox()")


def large_graph(nodes: int) -> Refused | None:
    """Why a graph with so many nodes is refused; None if it is small enough."""
    if nodes <= MOST_NODES:
        return None
    text = f"the graph would have {nodes:,} nodes, and a run takes at most {MOST_NODES:,}"
    return Refused(text, rule="too-large", fix="let one node do more, or use several runs")
