"""What a study waits for, in a few words for the terminal, the cell and the dashboard."""

from __future__ import annotations

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.machine.studies.state import StudyState
from hexdag_lab.core.runs.experiment import CONTROL

#: By the node of a file's run, what it does for a proposal.
_LAST_STEPS = {
    "predictions": "second fit",
    "test_predictions": "test score",
    "test_score": "test score",
    "test_answers": "answers to the hidden rows",
    "reshuffled": "leak check",
    "whole_file": "last run",
}


def waits_for(study: StudyState) -> str:
    """Return what a study does instead of searching; "" while experiments run, and after its end."""
    if study.proposing:
        return _describe_ending(study)
    if study.ended:
        return ""
    running = [study.experiments[id_] for id_ in study.queue]
    if study.control is None and (study.terms.counts_from_first_experiment or not running):
        return "running your unchanged code as a control"
    if running and all(record.look for record in running):
        work = "asking a model" if study.terms.subject.holdout.is_in_code else "screening the data"
        return safe_line(f"{work} for {running[0].by[:40]}")
    if study.terms.counts_from_first_experiment and not study.tried:
        return "waiting for the first experiment"
    return ""


def _describe_ending(study: StudyState) -> str:
    if study.queue:
        return "measuring the smaller change"
    nodes = {study.evaluations[key].node for key, payer in study.payers.items() if payer != CONTROL}
    steps = list(dict.fromkeys(step for node, step in _LAST_STEPS.items() if node in nodes))
    if study.terms.plan is None or not steps:
        return "measuring the test score"
    return f"waiting for: {', '.join(steps)}"
