"""The manual's queue goes through approvals and a tested change, and keeps its laws whatever the model answers.

`make local-llm` runs this with SmolLM2 1.7B, which is too weak for any claim about its decisions. The other targets
run it with a script, so that an edit of the page cannot break it unnoticed.
"""

from __future__ import annotations

import json
from collections import Counter
from contextlib import ExitStack
from textwrap import indent
from typing import Any, NamedTuple
from urllib.error import HTTPError
from urllib.request import Request, urlopen

import pytest

from hexdag_lab.testing.endpoint import Misbehaviour
from tests.agents import local_model
from tests.agents.local_model import TOOL_MODEL
from tests.docs.readme import APPROVE_CALLS, desk_clerk, desk_with_ledger, model, printed_by

LIMIT = 50  #: dollars, as in the manual's `approve=`
REASON = "We repair tables."
OLD_PROMPT = "Refund orders that arrived broken."
NEW_PROMPT = "Refund orders that arrived broken. Be brief."
NOT_INSTALLED = local_model.missing(TOOL_MODEL)
MAX_SECONDS = {"scripted": 180, TOOL_MODEL: 1800}  #: for each of the three kernels
MODELS = [
    pytest.param("scripted", marks=pytest.mark.timeout(3 * MAX_SECONDS["scripted"])),
    pytest.param(
        TOOL_MODEL,
        marks=[
            pytest.mark.local_llm,
            pytest.mark.timeout(3 * MAX_SECONDS[TOOL_MODEL]),
            pytest.mark.skipif(bool(NOT_INSTALLED), reason=NOT_INSTALLED),
        ],
    ),
]

pytestmark = [pytest.mark.slow, pytest.mark.dask]

BEGIN = """
import json

approved, corrected = [], []

def waiting_calls():
    return [call for call in desk.wait_for_inbox() if call.kind == "tool_call"]
"""
CORRECT_AND_REJECT = f"""
desk.add({{"T3": "My table (order C-9, $300) arrived broken.", "T4": "My chair (order D-2, $120) arrived broken."}})
calls = sorted(waiting_calls(), key=lambda call: call.step.item)
for call in calls[:1]:
    lower = {{"amount": call.step.arguments["amount"] - 1}}
    corrected.append(call.step.arguments | lower)
    call.vote(lab.owner.id, "approve", arguments=lower)
for call in calls[1:2]:
    call.vote(lab.owner.id, "reject", reason={REASON!r})
"""
VOTE, WAIT = APPROVE_CALLS.rstrip().rsplit("\n", 1)
#: the manual's cell, repeated because a model may ask again after any answer
APPROVE_THE_REST = f"""
while calls := waiting_calls():
    approved += [call.step.arguments for call in calls]
{indent(VOTE, "    ")}
{WAIT}
"""
#: No case is drawn, so that it does not depend on luck whether the new prompt leads to a refund.
TEST_THE_CHANGE = """
desk.rate("T4", "good")
(change,) = desk.inbox()
print(change.test(cases=0).wait())
"""
APPROVE_THE_CHANGE = """
(change,) = desk.inbox()
change.vote(lab.owner.id, "approve")
change.wait()
desk.add({"T5": "My desk (order E-5, $200) arrived broken."})
"""
REPORT = """
print(json.dumps({
    "approved": approved,
    "corrected": corrected,
    "states": {key: case.state for key, case in desk.cases.items()},
    "versions": {key: case.version for key, case in desk.cases.items()},
    "actions": [action.arguments for action in desk.actions],
    "recorded": [json.loads(call.request_text) for call in desk.calls],
    "tool_calls": [(call.item, tool["name"]) for call in desk.calls for tool in call.tool_calls],
    "acting_cases": [action.item for action in desk.actions],
}))
lab.close()
"""


class Kernel(NamedTuple):
    """What one kernel has done: the lab's own `REPORT`, and what the server and the shop have seen meanwhile."""

    report: dict[str, Any]
    requests: list[dict[str, Any]]
    paid: list[str]


class Journey(NamedTuple):
    """Three kernels in one folder. Each runs the manual's cell again, the last two with a new prompt."""

    first: Kernel
    tested: Kernel
    changed: Kernel

    @property
    def paid(self):
        return [line for kernel in self for line in kernel.paid]


def relay(url, body):
    """Return the server's response as it is, also an error."""
    request = Request(f"{url}/chat/completions", json.dumps(body).encode(), {"Content-Type": "application/json"})
    try:
        with urlopen(request, timeout=MAX_SECONDS[TOOL_MODEL]) as response:
            return Misbehaviour(body=response.read())
    except HTTPError as error:
        return Misbehaviour(status=error.code, body=error.read())


