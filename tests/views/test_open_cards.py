"""What a card shows while the run goes on, and after a person has edited its proposal."""

import time

import pytest

import hexdag_lab as hx
from hexdag_lab.views.model.boxes.pictures import run_picture
from hexdag_lab.views.model.decision import decision
from hexdag_lab.views.model.review import review_data
from tests.runtime.kit import open_gate, pass_gate

from .plans import add_members, new_lab, plan, root_cause, start
from .screens import Screen


def alert(gate: str) -> str:
    pass_gate(gate)
    return "timeouts"


@pytest.fixture
def team_lab():
    with new_lab() as lab:
        add_members(lab)
        yield lab


def test_a_card_counts_the_rerun_of_a_node_that_has_finished_during_the_vote(team_lab, tmp_path):
    gate = tmp_path / "gate"
    dag = hx.Dag.of(hx.NodeSpec("alert", alert, params={"gate": str(gate)}), root_cause)
    run = team_lab.start(dag, policy=hx.OwnerDecides())
    change = hx.Changeset.on(run.dag).replace_node(
        "root_cause", run.dag.nodes["root_cause"].but(params={"depth": 2}), running="restart", finished="rerun"
    )
    proposal = run.propose(change, by="sre")

    def card():
        return decision(run.state, run.state.proposals[proposal.id], time.time(), "dana")

    before, effect = card(), proposal.effect
    assert (before["summary"], before["lost"]) == ("1 node changed · no new code", None)
    open_gate(gate)
    run.feed.until(lambda state: state.nodes["root_cause"].state == "SUCCEEDED").result(30)
    after = card()
    assert after["summary"] == "1 node changed · no new code · runs 1 node again"
    assert after["lost"]["nodes"] == ["root_cause"]
    assert (proposal.effect, after["seen"]) == (effect, before["seen"])


def edit(lab, run, original, left_out):
    """Untick a step, as the page does, and wait until the edit is applied."""
    rows = decision(run.state, run.state.proposals[original.id], time.time(), "dana")["added"]["rows"]
    kept = [row["node"] for row in rows if row["node"] != left_out]
    screen = Screen(lab, only=run)
    assert screen.act("edit", proposal=original.id, kept=kept, values=[]) == ""
    screen.bench.stop()
    assert original.wait(30) == "SUPERSEDED"


def test_an_edited_plan_is_the_work_of_its_proposer_and_its_editor(team_lab):
    run = start(team_lab)
    original = run.propose(plan(run, ["cart", "mail"]), by="sre")
    edit(team_lab, run, original, "mail_check")
    assert [box["head"]["by"] for box in run_picture(run.state)["boxes"] if "head" in box] == ["sre and dana"]


def test_the_review_of_an_edited_plan_leads_to_the_edit(team_lab):
    run = start(team_lab)
    original = run.propose(plan(run, ["cart", "mail"]), by="sre")
    edit(team_lab, run, original, "mail_check")
    review = review_data(run.state, run.state.proposals[original.id], time.time(), "dana")
    assert review["next"] == run.state.versions[-1].proposal
    assert [ballot["voter"] for ballot in review["card"]["ballots"] if ballot.get("is_edit")] == ["dana"]


def test_an_edit_keeps_the_steps_of_a_long_plan_that_have_no_box_to_untick(team_lab):
    run = start(team_lab)
    original = run.propose(plan(run, ["cart", "mail", *(f"pod_{n}" for n in range(30))]), by="sre")
    edit(team_lab, run, original, "mail_check")
    assert set(original.changeset.added) - set(run.dag) == {"mail_check"}
