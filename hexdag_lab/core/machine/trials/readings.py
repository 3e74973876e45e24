"""Which readings an answer or a decision needs, and which of them the run has.

A *reading* is a trial in which answers run with other options. With one answer, it shows what another option gives.
With the answers below too, it is the preview of a decision. Its id is a digest of all that its results depend on. So
everybody who asks gets the same trial, and nobody finds it once code, data or an option has changed.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from hexdag_lab.core.base.canon import hash_of
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.assumptions import WrittenAssumption
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.deciding import assumptions_of, is_decided
from hexdag_lab.core.machine import decisions
from hexdag_lab.core.machine.answers import fitting_answer, run_inputs_for
from hexdag_lab.core.machine.execution.pruning import PRUNED
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.volatile import is_volatile
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.failure import OPTION_FAILED
from hexdag_lab.core.runs.run import NodeRecord, NodeState, Trial, Tried, is_set_by_hand

from .record import TrialPlan

Options = Mapping[str, Mapping[str, str]]  #: by node, and then by assumption

MAX_UNASKED_SECONDS = 10.0  #: the readings of a slower answer wait for a click


def reading_id(state: RunState, plan: TrialPlan) -> str:
    bases = tuple(_basis_of(state, name) for name in plan.nodes)
    return f"{state.run}/reading-{hash_of((plan.options, bases)).hex()[:16]}"


def _basis_of(state: RunState, name: str) -> object:
    """Return what changes with a node's code or data. For a new file, a server or the clock, it gets a new attempt."""
    if name not in state.dag:
        return None
    records = [state.nodes[each] for each in (name, *sorted(state.dag.dependencies(name)))]
    results = tuple((record.fence, record.result and record.result.sha256) for record in records)
    inputs = {param: state.inputs[key].sha256 for param, key in run_inputs_for(state, name).items()}
    return name, state.dag.nodes[name].digest, results, inputs, bool(records[0].stale)


def kept_reading(state: RunState, plan: TrialPlan) -> Trial | None:
    """Return the reading for a plan, ended or not; None if there is none, or it was cancelled or pruned."""
    trial = state.trials.get(reading_id(state, plan))
    if trial is None:
        return None
    for tried in trial.nodes.values():
        if tried.state is NodeState.CANCELLED or (tried.result is not None and tried.result.where == PRUNED):
            return None
    return trial


def can_read(state: RunState, name: str) -> bool:
    """Whether a node has a result, and the code of an answer that can run beside the run."""
    spec = state.dag.nodes.get(name)
    if spec is None or not spec.answer_code or spec.effects or spec.exclusive:
        return False
    return state.nodes[name].state is NodeState.SUCCEEDED


def error_of(tried: Tried) -> str:
    """Return why an answer has no result in a reading: the type and message of its error, if it has one."""
    if tried.failure is not None and tried.failure.kind == OPTION_FAILED:
        return tried.failure.message
    return tried.why


# -- the other readings of one answer


class AssumptionReadings(NamedTuple):
    """The readings of one assumption of one answer."""

    assumption: WrittenAssumption
    is_decided: bool
    is_slow: bool
    plans: dict[str, TrialPlan]  #: by option. The present one has a plan only if the node's result cannot stand for it
    tried: dict[str, Tried]  #: by option, as far as they were asked for
    present: NodeRecord | Tried | None  #: the result that the others are compared with

    @property
    def waits_for_click(self) -> bool:
        """Whether a screen leaves it alone, because nobody has asked for it yet."""
        return (self.is_decided or self.is_slow) and not self.tried


def readings_of(state: RunState, node: str) -> dict[str, AssumptionReadings]:
    """Return the readings of a node's assumptions, by name."""
    answer = state.dag.nodes[node].answer if node in state.dag else None
    if answer is None:
        return {}
    record = state.nodes[node]
    is_slow = record.seconds > MAX_UNASKED_SECONDS
    found = {}
    for name, assumption in assumptions_of(answer, node).items():
        plans = {option: _plan((node,), {node: {name: option}}) for option in assumption.options}
        trials = {option: kept_reading(state, plan) for option, plan in plans.items()}
        tried = {option: trial.nodes[node] for option, trial in trials.items() if trial is not None}
        present: NodeRecord | Tried | None = tried.get(assumption.option)
        if _is_comparable(state, node, tried.values()):
            present = record
            del plans[assumption.option]
        found[name] = AssumptionReadings(assumption, is_decided(answer, assumption), is_slow, plans, tried, present)
    return found


def _is_comparable(state: RunState, node: str, readings: Iterable[Tried]) -> bool:
    """Whether a node's result is from the data that its readings get. New data must not pass for an option's work."""
    record = state.nodes[node]
    if record.stale or is_set_by_hand(record) or is_volatile(state.dag, node, state.inputs):
        return False
    return all(tried.files is None or tried.files.agrees_with(record.files) for tried in readings)


def _plan(nodes: Iterable[str], options: Options) -> TrialPlan:
    return TrialPlan(tuple(nodes), options=FrozenDict({node: FrozenDict(each) for node, each in options.items()}))


# -- the preview of a decision


def options_for(state: RunState, name: str, option: str | None, only: Iterable[str] | None = None) -> Options:
    """Return the options that a decision would change. Raises `Refused` as `Run.decide` does."""
    choice = decisions.choice_of(state, name, option, only)
    return _changed_options(state, decisions.change_for(state, choice))


def options_in(state: RunState, proposal: Proposal) -> Options:
    """Return the options that an open proposal would change; none if it is no decision."""
    choice = proposal.changeset.intent.choice
    if choice is None or proposal.terminal:
        return {}
    return _changed_options(state, proposal.changeset)


def _changed_options(state: RunState, change: Changeset) -> Options:
    options: dict[str, dict[str, str]] = {}
    for node in change.new_specs.keys() & state.dag.nodes.keys():
        present = assumptions_of(state.dag.nodes[node].answer, node)
        for name, assumption in assumptions_of(change.new_specs[node].answer, node).items():
            if name in present and present[name].option != assumption.option:
                options.setdefault(node, {})[name] = assumption.option
    return options


def preview_plan(state: RunState, options: Options) -> tuple[TrialPlan, tuple[str, ...]]:
    """Return the plan for the answers that these options reach, from the top, and the other nodes that they reach.

    Only the code of answers runs. So an answer below another kind of node lacks its new input, and is among the others.
    """
    dag = state.dag
    answers: list[str] = []
    others: list[str] = []
    for name in sorted({*options, *dag.below(*options)}, key=lambda name: (dag.level(name), name)):
        follows_by_code = can_read(state, name) and fitting_answer(state, name) is not None
        is_known = follows_by_code and not is_set_by_hand(state.nodes[name])
        if is_known and dag.dependencies(name).isdisjoint(others):
            answers.append(name)
        else:
            others.append(name)
    return _plan(answers, {name: options[name] for name in answers if name in options}), tuple(others)
