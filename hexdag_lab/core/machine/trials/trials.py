"""Decisions about trials: who may run proposed nodes before the vote, which nodes run, and whether their results are
used.

The run with the proposal applied is a state like any other: the run's own, with one more version. A node is tried when
it would be ready there. Its attempt is of a kind of its own, so its reports do not count for a node of the run. If
the proposal is applied, and a node would get the same inputs as in its trial, the trial's result is used.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from hexdag_lab.core.base.errors import AlreadyDecided, NotAllowed, Refused
from hexdag_lab.core.dag.conflict import Conflict
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.answers import fitting_answer, input_marks
from hexdag_lab.core.machine.budget.item_costs import expected_cost
from hexdag_lab.core.machine.evolve import evolve, replayed
from hexdag_lab.core.machine.execution.attempts import task_of
from hexdag_lab.core.machine.execution.lost_results import lost
from hexdag_lab.core.machine.proposals import signatures
from hexdag_lab.core.machine.queues.table import is_stage
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.proposals.tool_call import only_by_its_node
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.runs.inputs import LOGIN, taken
from hexdag_lab.core.runs.reuse import Made
from hexdag_lab.core.runs.run import SETTLED, Failure, NodeState, Trial, Tried
from hexdag_lab.core.votes.agent import Role
from hexdag_lab.core.votes.ballot import Ballot, Choice
from hexdag_lab.core.votes.policies.people import opinion_of
from hexdag_lab.core.votes.policy import Verdict

from . import reading_queue, rewind
from .record import WHOLE_PROPOSAL, TrialPlan

WAITS = "it waits for people or agents, and a trial is one attempt"
HAS_EFFECTS = "it has effects=True, and this is a trial"


def try_out(step: Step, m: ms.TryOut) -> None:
    """Starts a trial, in which a person runs the nodes of a proposal, or new code of their own, once."""
    state, id_, plan = step.state, m.proposal, m.plan or WHOLE_PROPOSAL
    if plan.options:
        return reading_queue.ask(step, id_, plan)
    refused = refusal_to_try(state, m, step.at) if plan.changeset is None else _barred_without_proposal(state, m)
    if refused := refused or signatures.why_invalid(state, m, step.at):
        return step.reply(refused)
    running = state.trials.get(id_)
    if running is not None and not running.over:
        busy = Refused(f"another trial of {id_} is under way", rule="running", fix="p.trial.wait() first")
        is_repeated = plan.items == state.trial_records[id_].plan.items
        return step.reply(is_repeated or busy)
    change = state.proposals[id_].changeset if plan.changeset is None else plan.changeset
    then = state_if_applied(state, id_, plan)
    names = () if then is None else tuple(name for name in plan.nodes or change.new_specs if _can_run(then, name))
    if stages := [name for name in names if then is not None and is_stage(then, name)]:
        text = f"try_out is not available for {stages[0]}, a stage of the queue {state.run}"
        fix = "give some cases to a dry run, as in lab.start(dag, inputs=…, dry_run=True)"
        return step.reply(Refused(text, rule="queue", fix=fix))
    if then is None or not any(is_ready(then, name) for name in names):
        text = f"no node of {id_} can run now: an input is not ready, or it is a clean-up node or holds a lease"
        return step.reply(Refused(text, rule="nothing-to-try", fix="try it when its upstreams have finished"))
    if (lacks := lacking_budget(state, then, names, plan)) is not None:
        text = f"the trial needs {lacks} more than the budget of {state.budget}"
        return step.reply(Refused(text, rule="budget", fix="run.raise_budget(…) first"))
    step.emit(
        ev.TrialStarted, proposal=id_, by=m.by, change=change.digest, sample=m.sample, nodes=names,
        via=m.via, proof=m.proof, plan=m.plan,
    )  # fmt: skip
    _go_on(step, id_)
    return step.reply(True)


def _barred_without_proposal(state: RunState, m: ms.TryOut) -> Refused | None:
    if m.by != state.owner or m.by not in state.seats or not state.seats[m.by].human:
        text = f"only {state.owner}, who owns run {state.run}, may try code that is not proposed"
        return NotAllowed(text, rule="person", fix="propose it with run.reload(…), and try that proposal out")
    if state.finished:
        return AlreadyDecided(f"run {state.run} is finished", rule="finished", fix="try it in run.fork()")
    if m.proposal in state.proposals or m.proposal in state.trials:
        return Refused(f"{m.proposal} is another change", rule="id-taken", fix="try it again")
    return None


def refusal_to_try(state: RunState, m: ms.TryOut, at: float) -> Refused | None:
    """The reason why an agent may not try a proposal out; None if it may."""
    proposal = state.proposals.get(m.proposal)
    if proposal is None:
        text = f"there is no proposal {m.proposal!r} in this run"
        return Refused(text, rule="unknown-proposal", fix="see run.proposals")
    seat = state.seats.get(m.by)
    if seat is None or not seat.human:
        text = f"only a person who is a member of this run may try {proposal.id} out, not {m.by}"
        return NotAllowed(text, rule="person", fix="ask a person who may vote on it")
    if proposal.call is not None:
        return only_by_its_node(proposal.id, "tried out")
    if proposal.state is not ProposalState.OPEN or proposal.electorate is None or not proposal.changes_graph:
        verb = "tried out" if m.cases is None else "tested"
        text = f"{proposal.id} is {proposal.state}, and only an open proposal that changes the graph can be {verb}"
        fix = "vote on it as it is" if proposal.state is ProposalState.OPEN else "propose it again"
        return AlreadyDecided(text, rule="decided", fix=fix)
    if proposal.is_answer:  # another trial would replace the result on which others have voted
        text = f"{proposal.id} is an answer, whose code has run already"
        return Refused(text, rule="nothing-to-try", fix="see p.proposed_answer.result, and vote on it")
    if proposal.changeset.noted or proposal.changeset.unnoted:
        return Refused(f"{proposal.id} is a note, and has no code to try", rule="nothing-to-try", fix="vote on it")
    if m.seen and m.seen != proposal.seen:
        return signatures.moved_on(proposal, "try it")
    if m.cases is not None and m.by == state.owner:  # or nobody could start the test that several voters wait for
        return None
    yes = {**proposal.cast(), m.by: Ballot(Choice.APPROVE, voter=m.by, at=at, via=m.via)}
    votes = seat.role is not Role.OBSERVER and any(voter.id == m.by for voter in proposal.electorate.seats)
    if not votes or opinion_of(state.policy, yes, proposal.electorate, at).verdict is not Verdict.YES:
        text = f"the vote of {m.by} alone could not approve {proposal.id}, so {m.by} may not try it out"
        return NotAllowed(text, rule="not-enough", fix="ask somebody whose vote would be enough")
    return None


def _can_run(then: RunState, name: str) -> bool:
    """Whether a node can run in a trial at all, now or when others have."""
    if name not in then.dag:
        return False
    spec, rec = then.dag.entries[name].spec, then.nodes[name]
    return not (spec.always or spec.exclusive) and rec.state in (NodeState.READY, NodeState.WAITING)


def is_ready(then: RunState, name: str) -> bool:
    """Whether all inputs of a node are available: a result can be lost with its workers."""
    return then.nodes[name].state is NodeState.READY and not then.dag.dependencies(name).intersection(lost(then))


def lacking_budget(state: RunState, then: RunState, names: tuple[str, ...], plan: TrialPlan) -> Budget | None:
    """The missing part of the budget for a trial; None if it is enough."""
    if state.budget is None:
        return None
    specs = [then.dag.entries[name].spec for name in names]
    cost = sum((plan.cost_of(spec, expected_cost(state, spec)) for spec in specs), state.paid_of_budget)
    lacks = Budget(None, cost, state.begun + len(names)).beyond(state.budget)
    return None if lacks.empty else lacks


def state_if_applied(state: RunState, id_: str, plan: TrialPlan) -> RunState | None:
    """The run with the change of a trial applied; None if that conflicts with the graph."""
    rerun = {name for name in plan.nodes if name in state.nodes}
    if plan.changeset is not None:
        change, by, restart = plan.changeset.rebase(state.dag), state.owner, tuple[str, ...]()
    elif (proposal := state.proposals[id_]).effect is not None:
        change, by, restart = proposal.changeset.rebase(state.dag), proposal.by, proposal.effect.restart
        rerun.update(proposal.effect.rerun)
    else:
        return None
    if isinstance(change, Conflict) or (change.empty and not plan.nodes):
        return None
    again = tuple(sorted(rerun))
    return evolve(
        state, ev.VersionCommitted(state.seq + 1, state.at, state.version + 1, change, id_, by, "", restart, again)
    )


def _results(then: RunState, trial: Trial, sampled: bool = False) -> list[ev.NodeReused]:
    """The results of a trial that hold in a state, as events: those of nodes that would get the same inputs."""
    found, left = list[ev.NodeReused](), [name for name in trial.nodes if name in then.nodes]
    while ready := [name for name in left if _holds(then, name, trial.nodes[name], sampled)]:
        for name in ready:
            tried = trial.nodes[name]
            assert tried.result is not None
            made = Made(then.run, name, then.version, tried.seconds, tried.result, tried.preview)
            why = f"tried by {trial.by} before the vote"
            if then.dag.nodes[name].answer_code:
                why = "keeps the result that its code gave before the vote"
            event = ev.NodeReused(then.seq + 1, then.at, name, then.version, made, why, tried.files, tried.output)
            found.append(event)
            then = evolve(then, event)
        left = [name for name in left if name not in ready]
    return found


def _holds(then: RunState, name: str, tried: Tried, sampled: bool) -> bool:
    rec = then.nodes[name]
    if rec.state is not NodeState.READY or rec.submitted or tried.state is not NodeState.SUCCEEDED:
        return False
    if tried.run_inputs is not None and tried.run_inputs != _run_inputs_of(then, name):
        return False
    is_real = not (tried.sampled or tried.used_dry_run)
    return (sampled or is_real) and _same(tried.inputs, inputs_of(then, name))


def inputs_of(state: RunState, name: str) -> tuple[tuple[str, int, str], ...]:
    """The upstreams of a node, with the attempts and digests of their results."""
    ups = [(up, state.nodes[up]) for up in sorted(state.dag.dependencies(name))]
    return tuple((up, rec.fence, rec.result.sha256 if rec.result is not None else "") for up, rec in ups)


def record_answer_result(step: Step, proposal: Proposal, tried: Tried) -> None:
    """Record the result that came with an answer as its trial. So voters see it, and a yes keeps it."""
    name = proposal.answered_node
    answer = proposal.changeset.new_specs[name].answer
    then = state_if_applied(step.state, proposal.id, WHOLE_PROPOSAL)
    # An input may have changed while the proposal was on its way.
    if answer is None or then is None or not answer.has_inputs(input_marks(then, name)):
        return
    change = proposal.changeset.digest
    step.emit(ev.TrialStarted, proposal=proposal.id, by=proposal.by, change=change, sample=False, nodes=(name,))
    fence = step.state.trials[proposal.id].nodes[name].fence
    tried = replace(tried, fence=fence, inputs=inputs_of(then, name), run_inputs=_run_inputs_of(then, name))
    note_tried(step, proposal.id, name, tried)


def _run_inputs_of(state: RunState, name: str) -> tuple[tuple[str, str], ...]:
    """The names and digests of the run's inputs that a node, or a node above it, reads."""
    if not state.inputs:
        return ()
    entries = (state.dag.entries[node] for node in (name, *state.dag.above(name)))
    names = {input_name for entry in entries for input_name in taken(entry, state.inputs)}
    return tuple((input_name, state.inputs[input_name].sha256) for input_name in sorted(names))


