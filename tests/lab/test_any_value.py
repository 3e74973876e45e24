"""Nothing that a node or an agent sends stops the lab: a bad value fails that one attempt or message."""

from __future__ import annotations

import asyncio
import json
import time
from dataclasses import fields, replace
from decimal import Decimal
from fractions import Fraction
from functools import reduce
from typing import get_args

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

import hexdag_lab as hx
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.serial import dumps, loads
from hexdag_lab.core.evidence.evidence import Evidence
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.case_tests.state import StoredRun
from hexdag_lab.core.machine.evolve import replayed
from hexdag_lab.core.machine.execution.attempts import NOTHING
from hexdag_lab.core.proposals.goal_check import DoneWhen, GoalCheck
from hexdag_lab.core.proposals.steer import Move
from hexdag_lab.core.runs.agent_calls import Call
from hexdag_lab.core.runs.case_runs import CaseRun
from hexdag_lab.core.runs.cases import NewCase, QueueTerms
from hexdag_lab.core.runs.computation import RulesFile
from hexdag_lab.core.runs.model_calls import CallIntent, CallReceipt, CallReport
from hexdag_lab.core.runs.question import Ask
from hexdag_lab.core.runs.ratings import CaseCheck, CheckFunction, Rating
from hexdag_lab.core.runs.run import Bookmark, Failure
from hexdag_lab.core.runs.sandbox import Measure
from hexdag_lab.core.runs.worker import WorkerState
from hexdag_lab.core.studies.plan_parts import HoldoutUses
from hexdag_lab.core.studies.terms import RevisionRequest, StudyExtension, StudyTerms
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.core.votes.ballot import Choice
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.pickling import ship
from hexdag_lab.runtime.journal.audit import audited
from hexdag_lab.runtime.publish.node_output import Log
from hexdag_lab.views.model.card_model import card
from hexdag_lab.views.model.questions import asked
from hexdag_lab.worker.context import Note
from hexdag_lab.worker.dask.outbox import Outbox
from tests.depth import examples
from tests.lab import gates
from tests.runtime.kit import until


class Unprintable:
    def __str__(self):
        raise RuntimeError("no text")


class Word(str):
    pass


DEEP = reduce(lambda inner, _: [inner], range(5000), [])
ODD = [
    None, True, 0, -1, 0.5, "", "word", b"bytes", "caf\udce9", "\x00", "x" * 100_000, Word("word"), float("nan"),
    float("inf"), 1e300, 2**53, 2**64, 10**5000, 1j, Fraction(1, 3), Decimal("0.5"), Decimal("NaN"), np.int64(1),
    np.float32(0.5), np.float64("nan"), np.bool_(True), np.str_("word"), np.array(2), np.arange(3),
    np.datetime64("2026-05-01"), object(), Unprintable(), DEEP, {1: 2, "a": 3}, {"!": "Tick"}, {1, 2},
    [np.int64(1)], int,
]  # fmt: skip
LEAVES = st.integers(0, len(ODD) - 1).map(ODD.__getitem__) | st.integers() | st.floats() | st.text(st.characters())
VALUES = LEAVES | st.lists(LEAVES, max_size=3) | st.dictionaries(st.text(max_size=3), LEAVES, max_size=3)
CALL = Call("run", "model", "prompt")


class Hidden:
    """Keeps a value from Hypothesis, which would fail to print some."""

    def __init__(self, value):
        self.value = value


def one():
    return 1


def changed(record, place, value):
    """A record with one field set to a value. `place` chooses the field, also among nested records."""
    if isinstance(record, tuple):
        return record._replace(**{record._fields[place % len(record)]: value})
    names = [field.name for field in fields(record)]
    name, rest = names[place % len(names)], place // len(names)
    old = getattr(record, name)
    nested = rest and (isinstance(old, Ask | Bookmark | Call | Failure | Move) or hasattr(old, "_fields"))
    try:
        return replace(record, **{name: changed(old, rest - 1, value) if nested else value})
    except TypeError, ValueError, ArithmeticError:  # a `Call` checks its numbers itself
        return record


