"""`decide(state, message) -> (events, effects)`: the meaning of a message in a state. Pure and total.

`apply` also returns the next state, so that a controller need not fold the events a second time. `recover` returns the
effects to repeat after a crash.

A *message* is a command or a report. An *event* is a fact for the journal. An *effect* is something that the controller
has to do, such as to submit a task or to reply. A `Step` collects the events and effects of one message. The *pool* is
the run's workers, with their scheduler. A *turn* is a request to an agent for a plan, a repair or a revision. A
*walker* is an attempt that takes the cases of a queue through their stages.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cache
from typing import Any

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.lazy_modules import first_entry
from hexdag_lab.core.dag.catalog import HIGH
from hexdag_lab.core.runs.budget import budget_of
from hexdag_lab.core.runs.run import SETTLED, RunStatus
from hexdag_lab.core.votes.policies.people import PersonForRisk

from . import aftermath, first_options, lost_calls, rule_checks
from . import effects as ef
from . import events as ev
from . import messages as ms
from .attempt_rules import rules_for
from .budget import budget_requests, days, item_limit
from .case_tests import jobs
from .case_tests import reports as job_reports
from .case_tests import start as test_start
from .discussion import goal_checks, turns
from .execution import attempt_failures, attempts, changed_files, locks, lost_results, run_control, shards
from .execution.replaced_agents import queued_with_old_agent
from .model_calls import grants
from .proposals import (
    advice,
    agent_suspension,
    apply_proposal,
    goal_notes,
    holding,
    missed_reviews,
    outcomes,
    proposals,
    signatures,
    tool_voters,
    tool_votes,
)
from .proposals import kinds as proposal_kinds
from .questions import questions
from .questions.questions import unanswered
from .queues import commands, listening, new_rules, polls, ratings, verdicts, walkers
from .queues import requests as queue_requests
from .queues.table import is_stage
from .reuse import reuse
from .state import RunState
from .step import Sign, Step, TakesParams, unsigned, without_catalog
from .steps import replies, reports, waits
from .steps.inheritance import inherit, learn_of_failed_runs
from .studies import file_data, money, opening, requests, study
from .trials import checks as voter_checks
from .trials import reading_queue, trials


def decide(state: RunState, message: ms.Message) -> tuple[list[ev.AnyEvent], list[ef.Effect]]:
    """The events that record a message, and the effects that it asks of the world."""
    step = Step(state, message.at)
    _handle(step, message)
    return step.events, step.effects


def apply(
    state: RunState,
    message: ms.Message,
    earliest: float = 0.0,
    sign: Sign = unsigned,
    takes_params: TakesParams = without_catalog,
) -> tuple[RunState, list[ev.AnyEvent], list[ef.Effect]]:
    """Handle a message as `decide` does, and return the new state along with the events and the effects.

    The last three arguments bring what the pure core lacks: a clock, the lab's key and the catalog.

    Args:
        state: The run's state before the message.
        message: A command or a report.
        earliest: No event gets an earlier time. It keeps a run's time going after the clock was set back.
        sign: Signs a value with the lab's key.
        takes_params: Says whether an operation of the catalog accepts a node's parameters.
    """
    step = Step(state, message.at, earliest, sign, takes_params)
    _handle(step, message)
    return step.state, step.events, step.effects


def _handle(step: Step, message: ms.Message) -> None:
    """Add to `step` the events and effects of a message, and of all that follows from it."""
    old_state = step.state
    if old_state.study is not None:  # the state belongs to a study, which has handlers of its own
        _handle_in_study(step, message)
        return
    if not old_state.started and not isinstance(message, ms.StartRun | ms.StartStudy):
        if isinstance(message, ms.COMMANDS):  # the sender of a command waits for a reply
            step.reply(Refused("there is no such run", rule="unknown-run", fix="see lab.runs()"))
        return
    # Renew a daily budget before the message can spend from it, unless a new leader takes over (`Attach`). That handler
    # must first stop the budget's clock at the last event, or the time without a leader would count as used.
    has_daily_budget = old_state.day is not None
    if has_daily_budget and not isinstance(message, ms.Attach):
        days.renew_if_due(step)
    _call_handler(step, message)
    _follow_pool(step, message)
    _follow_up(step, old_state, message)


def _handle_in_study(step: Step, message: ms.Message) -> None:
    """Give a message to a study's own handlers, and charge the study's calls of models to the run that it improves."""
    old_state = step.state
    study.decide(step, message)
    if step.state.ledger.open:
        lost_calls.charge_lost(step, message)
    money.charge_run(step, old_state)


def _follow_up(step: Step, old_state: RunState, message: ms.Message) -> None:
    """Let each feature react to what a message's handler has changed since `old_state`."""
    # After a message such as the loss of a worker, some model calls will never report their cost. Charge them now.
    if step.state.ledger.open and replies.may_lose_calls(step, message):
        lost_calls.charge_lost(step, message)
    _follow_up_proposals(step, old_state, message)
    # Nodes that wait for a vote or an answer go on if it has come.
    waits.follow_up(step, old_state, message)
    # In a queue, the cases that have just ended may show whether an earlier change has helped.
    if old_state.queue is not None:
        verdicts.record_verdicts(step, old_state.queue)
    if old_state.resting:
        _wake_if_needed(step)
    # The new events may give an agent a turn, and may make nodes wait for an agent or let them go on.
    if step.events:
        turns.follow_up(step, old_state)
        holding.begin_holds(step)
        holding.end_holds(step)
    if step.state.readings:
        reading_queue.follow(step, old_state, message)


