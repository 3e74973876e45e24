"""The ten rows of docs/architecture.md get the fits, the labels and the predictions that the page shows."""

import re
from pathlib import Path

import numpy as np
import pytest

from extensions.judge.tests.plain_files.visits import prepare

pytestmark = pytest.mark.process
PAGE = (Path(__file__).parents[4] / "extensions/judge/docs/architecture.md").read_text("utf-8")


def row(heading):
    line = re.search(rf"(?m)^\| {heading} \|(.*)\|$", PAGE)[1]
    return [cell.strip() for cell in line.split("|")]


def numbers(text):
    return [float(number) for number in re.findall(r"[\d.]+", text)]


@pytest.mark.slow
def test_the_page_shows_what_a_study_of_its_ten_rows_gets(tmp_path):
    columns = [[name, *row(name)] for name in ("day", "ads", "rain", "sales")]
    (tmp_path / "shop.csv").write_text("\n".join(map(",".join, zip(*columns, strict=True))))
    (tmp_path / "shop.py").write_text(re.search(r"(?s)```python shown: the file that is studied\n(.*?)```", PAGE)[1])

    prepared = prepare(tmp_path / "shop.py")

    folds, holdout = prepared.inputs["folds"], prepared.inputs["test_rows"]
    for name, fit in zip(("fold 1", "fold 2", "holdout"), [*folds.fits, *holdout.fits], strict=True):
        train, scored, shown = row(name)
        true_labels = numbers(shown.partition("*")[0])
        [patch] = fit.patches[0]
        assert list(fit.deal.train[[0, -1]] + 1) == numbers(train)
        assert list(fit.deal.scored + 1) == numbers(scored)
        assert list(patch.values[: len(true_labels)]) == true_labels
        assert set(patch.values[len(true_labels) :]) <= set(true_labels)
    labels = [*prepared.inputs["fold_labels"].labels, *prepared.inputs["true_labels"].labels]
    assert labels == numbers(" ".join(row("true label")))
    *of_folds, _, day_9, day_10, error = map(float, row("unchanged"))
    predictions = np.concatenate([*folds.predictions, *holdout.predictions])
    assert predictions == pytest.approx([*of_folds, day_9, day_10], abs=0.05)
    assert (prepared.plan.value, prepared.plan.may_change) == (pytest.approx(error), (8, 12))
