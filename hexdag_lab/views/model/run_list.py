"""A run in the list of runs: its goal, its inputs, its objective, its time and cost, and what waits."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence

from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import counted, first_few
from hexdag_lab.core.machine.explain.outdated import outdated
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.opening import openings
from hexdag_lab.core.runs.metrics import directed_objective
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.core.studies.terms import StudyTerms
from hexdag_lab.lab.run_index import RunRow
from hexdag_lab.lab.study.study import Study
from hexdag_lab.runtime.publish.run_view import RunView, shown_inputs

from . import wording
from .calls import paid_money
from .due_votes import awaited
from .page_data import RunFacts, RunObjective, RunWaits
from .queue_panel import cases_line
from .run_panel import count_done, short

MAX_INPUTS = 3
MAX_GOAL = 160  #: characters in a row of the list
MAX_CHOICE = 70  #: characters of a goal in the chooser of runs


def run_facts(view: RunView, studies: Sequence[Study], viewer: str, now: float) -> RunFacts:
    """Return what the list says of a run, beyond the summary in the store."""
    waits = [*_decisions(view.state, viewer), *_studies(studies)]
    if count := len(outdated(view.state)):
        waits.append({"kind": "outdated", "text": counted(count, "stale node"), "tone": "warn"})
    inputs = [f"{wording.clean(name, 40)}: {short(value)}" for name, value in shown_inputs(view).items()]
    return {
        "goal": wording.clean(masked_words(view.state.discussion.goal), MAX_GOAL),
        "objective": objective(view),
        "seconds": view.state.used(now).seconds or 0.0,
        "waits": waits,
        "done": count_done(Counter(rec.state for rec in view.state.nodes.values())),
        "cases": "" if view.state.queue is None else cases_line(view.state),
        "cost": paid_money(view.state),
        "inputs": first_few(inputs, MAX_INPUTS),
    }


def goals_of(rows: Sequence[RunRow]) -> dict[str, str]:
    """Return the goals of those runs that have one, by id. This reads no journal."""
    return {row.id: wording.clean(row.goal, MAX_CHOICE) for row in rows if row.goal}


def objective(view: RunView) -> RunObjective | None:
    """Return the objective that a run's code names, or else that of its latest study."""
    if (ranking := directed_objective(view.dag, view.state.nodes)) is not None:
        name, value = ranking.metric, ranking.top({node: view.result_preview(node).metrics for node in ranking.nodes})
    else:
        named = [p.opens for p in openings(view.state).values() if p.opens and p.opens.objective in view.dag]
        if not named:
            return None
        name, value = named[-1].label, _score(view, named[-1])
    return {"name": wording.clean(name, 60), "value": "" if value is None else wording.number(value)}


def _score(view: RunView, terms: StudyTerms) -> float | None:
    """The present value of a study's objective. The mean of a sequence is known only where the study measured it."""
    state = view.state
    if state.nodes[terms.objective].state is not NodeState.SUCCEEDED:
        return None
    if terms.baseline.count is None:
        return view.result_preview(terms.objective).metrics.get(terms.metric or "value")
    if state.version == terms.version:
        return terms.baseline.mean
    last = state.proposals.get(state.versions[-1].proposal or "")
    return last.evidence.after if last and last.evidence and last.evidence.study == terms.id else None


def _decisions(state: RunState, viewer: str) -> Iterator[RunWaits]:
    if proposals := list(state.open_proposals()):
        needed = [awaited(state, proposal, viewer) for proposal in proposals]
        yours = [voters for voters in needed if viewer in voters.names]
        who = {voters.words(viewer) for voters in yours or needed}
        text = counted(len(proposals), "proposal")
        if len(who) == 1 and (words := who.pop()):
            count = len(yours or needed)
            some = "" if count == len(proposals) else f", {count}"
            text += f"{some} wait{'s' * (count == 1)} for {words}"
        yield {"kind": "proposal", "text": text, "tone": "warn" if yours else ""}
    if count := sum(1 for _ in state.open_questions()):
        yield {"kind": "question", "text": counted(count, "question"), "tone": "warn"}


def _studies(studies: Sequence[Study]) -> Iterator[RunWaits]:
    for study in studies:
        if (state := study.state) is not None and not state.ended:
            text = f"study: {state.terms.describe_use(state.used)}"
            yield {"kind": "study", "text": text, "tone": ""}
