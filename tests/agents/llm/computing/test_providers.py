"""An analyst's charts, reminders and notes go where each provider's documents want them."""

import json
from itertools import pairwise

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.llm.computing.prompts import LAST_CALL
from tests.agents.llm.computing.kit import APPROVE, COMPUTES, TOTAL, sales_of
from tests.agents.strict_provider import Fail, Say, StrictProvider, digest
from tests.agents.writers import CLAUDE, GEMINI, GPT, in_order

pytestmark = [*COMPUTES, pytest.mark.slow]
CHART = "def answer(sales):\n    return sales.plot().figure\n"
PNG = "iVBORw0KGgo"  #: how each PNG file begins in base64
#: by format, the field that has the conversation
FIELDS = {"anthropic": "messages", "gemini": "contents", "responses": "input", "chat": "messages"}
#: by format, how a request forbids calls
NO_CALLS = {
    "anthropic": '"tool_choice": {"type": "none"}',
    "gemini": '"mode": "NONE"',
    "responses": '"tool_choice": "none"',
    "chat": '"tool_choice": "none"',
}


def trying(code):
    return Say(calls=[("run_python", {"code": code})])


def answered(lab, model, **options):
    lab.add_agent(hx.LLMAgent("analyst", model=model, python=True, **options))
    run = lab.start(goal="How are sales?", inputs={"sales": sales_of(1, 2, 3)})
    run.wait(200)
    return run


def last_blocks(asked):
    message = asked.body[FIELDS[asked.api]][-1]
    return message.get("content") or message.get("parts") or [message]


@pytest.mark.parametrize(
    ("model", "mark"), [(CLAUDE, "tool_result"), (GEMINI, "functionResponse"), (GPT, "function_call_output")]
)
def test_a_chart_and_the_last_reminder_are_inside_the_result_of_the_try(lab, model, mark):
    with StrictProvider(in_order(trying(CHART), Say("It rises."))) as provider:
        answered(lab, model, calls=2)
    (block,) = map(json.dumps, last_blocks(provider.asked[-1]))
    assert all(part in block for part in (mark, PNG, LAST_CALL))


@pytest.mark.parametrize("model", [CLAUDE, GEMINI, GPT, "openai-chat:gpt-4o"])
def test_each_request_begins_with_the_one_before_also_with_twelve_charts_a_last_call_and_a_send_back(lab, model):
    drawings = [trying(f"for n in range(3):\n    sales.plot(title=f'{number} {{n}}')") for number in range(4)]
    ballots = iter([hx.Ballot("request_changes", "say it in digits"), True])
    lab.add_agent(hx.Agent("reviewer", vote=lambda context: next(ballots)))
    with StrictProvider(in_order(*drawings, trying(TOTAL), Say("Six."), Say("6."))) as provider:
        assert answered(lab, model, calls=6).explanation("answer") == "6."
    assert provider.refusals == []
    for old, new in pairwise(provider.asked):
        messages = old.body[FIELDS[old.api]]
        assert digest(old.body["tools"], messages) == digest(
            new.body["tools"], new.body[FIELDS[new.api]][: len(messages)]
        )
    assert provider.asked[-1].text.count(PNG) == 12
    assert [NO_CALLS[asked.api] in json.dumps(asked.body) for asked in provider.asked] == [False] * 5 + [True, False]


def test_a_server_that_refuses_to_forbid_calls_gets_the_last_request_without_tools(lab):
    answers = in_order(trying(TOTAL), Say("Six."))

    def script(asked):
        return Fail(400, "unknown tool_choice") if asked.body.get("tool_choice") == "none" else answers(asked)

    with StrictProvider(script) as provider:
        assert answered(lab, "openai-chat:own-model", calls=2).explanation("answer") == "Six."
    assert provider.asked[-1].tools == {}


def test_ollama_gets_the_last_request_without_tools_since_it_would_call_them(lab):
    with StrictProvider(lambda asked: trying(TOTAL) if asked.tools else Say("Six.")):
        assert answered(lab, "ollama:qwen3:8b", calls=2).explanation("answer") == "Six."


@pytest.mark.parametrize("calls", [2, 25], ids=["in the last call", "earlier"])
def test_mistral_sees_a_chart_without_a_refusal(lab, calls):
    with StrictProvider(in_order(trying(CHART), Say("It rises."))) as provider:
        answered(lab, "mistral-small-4", url=provider.url, calls=calls)
    assert provider.refusals == []
    messages = provider.asked[-1].body["messages"]
    assert [message["role"] for message in messages] == ["system", "user", "assistant", "tool", "assistant", "user"]
    assert PNG in json.dumps(messages[-1])


def test_a_filtered_vote_on_an_answer_is_asked_for_again(lab):
    blocked = Fail(400, "Output blocked by content filtering policy")
    with StrictProvider(in_order(trying(TOTAL), Say("Six."), blocked, Say(APPROVE))) as provider:
        lab.add_agent(hx.LLMAgent("reviewer", model=CLAUDE))
        assert answered(lab, CLAUDE).explanation("answer") == "Six."
    assert [asked.status for asked in provider.asked] == [200, 200, 400, 200]
