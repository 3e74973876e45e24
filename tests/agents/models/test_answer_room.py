"""An answer for a task or a plan that is cut off is asked for once more, with all the room that there is."""

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.models.config import Endpoint, Mind
from hexdag_lab.core.runs.attempt import Spending
from tests.agents.conftest import NEEDS_MODELS
from tests.agents.strict_provider import Fail, Say, StrictProvider
from tests.agents.writers import APPROVAL, GPT, PLAN, REPORT, decided, limits, planned, search, writer, written

pytestmark = NEEDS_MODELS

LONG = Say("The report.", thinking=5000)
ENDLESS = Say("The report.", thinking=10**6)
PRICE = (0, 40)  # 25,000 tokens cost a dollar


def summary() -> str:
    """Sum it up."""


def forget(write):
    """Make this process one that has seen no cut."""
    from hexdag_lab.agents.models import answer_room

    answer_room._CUT_OFF.clear()


def test_a_short_answer_needs_one_request_with_little_room(lab):
    with StrictProvider(lambda asked: Say("The report.")) as provider:
        assert written(lab, writer()) == "The report."
    assert limits(provider) == [4000]


@pytest.mark.parametrize("does", ["Writes reports", ""])
@pytest.mark.parametrize("answer", [LONG, Say("pumps " * 3000)], ids=["thinking", "text"])
def test_a_node_gets_its_whole_answer_and_both_requests_are_paid(lab, does, answer):
    with StrictProvider(lambda asked: answer) as provider:
        lab.add_agent(writer(does=does, price=PRICE))
        run = lab.start(hx.Dag.of(hx.NodeSpec("write", summary, agent="writer")))
        assert run.wait(90)["write"] == answer.content
    assert limits(provider) == [4000, 25_000]
    assert run.state.paid * 25_000 == run.state.calls["writer"].tokens[1] > 8000


def test_a_planner_is_asked_again_and_its_next_turn_begins_with_that_room(lab):
    def script(asked):
        return Say({"reason": "fine", "steps": []} if "Thanks" in asked.text else PLAN, thinking=5000)

    with StrictProvider(script) as provider:
        assert planned(lab, hx.LLMAgent("planner", model=GPT, plans=True, votes=False), run_id="pumps")
        run = lab.open_run("pumps")
        assert run.state.spending("planner").was_cut_off
        lab.attach("pumps").tell("planner", "Thanks")
        run.wait(90)
    assert limits(provider) == [4000, 25_000, 25_000]


@pytest.mark.filterwarnings("ignore:.*failed to vote")
def test_a_vote_is_not_asked_again(lab):
    with StrictProvider(lambda asked: Say(APPROVAL, thinking=5000)) as provider:
        assert decided(lab, hx.LLMAgent("critic", model=GPT)).state == "REJECTED"
    assert limits(provider) == [4000]


@pytest.mark.filterwarnings("ignore:.*changes of the environment variables")
def test_tasks_that_were_submitted_before_the_cut_begin_with_the_room_and_a_new_run_does_not(pool):
    first = hx.task("writer", "Write the report.", title="Write")
    later = [hx.task("writer", f"Write part {number}.").after("write") for number in range(4)]
    with StrictProvider(lambda asked: LONG) as provider, hx.Lab(pool=pool, store="memory://") as lab:
        lab.add_agent(writer("thinker", url=provider.url))
        lab.start(hx.Dag.of(first, *later)).wait(90)
        lab.start(REPORT).wait(90)
    assert limits(provider) == [4000, *[25_000] * 5, 4000, 25_000]


@pytest.mark.parametrize("does", ["Writes reports", ""])
def test_the_lab_tells_the_room_to_a_worker_that_has_not_seen_the_cut(lab, does):
    first = hx.NodeSpec("write", summary, agent="writer")
    second = hx.NodeSpec("again", lambda forget: "", agent="writer")
    with StrictProvider(lambda asked: LONG) as provider:
        lab.add_agent(writer(does=does))
        lab.start(hx.Dag.of(first, hx.NodeSpec("forget", forget), second), budget=5).wait(90)
    assert limits(provider) == [4000, 25_000, 25_000]


def test_after_a_restart_the_room_holds_and_nothing_is_paid_again(tmp_path):
    def script(asked):
        return LONG if asked.results else Say(calls=[("search", {"query": "pumps"})], thinking=5000)

    options = {"pool": "inline", "store": f"sqlite:///{tmp_path}/lab.db", "owner": "dana"}
    with StrictProvider(script) as provider:
        with hx.Lab(**options) as lab:
            lab.add_agent(writer(tools=[hx.tool(search.__wrapped__, approve=True)]))
            run = lab.start(REPORT)
            run.wait_for_inbox(90)
        forget(None)
        with hx.Lab(**options) as lab:
            run = lab.attach(run.id)
            run.wait_for_inbox(90)[0].vote("dana", "approve")
            assert run.wait(90)["write"] == "The report."
    assert limits(provider) == [4000, 25_000, 25_000]


