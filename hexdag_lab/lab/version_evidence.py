"""The evidence on two versions of a graph, from the `hx.score` that each has stored. Nothing is run or recorded."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from math import isclose
from typing import NamedTuple

from hexdag_lab.core.base.errors import HexdagError, SchemaError
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import counted, shortened
from hexdag_lab.core.dag.cells import CELLS, has_regions
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.evidence.evidence import Evidence
from hexdag_lab.core.evidence.finding import Finding, caution, not_run, remark
from hexdag_lab.core.evidence.verdict_rule import MeasuredChange, confidence_for, rule_on
from hexdag_lab.core.machine.execution.pruning import PRUNED, is_pruned
from hexdag_lab.core.machine.explain.work import current_results, ended_in, objective_in, records_in, scored_in
from hexdag_lab.core.machine.studies.opening import terms_of
from hexdag_lab.core.machine.studies.repeats import only_seeds
from hexdag_lab.core.runs.metrics import Direction, Ranking
from hexdag_lab.core.runs.result_metrics import VALUE, journaled_direction, journaled_metric
from hexdag_lab.core.runs.run import NodeRecord, NodeState
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.runtime.publish.run_view import RunView, preview_in
from hexdag_lab.scores.measure import LONGEST_WHY, numbers_of
from hexdag_lab.scores.paired import PairedMeasure, measure_pair
from hexdag_lab.scores.score import Score

from .connection.connection import Connection
from .results import LAZY, read_result
from .scored_rows.of_versions import PairedPasses, VersionPass

SAME_VALUE = 1e-6  #: the share by which rounding may move the score of the same predictions
KEEP_METRIC = "Keep the old metric, and return the new one beside it."
NO_LEAK_CHECK = not_run("label_leak", "No leak was looked for, because nothing was run")
ONE_RESULT = remark(
    "control", "Each version was scored once, so with random code the verdict holds only for these fits"
)
ONE_PASS = remark(
    "control", "Each version has asked the model once, and the interval covers the noise of each row's answer"
)
SEARCHED = remark(
    "fresh_holdout",
    "A study has searched on these rows, so each of its experiments counts as a version",
    "read the evidence of its proposal, which rests on the study's holdout",
)

LoadedScores = dict[tuple[str, str], Score | None]  #: by the id of a result, and the metric


class VersionEvidence(NamedTuple):
    """The evidence, if there is any. `is_private`: the node's `preview=` hides its score, so screens hide this."""

    evidence: Evidence | None = None
    is_private: bool = False


class _Scored(NamedTuple):
    """What a node has scored in a version. Without a `score`, `why` has the reason and the fix.

    `is_score` is also true if only the journal still knows that it was an `hx.score`."""

    node: str = ""
    metric: str = ""
    value: float | None = None
    score: Score | None = None
    why: str = ""
    is_score: bool = False
    best: Direction = "max"
    is_private: bool = False

    @property
    def name(self) -> str:
        return self.node if self.metric == VALUE else f"{self.node}.{self.metric}"


def version_evidence(
    connection: Connection, view: RunView, old: int, new: int, loaded: LoadedScores
) -> VersionEvidence:
    """Return the evidence on the way from version `old` to version `new`; none unless the objective is a score.

    The scores of large results are added to `loaded`, because a screen asks again for each update."""
    state = view.state
    if has_regions(state.dag.nodes.get(CELLS)):  # a file's run has the rough scores of a search, which prove nothing
        return VersionEvidence()
    first, second = (
        objective_in(state, view.version(number).dag, records=scored_in(state, number)) for number in (old, new)
    )
    objective = second or first  # it may have been named between the two
    if objective is None:
        return VersionEvidence()
    scores = _StoredScores(connection, view, loaded)
    before = scores.best_of(old, first or objective)
    after = scores.best_of(new, objective)
    if not before.is_score and not after.is_score:
        return VersionEvidence()
    evidence = _without_verdict(before, after)
    if before.score is None or after.score is None:
        evidence = replace(evidence, why=safe_line(before.why or after.why))
    elif why := _mismatch(before.score, after.score, old, new) or _other_direction(before, after, old, new):
        evidence = replace(evidence, why=safe_line(why))
    else:
        passes = None
        if state.ledger.totals.calls:
            one = VersionPass(connection, view, old, before.node, before.score)
            two = VersionPass(connection, view, new, after.node, after.score)
            passes = PairedPasses(one, two, evidence.best) if one.calls or two.calls else None
        is_by_row = passes is not None and passes.is_asked_by_row
        evidence = replace(evidence, found=(*evidence.found, ONE_PASS if is_by_row else ONE_RESULT))
        evidence = _with_uses(evidence, scores, objective, before.score, after.score, max(old, new))
        evidence = _with_verdict(evidence, before.score, after.score, passes, _differ_in_seeds(view, old, new))
    return VersionEvidence(evidence, before.is_private or after.is_private)


