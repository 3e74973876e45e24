"""Finds the scores of a first run that are on held-out rows, and chooses the one that a study improves."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable
from statistics import mean
from typing import Any, NamedTuple

import numpy as np

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.cells import is_notebook, place
from hexdag_lab.core.studies.file_plan import FoundScore
from hexdag_lab.judge.plain_files.rows.labels import Array, are_alike, are_equal
from hexdag_lab.judge.plain_files.rows.scorers import LibraryScorer, OwnScorer, Scorer, freeze_function, with_direction
from hexdag_lab.judge.plain_files.rows.units import names_metric
from hexdag_lab.judge.plain_files.running.splitters import SPLITTERS, Splitter
from hexdag_lab.judge.plain_files.running.splitters.splitter import ScoredLabels
from hexdag_lab.judge.plain_files.running.tracing.models import ModelState
from hexdag_lab.judge.plain_files.running.tracing.trace import SeenScore
from hexdag_lab.judge.plain_files.source.living_graph import as_living_graph

from .plain_run import PlainRun
from .unfit import AS_NODES, in_objective, why_no_score


class ScoreCandidate(NamedTuple):
    """A metric on held-out labels. `calls` has one call, or one for each turn of a loop over folds."""

    calls: list[SeenScore]
    position: int
    splitter: Splitter
    scorer: Scorer
    is_repeated: bool

    @property
    def seen(self) -> SeenScore:
        """The last call."""
        return self.calls[-1]

    @property
    def value(self) -> float:
        """The number that the file computes."""
        return mean(score.call.score for score in self.calls)

    @property
    def labels(self) -> Array:
        """What the last call got as labels."""
        return self.seen.call.arguments[self.position]

    @property
    def predictions(self) -> Array:
        """What the last call got as predictions."""
        return self.seen.call.arguments[1 - self.position]

    def has_same_predictions(self, other: ScoreCandidate) -> bool:
        """Return whether two scores are of the same predictions. Those of a cross-validation are not known."""
        is_known = self.seen.validation is None and other.seen.validation is None
        return is_known and are_equal(self.predictions, other.predictions) and are_equal(self.labels, other.labels)


class ScoreChoice:
    """The scores of a run.

    Attributes:
        candidates: Those that a study can improve, in their order.
    """

    def __init__(self, run: PlainRun, modules: Iterable[str]) -> None:
        self._run = run
        self._modules = list(modules)
        self._refusals: list[tuple[SeenScore, Refused]] = []
        self._splitters: dict[object, Splitter | None] = {}
        candidates = []
        for calls in self._by_place():
            try:
                candidates.append(self._candidate(calls))
            except Refused as refused:
                self._refusals.append((calls[-1], refused))
        self.candidates = _without_wrappers(_without_windows(list(filter(None, candidates))))

    def _by_place(self) -> list[list[SeenScore]]:
        """Group the metric calls by their place in the code and their named turn, in the order of their last call."""
        places: dict[object, list[SeenScore]] = {}
        reads_best_score = "best_score_" in self._run.file.text() or bool(self._modules)
        for score in self._run.trace.scores:
            call = score.call
            if reads_best_score or call.source != "search":
                key = score.moment.statement, score.sites, score.route.names, call.metric, call.keywords_text, call.text
                places[key] = [*places.pop(key, []), score]
        return list(places.values())

    def _candidate(self, calls: list[SeenScore]) -> ScoreCandidate | None:
        """Return these metric calls as a score that a study can improve, or None if they get no held-out labels."""
        last = calls[-1]
        of_last_turn = [score for score in calls if score.route == last.route]
        earlier = (score for score in self._run.trace.scores if score.moment.clock <= last.moment.clock)
        at_site = [
            score for score in earlier if score.sites == last.sites and score.call.identity == last.call.identity
        ]
        matches = []
        for position in (0, 1):
            scored = ScoredLabels(of_last_turn, position, at_site)
            if (splitter := self._splitter(scored)) is not None:
                matches.append((position, splitter))
                # Perfect predictions look like labels too, so labels that are exactly those of the file come first.
                if splitter.is_cross_validation or are_equal(splitter.labels[splitter.holdout.scored], scored.labels):
                    matches.reverse()
                    break
        if not matches or not np.isfinite(last.call.value):
            return None
        if last.framework:
            raise in_objective(last)
        position, splitter = matches[0]
        scorer = self._scorer(last, position)
        made_of = splitter.calls_of(ScoredLabels(of_last_turn, position, at_site))
        is_repeated = not {*of_last_turn, *made_of}.issuperset(calls)
        return ScoreCandidate(made_of, position, splitter, scorer, is_repeated)

    def _splitter(self, scored: ScoredLabels) -> Splitter | None:
        """Return the splitter that has held out these labels, if any. A result is cached."""
        trace = self._run.trace
        last = scored.scores[-1]
        events = [
            sum(event.moment.clock < last.moment.clock for event in kind) for kind in (trace.divisions, trace.results)
        ]
        if trace.turns:  # a backtest depends on the calls before this one
            events.append(len(scored.at_site))
        key = scored.labels.tobytes(), len(scored.scores), last.predicted_rows, last.validation is None, *events
        if self._splitters.get(key) is None:
            self._splitters[key] = next(filter(None, (kind.find(trace, scored) for kind in SPLITTERS)), None)
        return self._splitters[key]

    def _scorer(self, score: SeenScore, position: int) -> Scorer:
        """Return the metric of a score as a `Scorer`, or refuse if it cannot be applied to folds."""
        call = score.call
        if call.own is None:
            keywords = {name: _plain(value) for name, value in call.keywords.items()}
            for name, value in keywords.items():
                if name == "sample_weight" or not _is_plain(value):
                    text = f"the score has {name}=, which a study cannot carry over to folds"
                    raise Refused(text, rule="no-score", fix=f"choose a score without it, or {AS_NODES}")
            return LibraryScorer(call.metric, keywords, position, call.units)
        try:
            frozen = freeze_function(call.own, self._modules)
        except Exception as error:  # the user's objects
            fix = "let it use only the labels and the predictions"
            raise Refused(f"{call.metric} cannot be pickled ({error})", rule="unpicklable", fix=fix) from None
        if score.validation is not None:  # the user's scorer says the direction
            return OwnScorer(call.metric, "min" if call.is_negated else "max", frozen, position)
        scorer = OwnScorer(call.metric, "min", frozen, position)
        return with_direction(scorer, call.arguments[position], call.arguments[1 - position], call.value)

    def choose(self, cell: int | None, metric: str) -> ScoreCandidate:
        """Return the default, or the last score in a cell and of a metric. Raises `Refused` if none fits."""
        matching = [candidate for candidate in self.candidates if self._matches(candidate.seen, cell, metric)]
        if not matching and cell is not None and not is_notebook(self._run.file.name):
            matching = self._in_script_cell(cell, metric)
        if not matching:
            raise self._no_score(cell, metric)
        chosen = self._default() if cell is None and not metric else _pick_last(matching)
        if chosen.is_repeated:  # a loop that draws a learning curve ends with the model that was scored before
            same = (candidate for candidate in matching if candidate.scorer.name == chosen.scorer.name)
            chosen = next((candidate for candidate in same if candidate.has_same_predictions(chosen)), chosen)
        return chosen

    def scores_named(self, cell: int | None, metric: str) -> list[SeenScore]:
        """Return the scores in a cell and of a metric, also those that no study fits. Raises `Refused` for none."""
        scores = self._run.trace.scores
        named = [score for score in scores if self._matches(score, cell, metric)]
        if named or (cell is None and not metric):
            return named
        if self.candidates:
            raise self._no_score(cell, metric)
        file = self._run.file.name
        asked = (metric or "score") + ("" if cell is None else f" in {place(file, cell)}")
        choices = dict.fromkeys(f"{self.number_of(score)}:{score.call.label}" for score in scores)
        fix = f"choose from {', '.join(choices)}" if choices else "leave the score out, since none was found"
        raise Refused(f"{file} has no {asked}", rule="no-score", fix=fix)

    def shipped_as(self, scored: ModelState) -> list[ModelState]:
        """Return a model and its copies as far as they are saved, or else predict rows that are not scored."""
        trace = self._run.trace
        sizes = {len(score.call.arguments[0]) for score in trace.scores} | trace.models.fitted_rows
        return trace.models.shipped_as(scored, sizes)

    def _rank(self, candidate: ScoreCandidate) -> tuple[bool, ...]:
        """Return a score's sort key: a saved model beats a used one, and the model itself beats a copy."""
        is_saved = is_shipped = is_itself = False
        if candidate.seen.model is not None:
            state = candidate.seen.model.state
            shipped = self.shipped_as(state)
            is_saved = bool(self._run.trace.models.saves_of(state))
            is_shipped = bool(shipped)
            is_itself = any(map(state.is_itself, shipped))
        is_holdout = not candidate.splitter.is_cross_validation
        is_metric = candidate.seen.call.source != "loss"  # a network's loss is its score only if it has no other
        return is_saved, is_shipped, is_itself, is_holdout, is_metric, not candidate.is_repeated

    def _default(self) -> ScoreCandidate:
        """The model that the file goes on to use, else the best, by its first metric."""
        ranks = list(map(self._rank, self.candidates))
        top = max(ranks)
        rivals = [candidate for candidate, rank in zip(self.candidates, ranks, strict=True) if rank == top]
        rivals = [rival for rival in rivals if not any(_is_slice_of(rival, whole) for whole in rivals)]
        rivals = [rival for rival in rivals if _have_same_rows(rival, rivals[-1])]
        rivals.sort(key=lambda rival: rival.seen.call.is_implied)
        best = _best_by_common_metric(rivals)
        return next(rival for rival in rivals if rival is best or is_of_same_model(rival, best))

    def passed_over(self, chosen: ScoreCandidate) -> list[str]:
        """Return why other scores of the chosen model cannot be studied, such as their weights."""
        model = chosen.seen.model
        return [
            f"In {self._run.file.place(self._run.statements[score.moment.statement])}, {refused.message}"
            for score, refused in self._refusals
            if model and score.model and score.model.state.is_itself(model.state) and score.call.keywords
        ]

    def _matches(self, score: SeenScore, number: int | None, metric: str) -> bool:
        """Whether a score has this metric, and is in the cell or line with this number."""
        name = metric.partition(":")[2]
        if not names_metric(metric, score.call.label) or (name and name != self._name_of(score)):
            return False
        statements = [self._run.statements[score.moment.statement]]
        if score.call.source == "search":
            later = self._run.statements[score.moment.statement :]
            statements += [statement for statement in later if "best_score_" in ast.unparse(statement.node)][:1]
        if number is None or is_notebook(self._run.file.name):
            return number in (None, *(statement.cell for statement in statements))
        spans = [(statement.first, statement.last) for statement in statements]
        own = [(site.line, site.end[0]) for site in score.sites if site.file == self._run.file.name]
        if any(self.number_of(other.seen) == number for other in self.candidates):
            return self.number_of(score) == number
        return any(first <= number <= last for first, last in (*spans, *own))

    def _in_script_cell(self, line: int, metric: str) -> list[ScoreCandidate]:
        for candidate in self.candidates:
            statement = self._run.statements[candidate.seen.moment.statement]
            if statement.cell - 1 <= line <= statement.last and names_metric(metric, candidate.scorer.name):
                return [candidate]
        return []

    def number_of(self, score: SeenScore) -> int:
        """Return the cell of a score. In a script, the first line that tells it from other scores of its metric."""
        statement = self._run.statements[score.moment.statement]
        if is_notebook(self._run.file.name):
            return statement.cell
        others = [other.seen for other in self.candidates if other.seen.moment.statement == score.moment.statement]
        others = [other for other in others if other.sites != score.sites and other.call.metric == score.call.metric]
        for site in score.sites if others else ():
            if site.file == self._run.file.name and not any(site in other.sites for other in others):
                return site.line
        return statement.first

    def _name_of(self, score: SeenScore) -> str:
        """Name a score by its turn in a loop, with a number if that fits others of its cell and metric too."""
        turn = _turn_of(score)
        alike = [
            other
            for other in self.candidates
            if other.seen.call.label == score.call.label
            and turn in ("", _turn_of(other.seen))
            and self.number_of(other.seen) == self.number_of(score)
        ]
        for number, other in enumerate(alike, 1):
            if other.seen is score and other is not _pick_last(alike):
                return f"{turn}_{number}".removeprefix("_")
        return turn

    def describe(self, candidate: ScoreCandidate) -> FoundScore:
        """Return a score as a plan lists it."""
        seen = candidate.seen
        text = seen.call.text if len(candidate.calls) == 1 else f"the mean of {seen.call.text}"
        if seen.call.source in ("search", "report", "evaluate", "loss"):  # these name no metric
            text = f"{candidate.scorer.name} of {text}"
        if names := [name for name in seen.route.names if name in candidate.calls[0].route.names]:
            text += f" for {', '.join(names)[:60]}"
        return FoundScore(self.number_of(seen), candidate.scorer.name, candidate.value, text, self._name_of(seen))

    def _no_score(self, cell: int | None, metric: str) -> Exception:
        """Return the error that best explains why the file has no score, or not the one that was asked for."""
        run = self._run
        if not self.candidates and (of_graph := as_living_graph(run.file)) is not None:
            return of_graph  # its cells fail here for want of a kernel, which is not the user's mistake
        failures = run.failures()
        if failures and (not self.candidates or run.file.number(run.statements[failures[0]]) <= (cell or 0)):
            return run.failed_cell(failures[0])
        for score, refused in reversed(self._refusals):
            if self._matches(score, cell, metric):
                text = f"in {run.where(score.moment.statement)}, {refused.message}"
                return Refused(text, rule=refused.rule, fix=refused.fix)
        if not self.candidates:
            return why_no_score(run)
        asked = (metric or "score") + ("" if cell is None else f" in {place(run.file.name, cell)}")
        choices = dict.fromkeys(score.option for score in map(self.describe, self.candidates))
        text = f"{run.file.name} has no {asked} that gets test labels"
        return Refused(text, rule="no-score", fix=f"choose from {', '.join(choices)}")


