"""Do two versions have the same test rows, labels and metric, and print that metric as it is?"""

from __future__ import annotations

from math import isclose
from typing import NamedTuple

from hexdag_lab.core.dag.forms.seeds import dump_with_seeds, dump_without_seeds
from hexdag_lab.judge.file_changes.history.code import statement_keys
from hexdag_lab.judge.plain_files.judging.version_runs.scored_run import MetricFacts, PredictedRows, ScoredRun
from hexdag_lab.judge.plain_files.rows.labels import are_equal
from hexdag_lab.judge.plain_files.running.first_run.same_score import NEGLIGIBLE, TOLERANCE
from hexdag_lab.judge.plain_files.source.bases.base_code import BaseCode

from .changed_line import Aspect
from .pairing import pair_test_rows

ENDS_WITH_3 = "If you meant to change the evaluation, go on from here; the command ends with 3 until your next edit."


class OtherEvaluation(NamedTuple):
    """What has changed, in the words before and after the line that did it."""

    aspect: Aspect
    change: str
    detail: str = ""

    def spell(self, place: str, base: str) -> str:
        """Return it as the reason of a verdict. Without the name of a `base`, it does not advise to follow that."""
        detail = f", {self.detail}" if self.detail else ""
        where = f" ({place})" if place else ""
        if self.aspect == "printed":
            return f"{self.change}{where}. Print the metric's value as it is."
        reason = f"{self.change}{detail}{where}, so the two scores cannot be compared."
        if not base:
            return reason
        return f"{reason} For a verdict, evaluate as {base} does. {ENDS_WITH_3}"


def pair_evaluations(old: ScoredRun, new: ScoredRun) -> PredictedRows | OtherEvaluation:
    """Return the test rows of a base in the order of the file's, unless the two are evaluated otherwise."""
    before = pair_test_rows(old, new)
    if not isinstance(before, PredictedRows):
        return _other_rows(old, new) if before == "rows" else OtherEvaluation("labels", "The test labels have changed")
    return compare_metrics(old, new, before) or before


def compare_metrics(old: ScoredRun, new: ScoredRun, before: PredictedRows) -> OtherEvaluation | None:
    """Return how two versions score the same rows otherwise; None if they do not. `before` has those of the base."""
    if not is_same_metric(old.metric, new.metric):
        detail = "" if old.metric.name == new.metric.name else f"from {old.metric.name} to {new.metric.name}"
        return OtherEvaluation("metric", "The metric has changed", detail)
    if not are_equal(before.weights, new.test.weights):
        return OtherEvaluation("metric", "The weights of the test rows have changed")
    # The line that showed the score is still printed, but with another number.
    if not new.code.printed_as and not set(old.code.printed_as).isdisjoint(new.code.other_lines):
        return OtherEvaluation("printed", f"The printed score is no longer the value of {new.metric.name}")
    return None


def _other_rows(old: ScoredRun, new: ScoredRun) -> OtherEvaluation:
    before = len(old.test.labels)
    after = len(new.test.labels)
    if before != after:
        return OtherEvaluation("rows", "The test rows have changed", f"from {before:,} to {after:,}")
    if len(old.test.folds) and len(new.test.folds):
        return OtherEvaluation("rows", "The folds have other test rows")
    return OtherEvaluation("rows", "The test rows have changed")


def is_same_metric(old: MetricFacts, new: MetricFacts) -> bool:
    """Return whether two metrics give the same for the same predictions. The user may rename or rewrite a metric."""
    if old.is_mean_of_folds != new.is_mean_of_folds:
        return False
    if old.best is None or new.best is None:
        return old.name == new.name
    samples = zip(old.samples, new.samples, strict=True)
    pairs = [(before, after) for before, after in samples if before is not None and after is not None]
    if not pairs:
        return old.name == new.name
    are_close = (isclose(before, after, rel_tol=TOLERANCE, abs_tol=NEGLIGIBLE) for before, after in pairs)
    return old.best == new.best and all(are_close)


RunVersion = tuple[BaseCode, ScoredRun]


def differ_only_in_seeds(old: RunVersion, new: RunVersion) -> bool:
    """Return whether two versions have the same code, or the same model on the same rows, apart from seeds."""
    return _have_same_recipe(old, new) or _have_same_code_but_for_seeds(old, new)


def has_edited_only_seeds(old: RunVersion, new: RunVersion) -> bool:
    """Return whether the code of two versions differs in a seed, and in nothing else."""
    if _have_same_code(old, new) or not _have_same_code_but_for_seeds(old, new):
        return False
    old_text, new_text = map(dump_with_seeds, _texts(old, new))
    return old_text != new_text or old[0].has_only_other_seeds


def is_same_random_model(old: RunVersion, new: RunVersion) -> bool:
    """Return whether two versions predict otherwise only because neither gives its model a seed."""
    if _have_same_code(old, new):
        return True
    (_, before), (_, after) = old, new
    if len(before.test.fits) == 1 or len(after.test.fits) == 1:
        return False
    if before.code.recipe != after.code.recipe:  # an import may give the same name to another function
        return False
    return differ_only_in_seeds(old, new) and not has_edited_only_seeds(old, new)


def _have_same_recipe(old: RunVersion, new: RunVersion) -> bool:
    (_, before), (_, after) = old, new
    return bool(before.code.recipe) and before.code.recipe == after.code.recipe


def _have_same_code(old: RunVersion, new: RunVersion) -> bool:
    old_code, _ = old
    if old_code.settings:
        return False
    old_keys, new_keys = (statement_keys(dict(enumerate(texts, 1))) for texts in _texts(old, new))
    return old_keys == new_keys


def _have_same_code_but_for_seeds(old: RunVersion, new: RunVersion) -> bool:
    (old_code, before), (_, after) = old, new
    if old_code.settings and not old_code.has_only_other_seeds:
        return False
    old_text, new_text = map(dump_without_seeds, _texts(old, new))
    return bool(old_text) and old_text == new_text and before.code.model == after.code.model


def _texts(*versions: RunVersion) -> list[list[str]]:
    """Return the code of each version, with the modules that any of them has imported."""
    paths = sorted({path for _, scored in versions for path in scored.modules})
    return [[*(code.modules.get(path, "") for path in paths), *code.cells.values()] for code, _ in versions]
