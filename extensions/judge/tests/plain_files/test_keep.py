"""Whether to keep an edit, which version is its base, and the total of a series."""

import json

import numpy as np
import pandas as pd
import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.edit_table import ADD_C, BLEND, below
from extensions.judge.tests.plain_files.edited_files import KINDS, SCORE, VALIDATE, replaced, write_files, write_visits
from extensions.judge.tests.plain_files.repository import git
from hexdag_lab.cli.main import main
from hexdag_lab.core.base.serial import dumps, loads
from hexdag_lab.core.evidence.file_history import FileVersionRecorded, RecordedScore
from hexdag_lab.judge.file_changes.histories import open_history
from hexdag_lab.judge.file_changes.history.accepted import count_kept, first_accepted, latest_accepted
from hexdag_lab.judge.file_changes.history.reading import read_code
from hexdag_lab.judge.plain_files.judging.comparison.verdict import PairedScores, judge, judge_total
from hexdag_lab.judge.plain_files.reporting.report import RunAgain

ROWS = 400
ONLY_A = {"['a', 'b']": "['a']"}
OTHER_SPLIT = {"(X, y, r": "(X, y, test_size=0.1, r"}


def losses(gain, *, differing=ROWS):
    """The losses of two versions, which differ by so many standard errors."""
    change = np.zeros(ROWS)
    change[:differing] = np.resize([1.0, -1.0], differing)
    change[:differing] -= gain * change.std(ddof=1) * np.sqrt(ROWS) / differing
    before = np.full(ROWS, 10.0)
    return PairedScores([before], [before + change])


@pytest.mark.parametrize(
    ("on_test", "on_folds", "verdict", "reason"),
    [
        (3, 3, "better", "better"),
        (3, 0.1, "better", "better"),
        (1, 0.6, "unclear", "gain"),
        (-1.5, 0.6, "unclear", "gain"),
        (1.5, 0.4, "unclear", "no_gain"),
        (3, -1, "unclear", "no_gain"),
        (-3, 5, "worse", "worse"),
        (1.1, None, "unclear", "gain"),
        (0.9, None, "unclear", "no_gain"),
        (-1.1, None, "unclear", "no_gain"),
    ],
)
def test_the_folds_choose_and_the_test_rows_prove(on_test, on_folds, verdict, reason):
    folds = None if on_folds is None else losses(on_folds)
    judged = judge(losses(on_test), folds, best="min")
    assert (judged.verdict, judged.keep_reason) == (verdict, reason)


def test_neither_a_seed_nor_a_few_rows_are_a_reason_to_keep():
    assert judge(losses(3), losses(3), best="min", only_seeds=True).keep_reason == "only_seed"
    assert judge(losses(1, differing=4), losses(3), best="min").keep_reason == "few_rows"
    assert judge(losses(1, differing=6), losses(3), best="min").keep_reason == "gain"


def test_the_kept_versions_share_the_risk_of_the_total():
    totals = [judge_total(losses(2.4), best="min", looks=looks) for looks in (2, 5)]
    assert [(total.verdict, total.confidence) for total in totals] == [("better", 0.975), ("unclear", 0.99)]


# -- the history