def _follow_up_proposals(step: Step, old_state: RunState, message: ms.Message) -> None:
    """Bring the open proposals up to date with what has changed since `old_state`."""
    # `earlier_rules` grows when a run gets new rules, which may change who decides its open proposals.
    if step.state.earlier_rules is not old_state.earlier_rules:
        turns.tell_of_new_goal(step, old_state)
        new_rules.hand_over_votes(step)
    # One proposal's end may change the others. The handler of `Dispatch` has seen to that itself.
    if step.state.proposals is not old_state.proposals and not isinstance(message, ms.Dispatch):
        aftermath.follow_proposals(step)
    if step.state.open and step.state.nodes is not old_state.nodes:
        aftermath.follow_answers(step)
    # In a queue with groups, a new message may outdate a call of a tool that waits for approval.
    if old_state.queue is not None and old_state.queue.terms.group:
        queue_requests.replace_requests(step)


def _call_handler(step: Step, message: ms.Message) -> None:
    """Call the handler of the message's type."""
    if (routed := rules_for(message).route(step, message)) is not None:
        kind: type = type(routed)
        handler = _HANDLERS.get(kind) or _feature_handler(kind)
        handler(step, routed)


def _follow_pool(step: Step, message: ms.Message) -> None:
    """If the message says that workers have come or gone, end the work that was lost, and use the new workers."""
    # Without an event, the report has changed nothing.
    if step.events and isinstance(message, ms.WorkerSeen | ms.PoolChanged):
        shards.follow_pool(step, message)  # a shard is one worker's part of a map
        if step.state.queue is not None:
            walkers.follow_pool(step, message)
    # A proposal's test on past cases runs as a job in the pool. End that job if its worker is gone, or if a new leader
    # has taken over (`Attach`).
    if step.state.case_tests.recent and isinstance(message, ms.Attach | ms.WorkerSeen):
        job_reports.follow_pool(step, message)


