"""A decision on an assumption is an ordinary version, which all answers follow without a model."""

import warnings
from contextlib import suppress

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.decisions import change_for, choice_of
from hexdag_lab.core.machine.model_calls.expected import expected_calls
from hexdag_lab.core.machine.proposals.answer_reviews import approvers_of
from hexdag_lab.lab.admin.storage_admin import audit
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.lab.rules import read_rules
from hexdag_lab.testing.endpoint import ScriptedEndpoint
from hexdag_lab.views.model.finding import finding_of
from tests.lab.notebook.asking_kit import PATIENCE, Gate
from tests.runtime.kit import until

from .assuming import REFUNDS, assume
from .kit import APPROVE, COMPUTES

pytestmark = [*COMPUTES, pytest.mark.slow]


class Team:
    def __init__(self, lab):
        self.analyst, self.reviewer = Gate(assume), Gate(lambda prompt: APPROVE)
        self.lab, self.server = lab, ScriptedEndpoint(self.analyst, by_model={"reviewer": self.reviewer})
        lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=self.server.url, python=True))

    def review(self):
        self.lab.add_agent(hx.LLMAgent("reviewer", model="reviewer", url=self.server.url))

    def start(self, *nodes, policy="solo", **questions):
        tasks = [hx.task("analyst", f"Take <{text}>", name=name) for name, text in questions.items()]
        return self.lab.start(hx.Dag.of(*tasks, *nodes), inputs={"sales": 0}, policy=policy)


@pytest.fixture
def lab_options(request, tmp_path):
    has_rules = getattr(request, "param", False)
    return {"store": f"sqlite:///{tmp_path}/lab.db", "rules": tmp_path / "HEXDAG.md" if has_rules else None}


@pytest.fixture
def team(lab, lab_options):
    made = Team(lab)
    yield made
    made.analyst.opened.set()
    made.reviewer.opened.set()
    made.server.close()
    assert [finding for run in lab.runs() for finding in audit(lab_options["store"], run.id).findings] == []


def after(run, proposal):
    assert proposal.wait(PATIENCE) == "APPLIED"
    return dict(run.wait(PATIENCE))


def double(a):
    return 2 * a


def test_all_answers_and_the_nodes_below_follow_without_a_model(team):
    team.review()
    run = team.start(hx.node(double).after("a"), a=10, b=20)
    assert run.wait(PATIENCE) == {"a": 10, "b": 20, "double": 20}
    before, calls = run.state.version, len(team.server.asked)

    decision = run.decide("refunds", "ignored", reason="as in the annual report")
    assert after(run, decision) == {"a": 11, "b": 21, "double": 22}
    assert decision.title == 'Decide refunds = "ignored" for all answers'
    assert '+def a(sales, refunds: Refunds = "ignored"):' in decision.diff
    assert 'refunds: Refunds = "ignored"' in run.source("a")
    assert "edited" not in run.code()
    assert run.explanation("a").startswith("These words were written for another option of refunds")
    assert approvers_of(run.state, "a") == ("reviewer",)
    assert run.fork(inputs={"sales": 100}).wait(PATIENCE) == {"a": 111, "b": 121, "double": 222}

    assert after(run, run.decide("refunds", "subtracted")) == {"a": 10, "b": 20, "double": 20}
    assert run.explanation("a") == "That is all."
    assert after(run, run.revert(before + 1))["a"] == 11
    assert after(run, run.revert(before))["a"] == 10
    assert not run.dag.nodes["a"].answer.decided
    assert not run.stale
    assert len(team.server.asked) == calls


def test_an_answer_with_its_own_option_keeps_it_until_it_follows_again(team):
    run = team.start(a=10, b=20)
    run.wait(PATIENCE)
    for option, only, results in [
        ("ignored", "a", (11, 20)),
        (None, ["a"], (10, 20)),
        ("subtracted", "a", (10, 20)),
        ("ignored", None, (10, 21)),
        (None, "a", (11, 21)),
        ("subtracted", ["a", "b"], (10, 20)),
    ]:
        assert after(run, run.decide("refunds", option, only=only)) == dict(zip("ab", results, strict=True))
        assert not run.stale
    assert after(run, run.steer("a", "Look again")) == {"a": 10, "b": 20}
    assert after(run, run.decide("refunds", None, only="a")) == {"a": 11, "b": 20}


