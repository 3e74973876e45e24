"""Where a model is wrong: which rows tell it, which groups stand out, and who gets to see them."""

from dataclasses import replace
from xml.etree import ElementTree

import numpy as np
import pytest

import hexdag_lab as hx
from extensions.judge.tests.benchmarks.team import study_answer
from extensions.judge.tests.plain_files.scored_files import AMOUNTS, WORDS, check_script
from extensions.judge.tests.plain_files.visits import MODEL, READ, SPLIT, XY, visits, write_script
from hexdag_lab.core.evidence.finding import caution, failed
from hexdag_lab.core.runs.model_errors import ConfusionMatrix, ErrorGroup, ModelErrors, ResidualBin
from hexdag_lab.core.studies.file_plan import FilePlan, TableColumn
from hexdag_lab.judge.file_changes.experiments.file_text import file_errors, file_findings
from hexdag_lab.judge.views.render.model_errors import errors_svgs

PLAN = FilePlan("job.py", "/job.py", "/", "r2_score", 0.5, 1, "score()", "max", (1, 9), 450, 150, 3)
GROUPS = (ErrorGroup("ward", "is east", 40, 3.0, 1.0), ErrorGroup("bill", "is above 9", 30, 4.0, 1.0))
ERRORS = ModelErrors(True, 110, 1.5, residuals=(ResidualBin(1.0, 0.0, -1.0, 1.0),), groups=GROUPS)
ERROR = "mean_absolute_error(y_test, model.predict(X_test))"


def noise(rng):
    import pandas as pd

    return pd.DataFrame(rng.normal(size=(400, 8))).assign(ward=rng.choice(["east", "west", "north", None], 400))


@pytest.mark.slow
@pytest.mark.parametrize("has_classes", [True, False])
def test_a_group_stands_out_if_its_errors_are_larger_and_hardly_ever_by_chance(has_classes):
    from hexdag_lab.judge.plain_files.facts.error_groups import find_error_groups

    rng = np.random.default_rng(0)

    def draw_errors(scale):
        errors = rng.exponential(size=400) * scale
        return errors > 2 if has_classes else errors

    assert sum(bool(find_error_groups(noise(rng), draw_errors(1))) for _ in range(100)) <= 10  # twice the rate
    table = noise(rng)
    is_east = (table.ward == "east").to_numpy()
    errors = draw_errors(1 + 3 * is_east)
    expected = ErrorGroup("ward", "is east", is_east.sum(), errors[is_east].mean(), errors[~is_east].mean())
    assert find_error_groups(table, errors)[0] == expected


@pytest.mark.slow
@pytest.mark.process
def test_the_errors_of_a_fold_do_not_depend_on_the_test_labels(tmp_path):
    text = AMOUNTS.replace("random_state=0", "shuffle=False") + ERROR
    table = visits()
    errors = check_script(tmp_path, text, table).errors
    assert (errors.is_of_training_rows, errors.groups[0].column) == (True, "a")  # the cost bends with it
    table.loc[450:, "cost"] += 50
    assert check_script(tmp_path, text, table).errors == errors


@pytest.mark.slow
@pytest.mark.process
@pytest.mark.parametrize(
    ("text", "is_of_training_rows"),
    [
        (f"{WORDS}model.score(X_test, y_test)", True),
        ("cross_val_score(GaussianNB(), X, df.band).mean()", True),
        (f"{WORDS}log_loss(y_test, model.fit(X, y).predict_proba(X_test))", False),
    ],
)
def test_the_confusion_matrix_counts_each_row_of_a_fold_or_else_of_the_test_rows(tmp_path, text, is_of_training_rows):
    result = check_script(tmp_path, text)
    errors = result.errors
    counts = np.array(errors.confusion.counts)
    assert (errors.is_of_training_rows, errors.confusion.classes) == (is_of_training_rows, ("high", "low", "middle"))
    assert (counts.sum(), 1 - counts.trace() / errors.rows) == (errors.rows, pytest.approx(errors.error))
    assert result.add_to(PLAN).errors == (errors if is_of_training_rows else None)


def test_agents_get_neither_hidden_columns_nor_errors_on_the_test_rows():
    plan = replace(PLAN, columns=(TableColumn("ward"), TableColumn("bill", role="hidden")), errors=ERRORS)
    [text] = file_errors(plan).values()
    assert ("ward" in text, "bill" in text) == (True, False)
    assert file_errors(replace(plan, errors=replace(ERRORS, is_of_training_rows=False))) == {}


def test_agents_get_the_findings_that_do_not_point_at_the_labels():
    chosen = replace(caution("chosen_on_test", "It was picked"), honest_value=0.4321)
    [text] = file_findings(PLAN.with_findings(chosen, failed("exposed_labels", "They are in kept"))).values()
    assert ("picked" in text, "kept" in text, "0.432" in text) == (True, False, False)


def test_the_users_values_stay_text_in_the_pictures():
    name = "<b>$5 & $6"
    errors = ModelErrors(True, 9, 0.3, ConfusionMatrix((name, "b"), ((3, 1), (2, 3))))
    errors = replace(errors, groups=(ErrorGroup(name, f"is {name}", 4, 0.5, 0.2),))
    pictures = list(map(ElementTree.fromstring, errors_svgs(errors)))
    assert [name in "".join(picture.itertext()) for picture in pictures] == [True, True]


@pytest.mark.slow
@pytest.mark.process
def test_the_study_tool_tells_the_findings_and_the_errors_of_a_fold(tmp_path):
    path = write_script(tmp_path, READ + XY + SPLIT + MODEL, visits()[:400])
    with hx.Lab(pool="inline", store="memory://") as lab:
        study = hx.improve(path, lab=lab, agents=[hx.Agent("claude", "executor")], folds=1)
        answer = study_answer(lab)
    assert study.plan.errors.headline in answer["baseline_errors"]
    [few] = [finding for finding in study.plan.findings if finding.check == "enough_rows"]
    assert few.spell("agent") in answer["findings"]
