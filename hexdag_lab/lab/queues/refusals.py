"""The members of `Run` that have no meaning for a queue or for its stages, and what to do instead."""

from __future__ import annotations

from collections.abc import Iterable

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.node import NodeRef, name_of
from hexdag_lab.core.machine.execution.holds import may_hold_below
from hexdag_lab.core.machine.notes.checks import IN_A_QUEUE
from hexdag_lab.core.machine.queues.table import graph_of, is_stage
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.lab.results import warn_user

_DRY_RUN = "give some cases to a dry run, as in lab.start(dag, inputs=…, dry_run=True)"
_READ_A_CASE = "cases[key].value and cases[key].results have what it got for one case"
INSTEAD = {
    "follow": "develop in lab.live(name, dry_run=True), and call lab.queue again to propose your edits",
    "fork": _DRY_RUN,
    "improve": "study an ordinary run of some cases, and call lab.queue again with the better code",
    "try_out": _DRY_RUN,
    "compare": "its versions have handled different cases. diff(old, new) shows their code",
    "finish": "it still has work, failed cases or polls to come. cancel() ends it first",
    "items": "read cases, or cases.to_pandas()",
    "rerun": "retry(items=[…]) runs failed cases again. To handle a done case once more, add it under a new key",
    "set_result": "end a case with cancel(items=[…]), or record one with add(…, done=True)",
    "migrate": "lab.drain(worker) moves its cases to other workers",
    "steer": IN_A_QUEUE,
    "remove_notes": IN_A_QUEUE,
    "inputs": _READ_A_CASE,
    "debug": f"call its function yourself: {_READ_A_CASE}",
}
#: The others work on a node that is no stage, or on an idle queue.
ALWAYS_REFUSED = frozenset({"follow", "fork", "improve", "try_out", "compare", "steer", "remove_notes"})


def refuse_in_queue(state: RunState, member: str, node: NodeRef | None = None) -> None:
    """Raise `Refused` if the run is a queue. With a node, only if that is a stage."""
    if state.queue is None or (node is not None and not is_stage(state, name_of(node))):
        return
    what = f"the queue {state.run}" if node is None else f"{name_of(node)}, a stage of the queue {state.run}"
    raise Refused(f"{member} is not available for {what}", rule="queue", fix=INSTEAD[member])


def warn_of_holds(state: RunState, agents: Iterable[str]) -> None:
    """An agent joins all runs of its lab, so one that would hold a stage is not refused."""
    if state.queue is None:
        return
    for seat in filter(None, map(state.seats.get, agents)):
        if stages := [stage for stage in graph_of(state).stages if may_hold_below(seat, state.dag.nodes[stage])]:
            text = f"holds= and watches= of {seat.id} do not apply to {listed(stages)} in the queue {state.run}"
            warn_user(f"{text}; to check each case, add a stage, or give its tool approve=True", UserWarning)