class _StoredScores:
    """Reads the scores of a run's versions. A result that several versions share is read once."""

    def __init__(self, connection: Connection, view: RunView, loaded: LoadedScores) -> None:
        self.state = view.state
        self._connection = connection
        self._view = view
        self._loaded = loaded
        self._read: dict[tuple[str, str], Score | str | None] = {}

    def best_of(self, number: int, objective: Ranking) -> _Scored:
        """Return the best score of a version's objective, which has several nodes in a sweep."""
        dag = self.state.versions[number - 1].dag
        names = sorted(name for name in objective.nodes if name in dag)
        if not names:
            return _Scored(why=f"v{number} has no node {min(objective.nodes)}. Compare versions that have it.")
        ended = ended_in(self.state, number, names)
        results = current_results(dag, records_in(self.state, number), ended)
        if not results:
            return _Scored(names[0], objective.metric, why=self._why_no_result(number, names[0], ended.records))

        def rank(name: str) -> tuple[bool, float]:
            value = journaled_metric(results[name], objective.metric)
            if value is not None:
                return objective.key(value)
            scored = self._scored(number, name, results[name], objective)  # a private node has no figures there
            return objective._replace(best=scored.best).key(float("nan") if scored.value is None else scored.value)

        best = min(sorted(results), key=rank)
        return self._scored(number, best, results[best], objective)

    def predictions(self, objective: Ranking, like: Score, last: int) -> Iterator[bytes | str]:
        """Yield a key for each set of predictions that the rows of `like` have scored, up to version `last`."""
        for number in range(1, last + 1):
            names = [name for name in objective.nodes if name in self.state.versions[number - 1].dag]
            for name, rec in ended_in(self.state, number, names).records.items():
                if rec.state is not NodeState.SUCCEEDED or rec.result is None:
                    continue
                result_id = _id_of(name, rec.fence, rec.result)
                if rec.result.size >= LAZY and (result_id, objective.metric) not in self._read:
                    yield result_id  # too slow to load; counting it only makes the verdict stricter
                elif isinstance(found := self._score_in(name, rec, objective.metric), str):
                    yield result_id
                elif found is not None and found.digest == like.digest:
                    yield found.fingerprints.tobytes()

    def _scored(self, number: int, name: str, rec: NodeRecord, objective: Ranking) -> _Scored:
        """Read the score of node `name` in version `number`, with the reason if it cannot be compared."""
        metric = objective.metric
        is_score = journaled_direction(rec, metric) is not None
        scored = _Scored(name, metric, journaled_metric(rec, metric), is_score=is_score, best=objective.best)
        what = f"{scored.name} of v{number}"
        found = None
        if is_score or scored.value is None:  # a plain number is not worth loading its result
            found = self._score_in(name, rec, metric)
        if isinstance(found, Score):
            best = self.state.versions[number - 1].dag.nodes[name].best or found.best
            is_private = metric not in preview_in(self._view, name, rec).metrics
            scored = scored._replace(value=float(found), is_score=True, best=best, is_private=is_private)
        if rec.set_by:
            return scored._replace(why=f"{what} was set by hand. Compare a version that has computed it.")
        if isinstance(found, Score) and found.why:
            return scored._replace(why=f"{what} has no interval: {shortened(found.why, LONGEST_WHY)}.")
        if isinstance(found, Score):
            return scored._replace(score=found)
        if found is not None and is_pruned(rec):
            return scored._replace(why=f"The result with {what} was pruned. {_compute_again(number)}")
        if found is not None:
            return scored._replace(why=f"The result with {what} cannot be read: {found}.")
        return scored._replace(
            why=f"The result of {name} in v{number} has no hx.score as {metric!r}. "
            "Let both versions return hx.score(metric, labels, predictions) there."
        )

    def _score_in(self, name: str, rec: NodeRecord, metric: str) -> Score | str | None:
        """Return the score in a node's result; None if it has none, or why it cannot be read."""
        assert rec.result is not None
        key = (_id_of(name, rec.fence, rec.result), metric)
        if key not in self._read:
            try:
                self._read[key] = self._load(name, rec.fence, rec.result, metric)
            except Exception as error:  # a pickle may need the user's classes, and these may raise anything
                text = str(error) if isinstance(error, HexdagError) else f"{type(error).__name__}: {error}"
                self._read[key] = shortened(text, LONGEST_WHY).rstrip(".")
        return self._read[key]

    def _load(self, name: str, fence: int, result: ValueRef, metric: str) -> Score | None:
        key = (_id_of(name, fence, result), metric)
        if key in self._loaded and result.where != PRUNED:
            return self._loaded[key]
        score = _score_of(read_result(self._connection, self.state.run, name, fence, result), metric)
        if result.size >= LAZY:
            self._loaded[key] = score
        return score

    def _why_no_result(self, number: int, name: str, ended: dict[str, NodeRecord]) -> str:
        rec = ended.get(name)
        if rec is None and number == self.state.version:
            return f"{name} has not finished in v{number}. Wait for it with run.wait()."
        if rec is None:
            return f"v{number} was replaced before {name} had finished. {_compute_again(number)}"
        if rec.state is not NodeState.SUCCEEDED:
            return f"{name} has no result in v{number}: it is {rec.state}. Compare a version in which it has one."
        if number == self.state.version:
            return f"The result of {name} is outdated in v{number}. Call run.run_stale(), and compare the new version."
        return f"The result of {name} was outdated in v{number}. Compare a version in which it was up to date."


