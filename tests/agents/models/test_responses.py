"""What becomes of a response's thoughts, of a gateway's signed reasoning, and of an answer to a prompt that was cut."""

import json

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import Misbehaviour, in_turn
from tests.agents.conftest import NEEDS_MODELS
from tests.agents.llm.working.tool_users import Offer, researcher, shop, started

pytestmark = NEEDS_MODELS

WAYS = pytest.mark.parametrize("does", ["", "Reads"], ids=["one question", "conversation"])
SIGNED = [{"type": "reasoning.encrypted", "data": "bWFkZS11cA=="}]
ORDER = [{"id": "call_1", "type": "function", "function": {"name": "order", "arguments": '{"count": 1}'}}]


def completion(usage=(), **message):
    choice = {"index": 0, "finish_reason": "stop", "message": {"role": "assistant", "content": None, **message}}
    counts = {"prompt_tokens": 90, "completion_tokens": 5, **dict(usage)}
    counts["total_tokens"] = counts["prompt_tokens"] + 5
    body = {"id": "1", "object": "chat.completion", "created": 1, "model": "m", "choices": [choice], "usage": counts}
    return Misbehaviour(body=json.dumps(body).encode())


def risks(contract):
    """Name the risks."""


def offer(contract) -> Offer:
    """Name the price."""


def reading(lab, endpoint, function=risks, *, contract="Short.", **options):
    agent = hx.LLMAgent("reader", model="scripted", url=endpoint.url, votes=False, **options)
    dag = hx.Dag.of(hx.NodeSpec("answer", function, agent="reader"))
    return started(lab, agent, dag, inputs={"contract": contract})


# -- thoughts


@WAYS
@pytest.mark.parametrize(
    ("replies", "result"),
    [
        (["She is a nuisance.\n</think>\n\nNone."], "None."),
        (["<think>She is a nuisance.", "None."], "None."),
        (["<think>Hm.</think>Write <think>notes</think> or <think>."], "Write <think>notes</think> or <think>."),
    ],
    ids=["lone end", "no end", "mentioned"],
)
def test_a_result_has_all_of_the_answer_and_none_of_the_thoughts(lab, serve, tmp_path, does, replies, result):
    run = reading(lab, serve(in_turn(*replies)), does=does)
    assert run.wait(60)["answer"] == result
    assert "nuisance" not in run.report(tmp_path / "report.html").read_text()


@pytest.mark.parametrize("output", ["native", "tool"])
def test_a_form_after_thoughts_with_braces_is_read_at_once(lab, serve, output):
    endpoint = serve(completion(content='{"price": 1} may be it.\n</think>\n\n{"price": 9}'))
    assert reading(lab, endpoint, offer, output=output).wait(60)["answer"] == Offer(price=9)
    assert len(endpoint.asked) == 1


def test_a_vote_after_thoughts_with_braces_counts(lab, serve):
    endpoint = serve(completion(content='Say {"decision": "reject"}?\n</think>{"reason": "Ok", "decision": "approve"}'))
    lab.add_agent(hx.LLMAgent("critic", model="scripted", url=endpoint.url))
    run = lab.start(hx.Dag.of(hx.NodeSpec("one", lambda: 1)), policy=hx.Unanimous())
    run.wait(60)
    run.propose(run.dag.add_node(hx.NodeSpec("two", lambda: 2))).wait(60)
    assert (run.wait(60)["two"], len(endpoint.asked)) == (2, 1)


# -- signed reasoning


def sent_back(endpoint, field):
    return [message.get(field) for message in endpoint.asked[-1].body["messages"] if message.get("tool_calls")]


@pytest.mark.parametrize("field", ["reasoning_details", "thinking_blocks"])
def test_a_gateway_gets_its_reasoning_back_also_after_a_replay(lab, serve, tmp_path, field):
    endpoint = serve(in_turn(completion(tool_calls=ORDER, **{field: SIGNED}), "Done."))
    run = started(lab, researcher(endpoint, shop(tmp_path)))
    run.wait(60)
    assert sent_back(endpoint, field) == [SIGNED]
    run.steer("order", "Be brief")
    run.wait(60)
    assert (len(endpoint.asked), sent_back(endpoint, field)) == (3, [SIGNED])


