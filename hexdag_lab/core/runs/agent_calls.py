"""`Call`: one request of an agent to a language model, as it is journaled; `Usage`: the totals of an agent's calls.

A call has the digest of the prompt and the outcome. The prompt itself and the answer are in a blob.
"""

from __future__ import annotations

from dataclasses import field
from enum import StrEnum
from fractions import Fraction
from typing import Any

from hexdag_lab.core.base.codec import enum, record
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.wording import counted

from .model_calls import FREE, CallReceipt, CallText

MAX_RECENT = 20  #: the latest calls of an agent that a run's state keeps


@enum
class CallOutcome(StrEnum):
    """How a call ended. Only ANSWERED gives the agent an answer."""

    ANSWERED = "answered"
    DOWN = "down"  # the endpoint is unreachable
    SLOW = "slow"  # no answer in time
    UNAUTHORISED = "unauthorised"  # the endpoint refuses the key
    RATE_LIMITED = "rate limited"
    SERVER_ERROR = "server error"
    REFUSED = "refused"  # the endpoint refuses the request
    MALFORMED = "malformed"  # the answer did not fit the schema, after all retries
    TRUNCATED = "truncated"  # the answer was cut off at the limit of its tokens
    OVER_LIMIT = "over its limit"  # no request, or no retry, because of the limit of tokens or the budget
    NOT_RECORDED = "not recorded"  # a rehearsal has no recorded answer for this prompt


@record
class Call:
    """One call. `prompt`: the SHA-256 of the prompt (hex); `about`: the proposal, event or node that it was for.

    purpose   "vote", "propose", "run" or "experiment"
    model     its name at the endpoint;  endpoint  the host, without secrets
    tokens    (in, out), as counted by the endpoint;  requests  how many were sent, including retries
    seconds   its duration;  cost  in money; 0 if the price is unknown, or it is rehearsed
    price     what it costs if it is not rehearsed; None if that is unknown
    is_estimate  the cost is an upper bound, because an answer was lost
    item      in a map, the position or key of its item;  reservation  its id in the run's ledger
    text      its last request, with the response
    was_cut_off  one of its answers was cut off, so that the agent has asked for more room
    """

    purpose: str
    model: str
    prompt: str
    outcome: CallOutcome = CallOutcome.ANSWERED
    about: str = ""
    endpoint: str = ""
    tokens: tuple[int, int] = (0, 0)
    requests: int = 1
    seconds: float = 0.0
    cost: Fraction = Fraction(0)
    rehearsed: bool = False
    price: Fraction | None = None
    is_estimate: bool = False
    item: Any = None
    reservation: str = field(default="", repr=False, compare=False)
    text: CallText | None = field(default=None, repr=False, compare=False)
    was_cut_off: bool = field(default=False, repr=False, kw_only=True)

    def __str__(self) -> str:
        """ "vote p1: answered by gpt-5, 310 + 24 tokens, 1.2 s, cost 0.0004, prompt 3fa4…"."""
        said = "answered by" if self.outcome is CallOutcome.ANSWERED else f"{self.outcome}:"
        text = f"{self.purpose} {self.about}: {said} {self.model}, {self.tokens[0]} + {self.tokens[1]} tokens"
        rehearsed = ", rehearsed" if self.rehearsed else ""
        bound = "at most " if self.is_estimate else ""
        cost = f"{bound}{float(self.cost):.4g}"
        prompt = f", prompt {self.prompt[:12]}…" if self.prompt else ""
        return f"{text}, {self.seconds:.1f} s, cost {cost}{prompt}{rehearsed}"

    def __post_init__(self) -> None:
        if min(self.cost, self.price or 0) < 0 or min(self.tokens) < 0 or self.requests < 0:
            raise SchemaError("cost, tokens and requests of a call must be 0 or more")


_TRANSIENT = (
    CallOutcome.UNAUTHORISED,
    CallOutcome.DOWN,
    CallOutcome.SLOW,
    CallOutcome.RATE_LIMITED,
    CallOutcome.SERVER_ERROR,
)