def _id_of(name: str, fence: int, result: ValueRef) -> str:
    return result.sha256 or f"{name}#{fence}"  # one that is only in a worker's memory has no hash yet


def _compute_again(number: int) -> str:
    return f"Compute it with run.revert(to={number}), and compare the new version."


def _score_of(result: object, metric: str) -> Score | None:
    try:
        values = numbers_of(result, metric).values
    except SchemaError:
        return None
    return values if isinstance(values, Score) else None


def _mismatch(one: Score, two: Score, old: int, new: int) -> str:
    """Return why two scores cannot be paired; "" if they can."""
    if one.rows != two.rows:
        return f"v{old} has scored {one.rows:,} rows, and v{new} {two.rows:,}. Score the same rows in both versions."
    if one.digest != two.digest and any(score.by_row and len(score.by_row.inputs) for score in (one, two)):
        return f"v{old} and v{new} have scored other inputs, labels or groups. Score the same rows, with row=, in both."
    if (one.digest, one.groups, len(one.parts), type(one)) != (two.digest, two.groups, len(two.parts), type(two)):
        return (
            f"v{old} and v{new} have scored other labels, groups or weights. "
            "Score the same rows, in the same order, in both versions."
        )
    if one.metric != two.metric:
        return f"The metric is {one.metric} in v{old}, and {two.metric} in v{new}. {KEEP_METRIC}"
    # A score does not store the metric's code or keywords, so only their effect shows that they differ.
    if (one.fingerprints == two.fingerprints).all() and not isclose(one, two, rel_tol=SAME_VALUE):
        return f"v{old} and v{new} give the same predictions other scores, so their metrics differ. {KEEP_METRIC}"
    return ""


def _other_direction(before: _Scored, after: _Scored, old: int, new: int) -> str:
    if before.best == after.best:
        return ""
    return f'The metric has best="{before.best}" in v{old}, and best="{after.best}" in v{new}. {KEEP_METRIC}'


