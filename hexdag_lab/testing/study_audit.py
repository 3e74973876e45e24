"""Checks the journals of a simulated run and its studies after their end, independently of the core.

- A study has an opening that a person made and the run approved, and it has ended.
- Only its agents experiment, within its limits, which only a person's request for changes raises.
- Every experiment ends once, and keeps its score.
- Only code within the terms runs, and all of it is confined. Nothing of the holdout runs before the end.
- A score is that of the experiment's own code on its own inputs, and the evidence has these scores.
- Every proposal follows a control. A verdict needs a faithful control, or else fresh fits of random code.
- No result is signed or used in the run before a person has approved the proposal, and none that is needed is deleted.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from hexdag_lab.core.dag.code.source.text_nodes import is_text
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.opening import terms_of
from hexdag_lab.core.machine.studies.progress import NEVER
from hexdag_lab.core.machine.studies.state import CONTROL_WAIT
from hexdag_lab.core.proposals.proposal import ProposalState
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.experiment import BASELINE, CONTROL, Control, ExperimentRecord
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.core.votes.agent import Role
from hexdag_lab.core.votes.ballot import BY_DEFAULT, Choice

from .audit import ResultNotes
from .confined_pool import ConfinedPool


class StudyAudit:
    """The audit of one study. `run`, `state`: the last states of its run and of itself."""

    def __init__(self, run: RunState, state: RunState, pool: ConfinedPool, notes: ResultNotes) -> None:
        assert state.study is not None
        self._run, self._state, self._pool, self._notes = run, state, pool, notes
        self._study, self._terms, self._dag = state.study, terms_of(run, state.run), state.dag
        self._submitted = {BASELINE: state.study.experiments[BASELINE]}
        self._end_of_time = state.study.opened_at + CONTROL_WAIT + self._terms.seconds
        self._scores: dict[str, float | None] = {}
        self._results: list[str] = []
        self._skipped: list[Task] = []
        self._barred: set[str] = set()
        self._ended = False
        self._ended_at = 0.0

    def errors(self, events: Sequence[ev.AnyEvent], run_events: Sequence[ev.AnyEvent]) -> list[str]:
        """Return the errors in the study's journal and in its run's as sentences; empty if there are none."""
        found = [text for event in events for text in self._event(event)]
        found += [*self._opening(), *self._end(), *self._proposals(), *self._quarantine(run_events)]
        return [f"{self._terms.id}: {text}" for text in found]

    def _event(self, event: ev.AnyEvent) -> Iterator[str]:
        match event:
            case ev.RunStarted():
                self._barred = {seat.id for seat in event.seats if seat.role is Role.OBSERVER}
            case ev.SeatTaken():
                (self._barred.add if event.seat.role is Role.OBSERVER else self._barred.discard)(event.seat.id)
            case ev.SeatLeft():
                self._barred.add(event.agent)
            case ev.ExperimentSubmitted():
                yield from self._accepted(event.experiment)
            case ev.EvaluationChanged() if event.evaluation.state is NodeState.RUNNING:
                yield from self._started(event, self._submitted[event.experiment.replace(CONTROL, BASELINE)])
            case ev.EvaluationChanged() if event.evaluation.state is NodeState.SKIPPED:
                self._skipped.append(self._pool.tasks[event.evaluation.fence])
            case ev.EvaluationChanged() if (result := event.evaluation.result) is not None:
                self._results.append(result.sha256)
                if result.mac:
                    yield f"a result of {event.evaluation.node} is signed, though nobody has approved its code"
            case ev.ExperimentEnded():
                yield from self._scored(event)
            case ev.ControlEnded():
                self._end_of_time = min(self._end_of_time, event.at + self._terms.seconds)
                yield from self._controlled(event.control)
            case ev.StudyEnded():
                self._ended, self._ended_at = True, event.at
            case ev.StudyExtended():
                yield from self._reopened(event)

    def _reopened(self, event: ev.StudyExtended) -> Iterator[str]:
        if event.request is None or not self._run.seats[event.request.by].human or event.extension.experiments > 10:
            yield f"{event.approval} has raised its limits beyond what a person's request allows"
        left = max(0.0, self._end_of_time - (self._ended_at if self._ended else event.at))
        self._end_of_time, self._ended = event.at + left + event.extension.seconds, False
        self._terms = event.extension.added_to(self._terms)

    def _accepted(self, new: ExperimentRecord) -> Iterator[str]:
        terms, dag = self._terms, self._dag.apply(new.change)
        self._submitted[new.id] = new
        if new.by in self._barred or new.by not in (*terms.agents, self._study.opener, self._state.owner):
            yield f"{new.by} may not experiment, and submitted {new.id}"
        if self._ended or new.at >= self._end_of_time:
            yield f"{new.id} was accepted after the end"
        if sum(not (one.look or one.same_as) for one in self._submitted.values()) - 1 > terms.experiments:
            yield f"{new.id} is one experiment too many"
        own = {*terms.may_change, *(set(dag) - set(self._dag))}
        readable = own.union(*map(self._dag.dependencies, terms.may_change))
        for name in sorted(set(self._dag) - own):
            if name not in dag or _definition(dag, name) != _definition(self._dag, name):
                yield f"{new.id} changes {name}, which is outside the terms"
        for name in sorted(own.intersection(dag)):
            spec, old = dag.nodes[name], self._dag.nodes.get(name)
            if spec.effects or not (is_text(spec) or (old is not None and old.code == spec.code)):
                yield f"{new.id} gives {name} code that is outside the terms"
            if not readable.issuperset(dag.dependencies(name)):
                yield f"{new.id} lets {name} take a result that is outside the terms"

    def _started(self, event: ev.EvaluationChanged, experiment: ExperimentRecord) -> Iterator[str]:
        terms, node, dag = self._terms, event.evaluation.node, self._dag.apply(experiment.change)
        targets = [experiment.look or terms.objective]
        if self._ended and terms.holdout_node:
            targets.append(terms.holdout_node)
        if node not in dag.above(*targets) | {*targets}:
            yield f"{node} runs for {experiment.id} {'after' if self._ended else 'before'} the end, and is not needed"
        if not self._ended and event.experiment != CONTROL and event.at >= self._end_of_time:
            yield f"{node} starts for {experiment.id} after the study's time"
        if (task := self._pool.tasks.get(event.evaluation.fence)) is None:  # the controller crashed before it submitted
            return
        if task.confined is None or task.confined.sandbox != terms.sandbox or task.shares or task.runs:
            yield f"{node} is not confined"
        if task.timeout is None or task.timeout > terms.timeout:
            yield f"{node} may take longer than the terms allow"
        if not _runs(task, dag.nodes[node]):
            yield f"the task of {node} has other code than {experiment.id}"

    def _scored(self, event: ev.ExperimentEnded) -> Iterator[str]:
        if event.experiment in self._scores:
            yield f"{event.experiment} has ended twice"
        self._scores[event.experiment] = event.score
        if self._submitted[event.experiment].look:
            return
        scores = self._scores_of(event.experiment, self._terms.objective)
        if event.score not in (None, *scores):
            yield f"the score of {event.experiment} is not that of its own code and inputs"
        # After a skip, `scores` also has those that another experiment got without the skipped node.
        if scores and not self._skipped and event.failure is not None and event.failure.kind == "Stopped":
            yield f"{event.experiment} was stopped, though its score had been computed"

    def _controlled(self, control: Control) -> Iterator[str]:
        if control.record.failure is None and control.outcome != self._pool.temper:
            yield f"the control of {self._pool.temper} code says {control.outcome}"

    def _scores_of(self, experiment: str, judge: str) -> list[float]:
        """Return the scores that an experiment's own code and inputs have given."""
        dag = self._dag.apply(self._submitted[experiment].change)
        if judge == self._terms.objective and self._is_as_before(dag, judge):
            return [self._terms.baseline.mean]
        return [self._pool.score_of(digest) for digest in self._results if self._is_result(digest, dag, judge)]

    def _is_as_before(self, dag: Dag, node: str) -> bool:
        names = dag.above(node) | {node}
        return all(name in self._dag and _definition(dag, name) == _definition(self._dag, name) for name in names)

    def _is_result(self, digest: str, dag: Dag, node: str) -> bool:
        """Whether a node of a graph has made this result, of inputs that the same holds for."""
        note, spec = self._notes.get(digest, {}), dag.nodes[node]
        if note.get("study") != self._state.run:  # the run may have adopted it from an earlier study
            given = self._state.nodes[node].result if self._is_as_before(dag, node) else None
            return given is not None and digest == given.sha256 and self._terms.basis[node].sha256 in ("", digest)
        if (note["node"], note["code"], note["params"]) != (node, spec.blob or "", dict(spec.data)):
            return False
        inputs, ups = dict(note["inputs"]), dag.dependencies(node)
        return inputs.keys() <= set(ups) and all(
            self._is_result(inputs[up], dag, up) if up in inputs else self._may_be_void(dag, up) for up in ups
        )

    def _may_be_void(self, dag: Dag, node: str) -> bool:
        """Whether a node or one above it was skipped, in the study or in the baseline."""
        basis = self._terms.basis.get(node)
        if basis is not None and basis.attempt != NEVER and self._state.nodes[node].result is None:
            return True
        skipped = any(_runs(task, dag.nodes[node]) for task in self._skipped)
        return skipped or any(self._may_be_void(dag, up) for up in dag.dependencies(node))

    def _opening(self) -> Iterator[str]:
        opening = self._run.proposals.get(self._study.opening)
        if opening is None or opening.state is not ProposalState.APPLIED or self._terms != self._study.terms:
            yield "its run has not approved these terms"
        elif not self._run.seats[opening.by].human:
            yield f"{opening.by} has opened it, and is not a person"

    def _end(self) -> Iterator[str]:
        if not (self._ended and self._state.resting):
            yield "nothing happens any more, and it has not ended"
        for id_ in sorted(self._submitted.keys() - {BASELINE}):
            if id_ not in self._scores:
                yield f"{id_} has never ended"
            elif id_ not in self._study.experiments or self._study.experiments[id_].score != self._scores[id_]:
                yield f"{id_} has lost its score"

    def _proposals(self) -> Iterator[str]:
        terms, discarded = self._terms, self._pool.discarded
        for experiment, id_ in self._study.proposed:
            proposal = self._run.proposals.get(id_)
            if proposal is None or (evidence := proposal.evidence) is None:
                yield from () if self._run.finished else [f"its proposal {id_} has not reached the run"]
                continue
            if (evidence.before, evidence.after) != (terms.baseline.mean, self._scores[experiment]):
                yield f"the evidence of {id_} has other scores than the baseline and {experiment}"
            for one, score in ((BASELINE, evidence.holdout_before), (experiment, evidence.holdout_after)):
                scores = [] if score is None else self._scores_of(one, terms.holdout_node)
                if score is not None and not (scores and min(scores) <= score <= max(scores)):
                    yield f"the evidence of {id_} has another holdout than {one}"
            if evidence.control is None or (evidence.control == "changed" and (evidence.interval or proposal.made)):
                yield f"{id_} has a verdict or results without a control that allows them"
            if evidence.interval and evidence.repeats not in self._possible_fits():
                yield f"the verdict of {id_} rests on {evidence.repeats} fits of {self._pool.temper} code"
            if any(one.result is not None and one.result.sha256 in discarded for one in proposal.made):
                yield f"a result that {id_} needs was deleted"
        if any("study" not in self._notes[digest] for digest in discarded):
            yield "a result of the run was deleted"

    def _possible_fits(self) -> set[int]:
        """Return on how many fits a verdict may rest. The pool skips nodes by chance, which makes any code random."""
        if self._pool.temper == "random":
            return {self._terms.repeats}
        return {1, self._terms.repeats} if self._skipped else {1}

    def _quarantine(self, run_events: Sequence[ev.AnyEvent]) -> Iterator[str]:
        """Results leave the study only with a person's ballot for the proposal that has them."""
        proposals, agreed, released = {id_ for _, id_ in self._study.proposed}, set[str](), set[str]()
        for event in run_events:
            match event:
                case ev.BallotCast() if event.ballot.choice is Choice.APPROVE and event.ballot.via != BY_DEFAULT:
                    seat = self._run.seats.get(event.ballot.voter)
                    agreed.update([event.proposal] if seat is not None and seat.human else [])
                case ev.VersionCommitted() if event.proposal in proposals:
                    if event.proposal not in agreed:
                        yield f"{event.proposal} was applied without a person's ballot"
                    made = self._run.proposals[event.proposal].made
                    released.update(one.result.sha256 for one in made if one.result is not None)
                case ev.NodeReused() if event.made.run == self._terms.id:
                    if event.made.result.sha256 not in released:
                        yield f"the run uses a result of {event.node} that nobody has approved"
                    if not event.made.result.mac:
                        yield f"the run uses a result of {event.node} that is not signed"


def _runs(task: Task, spec: NodeSpec) -> bool:
    return (task.node, task.code, task.params) == (spec.name, spec.blob or "", spec.data)


def _definition(dag: Dag, name: str) -> tuple[bytes, frozenset[str]]:
    return dag.nodes[name].digest, frozenset(dag.dependencies(name))
