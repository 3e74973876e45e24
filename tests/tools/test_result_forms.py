"""Each form of a tool's result tells a model of a correction, and an error that it flags is a failed call."""

import json
from collections import OrderedDict
from dataclasses import dataclass

import httpx
import pytest
from pydantic import BaseModel, TypeAdapter

import hexdag_lab as hx
from hexdag_lab.core.runs.correction import Correction
from hexdag_lab.worker.steps.bound_call import BoundCall, ToolOptions
from hexdag_lab.worker.steps.corrections import corrected_result
from hexdag_lab.worker.steps.result_forms import flagged_error
from tests.tools.desk import ME, PATIENCE, error_of, is_first, lines, note, result, start


class Receipt(BaseModel, frozen=True):
    id: int


@dataclass(frozen=True, slots=True)
class Slip:
    id: int


def told(value):
    def pay(amount) -> type(value):
        return value

    call = BoundCall(pay, "pay", ToolOptions(), (900,), {})
    return corrected_result(call, Correction('{"amount": 450}', ME, tells_model=True), value, pytest.fail)


@pytest.mark.parametrize(
    "value", [Receipt(id=7), Slip(7), [7], ("paid", 7), OrderedDict(id=7), {"correction": 7}, 7, True]
)
def test_any_result_tells_the_model_and_keeps_its_class_if_it_can(value):
    noted = told(value)
    assert "amount=450" in str(noted)
    assert "amount=450" in TypeAdapter(object).dump_json(noted).decode()
    assert isinstance(noted, type(value)) or noted["result"] == value


@pytest.mark.slow
def test_the_results_of_frameworks_tell_the_model_in_the_fields_that_it_reads():
    types = pytest.importorskip("mcp.types")
    messages = pytest.importorskip("langchain_core.messages")
    pydantic_ai = pytest.importorskip("pydantic_ai")
    paid = told(types.CallToolResult(content=[], structured_content={"status": "paid"}))
    assert paid.structured_content["status"] == "paid"
    for read in (
        paid.content[-1].text,
        json.dumps(paid.structured_content),
        told(messages.ToolMessage("paid", tool_call_id="1")).content,
        told(pydantic_ai.ToolReturn("paid")).return_value,
    ):
        assert "amount=450" in read


@pytest.mark.parametrize(
    ("value", "error"),
    [
        ({"isError": True, "content": [{"type": "text", "text": "closed"}]}, "closed"),
        ({"type": "tool_result", "tool_use_id": "1", "is_error": True, "content": "closed"}, "closed"),
        ({"toolUseId": "1", "status": "error", "content": [{"text": "closed"}]}, "closed"),
        ({"isError": False, "content": []}, None),
        ({"order": "A-17", "status": "error"}, None),
        (httpx.Response(404), None),
        ("error", None),
    ],
)
def test_only_a_protocol_flags_an_error(value, error):
    assert flagged_error(value) == error


def as_mcp(is_error):
    from mcp.types import CallToolResult, TextContent

    return CallToolResult(content=[TextContent(type="text", text="closed")], is_error=is_error)


def as_langchain(is_error):
    from langchain_core.messages import ToolMessage

    return ToolMessage("closed", tool_call_id="1", status="error" if is_error else "success")


def as_json(is_error):
    return {"isError": is_error, "content": [{"type": "text", "text": "closed"}]}


@pytest.mark.parametrize(
    "form", [as_json, *(pytest.param(form, marks=pytest.mark.slow) for form in (as_mcp, as_langchain))]
)
def test_a_flagged_call_has_failed_and_a_retry_sends_it_again(lab, book, form):
    @hx.tool
    def pay(book):
        note(book, "sent")
        return form(is_first(book))

    def work(book):
        if pay(book) == form(True):
            raise OSError("it was told")

    run = start(lab, work, book=book)
    assert "it was told" in error_of(run)
    assert [(step.state, step.error) for step in run.steps("work")] == [("raised", "ToolError: closed")]
    run.retry()
    result(run)
    assert lines(book) == ["sent", "sent"]


def test_a_flagged_call_that_has_led_to_an_action_is_replayed_as_a_result(lab, book):
    @hx.tool
    def pay(book):
        note(book, "sent")
        return as_json(True)

    apologise = hx.tool(lambda book: note(book, "sorry"))

    def work(book):
        answer = pay(book)
        apologise(book)
        if is_first(book):
            raise OSError
        return answer

    run = start(lab, hx.NodeSpec("work", work, retries=1, backoff=0), book=book)
    assert not run.wait_for_inbox(PATIENCE)
    assert (result(run), lines(book)) == (as_json(True), ["sent", "sorry"])