def _pick_last(matching: list[ScoreCandidate]) -> ScoreCandidate:
    """The last one; if possible of a holdout, and by a call of its metric."""
    return min(reversed(matching), key=lambda one: (one.splitter.is_cross_validation, one.seen.call.is_implied))


def _turn_of(score: SeenScore) -> str:
    return "_".join(re.findall(r"\w+", " ".join(score.route.names)))[:40]


def _without_windows(candidates: list[ScoreCandidate]) -> list[ScoreCandidate]:
    """Drop the scores of a backtest's single windows, which are only parts of its whole score."""
    parts = {score for candidate in candidates for score in candidate.calls[:-1]}
    return [candidate for candidate in candidates if candidate.seen not in parts]


def _without_wrappers(candidates: list[ScoreCandidate]) -> list[ScoreCandidate]:
    """Keep a custom metric and drop those within it, or the reverse if it only returns one of scikit-learn's."""
    dropped = set()
    for outer in (
        candidate for candidate in candidates if candidate.seen.call.own and candidate.seen.validation is None
    ):
        sites = outer.seen.sites
        inner = [
            candidate for candidate in candidates if candidate.seen.sites[: len(sites)] == sites != candidate.seen.sites
        ]
        plain = [candidate for candidate in inner if not candidate.seen.call.is_implied and not candidate.seen.call.own]
        if any(np.isclose(candidate.value, outer.value) for candidate in plain):
            dropped.add(outer.seen)
        else:
            dropped.update(candidate.seen for candidate in inner)
    return [candidate for candidate in candidates if candidate.seen not in dropped]


