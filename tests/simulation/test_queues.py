"""The law of queues in simulated labs; and broken cores, to show that the world would notice."""

from collections import Counter
from functools import cache

import pytest

from hexdag_lab.core.machine.case_tests import jobs
from hexdag_lab.core.machine.decide import apply
from hexdag_lab.core.machine.messages import CallsReported, CancelCases
from hexdag_lab.core.machine.queues import commands, walkers
from hexdag_lab.core.machine.steps.passes import ScopePass
from hexdag_lab.testing.crowd import OWNER
from hexdag_lab.testing.world import WorldBroken
from tests.depth import either
from tests.simulation import mutants
from tests.simulation.queue_world.law_of_tests import is_of_test
from tests.simulation.queue_world.world import KEYS, QueueWorld

SEEDS = either(range(2, 14), range(400))


@cache
def outcome(seed):
    return QueueWorld(seed).run()


@pytest.mark.slow
@pytest.mark.timeout(900)
def test_each_accepted_case_ends_on_its_version_and_no_request_is_dead():
    total = sum((outcome(seed).counts for seed in SEEDS), Counter())
    for what in ("RunAttached", "WorkerChanged", "VersionCommitted", "CaseRetried", "CallRefused", "CasesArchived"):
        assert total[what], what
    for what in ("RulesChanged", "VoteHandedOver"):
        assert total[what], what
    for state in ("done", "failed", "cancelled"):
        assert any(outcome(seed).state.queue.count(state) for seed in SEEDS), state


@pytest.mark.slow
@pytest.mark.timeout(900)
def test_each_test_of_a_proposal_ends_and_none_moves_the_ledger():
    total = sum((outcome(seed).counts for seed in SEEDS), Counter())
    assert total["CaseTestStarted"] >= 2 * len(SEEDS)
    assert total["CaseTested"] >= 4 * len(SEEDS)
    for what in ("tests completed", "tests stopped", "job made", "job lost", "failovers in a job", "CaseTestCharged"):
        assert total[what], what


def test_the_same_seed_gives_the_same_journal():
    assert QueueWorld(4).run().journal == outcome(4).journal


def test_a_late_copy_of_a_report_is_not_charged_again_once_its_case_is_archived():
    reports = []

    def overhear(state, message):
        if isinstance(message, CallsReported) and message.report.intents and not is_of_test(message):
            reports.append(message)
        return apply(state, message)

    for seed in range(2, 60):
        reports.clear()
        state = QueueWorld(seed, apply=overhear).run().state
        if any(case.page and case.cost and case.state == "done" for case in map(state.queue.case, KEYS) if case):
            break
    assert reports
    for report in reports:
        if all(state.queue.case(intent.item).page for intent in report.report.intents):
            after, _, _ = apply(state, report)
            assert (after.paid, len(after.ledger.open)) == (state.paid, 0)


def test_a_late_copy_of_a_tests_report_reserves_no_call_that_has_ended():
    announcements, repeated = {}, []

    def repeat_after_the_end(state, message):
        after, events, effects = apply(state, message)
        if isinstance(message, CallsReported) and after.case_tests.with_job(message.fence):
            announcements.update((intent.id, message) for intent in message.report.intents)
            for receipt in message.report.receipts:
                again, _, _ = apply(after, announcements[receipt.id])
                repeated.append(receipt.id in again.case_tests.with_job(message.fence).job.reserved)
        return after, events, effects

    for seed in SEEDS:
        QueueWorld(seed, apply=repeat_after_the_end).run()
        if repeated:
            break
    assert set(repeated) == {False}


def test_a_lost_grant_is_repeated_although_its_case_was_cancelled_since():
    repeats = []

    def cancel_and_repeat(state, message):
        after, events, effects = apply(state, message)
        for id_ in set(after.steps.running).difference(state.steps.running):
            intent = after.steps.entries[id_].intent
            cancelled, _, _ = apply(after, CancelCases(message.at, OWNER, (intent.place.item,)))
            _, _, asked = apply(cancelled, message)
            (answer,) = [effect for effect in asked if getattr(effect, "number", 0) == message.number]
            ids = [each.id for each in message.report.steps.intents]
            repeats.append(answer.content.steps[ids.index(id_)].kind)
        return after, events, effects

    QueueWorld(3, apply=cancel_and_repeat).run()
    assert set(repeats) == {"run"}


def never(*_):
    pass


FAULTS = {
    "an action is forgotten": (ScopePass, "action", never, "runs again without|in place of"),
    "a cancel leaves its requests": (commands, "drop_requests", never, "is dead"),
    "a lost walker keeps its cases": (walkers, "_lose", never, "never ends|is left"),
    "all get the newest results": (walkers, "records_of", lambda state, _: state.nodes, "of another version"),
    "a test gets no job": (jobs, "dispatch", never, "the test of .* never ends"),
    "both sides run the current code": (jobs, "proposed_state", lambda state, _: state, "is tested with"),
}


@pytest.mark.slow
@pytest.mark.parametrize("fault", FAULTS)
def test_the_law_catches_a_broken_core(monkeypatch, fault):
    *patch, error = FAULTS[fault]
    monkeypatch.setattr(*patch)
    with pytest.raises(WorldBroken, match=error):
        [QueueWorld(seed).run() for seed in range(18, 80)]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("mutant", "error"), [(mutants.no_dry_run, "a test acts"), (mutants.one_purse, "a test moves the ledger")]
)
def test_the_law_catches_a_test_that_moves_a_ledger(mutant, error):
    with pytest.raises(WorldBroken, match=error):
        [QueueWorld(seed, apply=mutant).run() for seed in SEEDS]
