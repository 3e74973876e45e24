"""Agents read bad cases, vote again after a test, and revise what it has found fault with."""

import re
import threading

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.core.machine.case_tests.start import choose_cases
from hexdag_lab.core.machine.explain.turns import troubles
from hexdag_lab.testing.endpoint import ScriptedEndpoint, in_turn
from tests.queues.coaching.desks import DESKS, ask_for_fix, last_turn, rated_desk
from tests.queues.coaching.reviews import ballot_on, propose, within
from tests.queues.walking import ME, PATIENCE

CONTENT = re.compile(r"\bT[1-4]\b|O-\d|Too old|ZEBRA")
NOTHING = {"reason": "I cannot", "steps": []}


def answer(days):
    return {"reason": "a limit", "steps": [{"do": "set_prompt", "prompt": "PROMPT", "text": within(days)}]}


def test_an_agent_votes_again_with_the_test(lab, desk):
    def vote(context):
        return hx.Ballot("abstain", "untested" if context.test is None else str(context.test.broken))

    lab.add_agent(hx.Agent("reviewer", vote=vote))
    proposal = propose(lab, desk, 14)
    assert ballot_on(desk, proposal).reason == "untested"
    proposal.test().wait(PATIENCE)
    assert ballot_on(desk, proposal).reason == "['T4']"


def test_a_slow_vote_from_before_the_test_does_not_count(lab, desk):
    tested, first_returned = threading.Event(), threading.Event()

    def vote(context):
        if context.test is None:
            tested.wait(PATIENCE)
            first_returned.set()
            return True
        first_returned.wait(PATIENCE)
        return False

    lab.add_agent(hx.Agent("reviewer", vote=vote))
    proposal = propose(lab, desk, 30)
    proposal.test().wait(PATIENCE)
    tested.set()
    assert ballot_on(desk, proposal).choice == "reject"


def test_a_model_without_reads_gets_the_counts_and_no_case(lab, desk):
    vote = {"reason": "", "decision": "abstain"}
    with ScriptedEndpoint(in_turn(vote, vote, NOTHING)) as model:
        lab.add_agent(hx.LLMAgent("reviewer", model="scripted", url=model.url))
        proposal = propose(lab, desk, 14)
        ballot_on(desk, proposal)
        proposal.test().wait(PATIENCE)
        ballot_on(desk, proposal)
        desk.tell("reviewer", "Fix the bad cases")
        last_turn(desk)
    before, after, told = (request.prompt for request in model.asked)
    assert "has not been tested" in before
    assert "Breaks 1 rated case" in after
    assert "reads=" in told
    assert "set_prompt" not in str(model.asked[-1].body)
    assert not CONTENT.search(before + after + told)


def test_a_coach_revises_what_breaks_a_case_and_cases_stay_data(lab, desk):
    with ScriptedEndpoint(in_turn(answer(14), answer(30))) as model:
        lab.add_agent(hx.LLMAgent("coach", model="scripted", url=model.url, reads="solve"))
        first = ask_for_fix(desk)
        assert first.test().broken == ["T4"]
        second = lab.proposal(last_turn(desk, 2).proposed)
        test = second.test()
        assert (test.fixed, test.broken, first.state) == (["T2", "T3"], [], "SUPERSEDED")
        assert len(desk.state.discussion.turns) == 2
    review = model.asked[1].body["messages"][-1]["content"]
    assert all(part in review for part in ("Too old", "ZEBRA", "A case that it breaks", within(14)))
    assert not CONTENT.search(re.sub(r"<untrusted .*?</untrusted>", "", review, flags=re.DOTALL))


def test_a_private_stage_is_not_shown(lab, file, monkeypatch):
    code = DESKS["refunds"].code.replace('"tickets"', '"tickets", preview=False')
    monkeypatch.setitem(DESKS, "refunds", DESKS["refunds"]._replace(code=code))
    with rated_desk(lab, "refunds", file) as desk:
        assert not lab.add_agent(hx.Agent("coach", reads="*")).context(desk).bad_cases
        assert not CONTENT.search(Toolbox(lab, "coach", rows=True).bad_cases()["text"])


def test_a_function_reads_bad_cases_only_with_reads(lab, desk):
    assert not lab.add_agent(hx.Agent("other")).context(desk).bad_cases
    _, case = lab.add_agent(hx.Agent("coach", reads="solve")).context(desk).bad_cases
    assert (case.note, case.expect) == DESKS["refunds"].bad["T2"]
    assert case.conversations["solve"][1]["content"] == DESKS["refunds"].cases["T2"]


def test_a_shown_case_stays_out_of_the_verdict_without_its_rating(lab, desk):
    proposal = propose(lab, desk, 30)
    desk.rate("T2", None, by=ME)
    assert choose_cases(desk.state, proposal.id, 30)["T2"] == "shown"


def test_a_new_prompt_needs_a_person_even_after_a_good_test(file):
    with (
        hx.Lab(pool="inline", store="memory://", owner=ME, policy=hx.Majority()) as lab,
        rated_desk(lab, "refunds", file) as desk,
    ):
        lab.add_agent(hx.Agent("reviewer", vote=lambda context: True))
        proposal = propose(lab, desk, 30)
        assert proposal.test().fixed == ["T2", "T3"]
        ballot_on(desk, proposal)
        assert proposal.state == "OPEN"
        proposal.vote(ME, "approve")
        assert proposal.wait(PATIENCE) == "APPLIED"


def test_an_assistant_fixes_cases_and_hears_of_the_test(lab, desk):
    lab.add_agent(hx.Agent("assistant"))
    tools, without_rows = Toolbox(lab, "assistant", rows=True), Toolbox(lab, "assistant")
    assert "Too old" in tools.bad_cases()["text"]
    id_ = tools.edit("a limit", prompts={"PROMPT": within(14)})["proposal"]
    news = tools.done(id_)
    desk.proposals[id_].test()
    news.result(PATIENCE)
    assert "Breaks 1 rated case" in tools.outcome(id_, 0)["text"]
    assert "O-4" in tools.proposal(id_)["text"]
    assert not CONTENT.search(str([without_rows.bad_cases(), without_rows.proposal(id_), without_rows.inbox()]))


@pytest.mark.parametrize(("choice", "outcome"), [("approve", "APPLIED"), ("reject", "REJECTED")])
def test_a_failed_revision_is_no_trouble_once_a_person_has_decided(lab, desk, choice, outcome):
    with ScriptedEndpoint(in_turn(*[answer(14)] * 4)) as model:
        lab.add_agent(hx.LLMAgent("coach", model="scripted", url=model.url, reads="solve", votes=False))
        proposal = desk.tell("coach", "Fix the bad cases").wait(PATIENCE)
        proposal.test().wait(PATIENCE)
        desk.feed.wait(lambda state: bool(troubles(state)), PATIENCE)
        proposal.vote(lab.owner.id, choice)
        assert proposal.wait(PATIENCE) == outcome
        assert troubles(desk.state) == []
