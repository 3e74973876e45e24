"""How far an experiment has come, from the evaluations that the study has, and how the missing ones start."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from hexdag_lab.core.base.persistent.overlay import LayeredMap
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.dag.dag import Dag, Entry
from hexdag_lab.core.dag.keys import KeyedInput, action_key, spec_key
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.execution.attempts import task_of
from hexdag_lab.core.machine.execution.readiness import lacks
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.machine.steps.inheritance import steps_for_sandbox
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.early_stop import FirstFoldRule
from hexdag_lab.core.runs.experiment import BASELINE, Evaluation, ExperimentRecord
from hexdag_lab.core.runs.files import PATTERNS
from hexdag_lab.core.runs.inputs import taken
from hexdag_lab.core.runs.model_calls import CallSettings
from hexdag_lab.core.runs.run import Failure, NodeRecord, NodeState
from hexdag_lab.core.runs.sandbox import Confined, Denial, Measure, ScoreComparison
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.runs.worker import needed_memory

from .evolve_studies import study_of
from .pacing import first_fold_rule, reference_of, seconds_left_for
from .withheld import holdout_only

SHORTEST = 0.1  #: seconds that a node gets even if those above it have used up the experiment's time


class Progress(NamedTuple):
    """The nodes that the node `target` of an experiment needs, and that node itself.

    fit      its name, if the changeable nodes run afresh
    records  those that have ended, also in the baseline;  done  the study's own evaluations among them
    ready    the key of each node that can start now
    failed   the first evaluation that has failed
    """

    dag: Dag
    target: str
    fit: str
    records: dict[str, NodeRecord]
    done: dict[str, Evaluation]
    ready: dict[str, str]
    failed: Evaluation | None

    @property
    def succeeded(self) -> bool:
        """Whether the target has its result."""
        return self.failed is None and self.target in self.records

    @property
    def ended(self) -> bool:
        """Whether the target has its result, or a node has failed."""
        return self.failed is not None or self.target in self.records

    @property
    def evaluations(self) -> list[Evaluation]:
        """The evaluations that have ended, upstreams first."""
        return [*self.done.values(), *([self.failed] if self.failed else [])]

    @property
    def seconds(self) -> float:
        """How long its evaluations ran."""
        return sum((evaluation.seconds for evaluation in self.evaluations), 0.0)

    @property
    def outputs(self) -> tuple[tuple[str, ValueRef], ...]:
        """What each node has printed and displayed."""
        return tuple((done.node, done.output) for done in self.evaluations if done.output is not None)

    @property
    def denied(self) -> list[Denial]:
        """What the sandbox has denied its evaluations."""
        return [denial for evaluation in self.evaluations for denial in evaluation.denied]


def key_of(entry: Entry, results: Mapping[str, str], inputs: Mapping[str, ValueRef], role: str = "") -> str:
    """Return the key of a node's evaluation, from the digests of the results of its upstreams that have one."""
    parts = [KeyedInput(wire.param or "", wire.up, results[wire.up]) for wire in entry.wires if wire.up in results]
    parts += [KeyedInput(name, "", inputs[name].sha256) for name in taken(entry, inputs)]
    return action_key(spec_key(entry.spec) + f"{entry.spec.name}/{role}".encode(), parts)


def progress(state: RunState, experiment: ExperimentRecord, target: str, fit: str = "") -> Progress:
    """Return how far a node of an experiment has come.

    A named `fit` runs the changeable nodes and all below them afresh. It shares results only with fits of its name."""
    study, dag = study_of(state), state.dag.apply(experiment.change)
    found = Progress(dag, target, fit, {}, {}, {}, None)
    changed = (*experiment.change.touches, *(study.terms.may_change if fit else ()))
    for name in _to_evaluate(state, dag, changed, target, found.records):
        entry = dag.entries[name]
        if any(wire.up not in found.records for wire in entry.wires):
            continue
        if lacks(entry, found.records):
            found.records[name] = _SKIPPED
            continue
        results = {up: rec.result.sha256 for up, rec in found.records.items() if rec.result is not None}
        key = key_of(entry, results, state.inputs, "look" if name == experiment.look else fit)
        known = study.evaluations.get(key)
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
    state: RunState, dag: Dag, changed: Iterable[str], target: str, records: dict[str, NodeRecord]
) -> list[str]:
    """The nodes that the baseline has no result for, upstreams first. Those above them are added to `records`."""
    touched = [name for name in changed if name in dag]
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


def measure_of(state: RunState, fit: Progress) -> Measure | None:
    """Return the score of the objective or the holdout; None until it has one."""
    if fit.target in fit.done:
        return fit.done[fit.target].measure
    return study_of(state).terms.baseline if fit.succeeded else None


def mismatch(node: str, baseline: Measure, measure: Measure | None) -> str:
    """Return why a score cannot be compared with the baseline's; empty if it can."""
    if measure is None:
        return f"{node} gave no score"
    if (measure.count, measure.rows) != (baseline.count, baseline.rows):
        return f"{node} gave {_shape(measure)}, and the baseline {_shape(baseline)}; keep all rows"
    if (measure.index, measure.groups) == (baseline.index, baseline.groups):
        return ""
    if baseline.rows is not None:
        return f"{node} scored other labels or groups than the baseline; keep the same rows in the same order"
    return f"the values of {node} have a different index from the baseline's; keep the same rows in the same order"


def _shape(measure: Measure) -> str:
    if measure.rows is not None:
        return f"a score of {measure.rows:,} rows"
    return "one number" if measure.count is None else counted(measure.count, "value")