def _same(one: tuple[tuple[str, int, str], ...], two: tuple[tuple[str, int, str], ...]) -> bool:
    """Whether these are the same results. A result that was only in workers' memory has no digest."""
    if [part[:2] for part in one] != [part[:2] for part in two]:
        return False
    return all(a == b or not a or not b for (_, _, a), (_, _, b) in zip(one, two, strict=True))


def _go_on(step: Step, id_: str) -> None:
    """Start the next nodes of a trial; nodes that cannot run any more are skipped."""
    trial = step.state.trials[id_]
    plan = step.state.trial_records[id_].plan
    then = None if trial.is_outdated else state_if_applied(step.state, id_, plan)
    if then is not None:
        then = replayed(_results(then, trial, sampled=True), then)
    tasks = []
    for name, tried in trial.nodes.items():
        if tried.state is not NodeState.WAITING:
            continue
        if then is not None and name in then.dag and then.dag.nodes[name].effects:
            note_tried(step, id_, name, replace(tried, state=NodeState.SKIPPED, why=HAS_EFFECTS))
        elif then is not None and name in then.dag and is_ready(then, name):
            inputs = inputs_of(then, name)
            sampled = any(up in trial.nodes and trial.nodes[up].sampled for up, _, _ in inputs)
            is_dry = any(up in trial.nodes and trial.nodes[up].used_dry_run for up, _, _ in inputs)
            head = step.state.version
            task = task_of(then, name)._replace(version=head, sees=head, saved=None, shares=False)
            task = task._replace(fence=tried.fence, durable=True, sample=trial.sample)
            tasks.append(task := _as_planned(task, plan, is_reduced=_has_reduced_list(then, trial, name)))
            tried = replace(tried, items=None if task.each is None else task.each.only)
            tried = replace(tried, run_inputs=_run_inputs_of(then, name))
            sampled = sampled or tried.items is not None or plan.rewind is not None
            note_tried(
                step,
                id_,
                name,
                replace(tried, state=NodeState.RUNNING, inputs=inputs, sampled=sampled, used_dry_run=is_dry),
            )
    if tasks:
        step.act(ef.Submit(tuple(tasks)))
    elif all(tried.state is not NodeState.RUNNING for tried in trial.nodes.values()):
        why = "the proposal has changed meanwhile" if trial.is_outdated else "one of its inputs is missing"
        for name, tried in step.state.trials[id_].nodes.items():
            if tried.state is NodeState.WAITING:
                note_tried(step, id_, name, replace(tried, state=NodeState.SKIPPED, why=why))


