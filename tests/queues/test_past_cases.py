"""The test of a proposal runs past cases dry on both sides, in the world as it was."""

from __future__ import annotations

import os
from dataclasses import dataclass
from pathlib import Path

import httpx
import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.case_tests import evolve_tests
from hexdag_lab.core.machine.evolve import replayed
from hexdag_lab.lab.admin.storage_admin import audit
from hexdag_lab.runtime.leader import archiving
from hexdag_lab.runtime.publish import tested_cases
from hexdag_lab.runtime.publish.conversations.reader import ConversationReader
from hexdag_lab.runtime.publish.run_view import case_view
from hexdag_lab.testing.endpoint import Misbehaviour
from tests.agents.conftest import NEEDS_MODELS
from tests.model_calls.billing import MODELS, PRICE, Model, ask
from tests.model_calls.budgets import next_day  # noqa: F401
from tests.queues.past_cases import book as book
from tests.queues.past_cases import (
    hold,
    open_desk,
    propose,
    refunds,
    run_test,
    solver,
    summary,
)
from tests.queues.past_cases import lab_options as lab_options
from tests.queues.past_cases import model as model
from tests.queues.walking import ME, PATIENCE, change_to, lines, mail, request_of, write


def run_of(desk, proposal, key, side="proposed"):
    return tested_cases.tested_case(desk.view, proposal.id, key, side)


def test_both_sides_are_asked_afresh_from_where_they_part_and_nothing_is_left_behind(lab, model, book):
    desk = open_desk(lab, model, book)
    desk.rate("a", "bad", expect={"refund": None})
    desk.rate("b", "good")
    before, written = desk.state, lines(book)
    proposal = propose(desk, solver("strict"))
    result = run_test(desk, proposal)
    assert (result.fixed, result.broken, result.read_today) == (["a"], ["b"], [])
    assert sorted(model.prompts[4:]) == sorted(["kind a", "kind b", "strict a", "strict b"] * 4)
    after = desk.state
    assert (after.steps.entries, after.ledger, after.paid) == (before.steps.entries, before.ledger, before.paid)
    assert (after.queue.cases, lines(book)) == (before.queue.cases, written)
    assert after.case_tests.paid == 16 * PRICE
    assert replayed(desk.events()).case_tests == after.case_tests

    current, proposed = run_of(desk, proposal, "a", "current"), run_of(desk, proposal, "a")
    assert (current.results, proposed.results) == ({"solve": "paid 10"}, {"solve": "nothing"})
    assert "strict a" in str(ConversationReader("solve").read(case_view(proposed), "a"))

    assert run_test(desk, propose(desk, solver("very strict"))).fixed == ["a"]
    assert set(model.prompts[20:]) == {"very strict a", "very strict b"}


def test_an_edit_that_changes_no_request_is_free_also_on_archived_cases(lab, model, book, monkeypatch):
    monkeypatch.setattr(archiving, "KEEP", 0)
    monkeypatch.setattr(archiving, "PAGE", 2)
    desk = open_desk(lab, model, book)
    desk.feed.wait(lambda state: state.queue.archived_count == 2, PATIENCE)
    proposal = propose(desk, solver(suffix="!"))
    assert run_test(desk, proposal).other_results == ["a", "b"]
    assert (len(model.prompts), run_of(desk, proposal, "a").results) == (4, {"solve": "paid 10!"})


def test_a_way_back_to_the_version_of_the_recording_is_asked_afresh_too(lab, model, book):
    desk = open_desk(lab, model, book, cases={"a": 10})
    change_to(desk, solver("polite"))
    assert not run_test(desk, propose(desk, solver())).not_checked
    assert model.prompts[2:] == ["polite a", "kind a"]


def test_answers_of_people_and_reworded_actions_get_their_recorded_results(lab, model, book):
    def asker(question, text, other):
        @hx.node(each="tickets")
        def solve(amount, book, url):
            answer = hx.context().question(question, options=["yes", "no"])
            return answer, mail(book, "a", text), refunds(book, other)

        return solve

    desk = open_desk(lab, model, book, asker("Go?", "we are very sorry", "a"), cases={"a": 10})
    desk.inbox()[0].answer(ME, "yes")
    desk.wait(PATIENCE)
    proposal = propose(desk, asker("Go?", "we do apologise for this", "z"))
    assert run_test(desk, proposal).read_today == ["a"]
    assert run_of(desk, proposal, "a").results == {"solve": ("yes", "we are very sorry", 0)}
    assert run_test(desk, propose(desk, asker("Stop?", "hi", "a"))).not_checked == ["a"]
    assert not list(desk.state.open_questions())


