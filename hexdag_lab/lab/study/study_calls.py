"""The calls of models in a study: its terms for them, and who may read their text."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from fractions import Fraction

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.machine.model_calls.estimates import one_pass
from hexdag_lab.core.machine.model_calls.ledger import CallEntry
from hexdag_lab.core.machine.model_calls.passes import pass_of_result
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.evolve_studies import study_of
from hexdag_lab.core.machine.studies.scope import chain
from hexdag_lab.core.runs.sandbox import MIN_DIFFERENCES, Measure
from hexdag_lab.core.studies.terms import StudyCalls, StudyTerms
from hexdag_lab.runtime.publish.call_list import CallList
from hexdag_lab.runtime.publish.item_list import ReadBatch
from hexdag_lab.runtime.publish.run_view import RunView, why_private


def calls_for(state: RunState, terms: StudyTerms, limit: Fraction) -> StudyCalls:
    """Return what the experiments of a study on this run may call, and what one of them will cost."""
    has_budget = state.budget is not None and state.budget.cost is not None
    if not state.ledger.routes:
        return StudyCalls(limit, has_budget=has_budget)
    down_to_objective = chain(state.dag, terms.may_change, terms.objective)
    experiment = one_pass(state.nodes, down_to_objective)
    down_to_holdout = chain(state.dag, terms.may_change, terms.holdout_node) if terms.holdout_node else frozenset()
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
        hidden_cost=one_pass(state.nodes, down_to_holdout - down_to_objective).cost,
        are_made=one_pass(state.nodes, state.dag.above(terms.objective) | down_to_objective).calls > 0,
    )


def with_row_callers(
    state: RunState, terms: StudyTerms, held_out: Measure | None, stated: Collection[str] | None
) -> StudyTerms:
    """Let a verdict rest on one pass, if each call belongs to one row. `stated`: the nodes, if they are known."""
    models = state.ledger.models
    if not (models.replay and models.text):  # nothing could tell a model's noise from the code's
        return terms
    callers = _find_row_callers(state, terms, held_out) if stated is None else dict.fromkeys(stated, 0)
    calls = replace(terms.calls, row_callers=FrozenDict(callers), are_made=terms.calls.are_made or bool(callers))
    return replace(terms, calls=calls)


def _find_row_callers(state: RunState, terms: StudyTerms, held_out: Measure | None) -> dict[str, int]:
    """Return the nodes that call a model, each with its rows; none if the calls of one do not fit the scored rows."""
    sizes = _numbers_of_rows([measure for measure in (terms.baseline, held_out) if measure is not None])
    judges = filter(None, (terms.objective, terms.holdout_node))
    callers = {}
    for name in sorted(chain(state.dag, terms.may_change, *judges)):
        rec = state.nodes[name]
        if not rec.calls.calls:
            continue
        if state.dag.nodes[name].each is not None:
            fitting = [0] if rec.items.total in sizes else []
        else:
            requests = pass_of_result(state.ledger, name, rec).requests
            fitting = [size for size in sizes if requests % size == 0]
        if not fitting:
            return {}
        callers[name] = max(fitting)
    return callers


def _numbers_of_rows(scores: list[Measure]) -> set[int]:
    """Return how many rows or groups a node may answer for: those of one score, or of all."""
    if any(score.units < MIN_DIFFERENCES for score in scores):  # any number of calls may be a multiple of so few
        return set()
    rows = [score.rows or score.units for score in scores]
    units = [score.units for score in scores]
    return {*rows, *units, sum(rows), sum(units)}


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
    """Whether a call is from a node that may change, or from one between those and the objective."""
    # The objective has the labels, and other nodes may have the rows of the holdout.
    terms, node = study_of(state).terms, entry.source.node
    return node != terms.objective and node in chain(state.dag, terms.may_change, terms.objective)
