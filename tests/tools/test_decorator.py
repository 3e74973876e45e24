"""What `hx.tool` accepts, and which calls it takes for equal."""

import dataclasses
import functools
import inspect
import threading
from datetime import date
from typing import Annotated

import pydantic
import pytest

import hexdag_lab as hx
from hexdag_lab.worker.steps.bound_call import BoundCall, ToolOptions
from hexdag_lab.worker.steps.outcomes import ToolEnding
from tests.tools.desk import ME, error_of, lines, note, pay, refund, request, result, send, start


def test_a_tool_keeps_its_signature_and_whether_it_is_async():
    assert (refund.__name__, str(inspect.signature(refund))) == ("refund", "(book, amount)")
    assert [inspect.iscoroutinefunction(tool) for tool in (refund, send)] == [False, True]


def test_outside_of_a_node_only_a_call_that_needs_a_vote_is_refused(book):
    assert refund(book, 5) == "receipt 1"
    with pytest.warns(UserWarning, match="needs a vote"), pytest.raises(hx.NotAllowed, match=r"refund\.__wrapped__"):
        refund(book, 900)
    assert refund.__wrapped__(book, 900) == "receipt 2"


def numbers():
    yield 1


def act(value):
    pass


@pytest.mark.parametrize(
    ("function", "options", "advice"),
    [
        (numbers, {}, "return a list"),
        ("refund", {}, "needs a function"),
        (act, {"approve": "yes"}, "True or False or a function"),
        (act, {"key": "value"}, "must be a function"),
        (act, {"approve": lambda amount: True}, "the tool has only: value"),
        (act, {"approve": send}, "cannot be async"),
        (act, {"approve": True, "read_only": True}, "leave out read_only"),
    ],
)
def test_a_mistake_is_named_where_the_tool_is_defined(function, options, advice):
    with pytest.raises(hx.SchemaError, match=advice):
        hx.tool(function, **options)


class Order(pydantic.BaseModel):
    amount: int


@dataclasses.dataclass
class Account:
    name: str

    def close(self):
        pass


def identity(function, *args, **options):
    return BoundCall(function, "tool", ToolOptions(**options), args, {}).identify()


@pytest.mark.parametrize(
    "make",
    [
        lambda n: (act, Order(amount=n)),
        lambda n: (act, {"days": {date(2027, 1, n), date(2027, 2, 1)}}),
        lambda n: (act, pydantic.SecretStr(str(n))),
        lambda n: (Account(str(n)).close,),
        lambda n: (functools.partial(act, n),),
    ],
)
def test_all_arguments_count(make):
    assert identity(*make(1)).identity == identity(*make(1)).identity != identity(*make(2)).identity


@pytest.mark.slow
def test_what_a_framework_injects_does_not_count():
    from langchain_core.tools import InjectedToolCallId
    from pydantic_ai import RunContext

    def close(ctx, call_id: Annotated[str, InjectedToolCallId], reason):
        pass

    assert identity(close, RunContext.__new__(RunContext), "call_1", "moved").arguments == {"reason": "moved"}


def test_an_argument_without_content_needs_a_key_and_a_vote_still_covers_the_others():
    def write(connection, row, text):
        pass

    with pytest.raises(hx.SchemaError, match=r"'connection' has a lock.*key=lambda row, text"):
        identity(write, threading.Lock(), 1, "a")
    one, other = (identity(write, threading.Lock(), 1, text, key=lambda row: row) for text in "ab")
    assert one.identity == other.identity
    assert one.digest != other.digest


@pytest.mark.parametrize(
    ("error", "is_unknown"),
    [(TimeoutError(), True), (BrokenPipeError(), True), (ConnectionRefusedError(), False), (ValueError(), False)],
)
def test_only_a_request_that_may_have_arrived_has_an_unknown_outcome(error, is_unknown):
    wrapped = RuntimeError()
    wrapped.__cause__ = error
    assert ToolEnding(error=error).has_lost_its_answer == ToolEnding(error=wrapped).has_lost_its_answer == is_unknown


def test_a_rule_that_raises_asks_for_a_vote_and_a_rejection_can_raise(lab):
    def refuse(text):
        raise PermissionError(text)

    @hx.node
    def work():
        hx.tool(act, approve=lambda value: value > 50, rejected=refuse)("a lot")

    run = start(lab, work)
    request(lab).vote(ME, "reject", "not a number")
    assert "not a number" in error_of(run)


def two_of_one_name(book):
    def closer(account):
        return hx.tool(lambda: note(f"{book}.closed", account))

    closer("A")()
    closer("B")()


def action_in_a_read_only_tool(book):
    hx.tool(lambda: pay(book, 1), read_only=True)()


def too_long_to_read(book):
    hx.tool(note, approve=True)(book, "word " * 30_000)


@pytest.mark.parametrize(
    ("function", "advice"),
    [(two_of_one_name, "rename one"), (action_in_a_read_only_tool, "remove read_only"), (too_long_to_read, "too long")],
)
def test_a_call_that_cannot_be_recorded_safely_does_not_run(lab, book, function, advice):
    assert advice in error_of(start(lab, hx.node(function), book=book))
    assert lines(book) == []


class Live:
    """It can be stored, but what comes back cannot be read again."""

    def __reduce__(self):
        return threading.Event, ()


def test_an_item_without_an_identity_can_act_only_under_a_key(lab, book):
    @hx.node(each="things")
    def work(thing, book):
        return pay(book, 1)

    assert "give the map a dict" in error_of(start(lab, work, book=book, things=[Live()]))
    assert result(start(lab, work, book=book, things={"a": Live()})) == {"a": "receipt 1"}
