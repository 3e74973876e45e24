"""A run's objective, and the ranking of nodes by their metrics.

"Best" is only said of the objective. Without one, only nodes of one function are ranked among each other.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Hashable, Iterable, Mapping
from math import isnan
from typing import NamedTuple

from hexdag_lab.core.base.field_types import Direction as Direction
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.speedups import last_answer
from hexdag_lab.core.dag.code.source.text_nodes import is_text
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import DIGEST, REPLACED, NodeSpec, part_of

from .result_metrics import journaled_direction
from .run import NodeRecord

NodeMetrics = Mapping[str, Mapping[str, float]]
"""Node -> name of a metric -> its last value."""

_WORD = re.compile(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+")
_LOSS = re.compile(
    r"\w*(?:loss|losses|crossentropy)|m?errors?|err|n?r?msl?e|w?mae|medae|[sw]?mape|mase|perplexity|ppl|nll|nloglik"
    r"|wer|cer|brier|bouldin|deviance|fid|w?aicc?|bic"
)
_GAIN = re.compile(
    r"acc|accuracy|(?:roc|pr)?auc|auroc|auprc|precision|recall|sensitivity|specificity|fbeta|mcc|kappa|dice"
    r"|m?iou|jaccard|ndcg|bleu|rouge|correct"
)
_NUMBERED_GAIN = re.compile(r"(?:^|[^a-z])(?:f1|r2)(?![a-z\d])")
_NEGATED = re.compile(r"(?:^|[^a-z])(?:neg|d2)_")  # scikit-learn's scores that are made of a loss


class Ranking(NamedTuple):
    """Nodes that are compared by one metric.

    Attributes:
        metric: The name of the metric.
        best: Whether higher or lower values are better.
        nodes: The names of the nodes.
    """

    metric: str
    best: Direction
    nodes: frozenset[str]

    def key(self, value: float) -> tuple[bool, float]:
        """Return a sort key that puts better values first, and NaN last."""
        return (True, 0.0) if isnan(value) else (False, -value if self.best == "max" else value)

    def values(self, found: NodeMetrics) -> dict[str, float]:
        """Return the value of each node that has one."""
        return {name: found[name][self.metric] for name in self.nodes if self.metric in found.get(name, ())}

    def top(self, found: NodeMetrics) -> float | None:
        """Return the best value; None if no node has one."""
        return min(self.values(found).values(), key=self.key, default=None)


def better(best: Direction) -> str:
    """Return "lower" or "higher"."""
    return "lower" if best == "min" else "higher"


def direction_of(metric: str) -> Direction:
    """Return "min" if the name is that of a loss or an error, such as "val/loss" or "test-rmse", and else "max"."""
    return named_direction(metric) or "max"


def named_direction(metric: str) -> Direction | None:
    """Return "min" for a name such as "test_loss", "max" for one such as "val/auc", and None for one like "score"."""
    if _NEGATED.search(metric.lower()):
        return "max"
    words = [word.lower() for word in _WORD.findall(metric)]
    if any(map(_LOSS.fullmatch, words)) or "crossentropy" in "".join(words):
        return "min"
    if any(map(_GAIN.fullmatch, words)) or _NUMBERED_GAIN.search(metric.lower()):
        return "max"
    return None


@last_answer
def objective_of(dag: Dag) -> Ranking | None:
    """Return the metric that a person's code names with `metric=`; None if there is none, or several.

    The nodes of one function are one objective. Proposed text cannot name one, but a node keeps the options that a
    person gave it when text replaces its function."""
    named = [spec for entry in dag.entries.values() if (spec := entry.spec).metric and _has_own_options(spec)]
    functions = {function_of(spec) for spec in named if not is_text(spec)} or {spec.code.name for spec in named}
    goals = _goals(named)
    if len(functions) != 1 or len(goals) != 1:
        return None
    return Ranking(*goals.pop(), frozenset(spec.name for spec in named))


def directed(ranking: Ranking, dag: Dag, records: Mapping[str, NodeRecord]) -> Ranking:
    """Return a ranking with the direction of its nodes' `hx.score`, unless they disagree or a node sets `best=`."""
    if any(dag.nodes[name].best for name in ranking.nodes):
        return ranking
    of_scores = (journaled_direction(records[name], ranking.metric) for name in ranking.nodes if name in records)
    directions = {direction for direction in of_scores if direction is not None}
    return ranking._replace(best=directions.pop()) if len(directions) == 1 else ranking


def directed_objective(dag: Dag, records: Mapping[str, NodeRecord]) -> Ranking | None:
    """Return `objective_of(dag)` with the direction that its results give it."""
    objective = objective_of(dag)
    return None if objective is None else directed(objective, dag, records)


def _has_own_options(spec: NodeSpec) -> bool:
    """False for `python_source`, because an agent that proposes such a node also sets its options."""
    return not is_text(spec) or REPLACED in spec.code.names()


def _goals(specs: Iterable[NodeSpec]) -> set[tuple[str, Direction]]:
    options = {(spec.metric, spec.best) for spec in specs if spec.metric}
    return {(metric, best or direction_of(metric)) for metric, best in options}


def function_of(spec: NodeSpec) -> Hashable:
    """Return a key that the nodes of one function share."""
    code = spec.code
    if is_text(spec):
        return code.name, spec.params.get(DIGEST)
    if code.name.endswith(("<lambda>", "partial")):  # these names say nothing
        return code.own or code.digest
    return code.module, code.name, part_of(spec) and spec.name


def rankings(dag: Dag, found: NodeMetrics, records: Mapping[str, NodeRecord] = FrozenDict()) -> dict[str, Ranking]:
    """Return the ranking of each node that has metrics: the objective, or that of the nodes of its function."""
    objective = directed_objective(dag, records)
    ranked = {} if objective is None else dict.fromkeys(objective.nodes, objective)
    functions = defaultdict[Hashable, list[NodeSpec]](list)
    for name in found:
        if name not in dag or name in ranked:
            continue
        spec = dag.nodes[name]
        if spec.answer is None or spec.metric:  # the numbers of two answers do not measure the same thing
            functions[function_of(spec)].append(spec)
    for specs in functions.values():
        if (ranking := _ranking(specs, found, objective)) is not None:
            ranked |= dict.fromkeys(ranking.nodes, directed(ranking, dag, records))
    return ranked


def _ranking(specs: Collection[NodeSpec], found: NodeMetrics, objective: Ranking | None) -> Ranking | None:
    """Rank by the metric that the nodes name, or else by that of the objective, or else by their most common one."""
    nodes = frozenset(spec.name for spec in specs)
    if goals := _goals(specs):
        return Ranking(*min(goals), nodes)
    # A result may repeat a parameter, which is no measurement.
    count = Counter(metric for spec in specs for metric in found[spec.name] if metric not in spec.params)
    if objective is not None and objective.metric in count:
        return objective._replace(nodes=nodes)
    if not count:
        return None
    most = max(count.values())
    common = [metric for metric, times in count.items() if times == most]
    metric = next((metric for metric in common if direction_of(metric) == "max"), common[0])  # a score before a loss
    given = {spec.best for spec in specs if spec.best}
    return Ranking(metric, given.pop() if len(given) == 1 else direction_of(metric), nodes)
