"""Decisions about trials: who may run proposed nodes before the vote, which nodes run, and whether their results are
used.

The run with the proposal applied is a state like any other: the run's own, with one more version. A node is tried when
it would be ready there. Its attempt has a fence below 0, so that its reports do not count for a node of the run. If the
proposal is applied, and a node would get the same inputs as in its trial, the trial's result is used.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from ...base.errors import AlreadyDecided, NotAllowed, Refused
from ...dag.conflict import Conflict
from ...proposals.proposal import Proposal, ProposalState
from ...proposals.tool_call import only_by_its_node
from ...runs.budget import Budget
from ...runs.reuse import Made
from ...runs.run import SETTLED, Failure, NodeState, Trial, Tried
from ...votes.agent import Role
from ...votes.ballot import Ballot, Choice
from ...votes.policies.people import opinion_of
from ...votes.policy import Verdict
from .. import effects as ef
from .. import events as ev
from .. import messages as ms
from ..budget.item_costs import expected_cost
from ..evolve import evolve, replayed
from ..execution.attempts import task_of
from ..execution.lost_results import lost
from ..proposals import signatures
from ..state import RunState
from ..step import Step

WAITS = "it waits for people or agents, and a trial is one attempt"


def try_out(step: Step, m: ms.TryOut) -> None:
    """A person lets the nodes of a proposal run once."""
    state, proposal = step.state, step.state.proposals.get(m.proposal)
    if proposal is None:
        text = f"there is no proposal {m.proposal!r} in this run"
        return step.reply(Refused(text, rule="unknown-proposal", fix="see run.proposals"))
    refused = _barred(state, proposal, m, step.at) or signatures.refused(state, m, step.at)
    if refused is not None:
        return step.reply(refused)
    running = state.trials.get(proposal.id)
    if running is not None and not running.over:
        return step.reply(True)  # a repeated message
    then = _applied(state, proposal, None)
    names = () if then is None else tuple(name for name in proposal.changeset.new_specs if _can_run(then, name))
    if then is None or not any(_is_ready(then, name) for name in names):
        text = f"no node of {proposal.id} can run now: an input is not ready, or it is a clean-up node or holds a lease"
        return step.reply(Refused(text, rule="nothing-to-try", fix="try it when its upstreams have finished"))
    if (lacks := _lacks(state, then, names)) is not None:
        text = f"the trial needs {lacks} more than the budget of {state.budget}"
        return step.reply(Refused(text, rule="budget", fix="run.raise_budget(…) first"))
    step.emit(
        ev.TrialStarted, proposal=proposal.id, by=m.by, change=proposal.changeset.digest, sample=m.sample, nodes=names,
        via=m.via, proof=m.proof,
    )  # fmt: skip
    _go_on(step, proposal.id)
    return step.reply(True)


def _barred(state: RunState, proposal: Proposal, m: ms.TryOut, at: float) -> Refused | None:
    """The reason why an agent may not try a proposal out; None if it may."""
    seat = state.seats.get(m.by)
    if seat is None or not seat.human:
        text = f"only a person who is a member of this run may try {proposal.id} out, not {m.by}"
        return NotAllowed(text, rule="person", fix="ask a person who may vote on it")
    if proposal.call is not None:
        return only_by_its_node(proposal.id, "tried out")
    if proposal.state is not ProposalState.OPEN or proposal.electorate is None or not proposal.changes_graph:
        text = f"{proposal.id} is {proposal.state}, and only an open proposal that changes the graph can be tried out"
        return AlreadyDecided(text, rule="decided", fix="propose it again")
    if m.seen and m.seen != proposal.seen:
        return signatures.moved_on(proposal, "try it")
    yes = {**proposal.cast(), m.by: Ballot(Choice.APPROVE, voter=m.by, at=at, via=m.via)}
    votes = seat.role is not Role.OBSERVER and any(voter.id == m.by for voter in proposal.electorate.seats)
    if not votes or opinion_of(state.policy, yes, proposal.electorate, at).verdict is not Verdict.YES:
        text = f"the vote of {m.by} alone could not approve {proposal.id}, so {m.by} may not try it out"
        return NotAllowed(text, rule="not-enough", fix="ask somebody whose vote would be enough")
    return None


def _can_run(then: RunState, name: str) -> bool:
    """Whether a node can run in a trial at all, now or when others have."""
    spec, rec = then.dag.entries[name].spec, then.nodes[name]
    return not (spec.always or spec.exclusive) and rec.state in (NodeState.READY, NodeState.WAITING)


def _is_ready(then: RunState, name: str) -> bool:
    """Whether all inputs of a node are available: a result can be lost with its workers."""
    return then.nodes[name].state is NodeState.READY and not then.dag.dependencies(name).intersection(lost(then))


def _lacks(state: RunState, then: RunState, names: tuple[str, ...]) -> Budget | None:
    """The missing part of the budget for a trial; None if it is enough."""
    if state.budget is None:
        return None
    cost = sum((expected_cost(state, then.dag.entries[name].spec) for name in names), state.paid)
    lacks = Budget(None, cost, state.begun + len(names)).beyond(state.budget)
    return None if lacks.empty else lacks


def _applied(state: RunState, proposal: Proposal, trial: Trial | None) -> RunState | None:
    """The run with a proposal applied, and the results of its trial so far; None if the proposal conflicts with the
    graph."""
    change = proposal.changeset.rebase(state.dag)
    if isinstance(change, Conflict) or change.empty or proposal.effect is None:
        return None
    then = evolve(
        state,
        ev.VersionCommitted(
            state.seq + 1, state.at, state.version + 1, change, proposal.id, proposal.by, "", proposal.effect.restart,
            proposal.effect.rerun,
        ),
    )  # fmt: skip
    return then if trial is None else replayed(_results(then, trial, sampled=True), then)


def _results(then: RunState, trial: Trial, sampled: bool = False) -> list[ev.NodeReused]:
    """The results of a trial that hold in a state, as events: those of nodes that would get the same inputs."""
    found, left = list[ev.NodeReused](), [name for name in trial.nodes if name in then.nodes]
    while ready := [name for name in left if _holds(then, name, trial.nodes[name], sampled)]:
        for name in ready:
            tried = trial.nodes[name]
            assert tried.result is not None
            made = Made(then.run, name, then.version, tried.seconds, tried.result, tried.preview)
            why = f"tried by {trial.by} before the vote"
            event = ev.NodeReused(then.seq + 1, then.at, name, then.version, made, why, tried.files, tried.output)
            found.append(event)
            then = evolve(then, event)
        left = [name for name in left if name not in ready]
    return found


def _holds(then: RunState, name: str, tried: Tried, sampled: bool) -> bool:
    rec = then.nodes[name]
    if rec.state is not NodeState.READY or rec.submitted or tried.state is not NodeState.SUCCEEDED:
        return False
    is_real = not (tried.sampled or tried.used_dry_run)
    return (sampled or is_real) and _same(tried.inputs, inputs_of(then, name))


def inputs_of(state: RunState, name: str) -> tuple[tuple[str, int, str], ...]:
    """The upstreams of a node, with the attempts and digests of their results."""
    ups = [(up, state.nodes[up]) for up in sorted(state.dag.dependencies(name))]
    return tuple((up, rec.fence, rec.result.sha256 if rec.result is not None else "") for up, rec in ups)


def _same(one: tuple[tuple[str, int, str], ...], two: tuple[tuple[str, int, str], ...]) -> bool:
    """Whether these are the same results. A result that was only in workers' memory has no digest."""
    if [part[:2] for part in one] != [part[:2] for part in two]:
        return False
    return all(a == b or not a or not b for (_, _, a), (_, _, b) in zip(one, two, strict=True))