def _wake_if_needed(step: Step) -> None:
    """Wake a resting run if the step has given it work again. Otherwise only bring its status up to date."""
    # `Publish` sends a version to the pool, which keeps none while the run rests. Only `_wake` sends any.
    new_versions = [effect for effect in step.effects if isinstance(effect, ef.Publish)]
    step.effects = [effect for effect in step.effects if not isinstance(effect, ef.Publish)]
    state = step.state
    # A queue's stages never count as ended, so a finished queue would always seem to have nodes left.
    if state.finished and state.queue is not None:
        return
    has_unsettled_nodes = state.left > 0
    awaits_members = state.open or state.discussion.open  # open proposals, or agents that were asked something
    has_open_trial = state.is_trying  # somebody tries nodes out, without a proposal
    if has_unsettled_nodes or has_open_trial or awaits_members or _may_need_goal_check(step):
        _wake(step, new_versions)
    elif any(isinstance(event, ev.VersionCommitted) for event in step.events):
        # The run stays at rest, but its status may change: the new version may have removed the node that had failed.
        status = attempts.final_status(state)
        if status is not state.status:
            step.emit(ev.RunFinished, status=status)


def _wake(step: Step, new_versions: Sequence[ef.Publish]) -> None:
    """Record that a resting run goes on, and send the pool and the agents what they need for that."""
    step.emit(ev.RunWoken)
    # The pool needs all versions again, before any task. The new ones stay changesets, which are quick to send.
    numbers = {effect.version for effect in new_versions}
    old_versions = [effect for effect in published(step.state) if effect.version not in numbers]
    step.effects = [*old_versions, *new_versions, *step.effects]
    # Ask again for agents' missing votes on calls of tools: the process that asked for them may have ended.
    step.effects += tool_voters.late_votes(step.state)


def _may_need_goal_check(step: Step) -> bool:
    """Return whether the run's `done_when` may have to be called again, although no node has to run."""
    # A revert brings other results, and more money lets a postponed check call its model.
    causes = (ev.VersionCommitted, ev.BudgetRaised, ev.OptionsSet, ev.RulesChanged, ev.GoalCheckReopened)
    has_changed = any(isinstance(event, causes) for event in step.events)
    return has_changed and attempts.may_meet_goal(step.state)


def recover(state: RunState) -> list[ef.Effect]:
    """The effects to repeat when a controller takes over: show the versions to workers, and ask agents that have not
    voted.

    Submissions follow from the next `Dispatch`, because after `Attach` nothing counts as submitted."""
    if state.resting or not state.started or state.study is not None:
        return []
    return [*published(state), *unasked(state), *unanswered(state), *turns.awaited_replies(state)]


def published(state: RunState) -> list[ef.Publish]:
    """All versions, for workers that may know none of them.

    Each is a whole graph, so that a run which wakes for every question does not compare and send its whole history."""
    return [ef.Publish(version.number, version.dag) for version in state.versions]


def unasked(state: RunState) -> list[ef.AskVote]:
    """The agents whose ballots are missing and who can be asked."""
    missing = [ask for proposal in state.open_proposals() for ask in apply_proposal.missing_votes(proposal)]
    return missing + tool_voters.late_votes(state)


def _start(step: Step, m: ms.StartRun) -> None:
    """Starts a new run, unless it exists already or a map exceeds the limit on items."""
    if step.state.started:
        return step.reply(Refused(f"run {m.run} already exists", rule="run-exists", fix="choose another run_id"))
    if m.queue is None and (refused := item_limit.refusal_of_maps(budget_of(m.budget), m.dag.nodes.values())):
        return step.reply(refused)
    risky = any(listed.risk == HIGH for listed in m.operations.values())
    policy = PersonForRisk(m.policy) if risky and not isinstance(m.policy, PersonForRisk) else m.policy
    step.emit(
        ev.RunStarted, run=m.run, dag=m.dag, inputs=m.inputs, policy=policy, seats=m.seats, owner=m.owner, by=m.by,
        schedule=m.schedule, budget=m.budget, done=m.done, trust=m.trust, operations=m.operations,
        tool_policy=m.tool_policy, tool_credits=m.tool_credits, earlier_actions=m.earlier_actions,
        known=m.known, fence=m.fence, defined_in=m.defined_in, models=m.models, goal=m.goal, dry_run=m.dry_run,
        queue=m.queue, reloads=m.reloads, subgraphs=m.subgraphs, notes=m.notes, done_when=m.done_when,
        awaits_options=m.awaits_options, rules=m.rules, is_fork=m.is_fork and m.rules is not None,
    )  # fmt: skip
    inherit(step, m.inherited, m.noes)
    learn_of_failed_runs(step, m.failed_run_actions)
    if (not m.is_fork or step.state.lacks_plan) and not m.awaits_options:  # until then, it has only questions
        turns.ask_for_plans(step)
        holding.hold_for_plans(step)
    step.act(ef.Publish(1, step.state.dag))
    return step.reply(m.run)