def receipt_of_call(call: Call, id_: str) -> CallReceipt:
    """Return the call of an agent in the form of any other."""
    return CallReceipt(
        id=id_,
        model=call.model,
        host=call.endpoint,
        input_tokens=call.tokens[0],
        output_tokens=call.tokens[1],
        price=call.cost or call.price,
        is_estimate=call.is_estimate,
        seconds=call.seconds,
        replayed=call.rehearsed and not call.cost,
        error="" if call.outcome is CallOutcome.ANSWERED else call.outcome.value,
        is_cut=call.outcome is CallOutcome.TRUNCATED,
        text=call.text,
        is_transient=call.outcome in _TRANSIENT,
    )


def call_of_receipt(receipt: CallReceipt, node: str, reserved_tokens: int) -> Call:
    """Return a step of an agent's node as one of that agent's calls. A lost answer has used all that it reserved."""
    outcomes = {"": CallOutcome.ANSWERED, **{outcome.value: outcome for outcome in CallOutcome}}
    is_rehearsed = receipt.rehearsed_price is not None
    return Call(
        purpose="run",
        model=receipt.model,
        prompt="",
        outcome=outcomes.get(receipt.error, CallOutcome.SLOW),
        about=node,
        endpoint=receipt.host,
        tokens=(reserved_tokens if receipt.input_tokens is None else receipt.input_tokens, receipt.output_tokens or 0),
        seconds=receipt.seconds,
        cost=receipt.price or FREE,
        rehearsed=is_rehearsed,
        price=receipt.rehearsed_price if is_rehearsed else receipt.price,
        is_estimate=receipt.is_estimate,
    )


@record
class Usage:
    """The totals of an agent's calls in a run; `recent`: the latest ones in order. The journal has all of them."""

    calls: int = 0
    answered: int = 0
    tokens: tuple[int, int] = (0, 0)
    seconds: float = 0.0
    cost: Fraction = Fraction(0)
    recent: tuple[Call, ...] = ()
    rehearsed: Fraction = Fraction(0)  # the price of rehearsed calls, so that a rehearsal ends at the same limit
    is_estimate: bool = field(default=False, repr=False)  # whether `cost` is an upper bound
    was_cut_off: bool = field(default=False, repr=False, compare=False)  # its later calls then begin with more room

    @property
    def last(self) -> Call | None:
        """The latest call."""
        return self.recent[-1] if self.recent else None

    def plus(self, call: Call) -> Usage:
        """The totals with `call` added."""
        tokens = (self.tokens[0] + call.tokens[0], self.tokens[1] + call.tokens[1])
        answered = self.answered + (call.outcome is CallOutcome.ANSWERED)
        recent = (*self.recent, call)[-MAX_RECENT:]
        rehearsed = self.rehearsed + (call.price or 0) if call.rehearsed else self.rehearsed
        seconds = self.seconds + call.seconds
        cost = self.cost + call.cost
        is_estimate = self.is_estimate or call.is_estimate
        # Each request of a task is a call of its own, which ends where it is cut off.
        is_cut_task = call.purpose == "run" and call.outcome is CallOutcome.TRUNCATED
        was_cut_off = self.was_cut_off or call.was_cut_off or is_cut_task
        return Usage(self.calls + 1, answered, tokens, seconds, cost, recent, rehearsed, is_estimate, was_cut_off)

    def __str__(self) -> str:
        """ "3 calls, 1 without an answer, 1240 + 96 tokens, 2.1 s, 0.00"."""
        failed = self.calls - self.answered
        parts = [counted(self.calls, "call")]
        parts += [f"{failed} without an answer"] if failed else []
        parts += [f"{self.tokens[0]} + {self.tokens[1]} tokens", f"{self.seconds:.1f} s"]
        bound = "at most " if self.is_estimate else ""
        return ", ".join([*parts, f"{bound}{float(self.cost):.4f}"])
