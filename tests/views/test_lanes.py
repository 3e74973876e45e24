"""The picture above a conversation of several agents, as a pure layout."""

from itertools import pairwise

import pytest

from hexdag_lab.runtime.publish.conversations.conversation import ConversationTurn
from hexdag_lab.views.model.lanes import MAX_MARKS, lanes_of

START = 1_800_000_000.0
DAY = 86_400


def step(role, speaker, at, seconds=0.0, waited=0.0, **fields):
    began = START + at
    ended = None if fields.get("state") == "waiting" else began + waited + seconds
    return ConversationTurn(role=role, speaker=speaker, began=began, ended=ended, waited=waited, **fields)


def says(speaker, at, seconds=1.0, cost=0.01, **fields):
    return step("model", speaker, at, seconds, cost=cost, **fields)


def hands(speaker, to):
    return ConversationTurn(role="tool", name="transfer", speaker=speaker, hands_to=to)


def picture(*turns):
    found = lanes_of({"solve": turns})
    assert all(0 <= mark["left"] < mark["left"] + mark["width"] <= 1 for mark in found["marks"])
    assert all(link["left"] <= link["right"] for link in found["links"])
    return found


def links(found):
    return [(link["source"], link["target"], link["is_handoff"]) for link in found["links"]]


def is_one_after_the_other(marks):
    return all(one["left"] + one["width"] <= other["left"] + 1e-9 for one, other in pairwise(marks))


@pytest.mark.parametrize("turns", [[], [says("a", 0), says("a", 1)], [step("action", "", 0), says("a", 1)]])
def test_fewer_than_two_agents_have_no_picture(turns):
    assert lanes_of({"solve": turns}) is None


def test_a_handoff_an_approved_action_and_the_cost_of_each_agent():
    refund = step("action", "billing", 4, 1, waited=600, name="refund")
    found = picture(says("triage", 0), hands("triage", "billing"), says("billing", 1, 3, cost=0.25), refund)
    assert [(lane["name"], lane["cost"]) for lane in found["lanes"]] == [("triage", "$0.01"), ("billing", "$0.25")]
    marks = found["marks"]
    assert [(mark["kind"], mark["lane"], mark["turn"]) for mark in marks] == [
        ("model", 0, 0),
        ("handoff", 0, 1),
        ("model", 1, 2),
        ("people", 1, 3),
        ("action", 1, 3),
    ]
    assert links(found) == [(0, 1, True)]
    assert marks[2]["width"] == pytest.approx(3 * marks[0]["width"])
    assert found["lanes"][0]["text"] == "1 model call · $0.01 · 1 s of work · hands over to billing"


def test_waits_of_days_leave_most_of_the_width_to_the_work():
    turns = []
    for day in range(20):
        turns += [says("ab"[day % 2], day * DAY), step("receive", "ab"[day % 2], day * DAY + 1, waited=DAY - 1)]
    found = picture(*turns)
    work = sum(mark["width"] for mark in found["marks"] if mark["kind"] == "model")
    assert work > sum(pause["width"] for pause in found["pauses"])
    assert {pause["label"] for pause in found["pauses"]} == {"24 h"}


def test_a_call_that_still_waits_is_open_and_wide_enough_to_see():
    *_, wait, action = picture(says("a", 0), says("b", 1), step("action", "b", 2, state="waiting"))["marks"]
    assert (wait["kind"], wait["state"], action["state"]) == ("people", "open", "open")
    assert wait["width"] > 0.1


def test_agents_that_work_side_by_side_overlap_and_have_no_link():
    found = picture(says("a", 0, 5), says("b", 1, 5))
    assert not is_one_after_the_other(found["marks"])
    assert links(found) == []
    assert "6 s of work" in found["summary"]


def test_an_agent_that_is_a_tool_is_linked_to_its_caller_and_back():
    call = ConversationTurn(role="tool", name="search", speaker="lead")
    found = picture(says("lead", 0), call, says("searcher", 1, depth=1), says("lead", 2))
    assert [mark["kind"] for mark in found["marks"]] == ["model", "call", "model", "model"]
    assert links(found) == [(0, 1, False), (1, 0, False)]


def test_replayed_steps_stand_before_the_request_that_they_have_led_to():
    replays = [says(name, DAY, 0, cost=0.0, replayed=True) for name in "ab"]
    found = picture(*replays, step("action", "b", 5, 1, waited=DAY))
    assert is_one_after_the_other(found["marks"])
    assert [lane["cost"] for lane in found["lanes"]] == ["replayed", "replayed"]


def test_fifty_agents_in_a_circle_keep_their_order_and_their_lanes():
    turns = []
    for at in range(100):
        turns += [says(f"<b>{at % 50}", 0, 0.01), hands(f"<b>{at % 50}", f"<b>{(at + 1) % 50}")]
    found = picture(*turns)
    assert [lane["name"] for lane in found["lanes"]] == [f"<b>{number}" for number in range(50)]
    assert links(found) == [(at % 50, (at + 1) % 50, True) for at in range(99)]
    assert is_one_after_the_other(found["marks"])


def test_a_long_conversation_draws_its_end_and_counts_all_its_cost():
    found = picture(*(says("ab"[at % 2], at) for at in range(2000)))
    assert (len(found["marks"]), found["marks"][-1]["turn"]) == (MAX_MARKS, 1999)
    assert found["lanes"][0]["cost"] == "$10.00"


def test_an_unknown_price_or_an_upper_bound_does_not_pass_for_the_cost():
    found = picture(says("a", 0, cost=None), says("b", 1, is_estimate=True), says("c", 2), says("c", 3, cost=None))
    assert [lane["cost"] for lane in found["lanes"]] == ["price unknown", "≤ $0.01", "$0.01 + unknown"]


def test_in_a_case_a_stage_names_the_lane_of_its_plain_code_or_its_nameless_agent():
    nameless = ConversationTurn(role="speaker", name="gpt-4o", speaker="gpt-4o")
    stages = {
        "extract": [nameless, says("gpt-4o", 0)],
        "match": [says("matcher", 1)],
        "pay": [step("action", "", 2)],
    }
    found = lanes_of(stages)
    assert [lane["name"] for lane in found["lanes"]] == ["extract", "matcher", "pay"]
    assert [(mark["node"], mark["turn"]) for mark in found["marks"]] == [("extract", 1), ("match", 0), ("pay", 0)]
