"""Decisions about a running map: its finished items are journaled, and it is told how many more may start.

If it may start fewer than it asks for, it lets its running items end, reports them, and stops. Its node then waits
like any other, and the next attempt goes on with the remaining items. After a wrong key, the node fails instead.
"""

from __future__ import annotations

from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.budget.limits import purse
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.items import FIX_FOR_DENIED, MAX_DENIED, ItemRecord, ItemReport
from hexdag_lab.core.runs.model_calls import MapReport
from hexdag_lab.core.runs.run import Failure, NodeRecord, RunStatus

from . import attempt_failures, run_control


def decide_items(step: Step, m: ms.CallsReported, of_map: MapReport) -> int:
    """Journal the items of a report, and return how many may start."""
    rec = step.current(m)
    if rec is not None and (not rec.movable or of_map.number > rec.checkpoints):  # it is repeated until it is answered
        _record(step, m, of_map.number, of_map.items)
    return _answer(step, m, of_map.items)


def _record(step: Step, m: ms.CallsReported, number: int, report: ItemReport) -> None:
    allowed = allowed_items(step.state, m.node, report.starts)
    rec = step.state.nodes[m.node]
    if (report.failed or rec.items.denied) and has_wrong_key(rec, rec.items.after(report, 0)):
        allowed = 0
    about = {"node": m.node, "version": step.state.version, "fence": m.fence, "number": number}
    step.emit(ev.ItemsReported, **about, report=report, allowed=allowed)
    if report.stops:
        stop(step, m.node, step.state.nodes[m.node])


def _answer(step: Step, m: ms.CallsReported, report: ItemReport) -> int:
    """Return how many items may start. A report that asks for none gets 1 if the map may go on."""
    rec = step.current(m)
    if rec is None:
        return report.full_answer if run_control.is_made_again(step, m) else 0
    if report.starts:
        return rec.items.allowed
    return int(not is_halted(step.state, m.node) and not has_wrong_key(rec, rec.items))


def has_wrong_key(rec: NodeRecord, items: ItemRecord) -> bool:
    return items.denied >= MAX_DENIED and not rec.calls.calls  # these count only answers


def failure_of_wrong_key(items: ItemRecord) -> Failure:
    """Return the error of a map that has given up."""
    denial = next(item.denial for item in items.failed if item.denial is not None)
    left = (items.total or 0) - items.done - len(items.failed)
    why = f"the provider has refused the key, the model or the account for {items.denied:,} items, and answered none"
    text = f"{denial.message} ({why}, so the map has stopped with {left:,} left). {FIX_FOR_DENIED}"
    return Failure(denial.kind, text, types=denial.types)


def allowed_items(state: RunState, node: str, wanted: int) -> int:
    if is_halted(state, node):
        return 0
    spec = state.dag.entries[node].spec
    left = purse(state)
    if left is None or spec.always:
        return wanted
    return left.affordable(spec.cost, wanted)


def is_halted(state: RunState, node: str) -> bool:
    """Whether a move, a hold or a pause keeps items from starting. A pause for money lets them use what is left."""
    if node in state.moves or node in state.ledger.holds:
        return True
    if state.status is not RunStatus.PAUSED:
        return False
    return state.short is None or state.short.seconds is not None


def stop(step: Step, node: str, rec: NodeRecord) -> None:
    """Handles a map that has stopped early: fails it if its API key is wrong, moves it if asked, or withdraws it."""
    if has_wrong_key(rec, rec.items):
        step.recall([node])
        attempt_failures.failed(step, ms.Failed(step.at, node, rec.fence, 0.0, failure_of_wrong_key(rec.items)))
        return
    progress = f"after {rec.items.done:,} of {rec.items.total or 0:,} items"
    if (moving := step.state.moves.get(node)) is not None:
        run_control.move_now(step, node, moving.to, progress)
        return
    nodes = (node, *step.submitted_below([node]))
    step.recall(nodes)
    step.emit(ev.AttemptsWithdrawn, nodes=nodes, why=f"{node} has stopped {progress}")
