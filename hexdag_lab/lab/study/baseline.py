"""Reads the baseline of a study from the results of its run: the scores, and what the control is compared with."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING

from hexdag_lab.core.base.errors import HexdagError, Refused, SchemaError
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.studies.holdout import holdout_direction, too_small, unchecked
from hexdag_lab.core.runs.experiment import Fingerprint
from hexdag_lab.core.runs.sandbox import Measure
from hexdag_lab.core.studies.terms import StudyTerms
from hexdag_lab.runtime.artifacts.shipping import Shipping
from hexdag_lab.runtime.publish.run_view import RunView
from hexdag_lab.serialization import stored, values

if TYPE_CHECKING:  # numpy is slow to load
    from hexdag_lab.scores.measure import Numbers


def objective_score(view: RunView, node: str, metric: str, shipping: Shipping) -> tuple[str, Measure]:
    """Return the metric of the objective, and the baseline's score. Without a name, it is the node's own `metric=`."""
    from hexdag_lab.scores.measure import with_reported
    from hexdag_lab.serialization import plain

    own = view.dag.nodes[node].metric
    if own and not metric and _has_score(view, node, own):
        metric = own
    numbers = _numbers(view, node, metric)
    measure = with_reported(_measure(node, numbers), view.result_preview(node).metrics, metric)
    if measure.units < 2:
        return metric, measure
    try:
        kept = stored.as_blob(values.kept("plain", plain.dumps(numbers.values)), shipping.blobs.put)
    except OSError as error:
        raise HexdagError(f"the inputs of the study cannot be saved: {error}") from error
    return metric, replace(measure, values=kept)


def fingerprint(view: RunView, node: str, objective: str, metric: str) -> Fingerprint | None:
    """Return the fingerprint of a node's result, or of the objective's score; None if it cannot be read here."""
    from hexdag_lab.scores.fingerprint import fingerprint_of

    if view.state.nodes[node].result is None:
        return None
    with suppress(HexdagError):  # such as a model whose package only the workers have
        return fingerprint_of(_numbers(view, node, metric).values if node == objective else view.result(node))
    return None


def with_holdout(view: RunView, terms: StudyTerms) -> tuple[StudyTerms, Measure | None]:
    """Return the terms with the key and the direction of their holdout, and its score if the run has it."""
    node, measure = terms.holdout_node, None
    if node and view.state.nodes[node].result is not None:
        terms = _with_key(view, terms)
        try:
            numbers = _numbers(view, node, terms.holdout_metric)
        except Refused as error:
            fix = f'a holdout is read like the objective, unless you name a key of its own: holdout="{node}.KEY"'
            raise Refused(error.message, rule=error.rule, fix=fix) from error
        measure = _measure(node, numbers)
    return replace(terms, holdout_best=holdout_direction(view.dag, terms, measure).best), measure


def holdout_doubts(dag: Dag, terms: StudyTerms, measure: Measure | None) -> Iterator[str]:
    """Yield why a holdout will give no verdict."""
    if (why := unchecked(dag, terms, measure)) or (measure is not None and (why := too_small(terms, measure))):
        yield why


def _with_key(view: RunView, terms: StudyTerms) -> StudyTerms:
    """Return `terms` with the holdout's own `metric=`, or its whole result, if it lacks the objective's key."""
    # A holdout that was given a key keeps it.
    node = terms.holdout_node
    if terms.holdout != node or _has_score(view, node, terms.metric):
        return terms
    own = view.dag.nodes[node].metric
    if own and _has_score(view, node, own):
        return replace(terms, holdout=f"{node}.{own}")
    return replace(terms, holdout_whole=_has_score(view, node, ""))


def _has_score(view: RunView, node: str, metric: str) -> bool:
    try:
        _numbers(view, node, metric)
    except Refused:
        return False
    return True


def _measure(node: str, numbers: Numbers) -> Measure:
    from hexdag_lab.scores.measure import measured

    try:
        return measured(numbers)
    except SchemaError as error:
        problem, _, fix = str(error).partition("; ")
        raise Refused(f"{node} gives no score: {problem}", rule="objective", fix=fix) from error


def _numbers(view: RunView, node: str, metric: str) -> Numbers:
    from hexdag_lab.scores.measure import numbers_of

    try:
        return numbers_of(view.result(node), metric)
    except SchemaError as error:
        fix = f'a study reads the score from what the node returns: "{node}", or "{node}.KEY"'
        raise Refused(f"{node} gives no score: {error}", rule="objective", fix=fix) from error