def _join(step: Step, m: ms.Join) -> None:
    """Adds a person or an agent to the run, or updates its seat, and involves it in open votes and plans."""
    if (dropped := signatures.key_dropped(step.state, m.seat)) is not None:
        return step.reply(dropped)
    _take_seat(step, m)
    return step.reply(m.seat.id)


def _take_seat(step: Step, m: ms.Join) -> None:
    away = m.seat.hooks is not None and m.seat.id not in step.state.hooks  # as after an Attach without it
    if (step.state.seats.get(m.seat.id) != m.seat or away or m.past) and not step.state.finished:
        step.emit(ev.SeatTaken, seat=m.seat, past=m.past)
        opening.tell_studies(step, m)
        proposals.add_reviewer(step, m.seat)
        holding.take_back_ahead(step, m.seat)
        step.take_back(queued_with_old_agent(step.state, m.seat.id), f"{m.seat.id} was added again")
        turns.ask_late_planner(step, m.seat)
    if m.seat.holds:  # whoever adds a failed watcher again has probably mended it
        holding.ask_again(step, m.seat.id)


def _answer(step: Step, m: ms.AnswerQuestion) -> None:
    questions.answer(step, m)
    holding.follow_answer(step, m.question)


def _hide_results(step: Step, m: ms.HideResults) -> None:
    refusal = proposals.refusal_to_steer(step.state, m.by)  # or an agent could hide its work from its reviewers
    if refusal is None and not step.state.finished:
        step.emit(ev.ResultsHidden, nodes=m.nodes, by=m.by, is_by_lab=m.is_by_lab)
    step.reply(refusal or True)


def _leave(step: Step, m: ms.Leave) -> None:
    """Withdraw an agent's proposals, let no vote wait for it, and take its seat."""
    if m.agent in step.state.seats and m.agent != step.state.owner and not step.state.finished:
        why = f"{m.by} withdrew the invitation of {m.agent}"
        for id_ in [p.id for p in step.state.proposals.values() if p.by == m.agent and not p.terminal]:
            apply_proposal.end(step, ev.ProposalWithdrawn, id_, why, m.by)
        late_ids = [ask.proposal for ask in tool_voters.late_votes(step.state)]
        for id_ in [p.id for p in step.state.open_proposals()] + late_ids:
            proposals.voter_absent(step, ms.VoterAbsent(at=m.at, proposal=id_, agent=m.agent, why=why))
        step.emit(ev.SeatLeft, agent=m.agent, by=m.by)
        opening.tell_studies(step, m)
    step.reply(True)


def _attach(step: Step, m: ms.Attach) -> None:
    """Resumes the run under a new controller, and records the results that were lost with the old pool."""
    known = lost_results.lost(step.state)
    gone, again = tuple(n for n in lost_results.only_in_pool(step.state) if n not in known), tuple[str, ...]()
    if not step.state.resting:
        again = lost_results.needed(step.state, (*known, *gone))
        before = step.state
        step.emit(ev.RunAttached, by=m.by, again=again, absent=m.absent)
        attempt_failures.fail_cut_off_nodes(step, before)
        step.effects += recover(step.state)
    unused = tuple((name, step.state.nodes[name].fence) for name in gone if name not in again)
    unused += tuple(item[:2] for item in step.state.unstored)
    if unused:
        step.emit(ev.ResultsLost, nodes=unused)
    for seat in m.seats:
        if step.state.seats.get(seat.id) != seat and signatures.key_dropped(step.state, seat) is None:
            _take_seat(step, ms.Join(m.at, seat))
    return step.reply(step.state.run)