def test_a_recorded_rejection_is_played_back_but_meets_no_rating(lab, model, book):
    desk = open_desk(lab, model, book, cases={"a": 900})
    request_of(desk, "a").vote(ME, "reject", "too much")
    desk.wait(PATIENCE)
    desk.rate("a", "bad", expect={"refund": None})
    proposal = propose(desk, solver("strict"))
    assert run_test(desk, proposal).fixed == ["a"]
    assert "too much" in run_of(desk, proposal, "a", "current").results["solve"]


def test_changed_shared_nodes_run_dry_and_once(lab, model, book):
    def graph(word):
        @hx.node
        def policy(book, url):
            ask(url, word)
            mail(book, "boss", word)
            return word

        @dataclass
        class Answer:
            text: str

        @hx.node(each="tickets")
        def solve(amount, policy):
            return Answer(policy)

        return policy, solve

    desk = open_desk(lab, model, book, *graph("old"), concurrency=1)
    proposal = lab.queue("desk", hx.Dag.of(*graph("new"))).inbox()[0]
    assert run_test(desk, proposal).other_results == ["a", "b"]
    assert run_of(desk, proposal, "b").results["solve"].text == "new"
    assert (model.prompts, lines(book), desk.result("policy")) == (["old", "new"], ["mail boss old"], "old")


def test_a_changed_shared_node_also_runs_if_it_had_no_result_when_that_was_proposed(lab, model, book):
    def graph(word):
        @hx.node
        def policy():
            return word

        @hx.node(each="tickets")
        def solve(amount, book, url, policy):
            return policy

        return policy, solve

    def propose(word):
        return lab.queue("desk", hx.Dag.of(*graph(word))).inbox()[0]

    desk = open_desk(lab, model, book, *graph("first"))
    desk.pause()
    second = propose("second")
    second.vote(ME, "approve")
    assert second.wait(PATIENCE) == "APPLIED"
    third = propose("third")
    desk.resume()
    desk.feed.wait(lambda state: state.nodes["policy"].passed, PATIENCE)
    run_test(desk, third)
    assert run_of(desk, third, "a").results["solve"] == "third"


def poster():
    @hx.node(each="tickets")
    def solve(amount, book, url):
        try:
            return httpx.post(f"{url}/search", json={}, verify=False).status_code
        except Exception:
            return "caught"

    return solve


def with_effects():
    @hx.node(each="tickets", effects=True)
    def solve(amount, book, url):
        write(book, "effect")

    return solve


@pytest.mark.parametrize(("make_node", "why"), [(poster, "was refused"), (with_effects, "effects=True")])
def test_what_may_write_does_not_run_and_is_not_checked(lab, model, book, make_node, why):
    desk = open_desk(lab, model, book)
    result = run_test(desk, propose(desk, make_node()))
    assert (result.not_checked, lines(book, "effect")) == (["a", "b"], [])
    assert why in result.tallies["a"].why


def test_an_allowed_host_gets_its_requests(lab, model, book):
    desk = open_desk(lab, model, book)
    proposal = propose(desk, poster())
    assert run_test(desk, proposal).not_checked
    lab.queue("desk", allow=["127.0.0.1"])
    assert not run_test(desk, proposal).not_checked


@pytest.mark.parametrize("word", ["kind", "polite"])
def test_an_outage_on_one_side_is_not_checked(lab, model, book, word):
    desk = open_desk(lab, model, book)
    model.script = lambda prompt: Misbehaviour(status=503) if word in prompt else None
    result = run_test(desk, propose(desk, solver("polite")))
    assert result.not_checked == ["a", "b"]
    assert "provider" in result.tallies["a"].why


def test_a_crash_counts_against_the_proposal(lab, model, book):
    desk = open_desk(lab, model, book)
    assert run_test(desk, propose(desk, solver(suffix=1))).broken == ["a", "b"]