def _without_verdict(before: _Scored, after: _Scored) -> Evidence:
    """Evidence that has only the two scores."""
    named = after if after.is_score else before
    score = after.score if after.score is not None else before.score
    is_same_size = before.score is None or after.score is None or before.score.rows == after.score.rows
    return Evidence(
        study="",
        experiment="",
        objective=named.name,
        best=named.best,
        before=before.value or 0.0,
        after=after.value or 0.0,
        tried=0,
        holdout=named.name,
        holdout_before=before.value,
        holdout_after=after.value,
        holdout_best=named.best,
        rows=score.rows if score is not None and is_same_size else 0,
        groups=score.groups if score is not None else None,
        subject="graph",
        found=(NO_LEAK_CHECK,),
    )


def _with_uses(
    evidence: Evidence, scores: _StoredScores, objective: Ranking, before: Score, after: Score, last: int
) -> Evidence:
    """Count the versions that these rows have scored. Later ones do not count, so that a verdict stays as it is."""
    both = {before.fingerprints.tobytes(), after.fingerprints.tobytes()}
    uses = len(both.union(scores.predictions(objective, after, last)))
    proposals = (scores.state.proposals.get(version.proposal or "") for version in scores.state.versions[:last])
    studied = [proposal.evidence for proposal in proposals if proposal and proposal.evidence]
    # The chosen experiment has become a version, and is counted already.
    experiments = sum(
        max(0, of_study.tried - 1)
        for of_study in studied
        if terms_of(scores.state, of_study.study).objective in objective.nodes
    )
    found = (*evidence.found, *([SEARCHED] if experiments else []))
    return replace(evidence, holdout_uses=uses + experiments, found=found)


def _differ_in_seeds(view: RunView, old: int, new: int) -> bool:
    one, two = view.version(old), view.version(new)
    return one.inputs == two.inputs and only_seeds(one.dag, Changeset.between(one.dag, two.dag))


def _with_verdict(
    evidence: Evidence, before: Score, after: Score, passes: PairedPasses | None, is_only_seeds: bool
) -> Evidence:
    """Add the interval and the verdict to `evidence`, or the reason why there is none."""
    uses = evidence.holdout_uses
    confidence = confidence_for(uses, folds=None)
    if passes is None:
        pair = measure_pair([before], [after], confidence, evidence.best)
    else:
        evidence = replace(evidence, row_changes=passes.row_changes())
        if why := passes.why_unchecked():
            return replace(evidence, why=safe_line(why))
        pair = passes.measure(confidence)
        evidence = _on_compared_rows(evidence, pair, passes)
    if pair.why:
        return replace(evidence, why=f"The score has no interval: {pair.why}.")
    ruling = rule_on(MeasuredChange(evidence.best, pair.baseline, pair.change, uses=uses, only_seeds=is_only_seeds))
    interval = pair.change.interval
    return replace(evidence, verdict=ruling.verdict, why=ruling.why, interval=interval, confidence=confidence)


def _on_compared_rows(evidence: Evidence, pair: PairedMeasure, passes: PairedPasses) -> Evidence:
    """Return `evidence` with the scores of the compared rows."""
    # Both scores leave out the rows whose calls have failed, and rows that share a call are a group.
    return replace(
        evidence,
        before=pair.before,
        after=pair.after,
        holdout_before=pair.before,
        holdout_after=pair.after,
        rows=pair.baseline.rows or evidence.rows,
        groups=pair.baseline.groups,
        found=(*evidence.found, *_failed_calls(passes)),
    )


def _failed_calls(passes: PairedPasses) -> Iterator[Finding]:
    cause = "a failure at the provider"
    if passes.left_out:
        yield remark("failed_calls", f"Both scores leave out {counted(len(passes.left_out), 'row')}, after {cause}")
    if passes.unknown_failures:
        rows = counted(passes.unknown_failures, "row")
        text = f"Up to {rows} got no answer after {cause}, so the interval is wider"
        yield caution("failed_calls", text, "let the client retry, or ask for each row with each= and score a mean")