def _try_out(step: Step, m: ms.TryOut) -> None:
    if m.plan is not None and m.plan.check is not None:
        voter_checks.start_check(step, m)
    elif m.cases is None:
        trials.try_out(step, m)
    else:
        test_start.start_test(step, m)


def _pause(step: Step, m: ms.Pause) -> None:
    refused = proposals.refusal_to_steer(step.state, m.by) or proposals.at_rest(step.state)
    state = step.state
    # A pause for money lets a queue's cases go on, and may end at midnight. A person's pause does neither.
    may_go_on = state.short is not None and (state.day is not None or state.queue is not None)
    if refused is None and (state.status is RunStatus.RUNNING or may_go_on):
        run_control.pause(step, m.by)
    step.reply(refused or True)


def _resume(step: Step, m: ms.Resume) -> None:
    refused = proposals.refusal_to_steer(step.state, m.by) or proposals.at_rest(step.state)
    if refused is None and step.state.status is RunStatus.PAUSED:
        step.emit(ev.RunResumed, by=m.by)
    if refused is None and (
        stopped := tuple(name for name, hold in step.state.ledger.holds.items() if hold.stopped_by)
    ):
        step.emit(ev.SpendingAllowed, nodes=stopped, by=m.by)
    step.reply(refused or True)


def _stop_node(step: Step, m: ms.StopNode) -> None:
    """Stops a node from spending more, and withdraws its attempt and those submitted downstream of it."""
    refused: Refused | None = proposals.refusal_to_steer(step.state, m.by)
    if refused is None and is_stage(step.state, m.node):
        text = f"{m.node} is a stage of a queue, and cannot be stopped by itself"
        refused = Refused(text, rule="queue", fix="pause the queue, or cancel some of its cases")
    rec = step.state.nodes.get(m.node)
    if refused is None and rec is not None and rec.state not in SETTLED:
        step.emit(ev.SpendingHeld, node=m.node, version=step.state.version, by=m.by)
        if rec.submitted:
            nodes = (m.node, *step.submitted_below([m.node]))
            step.recall(nodes)
            step.emit(ev.AttemptsWithdrawn, nodes=nodes, why=f"{m.by} has stopped {m.node}")
    step.reply(refused or True)


def _allow_spending(step: Step, m: ms.AllowSpending) -> None:
    refused = proposals.refusal_to_steer(step.state, m.by)
    held = tuple(name for name in m.nodes if name in step.state.ledger.holds)
    if refused is None and held and not step.state.resting:
        step.emit(ev.SpendingAllowed, nodes=held, by=m.by)
    step.reply(refused or True)


def _expect_spending(step: Step, m: ms.ExpectSpending) -> None:
    refused = proposals.refusal_to_steer(step.state, m.by)
    if refused is None and m.prices != step.state.ledger.earlier_prices and not step.state.finished:
        step.emit(ev.SpendingExpected, prices=m.prices, by=m.by)
    step.reply(refused or True)


def _finish(step: Step, m: ms.Finish) -> None:
    """Closes a resting run or an idle queue for good, and ends its studies."""
    state = step.state
    refused: Refused | None = proposals.refusal_to_steer(state, m.by)
    if refused is None and m.by == state.owner and run_control.is_idle_queue(state):
        run_control.end_run(step, m.by, RunStatus.SUCCEEDED, "the queue was finished")
    elif refused is None and not state.resting:
        text = f"run {state.run} is {state.status}: only a resting run can be finished"
        refused = Refused(text, rule="running", fix="run.wait() or run.cancel() first")
    if refused is None and not state.finished:
        step.emit(ev.RunClosed, by=m.by)
        opening.tell_studies(step, ms.EndStudy(at=m.at, by=state.owner, why=f"{m.by} finished the run"))
    step.reply(refused or True)