def _has_reduced_list(then: RunState, trial: Trial, name: str) -> bool:
    entry = then.dag.entries[name]
    sources = (trial.nodes.get(wire.up) for wire in entry.wires if wire.param == entry.spec.each)
    return any(source is not None and source.sampled for source in sources)


def _as_planned(task: Task, plan: TrialPlan, *, is_reduced: bool) -> Task:
    """A map below one that has run on a few items takes all that it gets."""
    task = task._replace(is_rewind=plan.rewind is not None)
    if task.each is None or not plan.nodes:
        return task
    each = task.each._replace(saved=(), only=None if is_reduced else plan.items)
    return task._replace(each=each._replace(retries=0) if task.is_rewind else each)


def fail(step: Step, id_: str, name: str, kind: str, why: str) -> None:
    """End the attempt of a node in a trial."""
    tried = step.state.trials[id_].nodes[name]
    step.act(ef.Recall(((name, tried.fence),)))
    note_tried(step, id_, name, replace(tried, state=NodeState.FAILED, why=why, failure=Failure(kind, why)))
    _go_on(step, id_)


def note_tried(step: Step, id_: str, name: str, tried: Tried) -> None:
    step.emit(ev.NodeTried, proposal=id_, node=name, version=step.state.version, tried=tried)


def report(step: Step, m: Any) -> None:
    """Handles a report of the pool about an attempt of a trial, and continues the trial if that has ended."""
    found = [
        (id_, name, tried)
        for id_, trial in step.state.trials.items()
        for name, tried in trial.nodes.items()
        if tried.fence == m.fence and tried.state is NodeState.RUNNING
    ]
    if isinstance(m, ms.Checkpointed):
        return step.act(ef.Answer(m.worker, m.node, m.fence, m.number, bool(found)))
    if not found:
        return None
    id_, name, tried = found[0]
    is_reading = id_ in step.state.readings
    if step.state.resting and not is_reading:
        return None
    rewound = rewind.RewoundPass.of(step.state, name, m.fence)
    if isinstance(m, ms.Succeeded) and rewound is not None and rewound.left:
        return fail(step, id_, name, "Diverged", rewound.why_diverged("ends"))
    ended = _ended(tried, m)
    if ended is None:
        return None
    if isinstance(m, ms.Succeeded):
        step.act(ef.Forget(((name, m.fence),)))
    if is_reading:
        return reading_queue.note_reading(step, id_, name, ended)
    note_tried(step, id_, name, ended)
    return _go_on(step, id_)


