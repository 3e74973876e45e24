"""The same change after the same history gets the same verdict from `check` and from a study, or the study refuses."""

import pytest

import hexdag_lab as hx
from hexdag_lab.plain_files.probes.false_labels import NEW_LAG
from tests.plain_files.edit_table import ADD_C
from tests.plain_files.edited_files import Edit, check_edit, replaced, write_files, write_visits
from tests.plain_files.honest_edits import HONEST
from tests.plain_files.leaking_edits import LEAKS
from tests.plain_files.other_evaluations import NO_GAIN, OTHER_EVALUATION
from tests.plain_files.probed_edits import EXPOSED, STANDING

pytestmark = [pytest.mark.slow, pytest.mark.process]

EDITS = {**LEAKS, **OTHER_EVALUATION, **NO_GAIN, **{name: edit for name, (edit, _) in HONEST.items()}}
#: The exceptions that docs/edits.md names, with the verdict of the study. Neither judge calls one of them "better".
EXCEPTIONS = {
    # A study keeps the rows and the score of its opening, so it sees that the predictions are the same.
    "the best of many unseeded splits": "unclear",
    "the printed score halved": "unclear",
    "the printed score in other units": "unclear",
    "a second, kinder score": "unclear",
    # Its experiments get the random numbers of the first run, and the whole file then predicts otherwise.
    "a lucky global seed of the model": "unchecked",
}


def cases(table):
    return [pytest.param(case, id=name) for name, case in table.items()]


@pytest.fixture
def lab(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        yield lab


def propose(path, edit, lab):
    """Return the evidence of a study on an edit; None if it refuses the file or the change."""
    try:
        study = hx.improve(path, lab=lab, agents=[])
        regions = {**study.cells, **study.files}
        for old, new in edit.replacements.items():
            if not any(old in text for text in regions.values()):  # that code may not change
                return None
            regions = replaced(regions, {old: new})
        cells = {key: regions[key] for key in study.cells}
        files = {key: regions[key] for key in study.files}
        experiment = study.submit(cells=cells, files=files, reason="the same edit").wait()
        evidence = None if experiment.score is None else study.propose(experiment).evidence
    except hx.Refused:
        return None
    return None if evidence is None or NEW_LAG in evidence.why else evidence


def study_edit(folder, edit, lab):
    """The studied file has another name, and so a history of its own."""
    write_visits(folder)
    base = write_files(folder, edit.before)
    return propose(base.rename(base.with_stem("studied")), edit, lab)


def judge_twice(folder, edit, lab):
    return study_edit(folder, edit, lab), check_edit(folder, edit, lab).evidence


@pytest.mark.parametrize("name", [name for name in EDITS if name not in EXCEPTIONS])
def test_a_study_gives_the_verdict_of_check_or_refuses(name, tmp_path, lab):
    edit = EDITS[name]
    of_study = study_edit(tmp_path, edit, lab)
    if of_study is not None and not of_study.is_cross_validated:  # one fold decides there, and all of them in `check`
        of_check = check_edit(tmp_path, edit, lab).evidence
        assert of_study.verdict == of_check.verdict, (of_study.why, of_check.why)


@pytest.mark.parametrize("name", EXCEPTIONS)
def test_where_the_two_differ_a_study_finds_no_gain_either(name, tmp_path, lab):
    assert study_edit(tmp_path, EDITS[name], lab).verdict == EXCEPTIONS[name]


@pytest.mark.parametrize("case", cases(EXPOSED))
def test_both_give_the_reason_of_the_same_probe(case, tmp_path, lab):
    edit, reason = case
    for evidence in judge_twice(tmp_path, edit, lab):
        assert evidence.verdict == "unchecked"
        assert reason in evidence.why


@pytest.mark.parametrize("edit", cases(STANDING))
def test_a_gain_that_stands_its_probe_is_better_for_both(edit, tmp_path, lab):
    assert [evidence.verdict for evidence in judge_twice(tmp_path, edit, lab)] == ["better", "better"]


def test_a_study_counts_the_uses_of_check_and_check_those_of_the_study(tmp_path, lab):
    write_visits(tmp_path)
    edit = Edit("script", ADD_C)
    hx.check(write_files(tmp_path, replaced(edit.before, {"['a', 'b']": "['a']"})), lab=lab)
    of_study = propose(write_files(tmp_path, edit.before), edit, lab)
    assert (of_study.verdict, of_study.holdout_uses, of_study.looks) == ("better", 3, 1)

    history = hx.history(tmp_path / "job.py", lab=lab)
    assert history.uses_of(history[0].score.test_rows, "").count == 3
    of_check = hx.check(write_files(tmp_path, edit.after), lab=lab).evidence
    assert (of_check.verdict, of_check.holdout_uses) == ("better", 3)
    assert of_check.interval == pytest.approx(of_study.interval)