def _go_on(step: Step, id_: str) -> None:
    """Start the next nodes of a trial; nodes that cannot run any more are skipped."""
    trial = step.state.trials[id_]
    then = _applied(step.state, step.state.proposals[id_], trial)
    tasks = []
    for name, tried in trial.nodes.items():
        if tried.state is not NodeState.WAITING:
            continue
        if then is not None and _is_ready(then, name):
            inputs = inputs_of(then, name)
            sampled = any(up in trial.nodes and trial.nodes[up].sampled for up, _, _ in inputs)
            is_dry = any(up in trial.nodes and trial.nodes[up].used_dry_run for up, _, _ in inputs)
            head = step.state.version
            task = task_of(then, name)._replace(version=head, sees=head, saved=None, shares=False)
            tasks.append(task._replace(fence=tried.fence, durable=True, sample=trial.sample))
            _note(
                step,
                id_,
                name,
                replace(tried, state=NodeState.RUNNING, inputs=inputs, sampled=sampled, used_dry_run=is_dry),
            )
        elif all(other.state is not NodeState.RUNNING for other in trial.nodes.values()) and not tasks:
            _note(step, id_, name, replace(tried, state=NodeState.SKIPPED, why="one of its inputs is missing"))
    if tasks:
        step.act(ef.Submit(tuple(tasks)))


def _note(step: Step, id_: str, name: str, tried: Tried) -> None:
    step.emit(ev.NodeTried, proposal=id_, node=name, version=step.state.version, tried=tried)


def report(step: Step, m: Any) -> None:
    """A report of the pool about an attempt of a trial."""
    found = [
        (id_, name, tried)
        for id_, trial in step.state.trials.items()
        for name, tried in trial.nodes.items()
        if tried.fence == m.fence and tried.state is NodeState.RUNNING
    ]
    if isinstance(m, ms.Checkpointed):
        go_on = 1 if m.items is None else m.items.full_answer
        return step.act(ef.Answer(m.worker, m.node, m.fence, m.number, go_on=go_on if found else 0))
    if not found or step.state.resting:
        return None
    id_, name, tried = found[0]
    ended = _ended(tried, m)
    if ended is not None:
        _note(step, id_, name, ended)
        if isinstance(m, ms.Succeeded):
            step.act(ef.Forget(((name, m.fence),)))
        _go_on(step, id_)
    return None


def _ended(tried: Tried, m: Any) -> Tried | None:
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
        case ms.Suspended():
            return replace(tried, state=NodeState.FAILED, why=WAITS, failure=Failure("Suspended", WAITS))
        case ms.Lost():
            return replace(tried, state=NodeState.FAILED, why=m.why, failure=Failure("AttemptLost", m.why))
        case ms.Unbegun():
            return replace(tried, state=NodeState.CANCELLED, why="the run was paused before it began")
    return None


def use_results(step: Step, id_: str) -> None:
    """A proposal is applied: its nodes have the results of its trial, where these hold."""
    trial = step.state.trials.get(id_)
    for event in () if trial is None else _results(step.state, trial):
        fields = {name: getattr(event, name) for name in ("node", "version", "made", "why", "files", "output")}
        step.emit(ev.NodeReused, **fields)


def end_trials(step: Step) -> None:
    """Take back the attempts of trials whose proposals are decided."""
    for id_, trial in step.state.trials.items():
        if trial.over or not step.state.proposals[id_].terminal or step.state.resting:
            continue
        running = [(name, tried) for name, tried in trial.nodes.items() if tried.state not in SETTLED]
        step.act(ef.Recall(tuple((name, tried.fence) for name, tried in running)))
        for name, tried in running:
            _note(step, id_, name, replace(tried, state=NodeState.CANCELLED, why="the proposal is decided"))