def _ended(tried: Tried, m: Any) -> Tried | None:
    """The record of a trial's node after the message `m` has ended it; None if `m` does not end it."""
    match m:
        case ms.Succeeded():
            done = replace(tried, state=NodeState.SUCCEEDED, result=m.result, preview=m.preview, seconds=m.seconds)
            done = replace(done, used_dry_run=tried.used_dry_run or m.used_dry_run)
            return replace(done, sampled=tried.sampled or m.sampled, files=m.files, output=m.output)
        case ms.Failed():
            return replace(tried, state=NodeState.FAILED, failure=m.failure, why=str(m.failure), seconds=m.seconds)
        case ms.Skipped():
            return replace(tried, state=NodeState.SKIPPED, why=m.why, seconds=m.seconds)
        case ms.Suspended() if m.lacks_money:
            return replace(
                tried, state=NodeState.FAILED, why=m.lacks_money, failure=Failure("OverBudget", m.lacks_money)
            )
        case ms.Suspended() if m.lacks_login:
            why = f"it needs {LOGIN}{m.lacks_login}, which no process has now"
            return replace(tried, state=NodeState.FAILED, why=why, failure=Failure("Suspended", why))
        case ms.Suspended():
            return replace(tried, state=NodeState.FAILED, why=WAITS, failure=Failure("Suspended", WAITS))
        case ms.Lost():
            return replace(tried, state=NodeState.FAILED, why=m.why, failure=Failure("AttemptLost", m.why))
        case ms.Unbegun():
            return replace(tried, state=NodeState.CANCELLED, why="the run was paused before it began")
    return None


def reuse_trial_results(step: Step, id_: str) -> None:
    """Gives the nodes of an applied proposal the results of its trial, where those are still valid."""
    trial = step.state.trials.get(id_)
    for event in () if trial is None or trial.is_outdated else _results(step.state, trial):
        has_notes = bool(step.state.nodes[event.node].notes.given)  # one may have come since the trial
        if has_notes and fitting_answer(step.state, event.node) is None:
            return
        fields = {name: getattr(event, name) for name in ("node", "version", "made", "why", "files", "output")}
        step.emit(ev.NodeReused, **fields)


def end_trials(step: Step) -> None:
    """Take back the attempts of trials whose proposals are decided."""
    for id_, trial in step.state.trials.items():
        proposal = step.state.proposals.get(id_)
        if trial.over or proposal is None or not proposal.terminal or step.state.resting:
            continue
        running = [(name, tried) for name, tried in trial.nodes.items() if tried.state not in SETTLED]
        step.act(ef.Recall(tuple((name, tried.fence) for name, tried in running)))
        for name, tried in running:
            note_tried(step, id_, name, replace(tried, state=NodeState.CANCELLED, why="the proposal is decided"))
