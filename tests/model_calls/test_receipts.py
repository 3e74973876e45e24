"""What the lab concludes from a response: whose failure it is, what it has cost, and what was said."""

from __future__ import annotations

import hexdag_lab as hx
from hexdag_lab.core.runs.model_calls import CallReceipt, CallSource
from hexdag_lab.model_calls.receipts import receipt_for, reservation_for
from hexdag_lab.runtime.publish.tracing import _gen_ai_attributes
from tests.model_calls.billing import ask
from tests.model_calls.receipts_kit import TIERED, chat, form_with, heard


def test_an_own_price_beats_what_the_response_says():
    call = heard(chat(model="gpt-4o", usage={"cost": 5}), model="prod")
    assert receipt_for("", call.request, call.end, hx.Models(prices={"prod": (1000, 0)}), 0.0).price == 1


def test_a_dearer_tier_reserves_more():
    requests = [heard({}, model=TIERED, service_tier=tier).request for tier in ("flex", "auto", "priority")]
    flex, standard, priority = (reservation_for(request, hx.Models()) for request in requests)
    assert flex == standard < priority / 1.5


def test_each_order_of_a_schema_has_its_own_answer(inline_lab, model):
    @hx.node
    def classify(url: str, order: str = "ab", edit: int = 0):
        return ask(url, "Hello", response_format=form_with(order))

    run = inline_lab.start(hx.Dag.of(classify), inputs={"url": model.url})
    answers = [run.wait(30)["classify"]]
    for edit, order in enumerate(["ba", "ab", "ba"], 1):
        run.set_params("classify", {"order": order, "edit": edit}).wait(30)
        answers.append(run.wait(30)["classify"])
    assert answers == ["0", "1", "0", "1"]


def test_a_span_names_the_provider_by_its_host():
    found = _gen_ai_attributes(CallReceipt("1", "llama", "api.groq.com:443"), CallSource())
    names = ("gen_ai.provider.name", "server.address", "server.port")
    assert [found[name] for name in names] == ["groq", "api.groq.com", 443]
