"""The calls of models in a study: its terms for them, and who may read their text."""

from __future__ import annotations

from dataclasses import replace
from fractions import Fraction

from ...core.machine.model_calls.estimates import one_pass
from ...core.machine.model_calls.ledger import CallEntry
from ...core.machine.state import RunState
from ...core.machine.studies.evolve_studies import study_of
from ...core.machine.studies.scope import chain
from ...core.studies.terms import StudyCalls, StudyTerms
from ...runtime.publish.call_list import CallList
from ...runtime.publish.item_list import ReadBatch
from ...runtime.publish.run_view import RunView, why_private


def calls_for(state: RunState, terms: StudyTerms, limit: Fraction) -> StudyCalls:
    """Return what the experiments of a study on this run may call, and what one of them will cost."""
    has_budget = state.budget is not None and state.budget.cost is not None
    if not state.ledger.routes:
        return StudyCalls(limit, has_budget=has_budget)
    experiment = one_pass(state.nodes, chain(state.dag, terms.may_change, terms.objective))
    down_to_holdout = chain(state.dag, terms.may_change, terms.holdout_node) if terms.holdout_node else ()
    holdout = one_pass(state.nodes, down_to_holdout)
    receipts = (entry.receipt for entry in state.ledger.entries.values() if not entry.source.agent)
    unpriced = [
        each.model for each in receipts if each.price is None and state.ledger.models.price_of(each.model) is None
    ]
    return StudyCalls(
        limit=limit,
        routes=tuple(state.ledger.routes.values()),
        has_budget=has_budget,
        run_calls=one_pass(state.nodes, state.nodes).calls or state.ledger.totals.calls,
        experiment_calls=experiment.calls,
        experiment_cost=experiment.cost,
        holdout_cost=holdout.cost,
        unpriced=unpriced[-1] if unpriced else "",
    )


def calls_in_study(state: RunState, of_run: RunView, read: ReadBatch, reader: str) -> CallList:
    """Return the calls of a study as somebody may see them. An agent gets those of its own experiments."""
    seat = of_run.state.seats.get(reader)
    is_person = not reader or (seat is not None and seat.human)

    def why_hidden(entry: CallEntry) -> str:
        if why := why_private(of_run, entry):
            return why
        if is_person or _is_on_open_rows(state, entry):
            return ""
        return "an agent reads only the calls that its own code makes on the open rows"

    def is_listed(entry: CallEntry) -> bool:
        record = study_of(state).experiments.get(entry.source.experiment)
        return is_person or (record is not None and record.by == reader and not entry.source.fit)

    def why_hidden_in_graph(entry: CallEntry) -> str:
        if entry.source.node in state.dag:
            return why_hidden(entry._replace(version=study_of(state).terms.version))
        # An experiment has added the node, so it may have got what any changeable one gets.
        stand_ins = (
            entry._replace(source=replace(entry.source, node=name)) for name in study_of(state).terms.may_change
        )
        return next(filter(None, map(why_hidden_in_graph, stand_ins)), "")

    return CallList(lambda: filter(is_listed, state.ledger.entries.values()), read, why_hidden_in_graph)


def _is_on_open_rows(state: RunState, entry: CallEntry) -> bool:
    """The objective has the labels, and other nodes may have the rows of the holdout."""
    terms, node = study_of(state).terms, entry.source.node
    return node != terms.objective and node in chain(state.dag, terms.may_change, terms.objective)
