"""What follows for a node and its downstreams when an attempt ends without a result.

The node is retried, or `on_error` replaces its result, or it has failed. A failed node blocks its downstreams and fails
its run. If the node is optional or was skipped, its downstreams continue as far as they can without its result. In any
case, submissions that relied on the attempt are taken back.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.dag.structure.levels import reached
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.notes.looks import has_missed_note, start_again
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.machine.steps import stuck_retries
from hexdag_lab.core.runs.run import SETTLED, Failure, NodeRecord, NodeState, is_final, retry_delay

from .readiness import lacks, non_cleanup_dependents

FAULTS = frozenset({NodeState.FAILED, NodeState.BLOCKED, NodeState.CANCELLED})  #: states that block the downstreams
MOST_LOST = 3  #: a node whose attempts are lost more often than this is held to kill its workers


def of_current_attempt[End: ms.Succeeded | ms.Failed | ms.Skipped | ms.Suspended | ms.Lost](
    handle: Callable[[Step, End, NodeRecord], None],
) -> Callable[[Step, End], None]:
    """Call a handler, with the node's record, only for the end of its current attempt. Others go to `ended_again`."""

    def handle_end(step: Step, m: End) -> None:
        if (rec := step.current(m)) is None:
            ended_again(step, m)
        else:
            handle(step, m, rec)

    return handle_end


@of_current_attempt
def failed(step: Step, m: ms.Failed, rec: NodeRecord) -> None:
    """Handles a failed attempt: schedules a retry if one is left and may help, or else gives up on the node."""
    spec = step.state.dag.entries[m.node].spec
    step.take_back_below(m.node, f"upstream {m.node} failed")
    if spec.each is not None:  # its items have had their retries
        of_shards = 0.0 if rec.spread is None else rec.spread.seconds
        _give_up(step, m.node, replace(m.failure, final=False), m.seconds + of_shards)
        return
    final = is_final(m.failure, spec.retry_on)
    if rec.failures < spec.retries and rec.rescue is None and not final:
        wait = retry_delay(m.failure, spec.backoff, rec.failures + 1)
        step.emit(
            ev.NodeRetrying, node=m.node, version=step.state.version, failure=m.failure,
            why=f"attempt {rec.failures + 1} of {spec.retries + 1} failed: {m.failure}",
            due=step.at + wait if wait > 0 else None,
        )  # fmt: skip
        return
    if rec.rescue is None and has_missed_note(step.state, m.node):
        start_again(step, m.node, "it had failed")
        return
    is_stuck = not final and stuck_retries.replays_before_answer(step.state, m.node)
    if is_stuck and stuck_retries.should_ask_again(step.state, m.node, m.failure):
        why = f"{m.failure}; a retry would replay the model's answer, so the model and then the person are asked again"
        step.emit(ev.NodeRetrying, node=m.node, version=step.state.version, why=why, failure=m.failure, asks_again=True)
        return
    _give_up(step, m.node, replace(m.failure, final=final and spec.retries > 0), m.seconds)


@of_current_attempt
def lost(step: Step, m: ms.Lost, rec: NodeRecord) -> None:
    step.take_back_below(m.node, f"upstream {m.node} runs again")
    if could_act_twice(step.state, m.node):
        step.recall([m.node])  # a map may still run on other workers
        return _give_up(step, m.node, _cut_off_failure(step.state, m.node, m.why), 0.0)
    if rec.lost >= MOST_LOST:
        failure = Failure("AttemptLost", f"{m.why}; gave up after {rec.lost + 1} lost attempts")
        return _give_up(step, m.node, failure, 0.0)
    step.emit(ev.NodeRetrying, node=m.node, version=step.state.version, why=m.why)
    return None


def could_act_twice(state: RunState, node: str) -> bool:
    """Whether a node's present attempt may have had effects that a new attempt would repeat unasked.

    With `retries=`, its author allows a repeat. Safe points and marked actions say where it goes on."""
    rec = state.nodes[node]
    spec = state.dag.nodes[node]
    if not (spec.effects and rec.is_under_way) or spec.retries:
        return False
    if state.queue is not None or state.dry_run is not None:
        return False
    if any(entry.node == node and entry.intent.kind == "action" for entry in state.steps.entries.values()):
        return False
    if spec.each is not None:  # until its first report, it is not movable, and has the counts of an earlier attempt
        return rec.movable and rec.items.under_way > 0
    return not rec.movable and rec.saved is None


def fail_cut_off_nodes(step: Step, before: RunState) -> None:
    """After a change of the leader, fail the nodes that could act twice. `before` is what the old leader has left."""
    for node in sorted(before.nodes):
        if could_act_twice(before, node) and step.state.nodes[node].state not in SETTLED:
            _give_up(step, node, _cut_off_failure(before, node, "the lab stopped while it ran"), 0.0)


def _cut_off_failure(state: RunState, node: str, why: str) -> Failure:
    if state.dag.nodes[node].each is None:
        doubt = "it may have acted"
        ways = f"run.retry({node!r}) runs it again, and run.set_result({node!r}, value) goes on without that"
    else:
        doubt = f"{counted(state.nodes[node].items.under_way, 'unfinished item')} may have acted"
        ways = f"run.retry({node!r}) runs all items that have not finished"
    problem = f"{node} has effects=True and was cut off ({why}), so {doubt}"
    return Failure("AttemptLost", f"{problem}. Check that. Then {ways}. If a repeat is harmless, give it retries=1")