def test_deciding_the_present_option_runs_nothing(team):
    run = team.start(hx.node(double).after("a"), a=10)
    run.wait(PATIENCE)
    fences = {name: record.fence for name, record in run.state.nodes.items()}
    after(run, run.decide("refunds", "subtracted"))
    assert run.dag.nodes["a"].answer.decided == {"refunds": "subtracted"}
    assert {name: record.fence for name, record in run.state.nodes.items()} == fences
    assert (run.explanation("a"), len(run.stale)) == ("That is all.", 0)
    assert run.decide("refunds", "subtracted").wait(PATIENCE) == "SUPERSEDED"


def test_an_option_reaches_only_the_answers_that_list_it(team):
    run = team.start(a=10, b="20 of 'subtracted', 'halved'")
    run.wait(PATIENCE)
    assert after(run, run.decide("refunds", "halved")) == {"a": 10, "b": 21}
    for arguments, rule in [
        ({"name": "refund", "option": "halved"}, "assumption"),
        ({"name": "refunds", "option": "halfed"}, "option"),
        ({"name": "refunds", "option": None}, "option"),
        ({"name": "refunds", "option": "halved", "only": "a"}, "option"),
        ({"name": "refunds", "option": "halved", "only": []}, "assumption"),
        ({"name": "refunds", "option": "halved", "only": "c"}, "assumption"),
        ({"name": "refunds", "option": "halved", "by": "analyst"}, "person"),
    ]:
        with pytest.raises(hx.Refused) as refusal:
            run.decide(**arguments)
        assert refusal.value.rule == rule


def test_a_name_with_two_questions_needs_only(team):
    run = team.start(a=10, b="20 if Do refunds count?")
    run.wait(PATIENCE)
    with pytest.raises(hx.Refused, match="only="):
        run.decide("refunds", "ignored")
    assert after(run, run.decide("refunds", "ignored", only="b")) == {"a": 10, "b": 21}


@pytest.mark.parametrize("held", ["analyst", "reviewer"])
@pytest.mark.parametrize("is_new", [True, False])
def test_an_answer_that_is_under_way_takes_the_decision(team, held, is_new):
    team.review()
    run = team.start(a=10, **{} if is_new else {"b": 20})
    run.wait(PATIENCE)
    gate = getattr(team, held)
    gate.close()
    calls = len(team.server.asked)
    if is_new:
        run.propose(hx.Changeset.on(run.dag).add_node(hx.task("analyst", "Take <20>", name="b")))
    else:
        run.steer("b", "Look again")
    assert gate.reached.wait(PATIENCE)
    assert run.decide("refunds", "ignored").wait(PATIENCE) == "APPLIED"
    gate.opened.set()
    assert run.wait(PATIENCE) == {"a": 11, "b": 21}
    assert approvers_of(run.state, "b") == ("reviewer",)
    assert len(team.server.asked) - calls <= 3
    shown = finding_of(run.view, "b")
    assert not shown["is_checked"]  # its reviewer has seen another result
    assert "nobody has reviewed" in "".join(shown["byline"])


def test_a_task_is_told_the_assumptions_of_an_answer_under_review(team):
    team.review()
    team.reviewer.close()
    run = team.start(a=10)
    assert team.reviewer.reached.wait(PATIENCE)
    team.analyst.close()
    run.propose(run.dag.add_node(hx.task("analyst", "Take <20>", name="b")))
    assert team.analyst.reached.wait(PATIENCE)
    assert any(
        REFUNDS in each.prompt for each in team.server.asked if "Take <20>" in each.prompt and "def b(" in each.prompt
    )
    team.analyst.opened.set()
    team.reviewer.opened.set()
    assert run.wait(PATIENCE) == {"a": 10, "b": 20}


def test_the_card_of_a_decision_expects_no_call_of_a_model(team, lab):
    lab.add_agent(hx.HumanAgent("bob"))
    run = team.start(a=10)
    run.wait(PATIENCE)
    decision = run.decide("refunds", "ignored", by="bob")
    assert (decision.state, expected_calls(run.state, run.state.proposals[decision.id])) == ("OPEN", None)


def test_a_revised_decision_replaces_the_open_one(team, lab):
    lab.add_agent(hx.HumanAgent("bob"))
    run = team.start(a=10, b=20)
    run.wait(PATIENCE)
    first = run.decide("refunds", "ignored", by="bob")
    second = run.decide("refunds", "ignored", only="a", by="bob", in_reply_to=first)
    assert (first.state, second.in_reply_to) == ("SUPERSEDED", first.id)
    second.vote(lab.owner.id, "approve")
    assert after(run, second) == {"a": 11, "b": 20}