def assert_all_is_well(lab, run):
    """The lab still works, and the run can be read back and shown."""
    assert lab.start(hx.Dag.of(one)).wait(20) == {"one": 1}
    state = run.feed.state
    events = [loads(dumps(event)) for event in run.events()]
    assert replayed(events).seq >= state.seq
    assert asyncio.run(audited(lab._connection.store, run.id)).findings == ()
    run.chronicle()
    json.dumps(asked(state, "dana"), allow_nan=False, default=str)
    for proposal in state.proposals.values():
        card(state, proposal, time.time())


def new_lab():
    return hx.Lab(pool="inline", store="memory://", owner="dana")


# -- the context of a node

CALLS = {
    "metric name": lambda ctx, v: ctx.metric(v, 1),
    "metric value": lambda ctx, v: ctx.metric("loss", v),
    "metric step": lambda ctx, v: ctx.metric("loss", 1, step=v),
    "progress": lambda ctx, v: ctx.progress(v),
    "progress text": lambda ctx, v: ctx.progress(0.5, v),
    "log": lambda ctx, v: ctx.log(v),
    "print": lambda ctx, v: print(v),
    "skip": lambda ctx, v: ctx.skip(v),
    "checkpoint": lambda ctx, v: ctx.checkpoint(v),
    "called": lambda ctx, v: ctx.called(v),
    **{f"called {n}": lambda ctx, v, n=n: ctx.called(changed(CALL, n, v)) for n in range(len(fields(Call)))},
    "propose": lambda ctx, v: ctx.propose(v),
    "propose reason": lambda ctx, v: ctx.propose(ctx.dag.add_node(one), v),
    "propose key": lambda ctx, v: ctx.propose(ctx.dag.add_node(one), key=v),
    "propose priority": lambda ctx, v: ctx.propose(ctx.dag.add_node(one), priority=v),
    "propose params": lambda ctx, v: ctx.propose(ctx.dag.add_node(hx.NodeSpec("x", lambda p: 1, params={"p": v}))),
    "wait_for": lambda ctx, v: ctx.wait_for(v),
    "question": lambda ctx, v: ctx.question(v),
    "question options": lambda ctx, v: ctx.question("?", v),
    "question option": lambda ctx, v: ctx.question("?", [v]),
    "question label": lambda ctx, v: ctx.question("?", {v: 1}),
    "question to": lambda ctx, v: ctx.question("?", to=v),
    "question form": lambda ctx, v: ctx.question("?", form=v),
    "question default": lambda ctx, v: ctx.question("?", default=v, seconds=60),
    "question seconds": lambda ctx, v: ctx.question("?", default=1, seconds=v),
    "question key": lambda ctx, v: ctx.question("?", key=v),
    "return": lambda ctx, v: v,
    "raise": lambda ctx, v: fail(v),
}


def fail(value):
    error = ValueError(value)
    error.retry_after = value
    raise error


def calls_the_context():
    from tests.lab import gates

    return gates.calls[0](hx.context())


def try_call(lab, name, value):
    gates.calls[:] = [lambda ctx: CALLS[name](ctx, value)]
    run = lab.start(hx.Dag.of(hx.NodeSpec("n", calls_the_context)), policy=hx.OwnerDecides())
    run.feed.wait(lambda state: state.nodes["n"].state in ("SUCCEEDED", "FAILED", "SKIPPED", "SUSPENDED"), 20)
    assert_all_is_well(lab, run)
    assert len(Log.unpack(run.feed.log.pack()).lines()) == len(run.log())
    assert "could not be recorded" not in run.nodes["n"].failure, "the call itself has to refuse the value"


@pytest.mark.slow
@examples(1000)
@given(st.sampled_from(sorted(CALLS)), VALUES.map(Hidden))
def test_any_value_in_any_call_of_the_context_at_most_fails_its_node(name, hidden):
    with new_lab() as lab:
        try_call(lab, name, hidden.value)