@pytest.mark.parametrize("does", ["Writes reports", ""])
@pytest.mark.parametrize(
    ("options", "budget"),
    [({}, 0.66), ({}, hx.Budget(cost=0.66)), ({"answer_tokens": 25_000}, 0.66), ({"cost": 0.66}, None)],
)
def test_the_second_request_has_the_room_that_the_money_allows(lab, does, options, budget):
    with StrictProvider(lambda asked: LONG) as provider:
        lab.add_agent(writer(does=does, price=PRICE, **options))
        run = lab.start(hx.Dag.of(hx.NodeSpec("write", summary, agent="writer")), budget=budget)
        assert run.wait(90)["write"] == "The report."
    first, second = limits(provider)
    assert first == 4000
    assert 0.9 * 12_500 <= second <= 12_500  # half a dollar is left
    assert not run.proposals


def test_a_case_of_a_queue_gets_the_room_that_its_budget_allows(lab):
    with StrictProvider(lambda asked: LONG) as provider:
        lab.add_agent(writer(price=PRICE))
        stage = hx.NodeSpec("write", lambda topic: "", agent="writer", each="topics")
        queue = lab.queue("desk", hx.Dag.of(stage), budget=hx.Budget(item=0.66))
        queue.add({"T1": "pumps"})
        assert queue.wait(90)["write"] == {"T1": "The report."}
    assert 0.9 * 12_500 <= limits(provider)[-1] <= 12_500


@pytest.mark.parametrize(
    ("refusal", "most"),
    [
        ("max_tokens is too large: {}. This model supports at most 16384 completion tokens", 16_384),
        ("max_tokens: {} > 8192, which is the maximum allowed number of output tokens for claude-20241022", 8192),
        ("maxOutputTokens is {}, but the supported range is from 1 (inclusive) to 8193 (exclusive)", 8192),
        ("max_tokens is too large", 16_384),
    ],
)
def test_the_room_is_the_most_that_the_server_allows_which_is_learnt_once(lab, refusal, most):
    def script(asked):
        return Fail(400, refusal.format(asked.limit)) if asked.limit > most else LONG

    with StrictProvider(script) as provider:
        written(lab, writer())
        lab.start(REPORT).wait(90)
    assert limits(provider) == [4000, 25_000, most, 4000, most]


def test_a_loop_with_tools_keeps_within_a_short_context(lab):
    def script(asked):
        prompt = 1000 + 4000 * asked.results
        if prompt + asked.limit > 16_000:
            sizes = f"{prompt + asked.limit} tokens ({prompt} in the messages, {asked.limit} in the completion)"
            return Fail(400, f"This model's maximum context length is 16000 tokens. However, you requested {sizes}")
        return LONG if asked.results else Say(calls=[("search", {"query": "pumps"})], thinking=5000)

    with StrictProvider(script) as provider:
        assert written(lab, writer("thinker", url=provider.url, tools=[search])) == "The report."
    assert [asked.limit for asked in provider.asked if asked.status == 200] == [4000, 15_000, 11_000]


@pytest.mark.parametrize(
    ("options", "most", "lengths", "fix"),
    [
        ({}, 10**6, [4000, 25_000], "25000 tokens; raise answer_tokens"),
        ({"answer_tokens": 300}, 10**6, [300], "300 tokens; raise answer_tokens"),
        ({"answer_tokens": 4000}, 10**6, [4000], "4000 tokens; raise answer_tokens"),
        ({"cost": 0.3, "price": PRICE}, 10**6, [4000], "4000 tokens; no more tokens were available"),
        ({}, 4000, [4000, 25_000], "4000 tokens; the server allows no more"),
    ],
)
def test_a_model_that_is_always_cut_off_fails_its_task_with_the_fix(lab, options, most, lengths, fix):
    def script(asked):
        return Fail(400, f"max_tokens may be at most {most}") if asked.limit > most else ENDLESS

    with StrictProvider(script) as provider, pytest.raises(hx.RunFailed, match=f"cut off at {fix}"):
        written(lab, writer(**options))
    assert limits(provider) == lengths


def test_the_beginning_of_a_text_is_the_result_of_a_node_only_at_the_users_own_limit(lab):
    dag = hx.Dag.of(hx.NodeSpec("write", summary, agent="writer"))
    with StrictProvider(lambda asked: Say("word" * 30_000, thinking=0)):
        lab.add_agent(writer(does=""))
        with pytest.raises(hx.RunFailed, match="cut off at 25000"):
            lab.start(dag).wait(90)
        lab.add_agent(writer(does="", answer_tokens=20))
        with pytest.warns(UserWarning, match="cut off at 20 tokens"):
            assert lab.start(dag).wait(90)["write"] == "word" * 20


def test_a_recording_has_only_the_whole_answer(lab, tmp_path):
    tape = tmp_path / "tape.jsonl"
    with StrictProvider(lambda asked: LONG) as provider:
        written(lab, writer(record=tape))
        assert written(lab, writer(rehearse=tape)) == "The report."
    assert (len(provider.asked), len(tape.read_text().splitlines())) == (2, 1)


def test_an_agent_that_an_earlier_release_has_stored_keeps_its_room():
    from hexdag_lab.agents.models.answer_room import AnswerRoom
    from hexdag_lab.agents.models.config import ModelQuestion, ModelServer

    endpoint = Endpoint(GPT)
    question = ModelQuestion("run", "write", "Write.", "?", spending=lambda: Spending(was_cut_off=True))
    room = AnswerRoom(Mind((endpoint,)), question, ModelServer(endpoint))
    assert (room.longest, room.may_ask_again(4000)) == (4000, False)