@pytest.fixture
def lab_options(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_visits(tmp_path)
    return {}


def history_with(lab, folder, *scores):
    """A history with a first version, and one more for each score."""
    file = folder / "job.py"
    file.write_text("a = 0\n")
    history = open_history(lab, file)
    history.record(read_code(file))
    for number, score in enumerate(scores, 2):
        file.write_text(f"a = {number}\n")
        history.record(read_code(file))
        history.record_score(number, score, "")
    return history


def kept(base):
    return RecordedScore(value=1.0, verdict="unclear", base=base, keep=True, is_accepted=True)


def rejected(base):
    return RecordedScore(value=1.0, verdict="unclear", base=base, keep=False, is_accepted=False)


def new_evaluation(base):
    return RecordedScore(value=1.0, verdict="unchecked", base=base, is_accepted=True)


def numbers(versions):
    return [version.number for version in versions]


def test_each_evaluation_has_its_latest_and_its_first_accepted_version(lab, tmp_path):
    history = history_with(lab, tmp_path, kept(1), rejected(2), new_evaluation(2), kept(4), rejected(5), kept(2))
    versions = list(history)
    assert numbers(latest_accepted(versions)) == [7, 5]
    assert numbers(first_accepted(versions, history.version(7))) == [1]
    assert numbers(first_accepted(versions, history.version(5))) == [4]
    assert count_kept(versions, history.version(4)) == 2


def test_a_version_is_accepted_by_hand_or_by_a_restore_and_not_by_being_seen(lab, tmp_path):
    history = history_with(lab, tmp_path, rejected(1), RecordedScore())
    assert [version.is_accepted for version in history] == [True, False, False]
    assert history.accept(2).is_accepted
    history.restore(1)
    reopened = open_history(lab, history.path)
    assert [version.is_accepted for version in reopened] == [True, True, False, True]
    assert numbers(latest_accepted(list(reopened))) == [4]
    with pytest.raises(hx.Refused, match="from 1 to 4"):
        history.accept(9)


def test_a_version_of_an_earlier_release_is_accepted_unless_it_was_worse_or_unchecked(lab, tmp_path):
    history = history_with(lab, tmp_path)
    log = history._log
    for number, verdict in enumerate(["better", "unclear", None, "worse", "unchecked"], 2):
        log.append(lambda number=number: [FileVersionRecorded(0.0, number, "dana", "An edit", log.stored[1])])
        history.record_score(number, RecordedScore(value=1.0, verdict=verdict, base=number - 1), "")
    assert [version.is_accepted for version in history] == [True, True, True, True, False, False]


def test_the_command_accepts_a_version_and_says_which_is_the_base(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    with hx.Lab(pool="inline", owner="dana") as lab:
        history_with(lab, tmp_path, rejected(1), rejected(1))
    assert main(["history", "job.py", "--accept", "3", "--json"]) == 0
    assert json.loads(capsys.readouterr().out) == {"accepted": 3, "base": 3}
    assert main(["history", "job.py", "--accept", "2"]) == 0
    assert "--restore 2" in capsys.readouterr().out
    assert [version.is_accepted for version in hx.history("job.py")] == [True, True, True]


# -- whole series


def check(folder, lab, *edits, kind="script", **options):
    files = KINDS[kind]
    for edit in edits:
        files = replaced(files, edit)
    return hx.check(write_files(folder, files), lab=lab, **options)


def outcome(report):
    data = report.to_dict()
    return data["verdict"], data["keep"], data["comparison"]["base"], data["go_back_to"]


@pytest.mark.slow
@pytest.mark.process
def test_an_edit_is_compared_with_the_latest_accepted_version_that_evaluates_alike(tmp_path, lab):
    first = check(tmp_path, lab)
    assert (first.keep, first.total) == (None, None)
    assert first.to_dict()["seconds"] > 0
    assert first.to_dict()["errors"]["rows"] > 0

    gain = check(tmp_path, lab, ADD_C)
    assert (outcome(gain), gain.total) == (("better", True, "v1", None), None)
    assert outcome(check(tmp_path, lab, ONLY_A)) == ("worse", False, "v2", 2)

    # This beats the rejected edit, but not the code from before it.
    less_bad = check(tmp_path, lab, {"Ridge()": "Ridge(alpha=1.5)"})
    assert outcome(less_bad) == ("worse", False, "v2", 2)
    assert less_bad.total.confidence == pytest.approx(1 - 0.05 / 3)

    assert outcome(check(tmp_path, lab, ADD_C, BLEND)) == ("unchecked", False, "v2", 2)
    assert outcome(check(tmp_path, lab, ADD_C, OTHER_SPLIT)) == ("unchecked", None, "v2", 2)

    back = check(tmp_path, lab, ADD_C)
    assert outcome(back) == ("unclear", True, "v2", None)
    assert back.result.comparison.returns_to == 2
    total = back.total
    assert (total.verdict, total.holdout_before, total.holdout_after) == ("better", first.value, gain.value)
    assert back.to_dict()["total"]["base"] == "v1"
    assert loads(dumps(back.result.comparison)) == back.result.comparison
    assert [version.number for version in hx.history("job.py", lab=lab) if version.is_accepted] == [1, 2, 6, 7]

    again = check(tmp_path, lab, ADD_C)
    assert (again.to_dict(), again.base) == (back.to_dict(), back.base)
    assert isinstance(again._checked, RunAgain)  # nothing has run
    assert str(again).startswith("You are back at v2")
    assert ["Nothing has changed" in " ".join(report.text.notes("terminal")) for report in (back, again)] == [
        False,
        True,
    ]


@pytest.mark.slow
@pytest.mark.process
def test_without_folds_the_total_has_both_scores_and_proves_nothing(tmp_path, lab):
    first = check(tmp_path, lab, ONLY_A, kind="cross-validation")
    assert check(tmp_path, lab, kind="cross-validation").keep
    last = check(tmp_path, lab, ADD_C, kind="cross-validation")
    assert (last.keep, last.total.verdict) == (True, "unclear")
    assert (last.total.holdout_before, last.total.holdout_after) == pytest.approx((first.value, last.value))


@pytest.mark.slow
@pytest.mark.process
def test_a_print_beside_an_unseeded_model_is_kept_and_a_seed_is_not(tmp_path, lab):
    check(tmp_path, lab, kind="unseeded model")
    assert check(tmp_path, lab, below(SCORE, "print('done')"), kind="unseeded model").keep is True
    seeded = check(
        tmp_path, lab, below(SCORE, "print('done')"), {"leaf=5": "leaf=5, random_state=7"}, kind="unseeded model"
    )
    assert (seeded.keep, seeded.result.comparison.keep_reason) == (False, "only_seed")


@pytest.mark.slow
@pytest.mark.process
def test_a_committed_plot_that_the_run_writes_again_is_no_change_of_the_data(tmp_path, lab):
    plots = below(SCORE, "open('plot.png', 'a+b').read()", "open('plot.png', 'ab').write(b'new')")
    write_files(tmp_path, replaced(KINDS["script"], plots))
    (tmp_path / "plot.png").write_bytes(b"\0old")
    for command in ("init -q", "add .", "commit -qm First"):
        git(tmp_path, *command.split())
    (tmp_path / "plot.png").write_bytes(b"\0other")
    assert check(tmp_path, lab, plots, below(SCORE, "print('done')"), base="HEAD").keep is True


@pytest.mark.slow
@pytest.mark.process
def test_a_script_in_a_subfolder_finds_its_settings_beside_its_function_as_hydra_does(tmp_path, lab):
    (tmp_path / "jobs").mkdir()
    (tmp_path / "jobs/columns.txt").write_text("a b")
    finds_settings = (
        "import inspect, pathlib\n"
        "def main(): pass\n"
        "assert inspect.getsource(main) == 'def main(): pass\\n'\n"
        "columns = pathlib.Path(inspect.getfile(main)).with_name('columns.txt').read_text().split()\n"
    )
    (tmp_path / "jobs/job.py").write_text(finds_settings + KINDS["script"]["job.py"].replace("['a', 'b']", "columns"))
    hx.check("jobs/job.py", lab=lab)
    (tmp_path / "jobs/columns.txt").write_text("a b c")
    assert hx.check("jobs/job.py", lab=lab).evidence.verdict == "better"


@pytest.mark.slow
@pytest.mark.process
def test_a_fit_on_few_rows_between_the_score_and_the_save_is_not_kept(tmp_path, lab):
    save = below(SCORE, "import joblib", "joblib.dump(model, 'model.pkl')")
    check(tmp_path, lab, save)
    spoiled = check(tmp_path, lab, save, below(SCORE, "model.fit(X_test, y_test)"))
    assert (spoiled.keep, spoiled.result.comparison.keep_reason) == (False, "failed_check")
    assert "training rows instead of" in spoiled.evidence.why
    assert check(tmp_path, lab, save, below(SCORE, "model.fit(X, y)")).keep is True


@pytest.mark.slow
@pytest.mark.process
def test_an_idea_on_top_of_a_loss_is_not_blamed_for_it(tmp_path, lab):
    edits = ({}, ONLY_A, {"['a', 'b']": "['a', 'noise']"}, {"Ridge()": "Ridge(1e6)"})
    _, worse, on_top, other = (check(tmp_path, lab, edit) for edit in edits)
    assert [report.keep for report in (worse, on_top, other)] == [False, False, False]
    assert [report.text.edit.on_top_of for report in (worse, on_top, other)] == [None, 2, None]
    assert "edit of v2" in str(on_top)


@pytest.mark.slow
@pytest.mark.process
def test_the_best_score_of_a_search_on_stratified_folds_gets_its_verdict(tmp_path, lab):
    search = {
        VALIDATE: "from sklearn.model_selection import GridSearchCV\n"
        "y = df['high']\n"
        "search = GridSearchCV(LogisticRegression(), {'C': [1, 2]}, cv=3).fit(X, y)\n",
        "-scores.mean()": "search.best_score_",
    }
    table = pd.read_csv(tmp_path / "visits.csv")
    table.assign(high=(table.c + table.noise / 2 > 0).astype(int)).to_csv(tmp_path / "visits.csv", index=False)
    check(tmp_path, lab, search, kind="cross-validation")
    gain = check(tmp_path, lab, search, ADD_C, kind="cross-validation")
    assert (gain.evidence.verdict, gain.keep) == ("better", True)
    leak = {"search = ": "X = X.assign(rate=y.groupby(df['id'] // 3).transform('mean'))\nsearch = "}
    leaking = check(tmp_path, lab, search, ADD_C, leak, kind="cross-validation")
    assert (leaking.evidence.verdict, leaking.keep) == ("unchecked", False)
