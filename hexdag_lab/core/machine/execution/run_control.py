"""Proposals that steer a run instead of changing its graph: a node moves to another worker, or the run ends.

Moving is cooperative. An attempt with safe points waits at each of them until its state is journaled, and gets the
answer whether to continue. So it is stopped by an answer, and its node continues elsewhere from the last saved state.
If an attempt does not reach its next safe point in time, for example on a frozen worker, its node is moved anyway. The
fence of the old attempt is then outdated, and it learns so at its next safe point. A node without safe points cannot be
moved, only restarted.
"""

from __future__ import annotations

from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine import rule_checks
from hexdag_lab.core.machine.budget.limits import counts_dollars
from hexdag_lab.core.machine.queues.table import is_stage
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.proposals.proposal import Check, Proposal
from hexdag_lab.core.proposals.steer import End, Move
from hexdag_lab.core.runs.attempt import BEFORE_EFFECTS
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.runs.failure import Failure
from hexdag_lab.core.runs.run import SETTLED, NodeRecord, NodeState, RunStatus

from .attempt_failures import lost
from .attempts import started
from .cleanup import to_clean_up


def steer_checks(state: RunState, steers: Move | End) -> tuple[Check, ...]:
    """The facts that speak for or against it; no vote can overrule them."""
    if isinstance(steers, End):
        return ()
    rec = state.nodes.get(steers.node)
    if rec is None:
        fix = f"choose one of {', '.join(sorted(state.nodes)[:5])}" if state.nodes else "add a node first"
        return (Check("node", False, f"there is no node {steers.node!r} to move", steers.node, fix),)
    if rec.state in SETTLED or steers.node in state.held:
        text = f"{steers.node} has finished" if rec.state is NodeState.SUCCEEDED else f"{steers.node} is {rec.state}"
        return (Check("finished", False, text, steers.node, "only a running or waiting node can be moved"),)
    if rec.state is NodeState.RUNNING and not rec.movable and not steers.restart:
        text = f"{steers.node} has no safe points, so it cannot be moved; it can restart elsewhere"
        fix = "pass restart=True, which loses its work so far; or save its state with yield or ctx.checkpoint(state)"
        return (Check("movable", False, text, steers.node, fix),)
    return (Check("movable", True, "it resumes from its last safe point" if rec.movable else "it can restart"),)


def steer(step: Step, proposal: Proposal, steers: Move | End) -> None:
    """Carry out an approved proposal that steers the run; its checks hold."""
    if isinstance(steers, End):
        end_run(step, proposal.by, RunStatus.CANCELLED, "the run was cancelled")
    else:
        _move(step, steers, proposal.id)


def is_idle_queue(state: RunState) -> bool:
    """Whether an ordinary run would have succeeded in its place: nothing is open or has failed, and no poll is due."""
    queue = state.queue
    if queue is None or state.resting or queue.terms.every is not None:
        return False
    others = (rec for name, rec in state.nodes.items() if not is_stage(state, name))
    return queue.ended == queue.total and not state.open and all(rec.state is NodeState.SUCCEEDED for rec in others)


def end_run(step: Step, by: str, status: RunStatus, why: str) -> None:
    """End the run: unfinished nodes are cancelled, open proposals are withdrawn. Clean-up still runs, unless the
    clean-up itself is ended."""
    for id_ in step.state.open:
        step.emit(ev.ProposalWithdrawn, proposal=id_, why=why, by=by)
    for turn in step.state.discussion.open:
        step.emit(ev.TurnEnded, agent=turn.agent, turn=turn.id, state="dropped", why=why)
    rule_checks.abandon_checks(step, Failure("Cancelled", why))
    kept = () if step.state.ending else to_clean_up(step.state)
    step.recall(sorted(set(step.state.nodes).difference(kept)))
    step.emit(ev.RunEnding if kept else ev.RunFinished, status=status, by=by)