def _no_study(step: Step, m: ms.Message) -> None:
    step.reply(Refused(f"{step.state.run} is a run, not a study", rule="study", fix="open one with run.improve(…)"))


def _succeeded(step: Step, m: ms.Succeeded) -> None:
    if step.state.queue is not None:
        m = polls.take_cases(step, m)
    attempts.succeeded(step, m)


def _suspended(step: Step, m: ms.Suspended) -> None:
    if m.gave_up:
        waits.give_up(step, m)
    elif m.keeps_answer:
        rule_checks.keep_answer(step, m)
    else:
        attempts.suspended(step, m)


def _tick(step: Step, m: ms.Tick) -> None:
    """Handles all timers that are due: retries, moves, deadlines, holds and those of a queue."""
    if not step.state.resting:
        attempts.retries_due(step)
        run_control.moves_due(step)
        proposals.deadlines(step)
        questions.deadlines(step)
        holding.holds_due(step)
        if step.state.queue is not None:
            walkers.reloads_due(step)
            walkers.probe_due(step)
            polls.start_if_due(step)
            listening.deadlines_due(step)


def _dispatch(step: Step, message: ms.Dispatch) -> None:
    """Apply the approved proposals, and then start whatever can start. A `Dispatch` follows each batch of messages."""
    _apply_proposals(step)
    budget_requests.watch(step)  # pauses the run at a limit of its budget, or resumes it if the work fits again
    attempts.dispatch(step, message)
    if (note := goal_checks.due_note(step.state)) and attempts.may_meet_goal(step.state):
        goal_notes.send_note(step, note)
        attempts.dispatch(step, message)
    if step.state.queue is not None:
        walkers.dispatch(step)  # gives the waiting cases to walkers
    # If this dispatch has met a node that the budget cannot pay for, the run may have to pause and ask for more.
    if step.exceeds_budget:
        budget_requests.watch(step)


def _apply_proposals(step: Step) -> None:
    """Apply the approved proposals that need not wait any longer, and release the nodes that were held for them."""
    if step.state.approved:
        proposal_kinds.land(step)
    # Go on with the tests of proposals on a queue's past cases. The end of a test may apply its proposal.
    if step.state.case_tests.recent:
        jobs.dispatch(step)
    # Update the other proposals, the turns and the holds now, so that this dispatch submits the released nodes.
    # `_follow_up` would do so only after the submissions, and the next dispatch needs a message that may never come.
    if step.events:
        aftermath.follow_proposals(step)
        turns.drop_needless_turns(step)
        holding.end_holds(step)
    trials.end_trials(step)  # stops the nodes that were tried out for a proposal that is now decided
    if step.state.is_trying:
        voter_checks.end_checks(step)


Handler = Callable[[Step, Any], None]