def ended_again(step: Step, m: ms.Succeeded | ms.Failed | ms.Skipped | ms.Suspended | ms.Lost) -> None:
    """The pool has repeated an attempt whose result is already accepted, or has lost that result. Tasks that are
    chained to it there got the new result, but must get the first one: if it is stored, they run again with it. If it
    was only in the pool, it has to be computed again."""
    rec = step.record(m.node)
    if rec is None or rec.fence != m.fence or rec.state is not NodeState.SUCCEEDED or rec.result is None:
        return
    only_there, made = rec.result.where == "pool", m.result if isinstance(m, ms.Succeeded) else None
    if step.state.resting and only_there and isinstance(m, ms.Lost) and step.state.lost.get(m.node) != m.fence:
        step.emit(ev.ResultsLost, nodes=((m.node, m.fence),))
    if step.state.resting or (made is not None and (only_there or made.sha256 == rec.result.sha256)):
        return
    if only_there:
        why = m.why if isinstance(m, ms.Lost) else "the pool ran it again, and it gave no result"
        step.take_back_below(m.node, f"upstream {m.node} runs again")
        step.emit(ev.NodeRetrying, node=m.node, version=step.state.version, why=f"its result was lost: {why}")
    elif rec.repeats:
        step.take_back_chained(m.node, f"{m.node} ran again, and its downstreams must get its first result")


def _give_up(step: Step, node: str, failure: Failure, seconds: float) -> None:
    """No attempt is left: let `on_error` stand in, once, or let the node fail."""
    if node in step.state.rulebook.checks:  # it has an answer, which keeps its value and its mark
        step.emit(ev.AnswerCheckEnded, node=node, version=step.state.version, failure=failure)
        return
    rec = step.state.nodes[node]
    spec = step.state.dag.entries[node].spec
    if spec.on_error is not None and spec.each is None and rec.rescue is None:
        why = f"{failure}: on_error stands in"
        step.emit(ev.NodeRetrying, node=node, version=step.state.version, why=why, failure=failure, rescue=True)
        return
    if rec.rescue is not None:
        failure = replace(failure, message=f"{failure.message} (in on_error, after {rec.rescue})")
    _fail(step, node, failure, seconds)


def _fail(step: Step, node: str, failure: Failure, seconds: float) -> None:
    """Fails a node for good and blocks those downstream; with `may_fail`, skips only those that need its result."""
    optional, version = step.state.dag.entries[node].spec.may_fail, step.state.version
    starved = _starved(step.state, node) if optional else ()
    step.emit(ev.NodeFailed, node=node, version=version, failure=failure, seconds=seconds)
    if starved:
        step.emit(ev.NodesSkipped, node=node, version=version, nodes=starved)
    blocked = () if optional else tuple(sorted(_unsettled_below(step.state, node)))
    if blocked:
        step.recall(blocked)
        step.emit(ev.NodesBlocked, node=node, version=version, nodes=blocked)


def _unsettled_below(state: RunState, node: str) -> frozenset[str]:
    """All nodes that wait for a node, direct and indirect. A node that has its own result still serves its
    downstreams."""
    return reached(
        [node], lambda up: (n for n in non_cleanup_dependents(state, up) if state.nodes[n].state not in SETTLED)
    )


@of_current_attempt
def skipped(step: Step, m: ms.Skipped, rec: NodeRecord) -> None:
    step.take_back_below(m.node, f"upstream {m.node} was skipped")
    if premature(step, m.node, rec, "it was skipped"):
        return
    if has_missed_note(step.state, m.node):
        start_again(step, m.node, "it had skipped itself")
        return
    skip_node(step, m)


def skip_node(step: Step, m: ms.Skipped) -> None:
    """Record that a node is skipped, and so are those that need its result."""
    starved, version = _starved(step.state, m.node), step.state.version
    step.emit(ev.NodeSkipped, node=m.node, version=version, fence=m.fence, why=m.why, seconds=m.seconds)
    if starved:
        step.emit(ev.NodesSkipped, node=m.node, version=version, nodes=starved)


def _starved(state: RunState, node: str) -> tuple[str, ...]:
    """All nodes that cannot continue without the result of a node, direct and indirect, wave by wave."""
    dag, nodes = state.dag, state.nodes

    def needing(up: str) -> list[str]:
        unsettled = (down for down in dag.dependents(up) if nodes[down].state not in SETTLED)
        return [down for down in unsettled if lacks(dag.entries[down], nodes, {up})]

    return tuple(sorted(reached([node], needing), key=lambda name: (dag.level(name), name)))


def premature(step: Step, node: str, rec: NodeRecord, what: str) -> bool:
    """Whether an attempt ended in a way that may rest on a result that never gets reported: it is called again."""
    if not rec.unmet:
        return False
    step.recall([node])
    step.emit(ev.AttemptsWithdrawn, nodes=(node,), why=f"{what} before its upstreams were reported")
    return True