def test_a_decision_outlasts_its_answers(team):
    run = team.start(a=10)
    run.wait(PATIENCE)
    after(run, run.decide("refunds", "ignored"))
    after(run, run.propose(hx.Changeset.on(run.dag).remove_node("a", finished="keep")))
    assert after(run, run.propose(hx.Changeset.on(run.dag).add_node(hx.task("analyst", "Take <20>", name="b")))) == {
        "b": 21
    }
    assert run.explanation("b") == "That is all."


def test_an_open_decision_takes_in_other_decisions_and_new_answers(team, lab):
    lab.add_agent(hx.HumanAgent("marie"))
    run = team.start(a=10, b=20)
    run.wait(PATIENCE)
    for_all = run.decide("refunds", "ignored", by="marie")
    assert run.decide("refunds", "subtracted", only="a").wait(PATIENCE) == "APPLIED"
    run.propose(hx.Changeset.on(run.dag).add_node(hx.task("analyst", "Take <30>", name="c")))
    until(lambda: "c" in for_all.changeset.changed, PATIENCE)
    for_all.vote("dana", "approve")
    assert after(run, for_all) == {"a": 10, "b": 21, "c": 31}


@pytest.mark.parametrize("policy", ["pair", "owners", "committee", "autopilot"])
def test_the_policy_decides_on_a_decision(team, lab, policy):
    lab.add_agent(hx.HumanAgent("marie"))
    run = team.start(a=10, policy=policy)

    def approve_all(condition):
        for person in ("marie", "dana"):
            for proposal in run.state.open_proposals():
                with suppress(hx.Refused):  # the proposer has no vote, or the vote has ended
                    run.proposal(proposal.id).vote(person, "approve")
        return condition()

    until(lambda: approve_all(lambda: run.dag.nodes["a"].answer), PATIENCE)
    decision = run.decide("refunds", "ignored", by="marie")
    assert decision.state == "OPEN"
    until(lambda: approve_all(lambda: decision.state != "OPEN"), PATIENCE)
    assert after(run, decision) == {"a": 11}


def test_exported_and_pulled_code_has_the_option(team, lab, tmp_path):
    run = team.start(a=10, b="20 of 'subtracted', 'halved', 'ignored'")
    run.wait(PATIENCE)
    path = tmp_path / "analysis.py"
    path.write_text(run.code())
    after(run, run.decide("refunds", "ignored"))
    run.pull(path)
    for text in (run.code(), path.read_text()):
        names = {}
        exec(text, names)
        assert (names["a"](0), names["b"](0)) == (11, 21)


def test_an_earlier_answer_that_comes_back_has_the_decision(team):
    run = team.start(a=10, b=20)
    run.wait(PATIENCE)
    team.analyst.close()
    run.steer("b", "Look again")
    assert team.analyst.reached.wait(PATIENCE)
    assert run.decide("refunds", "ignored").wait(PATIENCE) == "APPLIED"
    assert after(run, run.remove_notes("b")) == {"a": 11, "b": 21}


@pytest.mark.parametrize("lab_options", [True], indirect=True)
@pytest.mark.parametrize(("option", "result"), [("subtracted", 20), ("halved", 21), ("halfed", 21)])
def test_a_line_gives_its_option_to_a_new_answer_that_lists_it(team, lab_options, option, result):
    rules = lab_options["rules"]
    rules.write_text(f'- {REFUNDS} `refunds = "ignored"`\n')
    run = team.start(a=10)
    assert run.wait(PATIENCE) == {"a": 11}
    assert run.explanation("a") == "That is all."
    rules.write_text(f'- {REFUNDS} `refunds = "{option}"`\n')
    with warnings.catch_warnings(action="ignore"):  # of an option that no answer offers
        read_rules(connection_of(team.lab), run.id)
    task = hx.task("analyst", "Take <20 of 'subtracted', 'ignored', 'halved'>", name="b")
    assert after(run, run.propose(hx.Changeset.on(run.dag).add_node(task)))["b"] == result
    assert run.dag.nodes["b"].answer.decided == {"refunds": option.replace("halfed", "ignored")}


def test_decisions_that_are_sent_at_once_all_apply(team):
    run = team.start(a=10, b=20)
    run.wait(PATIENCE)
    changes = [
        change_for(run.state, choice_of(run.state, "refunds", *each)) for each in [("subtracted", ["a"]), ("ignored",)]
    ]
    assert [run.proposed(None, change, "").wait(PATIENCE) for change in changes] == ["APPLIED", "APPLIED"]
    assert run.wait(PATIENCE) == {"a": 10, "b": 21}
    assert run.explanation("b", fresh=True, timeout=PATIENCE) == "That is all."
    assert run.result("b") == 21