@pytest.mark.slow
@pytest.mark.parametrize("name", CALLS)
def test_every_odd_value_in_a_call_of_the_context_at_most_fails_its_node(lab, name):
    for value in ODD:
        try_call(lab, name, value)


def test_numpy_scalars_count_as_numbers(pool):
    def train():
        ctx = hx.context()
        for epoch in np.arange(3):
            ctx.metric(np.str_("loss"), np.float32(0.5), step=epoch)
            ctx.progress(epoch / np.int64(3))
        ctx.called(Call("run", "model", "prompt", tokens=(np.int64(3), np.int64(4)), cost=np.float64(0.25)))
        ctx.propose(ctx.dag.add_node(hx.NodeSpec("more", lambda: 1)), key=np.int64(0), priority=np.int64(2))
        return ctx.question("Depth?", {np.int64(4): "four"}, default="none", seconds=np.int64(60))

    with hx.Lab(pool=pool, store="memory://", owner="dana") as lab:
        run = lab.start(hx.Dag.of(hx.NodeSpec("train", train)), run_id="r", policy=hx.OwnerDecides())
        until(lambda: run.questions)
        run.proposals["r/train-0"].vote("dana", "approve")
        run.questions["r/train.1"].answer("dana", np.int64(4))
        assert run.wait(20) == {"train": "four", "more": 1}
        assert run.result_preview("train").curves["loss"] == [[0, 0.5], [1, 0.5], [2, 0.5]]
        assert run.feed.state.paid == Fraction(1, 2)  # both attempts have called the model


def test_a_bad_value_is_named_in_the_node_s_error(lab):
    run = lab.start(hx.Dag.of(hx.NodeSpec("n", lambda: hx.context().metric("loss", 1, step="first"))))
    with pytest.raises(hx.RunFailed, match="the step of metric 'loss' must be a number, not 'first'"):
        run.wait(20)


# -- the functions of an agent

VOTES = {
    "choice": lambda context, v: v,
    "reason": lambda context, v: hx.Ballot("approve", v),
    "nodes": lambda context, v: hx.Ballot("request_changes", nodes=v),
    "most_lost": lambda context, v: hx.Ballot("approve", most_lost=v),
    "most_cost": lambda context, v: hx.Ballot("approve", most_cost=v),
    "called": lambda context, v: context.called(v),
    "raise": lambda context, v: fail(v),
}


def try_agent(name, value):
    def on_event(event, context):
        first = event.seq == 1 and "n" in context.dag
        return context.change().add_node(hx.NodeSpec("x", lambda: 1)).because(value) if first else None

    with new_lab() as lab:
        vote = lambda context: VOTES[name](context, value)  # noqa: E731
        lab.add_agent(hx.Agent("odd", vote=vote, answer=lambda: value, on_event=on_event))
        run = lab.start(hx.Dag.of(hx.question("n", "?")), policy=hx.Unanimous())
        made = run.propose(run.dag.add_node(one))

        def has_replied(state):
            answered = any(question.by or question.silent for question in state.questions.values())
            return answered and "odd" in state.proposals[made.id].cast() and state.hooks.get("odd", 1) >= 1

        run.feed.wait(has_replied, 20)
        assert_all_is_well(lab, run)


@pytest.mark.slow
@examples(300)
@given(st.sampled_from(sorted(VOTES)), VALUES.map(Hidden))
def test_whatever_an_agent_returns_counts_or_makes_it_absent(name, hidden):
    try_agent(name, hidden.value)


@pytest.mark.slow
@pytest.mark.parametrize("name", VOTES)
def test_every_odd_value_of_an_agent_counts_or_makes_it_absent(name, monkeypatch):
    # Each pickle searches the user's modules for clients, and in a whole run those are hundreds of test files.
    modules = {__name__: ship.own_modules()[__name__]}
    monkeypatch.setattr(ship, "own_modules", lambda: modules)
    for value in ODD:
        try_agent(name, value)