_HANDLERS: Mapping[type, Handler] = {
    ms.StartRun: _start,
    ms.Join: _join,
    ms.Leave: _leave,
    ms.Attach: _attach,
    ms.Pause: _pause,
    ms.Resume: _resume,
    ms.Finish: _finish,
    ms.Want: lost_results.want,
    ms.AnswerQuestion: _answer,
    ms.TellAgent: turns.tell,
    ms.Replied: turns.replied,
    ms.RecordGoalCheck: goal_checks.record_check,
    ms.ReopenGoalCheck: goal_checks.reopen_check,
    ms.TryOut: _try_out,
    ms.SubmitExperiment: _no_study,
    ms.ChargeExperimenter: _no_study,
    ms.EndStudy: _no_study,
    ms.ExperimenterAbsent: _no_study,
    ms.ExperimenterDone: _no_study,
    ms.ExperimenterIdle: _no_study,
    ms.StopExperiment: _no_study,
    ms.DiscardExperiment: _no_study,
    ms.DecideColumn: _no_study,
    ms.CountUses: _no_study,
    ms.WriteNote: _no_study,
    ms.FlagExperiment: _no_study,
    ms.UnflagExperiment: _no_study,
    ms.LeaveStudy: _no_study,
    ms.ExtendStudy: _no_study,
    ms.ReviseFinding: _no_study,
    ms.FindingDecided: _no_study,
    ms.Judge: outcomes.judge,
    ms.AnswererAbsent: questions.missing,
    ms.AgentQueued: holding.time_holds,
    ms.StopNode: _stop_node,
    ms.AllowSpending: _allow_spending,
    ms.ExpectSpending: _expect_spending,
    ms.PoolChanged: attempts.pool_changed,
    ms.LoginGiven: attempts.login_given,
    ms.WorkerSeen: attempts.worker_seen,
    ms.Started: attempts.started,
    ms.Succeeded: _succeeded,
    ms.Failed: attempt_failures.failed,
    ms.Skipped: attempt_failures.skipped,
    ms.Lost: attempt_failures.lost,
    ms.Unbegun: run_control.unbegun,
    ms.SlotKept: waits.note_slot_kept,
    ms.Suspended: _suspended,
    ms.Checkpointed: run_control.checkpointed,
    ms.ResultKept: attempts.result_kept,
    ms.PreviewMade: attempts.preview_made,
    ms.LookedUp: reuse.looked_up,
    ms.LeaseTaken: locks.taken,
    ms.LeaseBusy: locks.busy,
    ms.LeaseLost: locks.lost,
    ms.Slept: lambda step, m: None,  # only the time of a study stands still
    ms.CaseRunEnded: lambda step, m: None,  # no job of a test has its fence
    ms.Tick: _tick,
    ms.Dispatch: _dispatch,
}


def _feature_tables() -> Iterator[Mapping[type, Handler]]:
    """Yield a table of handlers for each feature that a plain run does not need.

    These modules load on first use (see `lazy_modules`). As a generator, this loads none beyond the wanted table.
    """
    yield {ms.MarkFiles: changed_files.mark_files}
    yield {  # proposals, votes and agents
        ms.Propose: proposals.propose,
        ms.CastBallot: proposals.cast_ballot,
        ms.ProposeFinding: proposals.propose_finding,
        ms.Withdraw: proposals.withdraw,
        ms.HideResults: _hide_results,
        ms.AskAgain: missed_reviews.ask_again,
        ms.VoterAbsent: proposals.voter_absent,
        ms.HooksReturned: agent_suspension.hooks_returned,
        ms.Reviewed: advice.record_review,
        ms.Called: agent_suspension.called,
        ms.SetOptions: first_options.set_options,
        ms.SetToolPolicy: tool_votes.set_tool_policy,
    }
    yield {  # model calls
        ms.CallsReported: reports.on_report,
        ms.ReserveCall: grants.on_agent_intent,
        ms.SetModels: grants.set_models,
    }
    yield {  # the team's rules
        ms.SetRulesFile: rule_checks.set_rules,
        ms.NoteRuleWritten: rule_checks.note_written,
        ms.CheckAnswers: rule_checks.begin_checks,
    }
    yield {  # queues
        ms.SetQueueTerms: commands.set_terms,
        ms.AddCases: commands.add,
        ms.RetryCases: commands.retry,
        ms.RateCase: ratings.rate,
        ms.SetChecks: ratings.set_checks,
        ms.RecordChecks: ratings.record_checks,
        ms.ReportJudgeCalls: ratings.decide_judge_calls,
        ms.CancelCases: commands.cancel,
        ms.ArchiveCases: commands.archive,
        ms.Poll: polls.request,
    }
    yield {  # pruning, and studies
        ms.Prune: file_data.prune,
        ms.StartStudy: study.start,
        ms.AnswerRequest: requests.record_answer,
        ms.CatchUpStudy: requests.catch_up,
        ms.AskRoom: money.tell_room,
        ms.ChargeStudy: money.record_charge,
    }


@cache
def _feature_handler(kind: type) -> Handler:
    return first_entry(_feature_tables(), kind)