@pytest.mark.usefixtures("next_day")
@pytest.mark.filterwarnings("ignore:This test can spend")
def test_a_funded_test_stops_at_its_limit_and_takes_none_of_the_days_money(lab, model, book):
    desk = open_desk(lab, model, book, budget=hx.Budget(cost=0.15, per="day"))
    proposal = propose(desk, solver("polite"))
    result = run_test(desk, proposal, budget=0.1)
    assert (result.not_checked, len(model.prompts)) == (["a", "b"], 5)
    assert "no money" in result.tallies["a"].why
    assert not run_test(desk, proposal, budget=1).not_checked
    assert run_test(desk, propose(desk, solver("strict"))).not_checked
    desk.add({"c": 5})
    desk.wait(PATIENCE)
    assert desk.spent == 6 * PRICE


def test_more_cases_are_added_to_those_that_have_run(lab, model, book):
    desk = open_desk(lab, model, book, cases=dict.fromkeys("abc", 1))
    desk.add({"old": 1}, done=True)
    proposal = propose(desk, solver("polite"))
    assert [len(run_test(desk, proposal, cases=count).cases) for count in (1, 1, 9)] == [1, 1, 3]
    assert len(model.prompts) == 12


def test_a_case_whose_value_is_gone_is_not_checked(model, book, tmp_path):
    @hx.node(each="tickets")
    def solve(text, book, url):
        return len(text)

    with hx.Lab(pool="inline", store=f"sqlite:///{tmp_path}/lab.db", owner=ME, models=MODELS) as lab:
        desk = open_desk(lab, model, book, solve, cases={"a": os.urandom(200_000).hex(), "b": "x"})
        (blob,) = tmp_path.rglob(f"*{desk.state.queue.cases['a'].value.sha256[8:]}*")
        blob.unlink()
        result = run_test(desk, propose(desk, solver("strict")))
        assert (result.not_checked, len(result.cases)) == (["a"], 2)
        assert "pruned" in result.tallies["a"].why


def test_real_cases_go_on_beside_a_test_which_ends_with_its_proposal(lab, model, book):
    desk = open_desk(lab, model, book, concurrency=1)
    reached, go = hold(model, "polite")
    proposal = propose(desk, solver("polite"))
    proposal.test()
    assert reached.wait(PATIENCE)
    desk.add({"c": 5})
    desk.wait(PATIENCE)
    proposal.vote(ME, "reject")
    assert summary(desk, proposal).not_checked == ["a", "b"]
    go.set()


def test_a_test_goes_on_after_a_restart(model, book, tmp_path):
    options = {"pool": "inline", "store": f"sqlite:///{tmp_path}/lab.db", "owner": ME, "models": MODELS}
    with hx.Lab(**options) as lab:
        desk = open_desk(lab, model, book)
        reached, go = hold(model, "kind")
        proposal = propose(desk, solver("polite"))
        proposal.test()
        assert reached.wait(PATIENCE)
    go.set()
    with hx.Lab(**options) as lab:
        desk = lab.queue("desk")
        assert not summary(desk, proposal).not_checked
        assert (model.prompts.count("polite a"), len(lines(book))) == (1, 2)
    assert not audit(options["store"], "desk").findings


def test_old_tests_leave_the_state(lab, model, book, monkeypatch):
    monkeypatch.setattr(evolve_tests, "MAX_KEPT", 1)
    desk = open_desk(lab, model, book, cases={"a": 1})
    still_open, rejected, latest = (propose(desk, solver(suffix=suffix)) for suffix in "!?.")
    run_test(desk, still_open)
    run_test(desk, rejected)
    rejected.vote(ME, "reject")
    run_test(desk, latest)
    assert [test.proposal for test in desk.state.case_tests.recent] == [still_open.id, latest.id]