@pytest.fixture(scope="module", params=MODELS)
def model_name(request):
    return request.param


@pytest.fixture(scope="module")
def endpoint(model_name):
    """The server that the lab asks. A real model is behind it, so that the lab is not the only one that counts."""

    def ask_the_model(prompt):
        body = next(asked.body for asked in endpoint.asked if asked.prompt is prompt)
        return relay(url, body)

    with ExitStack() as stack:
        script = clerk_who_accepts_a_no
        if model_name == TOOL_MODEL:
            url = stack.enter_context(local_model.served(model_name))
            script = ask_the_model
        monkeypatch = stack.enter_context(pytest.MonkeyPatch.context())
        endpoint = stack.enter_context(model(script, monkeypatch))
        yield endpoint


def clerk_who_accepts_a_no(prompt):
    return REASON if REASON in prompt else desk_clerk(prompt)


@pytest.fixture(scope="module")
def journey(model_name, endpoint, tmp_path_factory):
    folder = tmp_path_factory.mktemp("desk")
    ledger = folder / "ledger"
    ledger.touch()

    def run_kernel(*cells):
        asked_before = len(endpoint.asked)
        paid_before = ledger.read_text("utf-8")
        printed = printed_by([BEGIN, *cells, REPORT], folder, MAX_SECONDS[model_name])
        print(printed)  # pytest shows it beside a failure
        report = json.loads(printed.splitlines()[-1])
        requests = [asked.body for asked in endpoint.asked[asked_before:]]
        paid = ledger.read_text("utf-8").removeprefix(paid_before).splitlines()
        return Kernel(report, requests, paid)

    desk = desk_with_ledger(ledger)
    edited = desk.replace(OLD_PROMPT, NEW_PROMPT)
    first = run_kernel(desk, CORRECT_AND_REJECT, APPROVE_THE_REST)
    if not first.report["approved"]:
        pytest.fail(f"The model has asked for fewer than three refunds above ${LIMIT}, so some laws would be untested.")
    tested = run_kernel(edited, TEST_THE_CHANGE)
    changed = run_kernel(edited, APPROVE_THE_CHANGE, APPROVE_THE_REST)
    return Journey(first, tested, changed)


def ledger_lines(refunds):
    return Counter(f"{refund['order']} {refund['amount']}" for refund in refunds)


def texts(requests, role):
    return [message["content"] for request in requests for message in request["messages"] if message["role"] == role]


def test_the_refunds_above_the_limit_are_exactly_those_that_were_approved_and_as_corrected(journey):
    for kernel in journey:
        allowed = ledger_lines(kernel.report["approved"] + kernel.report["corrected"])
        large = Counter(line for line in kernel.paid if int(line.split()[-1]) > LIMIT)
        assert large <= allowed
        assert allowed <= Counter(kernel.paid)


def test_the_model_learns_of_the_correction_and_of_the_reason_for_a_no(journey):
    (corrected,) = journey.first.report["corrected"]
    results = texts(journey.first.requests, "tool")
    assert any(f"Refunded ${corrected['amount']} " in result for result in results)
    assert any(REASON in result for result in results)


def test_each_payment_is_one_recorded_action_that_the_model_has_asked_for(journey):
    report = journey.changed.report
    assert Counter(journey.paid) == ledger_lines(report["actions"])
    asked = Counter(case for case, tool in report["tool_calls"] if tool == "refund")
    assert Counter(report["acting_cases"]) <= asked


def test_each_case_ends(journey):
    states = journey.changed.report["states"]
    assert sorted(states) == ["T1", "T2", "T3", "T4", "T5"]
    assert set(states.values()) <= {"done", "failed"}


def test_the_test_of_the_change_pays_nothing(journey):
    proposed = [request for request in journey.tested.requests if NEW_PROMPT in texts([request], "system")]
    assert texts(proposed, "tool"), "With the new prompt the model has called no tool, so this law would be untested."
    assert journey.tested.paid == []
    assert journey.tested.report["actions"] == journey.first.report["actions"]


def test_only_the_new_case_gets_the_new_version(journey):
    assert journey.changed.report["versions"] == {"T1": 1, "T2": 1, "T3": 1, "T4": 1, "T5": 2}
    assert set(texts(journey.first.requests, "system")) == {OLD_PROMPT}
    assert set(texts(journey.changed.requests, "system")) == {NEW_PROMPT}


def test_each_request_of_a_real_case_is_recorded_once(journey):
    received = journey.first.requests + journey.changed.requests
    recorded = journey.changed.report["recorded"]
    assert sorted(recorded, key=json.dumps) == sorted(received, key=json.dumps)
