"""The verdict on a change of a real queue, and what follows from "worse"."""

import json
import time

import pytest
from openai import OpenAI

import hexdag_lab as hx
from hexdag_lab.core.evidence.change_outcome import Period
from hexdag_lab.core.machine.evolve import replayed
from hexdag_lab.core.machine.explain.outline import CardOutline
from hexdag_lab.core.machine.queues import outages
from hexdag_lab.lab.admin.storage_admin import audit
from hexdag_lab.runtime.notices.notices import DECISIONS, WORSE, as_message, notices
from hexdag_lab.testing.endpoint import Misbehaviour, ScriptedEndpoint
from tests.queues.coaching.desks import last_turn
from tests.queues.outcomes.desks import CRASHES, FINE, LARGE, RUDE, WatchedDesk, polite
from tests.queues.walking import ME, PATIENCE

pytestmark = pytest.mark.slow


def told(desk, since=0.0):
    return [notice for notice in notices(desk.queue.state, time.time(), since) if notice.body["kind"] == WORSE]


def alerts_of(desk, change):
    state = desk.queue.state
    return CardOutline(state, state.proposals[change.id]).alerts


@pytest.fixture
def worse(desk):
    desk.handle(*[FINE] * 40)
    change = desk.propose("Use the mini model")
    change.test(cases=5).wait()
    desk.apply(change)
    desk.handle(*[CRASHES, FINE] * 10)
    return change


def test_only_an_applied_change_of_a_queue_has_an_outcome(desk, lab):
    desk.handle(*[FINE] * 30, LARGE)
    (call,) = desk.queue.inbox()
    change = desk.propose()
    assert (desk.apply(call).outcome, change.outcome) == (None, None)
    outcome = desk.apply(change).outcome
    assert (outcome.verdict, outcome.after) == ("watching", Period(0, 0))
    run = lab.start(hx.Dag.of(hx.NodeSpec("rows", lambda: 1)))
    added = run.propose(run.dag.add_node(hx.NodeSpec("more", lambda: 2)))
    assert (added.wait(PATIENCE), added.outcome) == ("APPLIED", None)


def test_worse_is_on_the_card_beside_the_forecast_and_in_one_notice(desk, worse):
    outcome = worse.outcome
    assert (outcome.verdict, outcome.before, outcome.after) == ("worse", Period(40, 0), Period(20, 10))
    assert outcome.wrong_cases == tuple(f"T{number}" for number in range(40, 60, 2))
    (alert,) = alerts_of(desk, worse)
    assert (alert["kind"], alert["details"][0]) == ("worse", "Its test on 5 past cases broke none.")
    assert "10 of 20 cases went wrong, against 0 of 40 before" in worse.to_markdown()
    (notice,) = told(desk)
    assert (notice.is_among(DECISIONS), notice.body["proposal"]) == (True, worse.id)
    _, text = as_message(notice.body)
    assert "Use the mini model" in text
    assert "two periods" in text
    assert "ann@" not in text
    assert (desk.verdicts(), desk.queue.state.version) == ([(2, "worse")], 2)


def test_the_revert_is_an_open_proposal_that_can_be_tested(desk, worse):
    revert = worse.propose_revert()
    assert (revert.state, worse.propose_revert()) == ("OPEN", revert)
    assert revert.test(cases=5).broken == []
    desk.apply(revert)
    assert desk.queue.dag == desk.queue.versions[0].dag
    assert told(desk, since=time.time()) == []  # to a later notifier, a reverted version is no news
    assert (worse.outcome.after, revert.outcome.verdict) == (Period(20, 10), "watching")
    with pytest.raises(hx.Refused, match="moved on to v3"):
        worse.propose_revert()
    with pytest.raises(hx.Refused, match="no verdict"):
        revert.propose_revert()


def test_the_journal_folds_to_the_same_outcome(desk, worse):
    assert replayed(desk.queue.events()).queue.watches == desk.queue.state.queue.watches


