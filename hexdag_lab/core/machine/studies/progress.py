"""How far an experiment has come, from the evaluations that the study has, and the tasks for those that it lacks."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from ...base.persistent.overlay import Overlay
from ...dag.dag import Dag, Entry
from ...dag.keys import KeyedInput, action_key, spec_key
from ...runs.attempt import Task
from ...runs.experiment import Evaluation, ExperimentRecord
from ...runs.files import PATTERNS
from ...runs.inputs import taken
from ...runs.run import Failure, NodeRecord, NodeState
from ...runs.sandbox import Confined, Measure
from ...runs.value import Kept
from ..execution.attempts import task_of
from ..execution.readiness import lacks
from ..state import RunState
from .evolve_studies import study_of
from .withheld import holdout_only

SHORTEST = 0.1  #: seconds that a node gets even if those above it have used up the experiment's time


class Progress(NamedTuple):
    """The nodes that one node of an experiment needs, and that node itself.

    records  those that have ended, also in the baseline;  done  the study's own evaluations among them
    ready    the key of each node that can start now
    failed   the first evaluation that has failed
    """

    dag: Dag
    records: dict[str, NodeRecord]
    done: dict[str, Evaluation]
    ready: dict[str, str]
    failed: Evaluation | None


def key_of(entry: Entry, results: Mapping[str, str], inputs: Mapping[str, Kept], role: str = "") -> str:
    """Return the key of a node's evaluation, from the digests of the results of its upstreams that have one."""
    parts = [KeyedInput(wire.param or "", wire.up, results[wire.up]) for wire in entry.wires if wire.up in results]
    parts += [KeyedInput(name, "", inputs[name].sha256) for name in taken(entry, inputs)]
    return action_key(spec_key(entry.spec) + f"{entry.spec.name}/{role}".encode(), parts)


def progress(state: RunState, experiment: ExperimentRecord, target: str) -> Progress:
    """Return how far a node of an experiment has come."""
    study, dag = study_of(state), state.dag.apply(experiment.change)
    found = Progress(dag, {}, {}, {}, None)
    for name in _to_evaluate(state, dag, experiment, target, found.records):
        entry = dag.entries[name]
        if any(wire.up not in found.records for wire in entry.wires):
            continue
        if lacks(entry, found.records):
            found.records[name] = _SKIPPED
            continue
        results = {up: rec.result.sha256 for up, rec in found.records.items() if rec.result is not None}
        known = study.evaluations.get(key := key_of(entry, results, state.inputs, "look" * (name == experiment.look)))
        if known is None or known.state is NodeState.READY:
            found.ready[name] = key
        elif known.state is NodeState.FAILED:
            return found._replace(failed=known)
        elif known.state is not NodeState.RUNNING:
            found.records[name], found.done[name] = NodeRecord(known.state, result=known.result), known
    if target in found.records and found.records[target].void:
        skipped = Failure("Skipped", f"{target} was skipped, so it has no result")
        return found._replace(failed=Evaluation("", target, NodeState.FAILED, failure=skipped))
    return found


_SKIPPED = NodeRecord(NodeState.SKIPPED)


def _to_evaluate(
    state: RunState, dag: Dag, experiment: ExperimentRecord, target: str, records: dict[str, NodeRecord]
) -> list[str]:
    """The nodes that the baseline has no result for, upstreams first. Those above them are added to `records`."""
    touched = [name for name in experiment.change.touches if name in dag]
    moved, basis = dag.below(*touched).union(touched), study_of(state).terms.basis
    found, stack = set[str](), [target]
    while stack:
        name = stack.pop()
        if name not in moved and name in basis and basis[name].attempt != NEVER:
            records[name] = state.nodes[name] if state.nodes[name].result is not None else _SKIPPED
        elif name not in found:
            found.add(name)
            stack += dag.dependencies(name)
    return sorted(found, key=lambda name: (dag.level(name), name))


NEVER = (-1, -1)  #: the `Basis.attempt` of a node that only the holdout needs: its result is not taken from the run


def measure_of(state: RunState, found: Progress, target: str) -> Measure | None:
    """Return the score of the objective or the holdout; None until it has one."""
    if target in found.done:
        return found.done[target].measure
    return study_of(state).terms.baseline if target in found.records else None


def task_for(
    state: RunState, experiment: ExperimentRecord, found: Progress, name: str, fence: int, against: Kept | None
) -> Task:
    """Return the task that evaluates a node. `against`: the baseline's sequence, for the holdout's interval."""
    terms, spec = study_of(state).terms, found.dag.nodes[name]
    nodes = Overlay({**found.records, name: NodeRecord(fence=fence)})
    task = task_of(state._replace(dag=found.dag, nodes=nodes, ranks=Overlay({name: 0})), name)
    spent = sum(done.seconds for up, done in found.done.items() if up in found.dag.above(name))
    left = max(SHORTEST, terms.timeout - spent)
    is_holdouts = name in holdout_only(state.dag, terms.objective, terms.holdout_node)
    confined = Confined(
        study=terms.id,
        sandbox=terms.sandbox,
        directory=terms.directory,
        files=_own_files(state, found, name),
        preload=terms.preload,
        modules=(terms.holdout_modules if is_holdouts else None) or terms.modules,
        plain=name in terms.plain,
        metric={terms.objective: terms.metric, terms.holdout_node: terms.holdout_metric}.get(name),
        paired=name == terms.holdout_node,
        against=against if name == terms.holdout_node else None,
        look=name == experiment.look,
        try_plain=any(_reads_files(state, down) for down in found.dag.dependents(name)),
    )
    timeout = left if spec.timeout is None else min(left, spec.timeout)
    return task._replace(confined=confined, timeout=timeout, shares=False, durable=True, runs=None)


def _reads_files(state: RunState, name: str) -> bool:
    files = state.nodes[name].files if name in state.nodes else None
    return files is not None and bool(files.stamps)


def _own_files(state: RunState, found: Progress, name: str) -> tuple[str, ...]:
    """The files that the owner's code read in the baseline, unless changed code could run in its process."""
    rec = state.nodes.get(name)
    if rec is None or rec.files is None or found.dag.nodes[name].digest != state.dag.nodes[name].digest:
        return ()
    made = (found.done[up].result for up in found.dag.dependencies(name) if up in found.done)
    if any(result is not None and result.codec == "pickle" for result in made):
        return ()
    return tuple(stamp.path for stamp in rec.files.stamps if stamp.kind not in (*PATTERNS, "listing"))
