"""No screen calls a person to a vote while the agents that are being asked can decide it."""

from __future__ import annotations

import asyncio
from contextlib import contextmanager

import pytest

import hexdag_lab as hx
from hexdag_lab.views.model.decision import decision
from hexdag_lab.views.model.members import members
from hexdag_lab.views.model.run_list import run_facts
from hexdag_lab.views.model.run_panel import header
from tests.runtime.kit import until
from tests.views.boxes.graphs import forever
from tests.views.plans import alert, new_lab, pull_logs
from tests.views.screens import Screen


async def keep_thinking(context):
    await asyncio.Event().wait()


@contextmanager
def open_vote(policy, vote=keep_thinking):
    """A proposal of sre. Two people and three agents have the same weight."""
    with new_lab() as lab:
        lab.add_agent(hx.Agent("sre", role="executor"))
        for name in ("dana", "marco"):
            lab.add_agent(hx.HumanAgent(name, trust=1))
        for name in ("east", "north", "west"):
            lab.add_agent(hx.Agent(name, trust=1, vote=vote))
        run = lab.start(hx.Dag.of(alert, forever), policy=policy)  # only a person may restart a finished run
        proposal = run.propose(run.dag.add_node(pull_logs), by="sre")
        yield lab, run, proposal
        run.cancel()


def said_to_dana(run, proposal):
    state = run.feed.state
    card = decision(state, state.proposals[proposal.id], state.at, "dana")
    (listed,) = run_facts(run.view, [], "dana", state.at)["waits"]
    return {
        "header": header(state, {}, "dana")["word"],
        "card": (card["waits"], card["is_due"]),
        "runs": (listed["text"], listed["tone"]),
        "marco": next(member["text"] for member in members(state, "dana") if member["name"] == "marco"),
    }


def test_a_vote_waits_for_people_only_once_the_agents_cannot_decide_it() -> None:
    with open_vote(hx.Majority()) as (lab, run, proposal):
        screen = Screen(lab, page="Decide")
        try:
            page = until(lambda: screen.parts.get("decide"))
            assert (page["own"], page["others"], screen.parts["nav"]["waiting"]) == (0, 1, 0)
            assert said_to_dana(run, proposal) == {
                "header": "Running",
                "card": ("Waits for east, north and west", False),
                "runs": ("1 proposal waits for east, north and west", ""),
                "marco": "nothing due",
            }
            (card,) = page["cards"]
            assert (card["may_vote"], card["may_decide"], card["needs_you"]) == (True, True, True)
            assert [each.id for each in lab.inbox()] == [proposal.id]

            proposal.vote("east", "reject")
            until(lambda: screen.parts["nav"]["waiting"] == screen.parts["decide"]["own"] == 1)
            assert said_to_dana(run, proposal) == {
                "header": "Waits for you",
                "card": ("Waits for 3 of you, marco, north and west", True),
                "runs": ("1 proposal waits for 3 of you, marco, north and west", "warn"),
                "marco": "1 vote due",
            }
        finally:
            screen.bench.stop()


@pytest.mark.parametrize(
    ("policy", "vote", "is_due"),
    [
        pytest.param(hx.Majority() | hx.OwnerDecides(), keep_thinking, False, id="either is enough"),
        pytest.param(hx.Majority() & hx.OwnerDecides(), keep_thinking, True, id="the owner is needed too"),
        pytest.param(hx.Majority(), None, True, id="nobody asks the agents"),
        pytest.param(hx.Majority(sealed=True), keep_thinking, True, id="the ballots are sealed"),
    ],
)
def test_whether_a_vote_waits_for_the_owner(policy, vote, is_due) -> None:
    with open_vote(policy, vote) as (_, run, proposal):
        texts = said_to_dana(run, proposal)
        assert (texts["header"] == "Waits for you", texts["card"][1]) == (is_due, is_due)