@pytest.mark.parametrize(
    ("vote", "choice"), [(lambda c: np.float64(2) > 1, "approve"), (lambda c: next(iter(())), "absent")]
)
def test_a_numpy_comparison_is_a_vote_and_stop_iteration_is_an_error(lab, vote, choice):
    lab.add_agent(hx.Agent("odd", vote=vote))
    run = lab.start(hx.Dag.of(hx.question("n", "?")), policy=hx.Unanimous())
    made = run.propose(run.dag.add_node(one))
    state = run.feed.wait(lambda state: "odd" in state.proposals[made.id].cast(), 20)
    assert state.proposals[made.id].cast()["odd"].choice == choice


# -- every message


def held():
    from tests.lab import gates

    gates.pass_through("held")


def messages(lab, run, proposal):
    """A valid message of each kind for a run whose node `held` runs, and whose node `asks` waits for an answer."""
    now, question, attempt = time.time(), f"{run.id}/asks.1", ("held", 1)
    change = connection_of(lab).shipping.changeset(hx.Changeset.on(run.dag).add_node(hx.NodeSpec("two", lambda: 2)))
    start = ms.StartRun(now, run.id, run.dag, FrozenDict(), lab.policy, (), "dana", "dana")
    terms = StudyTerms(f"{run.id}~s1", "asks", "", "min", ("held",), Measure(1.0), 1, FrozenDict())
    intent = CallIntent("c1", "gpt-4o", "127.0.0.1", Fraction(1, 10))
    receipt = CallReceipt("c1", "gpt-4o", "127.0.0.1", input_tokens=3, output_tokens=2, price=Fraction(1, 100))
    reported = ms.CallsReported(now, *attempt, -1, CallReport((intent,), (receipt,)), "inline")
    return [
        start,
        ms.StartStudy(now, start, terms, proposal),
        ms.SubmitExperiment(now, "dana", change, "baseline"),
        ms.EndStudy(now, "dana"),
        ms.ExperimenterAbsent(now, "other", "why"),
        ms.ExperimenterDone(now, "other"),
        ms.ExperimenterIdle(now, "other", "why"),
        ms.StopExperiment(now, "dana", "e1"),
        ms.DecideColumn(now, "dana", "paid", False, ("e1",)),
        ms.CountUses(now, HoldoutUses("rows", "digest", 3, ("digest",))),
        ms.WriteNote(now, "dana", "text"),
        ms.FlagExperiment(now, "dana", "e1", "why"),
        ms.UnflagExperiment(now, "dana", "e1"),
        ms.LeaveStudy(now, "dana"),
        ms.DiscardExperiment(now, "dana", "e1", "why"),
        ms.ExtendStudy(now, proposal, StudyExtension(terms.id, 1)),
        ms.ProposeFinding(now, f"{run.id}/s1", change, "other", Evidence(terms.id, "e1", "asks", "min", 1.0, 0.0, 1)),
        ms.ReviseFinding(now, (RevisionRequest(proposal, "dana", "simpler"),)),
        ms.AnswerRequest(now, proposal, "why"),
        ms.FindingDecided(now, proposal, True),
        ms.CatchUpStudy(now, terms.id),
        ms.Join(now, Seat("new")),
        ms.Leave(now, "other", "dana"),
        ms.Propose(now, "p", change, "dana"),
        ms.Propose(now, "p", hx.Changeset.on(run.dag), "dana", steers=Move("held", restart=True)),
        ms.CastBallot(now, proposal, "dana", Choice.APPROVE),
        ms.AnswerQuestion(now, question, "dana", '"yes"'),
        ms.TryOut(now, proposal, "dana"),
        ms.Judge(now, proposal, "dana", True),
        ms.Withdraw(now, proposal, "dana"),
        ms.AskAgain(now, "dana", proposal),
        *(kind(now, "dana") for kind in (ms.Pause, ms.Resume, ms.Finish, ms.Attach)),
        ms.Prune(now, "dana", 3),
        ms.Want(now, "dana", ("held",)),
        ms.MarkFiles(now, (("held", 1, 1, "a.csv changed"),)),
        ms.SetRulesFile(now, "dana", RulesFile("Revenue is net.")),
        ms.NoteRuleWritten(now, "dana", proposal, "- Revenue is net."),
        ms.CheckAnswers(now, "dana", ("held",)),
        ms.PoolChanged(now, 4),
        ms.WorkerSeen(now, "inline", WorkerState.IDLE),
        ms.Started(now, *attempt),
        ms.Succeeded(now, *attempt, 1.0, NOTHING),
        ms.Failed(now, *attempt, 1.0, Failure("Error", "why")),
        ms.Skipped(now, *attempt, 1.0, "why"),
        ms.Lost(now, *attempt, "why"),
        ms.Unbegun(now, *attempt),
        ms.SlotKept(now, *attempt, "why"),
        ms.Suspended(now, *attempt, 1.0, f"{run.id}/held.1", None, Ask("?")),
        ms.Checkpointed(now, *attempt, 1, NOTHING, "inline", Bookmark()),
        ms.ResultKept(now, *attempt, NOTHING),
        ms.PreviewMade(now, attempt[0], NOTHING.sha256, NOTHING, NOTHING),
        ms.LookedUp(now, ()),
        ms.LeaseTaken(now, *attempt),
        ms.LeaseBusy(now, *attempt, "another lab"),
        ms.LeaseLost(now, *attempt),
        ms.VoterAbsent(now, proposal, "other", "why"),
        ms.AnswererAbsent(now, question, "other", "why"),
        ms.HooksReturned(now, "other", 1),
        ms.AgentQueued(now, "other", True),
        ms.Called(now, "other", CALL),
        ms.Reviewed(now, proposal, "other", "approve", "why"),
        ms.ChargeExperimenter(now, "other", 1.0),
        ms.TellAgent(now, "dana", "other", "why?"),
        ms.Replied(now, "other", 1, "because"),
        ms.StopNode(now, "dana", "nobody"),
        ms.AllowSpending(now, "dana", ("nobody",)),
        ms.ExpectSpending(now, "dana", FrozenDict({"nobody": Fraction(1)})),
        ms.SetToolPolicy(now, "dana", hx.HumanApproval()),
        ms.SetOptions(now, "dana", hx.HumanApproval(), goal="a report"),
        ms.SetQueueTerms(now, "dana", QueueTerms("tickets")),
        ms.AddCases(now, "dana", (NewCase("T1", NOTHING, "digest"),)),
        ms.RateCase(now, "dana", "T1", Rating("bad", "too late", '{"refund": null}')),
        ms.SetChecks(now, "dana", (CheckFunction("polite", "code", "digest"),)),
        ms.RecordChecks(now, CheckFunction("polite", "code", "digest"), ((0, CaseCheck(True)),)),
        ms.ReportJudgeCalls(now, CallReport()),
        ms.RecordGoalCheck(now, GoalCheck(False, "no source", 1), DoneWhen("cites", "code", "digest")),
        ms.ReopenGoalCheck(now, "dana"),
        ms.RetryCases(now, "dana", ("T1",)),
        ms.CancelCases(now, "dana", ("T1",)),
        ms.Poll(now, "dana"),
        ms.CaseRunEnded(now, "a", 1, "T1", StoredRun(CaseRun())),
        ms.ArchiveCases(now, ("T1",), NOTHING, 1),
        ms.SetModels(now, "dana", hx.Models(prices={"llama": (1, 2)})),
        ms.ReserveCall(now, replace(intent, agent="other")),
        reported,
        ms.AskRoom(now, terms.id, reported),
        ms.ChargeStudy(now, terms.id, Fraction(1), Fraction(1, 2)),
        ms.HideResults(now, "dana", ("nobody",)),
        ms.LoginGiven(now, "postgresql://reader@127.0.0.1/shop"),
        ms.Slept(now, 1.0),
        ms.Tick(now),
        ms.Dispatch(now),
        Note(now, *attempt, "text", metric=("loss", 1.0, 1)),
    ]