def test_a_change_holds(desk):
    desk.handle(*[FINE] * 210)
    change = desk.change()
    desk.handle(*[FINE] * 110)
    outcome = change.outcome
    assert (outcome.verdict, outcome.before, outcome.after) == ("held", Period(200, 0), Period(100, 0))
    assert (alerts_of(desk, change), told(desk)) == ((), [])
    state = desk.queue.state
    assert CardOutline(state, state.proposals[change.id]).standing[0].startswith("it has held: 0 of 100 cases")
    assert "It has held: 0 of 100 cases" in change.to_markdown()


def test_agents_get_the_event_and_a_coach_gets_its_cases(desk, lab):
    seen = []

    def coach(event, context):
        if event.kind == "ChangeWentWrong":
            seen.append((event.proposal, event.outcome.wrong_cases, context.bad_cases))

    lab.add_agent(hx.Agent("coach", role="executor", reads="solve", on_event=coach))
    desk.options["tests"] = [polite]
    desk.handle(*[FINE] * 40)
    change = desk.change()
    keys = desk.handle(RUDE, CRASHES)
    desk.queue.feed.wait(lambda state: state.hooks["coach"] >= state.hookable, PATIENCE)
    ((proposal, wrong, cases),) = seen
    assert (proposal, list(wrong)) == (change.id, keys)
    assert {case.key: case.note for case in cases} == {"T40": "it fails the test polite", "T41": "it has failed"}
    fix = desk.propose(by="coach")
    assert desk.queue.state.proposals[fix.id].shown_cases == tuple(keys)


@pytest.mark.parametrize("reads", ["solve", ()])
def test_a_model_reads_the_cases_only_if_it_may(desk, lab, worse, reads):
    with ScriptedEndpoint(lambda prompt: {"reason": "nothing to do", "steps": []}) as model:
        lab.add_agent(hx.LLMAgent("coach", model="scripted", url=model.url, reads=reads))
        desk.queue.tell("coach", "Fix the bad cases")
        last_turn(desk.queue)
        prompt = model.asked[0].prompt
    assert "10 of 20 cases went wrong" in prompt
    assert ("T58" in prompt) == bool(reads)


def test_a_model_can_propose_after_the_event(desk, lab):
    with ScriptedEndpoint(lambda prompt: {"reason": "nothing to do", "steps": []}) as model:
        lab.add_agent(hx.LLMAgent("coach", model="scripted", url=model.url, votes=False, proposes={"ChangeWentWrong"}))
        desk.handle(*[FINE] * 40)
        desk.change()
        desk.handle(*[CRASHES] * 5)
        desk.queue.feed.wait(lambda state: state.hooks["coach"] >= state.hookable, PATIENCE)
        (asked,) = model.asked
    assert "v2 by ap/p1 is worse" in asked.prompt


def test_overruled_calls_count_unless_the_change_touches_approve(desk):
    desk.handle(*[FINE] * 40)
    change = desk.change(limit=50)
    desk.handle(*[LARGE] * 5, *[FINE] * 20)
    desk.decide_calls("reject")
    assert (change.outcome.verdict, change.outcome.after) == ("watching", Period(25, 0))


def test_ratings_and_judges_do_not_count(desk):
    with ScriptedEndpoint(lambda prompt: "FAIL" if "rude" in prompt else "PASS") as model:
        url = model.url

        def judge(solve):
            messages = [{"role": "user", "content": solve}]
            answer = OpenAI(base_url=url, api_key="none").chat.completions.create(model="gpt-4o", messages=messages)
            return answer.choices[0].message.content

        desk.options["tests"] = [judge]
        desk.handle(*[FINE] * 12)
        change = desk.change()
        for key in desk.handle(*[RUDE] * 5):
            assert desk.queue.cases[key].tests == {"judge": False}
            desk.queue.rate(key, "bad")
    assert (change.outcome.verdict, change.outcome.after) == ("watching", Period(5, 0))


# -- bad input


def test_no_case_before_the_change(desk):
    change = desk.change()
    desk.handle(*[CRASHES, FINE] * 10)
    assert (change.outcome.before, desk.verdicts(), told(desk)) == (Period(0, 0), [(2, "unclear")], [])


