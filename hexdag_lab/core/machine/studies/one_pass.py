"""When one pass of each side is enough for a verdict on code that asks a model.

If each call belongs to one row, the model's noise is part of the spread between the rows, which the interval covers.
Any other randomness is shared by the rows, and needs fresh fits. To tell the two apart, a fit runs again on its
recorded answers. That is free, and it also gives each call that has failed a second chance.
"""

from __future__ import annotations

from hexdag_lab.core.dag.code.source.text_nodes import is_text
from hexdag_lab.core.dag.node import SOURCE
from hexdag_lab.core.machine.model_calls.passes import NodePass, pass_of_attempt
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.experiment import ExperimentRecord

from .evolve_studies import study_of
from .progress import Progress

MAX_NEW_FOR_FAILURE = 4  #: calls; an answer that was missing may lead to further ones, such as a judge's


def passes_of(state: RunState, fit: Progress) -> dict[str, NodePass]:
    """Return the calls of each node of a fit that has made any."""
    if not state.ledger.totals.calls:
        return {}
    passes = {name: pass_of_attempt(state.ledger, done.fence) for name, done in fit.done.items()}
    return {name: calls for name, calls in passes.items() if calls.entries}


def count_unanswered(state: RunState, fit: Progress) -> int:
    """Return how many calls of a fit have failed for good, by no fault of its code."""
    return sum(len(calls.unanswered) for calls in passes_of(state, fit).values())


def asks_by_row(state: RunState, chosen: ExperimentRecord, fit: Progress) -> bool:
    """Return whether each call of an experiment's fit still belongs to one row, as in the baseline."""
    known = study_of(state).terms.calls.row_callers
    for name, calls in passes_of(state, fit).items():
        if name not in known:
            return False
        new = chosen.change.new_specs.get(name)
        has_new_code = (
            new is not None and is_text(new) and new.params[SOURCE] != state.dag.nodes[name].params.get(SOURCE)
        )
        if has_new_code and known[name] and calls.requests % known[name]:  # such as one call that plans all others
            return False
    return True


def count_new_answers(state: RunState, fit: Progress) -> int:
    """Return how many answers of a fit were not replayed."""
    return sum(not entry.receipt.replayed for calls in passes_of(state, fit).values() for entry in calls.answered)


def allowed_new_answers(state: RunState, first: Progress) -> int:
    """Return how many new answers the failed calls of a fit explain when it runs again."""
    failed = sum(calls.requests - len(calls.answered) for calls in passes_of(state, first).values())
    return MAX_NEW_FOR_FAILURE * failed