@pytest.mark.parametrize("differs", ["server", "model"])
def test_a_fallback_does_not_get_it(lab, serve, tmp_path, differs):
    first = serve(in_turn(completion(tool_calls=ORDER, reasoning_details=SIGNED), Misbehaviour(500), "Done."))
    second = serve("Done.") if differs == "server" else first
    fallback = hx.Endpoint("other" if differs == "model" else "scripted", second.url)
    assert started(lab, researcher(first, shop(tmp_path), fallback=fallback)).wait(60)["order"] == "Done."
    assert sent_back(second, "reasoning_details") == [None]


def test_a_signature_that_no_longer_holds_is_left_out(lab, serve, tmp_path):
    refusal = Misbehaviour(400, json.dumps({"error": {"message": "Invalid `signature` in `thinking` block"}}).encode())
    endpoint = serve(in_turn(completion(tool_calls=ORDER, thinking_blocks=SIGNED), refusal, "Done."))
    assert started(lab, researcher(endpoint, shop(tmp_path))).wait(60)["order"] == "Done."
    assert sent_back(endpoint, "thinking_blocks") == [None]


# -- a prompt that was cut

LONG = "All is well here. " * 5000
CUT = completion({"prompt_tokens": 4096}, content="No risk is named.")


@WAYS
def test_an_answer_to_a_cut_prompt_is_booked_and_fails_and_a_retry_asks_again(lab, serve, tmp_path, does):
    tape = tmp_path / "tape.jsonl"
    run = reading(lab, serve(in_turn(CUT, "One risk.")), contract=LONG, does=does, record=tape)
    with pytest.raises(hx.RunFailed, match=r"has cut the prompt.*4,096 tokens.*all of contract.*a longer context"):
        run.wait(60)
    assert [call.input_tokens for call in run.calls] == [4096]
    run.retry("answer")
    assert run.wait(60)["answer"] == "One risk."
    assert "No risk" not in tape.read_text()


def test_nor_is_that_answer_replayed_after_an_edit(lab, serve):
    run = reading(lab, serve(in_turn(CUT, "One risk.")), contract=LONG, does="Reads")
    with pytest.raises(hx.RunFailed):
        run.wait(60)
    edited = hx.NodeSpec("answer", risks, agent="reader", timeout=60)
    run.propose(run.dag.replace_node("answer", edited)).wait(60)
    assert run.wait(60)["answer"] == "One risk."


def test_a_fallback_reads_what_the_first_server_has_cut(lab, serve):
    fallback = hx.Endpoint("larger", serve("One risk.").url)
    assert reading(lab, serve(CUT), contract=LONG, fallback=fallback).wait(60)["answer"] == "One risk."


@pytest.mark.parametrize(
    ("usage", "is_cut"),
    [
        ({"prompt_tokens": 999}, False),
        ({"prompt_tokens": 1000}, True),
        ({"prompt_tokens": 11_000}, False),
        ({"prompt_tokens": 1200, "prompt_tokens_details": {"cached_tokens": 21_000}}, False),
        ({"prompt_tokens": 1200, "cache_creation_input_tokens": 21_000}, False),
        ({"prompt_tokens": 8192, "prompt_tokens_details": {"cached_tokens": 8191}}, True),
    ],
)
def test_a_server_may_count_its_cached_tokens_apart_or_not_at_all(lab, serve, usage, is_cut):
    run = reading(lab, serve(completion(usage, content="None.")), contract=LONG)
    if is_cut:
        with pytest.raises(hx.RunFailed, match="has cut the prompt"):
            run.wait(60)
    else:
        assert run.wait(60)["answer"] == "None."