def test_two_changes_within_a_minute_are_both_named_and_reverted(desk):
    desk.handle(*[FINE] * 40)
    first, second = desk.change("Use the mini model"), desk.change("Fix a typo")
    desk.handle(*[CRASHES, FINE] * 5)
    assert (first.outcome.verdict, second.outcome.verdict) == ("unclear", "worse")
    assert (second.outcome.also_suspect, second.outcome.teaches_trust) == (2, False)
    (notice,) = told(desk)
    assert '"Use the mini model" and "Fix a typo"' in notice.body["reason"]
    assert first.id in alerts_of(desk, second)[0]["details"][1]
    desk.apply(second.propose_revert())
    assert desk.queue.dag == desk.queue.versions[0].dag


def test_a_change_after_one_that_is_worse_is_not_blamed_alone(desk, worse):
    second = desk.change()
    desk.handle(*[CRASHES] * 5)
    assert (second.outcome.verdict, second.outcome.also_suspect, second.outcome.teaches_trust) == ("worse", 2, False)


def test_an_outage_of_the_provider_right_after_a_change(lab, monkeypatch):
    monkeypatch.setattr(outages, "MAX_FAILED_IN_A_ROW", 100)
    with ScriptedEndpoint(lambda prompt: Misbehaviour(503) if "down" in prompt else "fine") as model:

        @hx.node(each="mails", params={"url": model.url, "edition": 0})
        def solve(mail, url, edition):
            if mail:
                client = OpenAI(base_url=url, api_key="none", max_retries=0)
                client.chat.completions.create(model="gpt-4o", messages=[{"role": "user", "content": mail}])

        desk = WatchedDesk(lab)
        desk._queue = lab.queue("ap", hx.Dag.of(solve))
        desk.handle(*[""] * 40)
        change = desk.apply(desk.queue.set_params("solve", {"edition": 1}))
        desk.handle(*["down"] * 12)
    assert desk.queue.cases.counts["failed"] == 12
    assert (change.outcome.verdict, change.outcome.after) == ("watching", Period(0, 0))


def test_a_test_that_is_added_later_is_held_against_both_periods(desk, lab):
    desk.handle(*[RUDE, FINE] * 100)
    change = desk.change()
    desk.handle(*[RUDE, FINE] * 30)
    lab.queue("ap", tests=[polite])
    desk.settle()
    assert (change.outcome.before, change.outcome.after) == (Period(200, 100), Period(60, 30))
    assert change.outcome.verdict != "worse"


def test_a_test_that_is_added_later_can_show_a_fault(desk, lab):
    desk.handle(*[FINE] * 40)
    change = desk.change()
    desk.handle(*[RUDE, FINE] * 10)
    lab.queue("ap", tests=[polite])
    desk.settle()
    assert (change.outcome.verdict, change.outcome.after) == ("worse", Period(20, 10))
    lab.queue("ap", tests=[])
    assert (change.outcome.verdict, change.outcome.after) == ("worse", Period(20, 10))


def test_a_test_that_cannot_check_the_earlier_cases_does_not_count(desk):
    def has_order(solve):
        return json.loads(solve)["order"] > 0

    desk.options["tests"] = [has_order]
    desk.handle(*[FINE] * 40)
    change = desk.change()
    desk.handle(*[{"amount": 1, "answer": json.dumps({"order": number % 2})} for number in range(20)])
    assert (change.outcome.verdict, change.outcome.after) == ("watching", Period(20, 0))


def test_a_retry_that_mends_a_case_neither_clears_its_version_nor_blames_the_next(desk):
    desk.handle(*[FINE] * 40)
    bad = desk.change()
    desk.handle(*[{"amount": 1, "crashes_in": [1]}, FINE] * 12)
    fix = desk.change()
    desk.queue.retry()
    desk.settle()
    assert desk.queue.cases.counts == {"done": 64}
    assert (bad.outcome.verdict, bad.outcome.after) == ("worse", Period(24, 12))
    assert (fix.outcome.before, fix.outcome.after, len(told(desk))) == (Period(64, 12), Period(0, 0), 1)