def parents_values(state: RunState, experiment: ExperimentRecord) -> ValueRef | None:
    """Return the values of the objective against which an experiment's gain is measured, if they are known."""
    study = study_of(state)
    if not experiment.parent or study.ended:
        return None
    measure = measure_of(state, progress(state, study.experiments[experiment.parent], study.terms.objective))
    return None if measure is None else measure.values


def start(step: Step, experiment: ExperimentRecord, fit: Progress) -> None:
    """Start the evaluations of an experiment that have their inputs."""
    tasks = []
    for name, key in fit.ready.items():
        if (fence := _begin(step, experiment, name, key)) is not None:
            tasks.append(task_for(step.state, experiment, fit, name, fence))
    if tasks:
        step.act(ef.Submit(tuple(tasks)))


def start_comparison(step: Step, chosen: ExperimentRecord, key: str, comparison: ScoreComparison) -> None:
    """Let a worker compare scores of the holdout, because their values are in the blob store."""
    node = study_of(step.state).terms.holdout_node
    if (fence := _begin(step, chosen, node, key)) is not None:
        task = task_for(step.state, chosen, progress(step.state, chosen, node), node, fence)
        assert task.confined is not None
        task = task._replace(inputs=(), requires=frozenset(), confined=task.confined._replace(compare=comparison))
        step.act(ef.Submit((task,)))


def _begin(step: Step, experiment: ExperimentRecord, node: str, key: str) -> int | None:
    """Record that an evaluation runs, and return its fence; None if another fit has just started it."""
    earlier = study_of(step.state).evaluations.get(key)
    if earlier is not None and earlier.state is not NodeState.READY:
        return None
    fence = -(step.state.seq + 1)
    running = Evaluation(key, node, NodeState.RUNNING, fence, earlier.lost if earlier else 0)
    step.emit(ev.EvaluationChanged, evaluation=running, experiment=experiment.id)
    return fence


def task_for(state: RunState, experiment: ExperimentRecord, found: Progress, name: str, fence: int) -> Task:
    """Return the task that evaluates a node."""
    terms = study_of(state).terms
    nodes = LayeredMap({**found.records, name: NodeRecord(fence=fence)})
    task = task_of(state._replace(dag=found.dag, nodes=nodes, ranks=LayeredMap({name: 0})), name)
    if terms.plan is not None:
        task = task._replace(memory=needed_memory(terms.plan.first_run.memory))
    spent = sum(done.seconds for up, done in found.done.items() if up in found.dag.above(name))
    left = max(SHORTEST, min(terms.timeout - spent, seconds_left_for(terms, experiment, name)))
    is_holdouts = name in holdout_only(state.dag, terms.objective, terms.holdout_node)
    planners = study_of(state).planners
    confined = Confined(
        study=terms.id,
        sandbox=terms.sandbox,
        directory=terms.directory,
        files=_own_files(state, found, name),
        preload=terms.preload,
        modules=(terms.holdout_modules if is_holdouts else None) or terms.modules,
        plain=name in terms.plain,
        metric={terms.objective: terms.metric, terms.holdout_node: terms.holdout_metric}.get(name),
        paired=name in (terms.objective, terms.holdout_node),
        against=parents_values(state, experiment) if name == terms.objective else None,
        look=name == experiment.look,
        try_plain=_is_read_outside(state, found.dag, name),
        outputs=tuple(path for up, done in found.done.items() if up in found.dag.above(name) for path in done.wrote),
        fit=found.fit,
        is_silent=terms.subject.holdout.is_in_code and name != experiment.look,
        first_fold=_first_fold_rule(state, experiment, found.fit, name),
        planned=None if planners is None else planners.past_of(name),
    )
    timeout = left if task.timeout is None else min(left, task.timeout)
    task = task._replace(steps=steps_for_sandbox(state, name))
    calls = CallSettings(state.ledger.models, True, terms.calls.routes)
    return task._replace(confined=confined, calls=calls, timeout=timeout, shares=False, durable=True, runs=None)


def _first_fold_rule(state: RunState, experiment: ExperimentRecord, fit: str, name: str) -> FirstFoldRule | None:
    """The rule for stopping early after the first fold, for the node that feeds the objective; else None."""
    study = study_of(state)
    reference = reference_of(study, experiment, fit)
    if reference is None or name not in state.dag.dependencies(study.terms.objective):
        return None
    if reference.id == BASELINE:
        return first_fold_rule(experiment, fit, None)
    done = progress(state, reference, name).done.get(name)
    if done is None or done.result is None or done.result.codec != "plain":  # nobody's pickle goes to other code
        return None
    return first_fold_rule(experiment, fit, done.result)


def _is_read_outside(state: RunState, dag: Dag, name: str) -> bool:
    """Whether a node's result is read by the lab or beside the owner's files, where no pickle may be loaded."""
    terms = study_of(state).terms
    has_rows = terms.calls.are_made or terms.shares_rows
    return has_rows or any(_reads_files(state, down) for down in dag.dependents(name))


def _reads_files(state: RunState, name: str) -> bool:
    files = state.nodes[name].files if name in state.nodes else None
    return files is not None and bool(files.stamps)


def _own_files(state: RunState, found: Progress, name: str) -> tuple[str, ...]:
    """The files that the owner's code read in the baseline, unless changed code could run in its process."""
    rec = state.nodes.get(name)
    if rec is None or rec.files is None or found.dag.nodes[name].digest != state.dag.nodes[name].digest:
        return ()
    if found.fit and name in study_of(state).terms.may_change:  # the control has to show what an experiment would meet
        return ()
    made = (found.done[up].result for up in found.dag.dependencies(name) if up in found.done)
    if any(result is not None and result.codec == "pickle" for result in made):
        return ()
    return tuple(stamp.path for stamp in rec.files.stamps if stamp.kind not in (*PATTERNS, "listing"))