def busy_run(lab):
    lab.add_agent(hx.Agent("other"))
    run = lab.start(hx.Dag.of(held, hx.question("asks", "?")), policy=hx.Unanimous())
    run.feed.wait(lambda state: state.questions and state.nodes["held"].state == "RUNNING", 20)
    return run, run.propose(run.dag.add_node(one)).id


def test_there_is_an_example_of_every_message(lab):
    assert {type(message) for message in messages(lab, *busy_run(lab))} == {*get_args(ms.Message), Note}


@pytest.mark.slow
@examples(1000)
@given(st.integers(0, 200), st.integers(0, 80), VALUES.map(Hidden))
def test_any_value_in_any_field_of_any_message_leaves_the_lab_working(kind, place, hidden):
    with new_lab() as lab:
        try:
            run, proposal = busy_run(lab)
            valid = messages(lab, run, proposal)
            connection_of(lab).client.put(run.id, changed(valid[kind % len(valid)], place, hidden.value))
            assert_all_is_well(lab, run)
            run.cancel()
        finally:
            gates.reset()


# -- what cannot be journaled


def test_a_report_that_cannot_be_decided_fails_its_attempt(lab):
    run, _ = busy_run(lab)
    connection_of(lab).client.put(run.id, ms.Skipped(time.time(), "held", 1, 1.0, object()))
    run.feed.wait(lambda state: state.nodes["held"].state == "FAILED", 20)
    assert "could not be recorded: Skipped.why must be text" in run.nodes["held"].failure