@pytest.mark.slow
def test_on_one_worker_with_proposed_settings_and_a_kill(model, book, tmp_path, monkeypatch):
    def graph(prompt):
        @hx.node(each="tickets")
        def solve(amount, book, url):
            tone = os.environ["DESK_TONE"]
            if tone == "rude" and not Path(f"{book}.killed").exists():
                Path(f"{book}.killed").touch()
                os._exit(1)
            ask(url, prompt)
            return mail(book, hx.context().item, tone), tone

        return solve

    monkeypatch.setenv("DESK_TONE", "warm")
    with hx.Lab(workers=1, store=f"sqlite:///{tmp_path}/lab.db", owner=ME, models=MODELS) as lab:
        desk = open_desk(lab, model, book, graph("kind"))
        reached, go = hold(model, "polite")
        proposal = propose(desk, graph("polite"))
        proposal.test()
        assert reached.wait(PATIENCE)
        desk.add({"c": 5})
        desk.wait(PATIENCE / 2)
        go.set()
        assert not summary(desk, proposal).not_checked
        proposal.vote(ME, "reject")

        monkeypatch.setenv("DESK_TONE", "rude")
        (proposal,) = lab.queue("desk", hx.Dag.of(graph("kind"))).inbox()
        proposal.test()
        assert not summary(desk, proposal).not_checked
        tones = [run_of(desk, proposal, "a", side).results["solve"][1] for side in ("current", "proposed")]
        assert tones == ["warm", "rude"]
        desk.add({"d": 5})
        desk.wait(PATIENCE)
        assert sorted(lines(book)) == [f"mail {key} warm" for key in "abcd"]


def test_a_proposed_input_reaches_only_the_proposed_side(lab, model, book):
    desk = open_desk(lab, model, book, cases={"a": 1})
    with Model() as other:
        (proposal,) = lab.queue("desk", inputs={"book": book, "url": other.url}).inbox()
        run_test(desk, proposal)
        assert other.prompts == model.prompts[2:] == ["triage a", "kind a"]


def test_a_lookup_is_replayed_whatever_its_data_unless_its_code_has_changed(lab, model, book):
    def graph(stock, measure):
        @hx.tool(read_only=True)
        def count():
            return measure(stock)

        @hx.node(each="tickets")
        def solve(amount, book, url):
            return count()

        return solve

    def last(stock):
        return stock[-1]

    desk = open_desk(lab, model, book, graph([1], last), cases={"a": 1})
    assert not run_test(desk, propose(desk, graph([1, 2], last))).read_today
    proposal = propose(desk, graph([1], lambda stock: 5))
    assert run_test(desk, proposal).read_today == ["a"]
    assert run_of(desk, proposal, "a").results == {"solve": 5}


@pytest.mark.parametrize(("share", "result", "fixed"), [(1, "paid 450, lowered", []), (2, "paid 450", ["a"])])
def test_a_corrected_call_is_corrected_again_and_judged_as_it_was_asked_for(lab, model, book, share, result, fixed):
    @hx.tool(approve=True, edited=lambda result, arguments: f"{result}, lowered")
    def pay(amount: int) -> str:
        return f"paid {amount}"

    def payer(share):
        @hx.node(each="tickets")
        def solve(amount, book, url):
            return pay(amount // (share or 1))

        return solve

    desk = open_desk(lab, model, book, payer(None), cases={"a": 900})
    request_of(desk, "a").vote(ME, "approve", arguments={"amount": 450})
    desk.wait(PATIENCE)
    desk.rate("a", "bad", expect={"pay": {"amount": 450}})
    proposal = propose(desk, payer(share))
    assert run_test(desk, proposal).fixed == fixed
    assert run_of(desk, proposal, "a").results == {"solve": result}


def test_a_revision_is_tested_on_other_cases_and_on_those_that_were_broken(lab, model, book):
    desk = open_desk(lab, model, book, cases=dict.fromkeys("abcd", 1))
    first = propose(desk, solver(suffix=1))
    (broken,) = run_test(desk, first, cases=1).broken
    change = hx.Changeset.between(desk.dag, hx.Dag.of(solver(suffix="!")))
    roles = {
        case.role: case.key for case in run_test(desk, desk.propose(change, by=ME, in_reply_to=first), cases=2).cases
    }
    assert roles["shown"] == broken != roles["drawn"]


@NEEDS_MODELS
@pytest.mark.slow
def test_the_calls_of_an_agents_stage_are_charged_to_the_test(lab, model, book):
    @hx.node(agent="writer", each="solve")
    def title(outcome: str) -> str:
        """Write a title."""

    lab.add_agent(hx.LLMAgent("writer", model="metered", url=model.url, answer_tokens=10, votes=False))
    desk = open_desk(lab, model, book, solver(), title, cases={"a": 1})
    assert not run_test(desk, propose(desk, solver(suffix="!"), title)).not_checked
    assert (desk.spent, desk.state.case_tests.paid) == (3 * PRICE, 2 * PRICE)
