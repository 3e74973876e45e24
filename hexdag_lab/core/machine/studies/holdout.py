"""Which way the holdout of a study is better, and whether it can give a verdict."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.runs.metrics import Direction, better, named_direction
from hexdag_lab.core.runs.sandbox import MIN_DIFFERENCES, Measure
from hexdag_lab.core.studies.terms import StudyTerms

from .scope import holdout_counts


class HoldoutDirection(NamedTuple):
    """Which way a holdout is better. `doubt`: why that is not certain, with the fix."""

    best: Direction
    doubt: str = ""


def holdout_direction(dag: Dag, terms: StudyTerms, baseline: Measure | None) -> HoldoutDirection:
    """Return the direction that a holdout's `best=`, `hx.score` or name gives, or else the objective's."""
    node, key = terms.holdout_node, terms.holdout_metric
    if not node:
        return HoldoutDirection(terms.best)
    spec = dag.nodes[node]
    if spec.best and spec.metric in (None, key):
        return HoldoutDirection(spec.best)
    if baseline is not None and baseline.best:
        return HoldoutDirection(baseline.best, overruled(terms) if baseline.best == terms.baseline.best else "")
    if key and key == terms.metric:  # the owner's word for this key holds in both nodes
        return HoldoutDirection(terms.best)
    named = named_direction(key) or named_direction(node)
    if named is None or named == terms.best or not terms.best_stated:
        return HoldoutDirection(named or terms.best)
    doubt = (
        f"The name of the holdout {terms.holdout} says that {better(named)} is better, but the study has "
        f'best="{terms.best}". State its direction: return hx.score(…), or use @hx.node(best="{named}") if the name '
        "is right."
    )
    return HoldoutDirection(named, doubt)


def overruled(terms: StudyTerms) -> str:
    """Return a warning if a study's direction is not that of its objective's `hx.score`; else ""."""
    own = terms.baseline.best
    if own is None or own == terms.best:
        return ""
    return (
        f"The hx.score of {terms.objective} says that {better(own)} is better, but the study has "
        f'best="{terms.best}". Pass the right best= to each hx.score, and leave it out of improve.'
    )


def weak_spots(terms: StudyTerms, holdout: Measure) -> Iterator[str]:
    """Yield what a holdout's `hx.score` seems to get wrong, judged by that of the objective."""
    objective = terms.baseline
    if holdout.rows is None or objective.rows is None:
        return
    if (holdout.index, holdout.mean) == (objective.index, objective.mean):
        yield (
            f"The holdout {terms.holdout} has the same labels and score as the objective. If these are the same rows, "
            "the search has seen them, and the verdict is too optimistic. Let it score other rows."
        )
    if objective.groups is not None and holdout.groups is None:
        yield (
            f"The objective's rows are in groups, but the holdout {terms.holdout} counts its rows as independent, so "
            "its interval may be too narrow. Pass groups= there too."
        )


def unchecked(dag: Dag, terms: StudyTerms, baseline: Measure | None) -> str:
    """Return why a study's holdout can give no verdict, and the fix; else "". `baseline`: its score, if known."""
    node = terms.holdout_node
    if not node:
        return 'There is no holdout. Add a node that scores other data, and name it: holdout="final".'
    if not holdout_counts(dag, terms.may_change, node):
        return (
            f"The holdout {node} does not count, because changed code can read or influence all its inputs. "
            f"Let it take its labels from a node that is neither above nor below {' or '.join(terms.may_change)}, "
            "and keep those labels out of all that changed code takes."
        )
    if terms.leak:
        return str(terms.leak)
    if baseline is not None and (why := without_interval(terms, baseline)):
        return why
    return holdout_direction(dag, terms, baseline).doubt


def without_interval(terms: StudyTerms, measure: Measure) -> str:
    """Return why a score of the holdout has no interval, and the fix; "" if it has one."""
    if measure.why:
        return f"The holdout {terms.holdout_label} has no interval: {measure.why}."
    if measure.units < 2:
        return (
            f"The holdout {terms.holdout} gives one number, so there is no interval. Let it return "
            "hx.score(metric, labels, predictions) or a loss for each row, or name the key that has that: "
            f'holdout="{terms.holdout_node}.KEY".'
        )
    return ""


def too_small(terms: StudyTerms, baseline: Measure) -> str:
    """Return a warning if an `hx.score` has an interval, but too few rows for any verdict but "unclear"; else ""."""
    if baseline.rows is None or not 2 <= baseline.units < MIN_DIFFERENCES:
        return ""
    return (
        f"The holdout {terms.holdout_label} has only {baseline.units} {baseline.unit}, and a verdict needs "
        f"{MIN_DIFFERENCES} that differ. Score more {baseline.unit}."
    )
