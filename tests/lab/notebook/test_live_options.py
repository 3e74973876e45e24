"""`lab.live` proposes a goal, check, budget, policy or `allow=` that has changed, and the present policy decides."""

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.explain.new_rules import rules_alert
from hexdag_lab.lab.admin.storage_admin import audit

STORE = "sqlite:///lab.db"
PLANNER = """
def plan(turn, context):
    task = hx.task("writer", context.run.goal, name="report")
    if "report" in context.dag:
        return context.change().replace_node("report", task, finished="rerun")
    return context.change().add_node(task)

lab.add_agent(hx.Agent("planner", plans=True, reply=plan))
lab.add_agent(hx.Agent("writer", does="Writes", run=lambda inputs: inputs["task"]))
"""


@pytest.fixture
def live(notebook):
    def call(arguments):
        notebook.cell(f"run = lab.live('r', {arguments})")
        return notebook.get("run")

    notebook.cell(f"lab = hx.Lab(pool='inline', store={STORE!r}, owner='dana')\nlab.add_agent(hx.HumanAgent('marie'))")
    return call


def test_a_new_goal_goes_to_the_planner_once(notebook, live):
    notebook.cell(PLANNER)
    for goal in ("pumps", "panels", "panels"):
        run = live(f"goal={goal!r}")
        for proposal in run.wait_for_inbox(20):
            proposal.vote("dana", "approve")
        assert (run.goal, run.wait(20)["report"].startswith(goal)) == (goal, True)
    assert [turn.occasion for turn in run.state.discussion.turns] == ["plan", "message"]
    assert audit(STORE, "r").findings == ()


REPORT = """
from functools import partial

@hx.node
def report():
    return "900 euros"

WORD = "euros"
def names(result, *, word):
    return word in result
"""


@pytest.mark.parametrize(
    ("before", "edit", "after"),
    [
        ("done_when=lambda result: 'euros' in result", "", "done_when=lambda result: 'http' in result"),
        ("done_when=lambda result: WORD in result", "WORD = 'http'", "done_when=lambda result: WORD in result"),
        ("done_when=partial(names, word='euros')", "", "done_when=partial(names, word='http')"),
        ("", "", "done_when=lambda result: 'http' in result"),
    ],
    ids=["its code", "a constant", "an argument", "the first"],
)
def test_another_check_is_proposed_once_and_sees_the_results_that_are_there(notebook, live, before, edit, after):
    notebook.cell(REPORT)
    for _ in range(2):
        assert live(before).wait(20) == {"report": "900 euros"}
    notebook.cell(edit)
    for _ in range(2):
        run = live(after)
        with pytest.raises(hx.GoalNotMet):
            run.wait(20)
    assert sum(proposal.new_rules is not None for proposal in run.state.proposals.values()) == 1
    assert (run.nodes["report"].attempt, audit(STORE, "r").findings) == (1, ())


def test_the_card_of_another_check_has_its_code_and_a_no_keeps_the_old_one(live):
    live("policy='pair', done_when=lambda results: len(results) == 0")
    with pytest.warns(UserWarning, match="keeps its earlier done_when= for now"):
        run = live("done_when=lambda results: 'report' in results")
    (proposal,) = run.inbox()
    assert "'report' in results" in proposal.to_markdown()
    proposal.vote("marie", "reject")
    with pytest.warns(UserWarning, match="done_when= is not in force"):
        live("done_when=lambda results: 'report' in results")
    run.wait(20)
    assert run.goal_check.met is True


@pytest.mark.parametrize("budget", ["{}", "hx.Budget(cost={}, per='day')"])
def test_approved_raises_stay_under_another_budget(live, budget):
    live(f"budget={budget.format(10)}").raise_budget(cost=4).wait(20)
    calls = (f"budget={budget.format(10)}", f"budget={budget.format(1)}", f"budget={budget.format(1)}", "")
    assert [live(arguments).budget for arguments in calls] == [14, 5, 5, 5]
    assert len(live("").proposals) == 2


def test_the_present_policy_decides_and_a_no_is_not_asked_again(live):
    live("budget=1")
    run = live("budget=1, policy='pair'")
    for _ in range(2):
        with pytest.warns(UserWarning, match="keeps its earlier budget= and policy= for now: r/p2 waits"):
            live("budget=9, policy='solo'")
    (proposal,) = live("").inbox()
    alert = rules_alert(run.state, run.state.proposals[proposal.id])
    assert any(line.startswith("The budget becomes") for line in (alert["headline"], *alert["details"]))
    proposal.vote("marie", "reject")
    with pytest.warns(UserWarning, match="not in force, because r/p2 is REJECTED"):
        live("budget=9, policy='solo'")
    assert (run.budget, run.inbox()) == (1, [])
    proposal.propose_again().vote("marie", "approve")
    assert live("budget=9, policy='solo'").budget == 9


def test_an_edit_that_is_undone_withdraws_its_proposal(live):
    live("budget=1, policy='pair'")
    with pytest.warns(UserWarning, match="waits for a vote"):
        live("budget=9, policy='pair'")
    assert live("budget=1, policy='pair'").proposal("r/p1").state == "WITHDRAWN"


def test_a_dry_run_gets_other_hosts_and_stays_dry(live):
    for hosts in (["a.test"], ["a.test", "b.test"], []):
        assert live(f"dry_run=True, allow={hosts}").state.dry_run.allow == tuple(hosts)
    with pytest.raises(hx.Refused, match="cannot become a real one"):
        live("")