@pytest.mark.parametrize("field", [field.name for field in fields(ms.CallsReported)])
def test_a_report_of_calls_with_an_empty_field_leaves_the_lab_working(lab, field):
    run, _ = busy_run(lab)
    report = ms.CallsReported(time.time(), "held", 1, -1, CallReport(), "inline")
    connection_of(lab).client.put(run.id, replace(report, **{field: None}))
    assert_all_is_well(lab, run)


def test_a_note_that_cannot_be_saved_does_not_keep_the_run_from_ending(lab):
    run = lab.start(hx.Dag.of(held))
    gates.reached("held")
    connection_of(lab).client.put(run.id, Note(time.time(), "held", 1, "text", metric=("loss", 1.0, np.int64(1))))
    until(run.log)
    gates.open_gate("held")
    assert run.wait(20) == {"held": None}


def test_a_report_that_is_too_large_for_the_store_fails_its_attempt(lab, monkeypatch):
    monkeypatch.setattr("hexdag_lab.runtime.stores.common.LARGEST", 10_000)
    run = lab.start(hx.Dag.of(one, hx.NodeSpec("large", lambda: "x" * 20_000)))
    with pytest.raises(hx.RunFailed, match=r"large.*could not be recorded.*at most 10,000") as failed:
        run.wait(20)
    assert failed.value.results == {"one": 1}


@pytest.mark.slow
def test_another_process_is_told_that_its_command_cannot_be_journaled(labs, monkeypatch):
    lab, other = labs
    run, proposal = busy_run(lab)
    monkeypatch.setattr("hexdag_lab.runtime.leader.batch.summary", lambda state: 1 / 0)
    answer = connection_of(other).client.command(run.id, ms.Withdraw(time.time(), proposal, "dana")).result(20)
    assert "cannot write this to the journal" in str(answer)
    monkeypatch.undo()
    assert run.proposals[proposal].state == "OPEN"


def test_a_worker_sends_the_other_reports_of_a_batch_and_fails_the_one_that_it_cannot_encode():
    sent = []
    outbox = Outbox(sent.extend, lambda seconds, flush: None)
    outbox.say("r", ms.Skipped(1.0, "bad", 1, 1.0, object()), hurry=False)
    outbox.say("r", ms.Skipped(1.0, "good", 1, 1.0, "why"))
    assert [(type(m), m.node) for m in (loads(data) for _, data in sent)] == [(ms.Failed, "bad"), (ms.Skipped, "good")]