def test_one_group_with_fifty_failures(desk, monkeypatch):
    monkeypatch.setattr(outages, "MAX_FAILED_IN_A_ROW", 100)
    desk.options["group"] = "order"
    desk.handle(*[{**FINE, "order": number} for number in range(40)])
    change = desk.change()
    for key in desk.handle(*[{**CRASHES, "order": "PO-1"}] * 50):
        desk.queue.feed.wait(lambda state, key=key: state.queue.case(key).state == "failed", PATIENCE)
        desk.queue.cancel(items=[key])
    desk.settle()
    assert (change.outcome.verdict, change.outcome.after) == ("watching", Period(1, 1))


def test_a_cancelled_case_is_in_neither_count_unless_it_had_gone_wrong(desk):
    desk.handle(*[FINE] * 40)
    change = desk.change()
    desk.queue.cancel(items=desk.handle(CRASHES, *[LARGE] * 5))
    assert change.outcome.after == Period(1, 1)


def test_a_moved_listener_is_held_against_no_version(desk):
    desk.options["group"] = "order"
    desk.handle(*[{**FINE, "order": number} for number in range(40)])
    harmless = desk.change()
    keys = desk.handle(*[{**FINE, "order": number, "crashes_in": [2], "listens": True} for number in range(5)])
    desk.handle(*[{**FINE, "order": number} for number in range(5, 100)])
    breaking = desk.change()
    desk.queue.retry(items=keys)
    desk.settle()
    assert desk.queue.cases.counts["failed"] == 5
    assert (harmless.outcome.verdict, harmless.outcome.after) == ("held", Period(95, 0))
    assert breaking.outcome.before.wrong == 0


def test_a_change_is_not_blamed_alone_while_the_cases_of_the_one_before_are_open(desk):
    desk.handle(*[FINE] * 100)
    desk.change()
    desk.handle(*[LARGE] * 20)
    second = desk.change()
    desk.handle(*[CRASHES] * 9)
    assert (second.outcome.verdict, second.outcome.also_suspect, second.outcome.teaches_trust) == ("worse", 2, False)


@pytest.mark.parametrize("rules_come", ["before", "after"])
def test_overruled_calls_do_not_count_across_new_approvers(desk, rules_come):
    desk.handle(*[FINE] * 40)
    if rules_come == "after":
        change = desk.change()
    desk.apply(desk.queue.propose_rules(tool_policy=hx.Owners({"*": ME})))
    if rules_come == "before":
        change = desk.change()
    desk.handle(*[LARGE] * 5)
    desk.decide_calls("reject")
    assert (change.outcome.verdict, change.outcome.after) == ("watching", Period(5, 0))


def test_a_restart_between_a_case_and_its_verdict(tmp_path):
    store = f"sqlite:///{tmp_path / 'lab.db'}"

    def open_lab():
        return hx.Lab(pool="inline", store=store, owner=ME)

    with open_lab() as lab:
        desk = WatchedDesk(lab)
        desk.handle(*[FINE] * 40)
        id_ = desk.change().id
        desk.handle(CRASHES, LARGE)
        assert desk.verdicts() == []
    with open_lab() as lab:
        started = time.time()
        desk._queue = lab.queue("ap")
        desk.decide_calls("reject")
        (notice,) = told(desk, started)
        assert (lab.proposal(id_).outcome.verdict, notice.series) == ("worse", notice.id)
    with open_lab() as lab:
        started = time.time()
        desk._queue = lab.queue("ap")
        desk.handle(CRASHES, FINE)
        assert (desk.verdicts(), told(desk, started)) == ([(2, "worse")], [notice])
        desk.apply(lab.proposal(id_).propose_revert())
    report = audit(store, "ap")
    assert (report.findings, [outcome.verdict for outcome in report.verdicts]) == ((), ["worse"])


@pytest.mark.parametrize(("choice", "verdict"), [("approve", "held"), ("reject", "worse")])
def test_nothing_has_held_while_calls_wait_that_could_make_it_worse(desk, choice, verdict):
    desk.handle(*[FINE] * 40)
    change = desk.change()
    desk.handle(*[LARGE] * 5, *[FINE] * 120)
    desk.change()
    assert (change.outcome.verdict, change.outcome.after) == ("watching", Period(95, 0))
    desk.decide_calls(choice)
    assert change.outcome.verdict == verdict