def _is_slice_of(part: ScoreCandidate, whole: ScoreCandidate) -> bool:
    """Whether a score repeats the metric of `whole` in a loop over parts of its rows, such as each region."""
    if not part.seen.route.names or whole.seen.route.names or part.seen.model is None:
        return False
    is_same_score = part.scorer.name == whole.scorer.name and _model_key(part) == _model_key(whole)
    return is_same_score and len(part.labels) < len(whole.labels)


def _have_same_rows(one: ScoreCandidate, other: ScoreCandidate) -> bool:
    if one.splitter.is_cross_validation:
        return are_alike(one.splitter.labels, other.splitter.labels)
    return are_alike(one.labels, other.labels)


def _best_by_common_metric(rivals: list[ScoreCandidate]) -> ScoreCandidate:
    """Compare by the first of the metrics that the most models get."""
    by_metric: dict[tuple[str, str], list[ScoreCandidate]] = {}
    for rival in rivals:
        by_metric.setdefault((rival.scorer.name, rival.seen.call.keywords_text), []).append(rival)
    comparable = max(by_metric.values(), key=lambda scores: len(set(map(_model_key, scores))))
    pick = min if comparable[0].scorer.best == "min" else max
    return pick(comparable, key=lambda rival: rival.value / (100 if rival.seen.call.units.is_percent else 1))


def _model_key(candidate: ScoreCandidate) -> object:
    """Return what the scores of one model have in common."""
    seen = candidate.seen
    if seen.model is None:
        return candidate.predictions.tobytes()
    return seen.model.state.model, seen.model.state.fit, seen.model.state.settings


def is_of_same_model(one: ScoreCandidate, other: ScoreCandidate) -> bool:
    """Return whether two scores are different metrics of one model."""
    if one.scorer.name == other.scorer.name:
        return False
    are_direct = all(score.seen.model is not None and score.seen.model.is_direct for score in (one, other))
    return one.has_same_predictions(other) or (are_direct and _model_key(one) == _model_key(other))


def _plain(value: Any) -> Any:
    return value.tolist() if hasattr(value, "tolist") else value


def _is_plain(value: Any) -> bool:
    if isinstance(value, list | tuple):
        return all(map(_is_plain, value))
    return value is None or isinstance(value, str | int) or (isinstance(value, float) and bool(np.isfinite(value)))