def _move(step: Step, move: Move, proposal: str) -> None:
    rec = step.state.nodes[move.node]
    if rec.state is NodeState.RUNNING and rec.movable and not move.restart:
        due = step.at + move.grace
        step.emit(ev.NodeMoving, node=move.node, version=step.state.version, to=move.to, due=due, proposal=proposal)
    else:
        move_now(step, move.node, move.to, f"{proposal} says so", afresh=move.restart)


def move_now(step: Step, node: str, to: str, why: str, afresh: bool = False) -> None:
    """Take the attempt of a node back, so that the next one runs on another worker."""
    step.take_back_below(node, f"upstream {node} moves")
    step.recall([node])
    step.emit(ev.NodeMoved, node=node, version=step.state.version, to=to, why=why, afresh=afresh)


# -- pauses


def pause(step: Step, by: str, short: Budget | None = None) -> None:
    """Pauses the run: no attempt starts, and running ones finish. `short` is what the budget lacks, if that is why."""
    step.emit(ev.RunPaused, by=by, short=short, in_dollars=short is not None and counts_dollars(step.state))
    if short is None or short.seconds is not None:  # otherwise the submitted attempts are within the budget
        step.hold()


def unbegun(step: Step, m: ms.Unbegun) -> None:
    """Withdraws an attempt that was held before it began, and the attempts that are chained to it."""
    rec = step.current(m)
    if rec is None or rec.is_under_way:  # it had begun or finished, and its worker has died
        lost(step, ms.Lost(m.at, m.node, m.fence, "its worker is gone"))
        return
    nodes = (m.node, *step.submitted_below([m.node]))
    step.recall(nodes)
    step.emit(ev.AttemptsWithdrawn, nodes=nodes, why=m.why)


# -- safe points


def checkpointed(step: Step, m: ms.Checkpointed) -> None:
    """Journals an attempt's state at a safe point, and lets it continue unless its node has to move."""
    rec = step.current(m)
    if m.number == BEFORE_EFFECTS:
        return _confirm_start(step, m, rec)
    if rec is None:
        again = is_made_again(step, m)
        return step.act(ef.Answer(m.worker, m.node, m.fence, m.number, again))
    if rec.unmet:  # the state may depend on a result that will never be reported; the attempt asks again soon
        return None
    if not rec.movable or (m.saved is not None and m.number > rec.checkpoints):
        about = {"node": m.node, "version": step.state.version, "fence": m.fence, "number": m.number}
        step.emit(ev.NodeCheckpointed, **about, saved=m.saved, bookmark=m.bookmark)
    moving = None if m.saved is None else step.state.moves.get(m.node)  # work is handed over, not thrown away
    if moving is not None:
        move_now(step, m.node, moving.to, f"at its safe point {m.number}")
    return step.act(ef.Answer(m.worker, m.node, m.fence, m.number, moving is None))


def _confirm_start(step: Step, m: ms.Checkpointed, rec: NodeRecord | None) -> None:
    """Let a node with effects begin. Like any answer, this one is sent after the journal has the node's start."""
    if rec is not None and not rec.is_under_way:  # the report of its start is late or lost
        started(step, ms.Started(m.at, m.node, m.fence, m.worker))
    step.act(ef.Answer(m.worker, m.node, m.fence, m.number, rec is not None))


def is_made_again(step: Step, m: ms.Checkpointed | ms.CallsReported) -> bool:
    """Whether the pool makes a result again that it has lost: nothing new comes of it, but something needs it there."""
    rec = step.record(m.node)
    has_result = rec is not None and (rec.state is NodeState.SUCCEEDED or m.node in step.state.held)
    return has_result and rec is not None and rec.fence == m.fence


def moves_due(step: Step) -> None:
    """Move nodes that have not reached a safe point in time."""
    for node, moving in step.state.moves.items():
        if moving.due <= step.at:
            rec = step.state.nodes[node]
            why = f"{_where(rec)} did not reach its next safe point in time; it resumes from {rec.checkpoints}"
            move_now(step, node, moving.to, why)


def _where(rec: NodeRecord) -> str:
    return f"worker {rec.worker}" if rec.worker else "it"
