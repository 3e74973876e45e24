"""The user leaves out parts of a proposal, and answers whether a column is known at prediction time."""

import re

import numpy as np
import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.visits import MODEL, READ, SPLIT, XY, user_score, visits, write_script
from hexdag_lab.core.evidence.evidence import Evidence, Gain
from hexdag_lab.core.evidence.proposed_parts import parts_to_leave_out, proposed_parts
from hexdag_lab.core.runs.change_summary import AddedFeature, FeatureChange, ModelChange, ModelName
from hexdag_lab.judge.built_in_agents.feature_finder.agent import FeatureFinding
from hexdag_lab.judge.built_in_agents.tuner.agent import Tuning
from hexdag_lab.lab import Study
from hexdag_lab.lab.admin.storage_admin import audit
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.views.model.card_model import revision_notes
from tests.worker.sandbox.confined import MARKS

RIDGE, TREES = ModelName("Ridge", "ridge regression"), ModelName("Trees", "trees")
DATES = FeatureChange((AddedFeature("day", ("date",)), AddedFeature("paid", ("paid",))))
STEPS = (
    Gain("e1", "tuner", "", 9.0, 1.0, summary=ModelChange(RIDGE, RIDGE)),
    Gain("e2", "features", "", 6.0, 3.0, summary=DATES),
    Gain("e3", "tuner", "", 4.0, 2.0, summary=ModelChange(RIDGE, TREES)),
    Gain("e4", "features", "", 3.5, 0.5, summary=FeatureChange((AddedFeature("day_paid", ("day", "paid")),))),
    Gain("e5", "claude", "Use the tax\nIt helps.", None, None, columns=("tax",)),
)
PARTS = proposed_parts("p", Evidence("s", "e5", "mae", "min", 10.0, 3.0, 5, STEPS, subject="file"))


def slow(test):
    for mark in (pytest.mark.slow, *MARKS):
        test = mark(test)
    return test


def test_the_parts_are_the_model_each_feature_and_other_experiments():
    assert [(part.title, part.columns, part.gain, part.measured_with) for part in PARTS] == [
        ("Use trees instead of ridge regression", (), 3.0, 0),
        ("Add day", ("date",), 3.0, 1),
        ("Add paid", ("paid",), 3.0, 1),
        ("Add day_paid", ("date", "paid"), 0.5, 0),
        ("Use the tax", ("tax",), None, 0),
    ]
    assert proposed_parts("p", Evidence("s", "e5", "mae", "min", 10.0, 3.0, 5, STEPS, subject="graph")) == []


@pytest.mark.parametrize(
    ("weights", "gain", "shares"),
    [((30.0, 10.0), 4.0, [3.0, 1.0]), ((30.0, None), 4.0, None), ((30.0, -1.0), 4.0, None), ((3.0, 1.0), -4.0, None)],
)
def test_features_of_one_experiment_divide_its_gain_if_each_was_seen_to_help(weights, gain, shares):
    change = FeatureChange(
        tuple(AddedFeature(name, (name,), weight) for name, weight in zip("ab", weights, strict=True))
    )
    steps = (Gain("e1", "features", "", 6.0, gain, summary=change),)
    parts = proposed_parts("p", Evidence("s", "e1", "mae", "min", 10.0, 6.0, 1, steps, subject="file"))
    assert [part.gain for part in parts] == (shares or [gain, gain])
    assert all(("about" if shares else "together") in part.gain_text for part in parts)


def test_a_part_is_named_by_itself_its_title_or_its_number():
    assert parts_to_leave_out(PARTS, [PARTS[0], "Add paid", "5"]) == [PARTS[0], PARTS[2], PARTS[4]]


@pytest.mark.parametrize(
    ("named", "said"), [(PARTS, "nothing is left"), (["Add day"], "'Add day_paid' depends on"), (["6"], "no part '6'")]
)
def test_a_choice_that_cannot_work_is_refused(named, said):
    with pytest.raises(hx.Refused, match=said):
        parts_to_leave_out(PARTS, named)


@slow
def test_no_takes_a_column_out_after_a_restart_and_later_studies_hide_it(tmp_path):
    path = write_script(tmp_path, READ + XY + SPLIT + MODEL)
    options = {"pool": "inline", "store": f"sqlite:///{tmp_path}/lab.db", "owner": "dana"}
    with hx.Lab(**options) as lab:
        first = hx.improve(path, lab=lab, agents=[hx.FeatureFinder()], experiments=1, folds=1).wait(150)
        assert "better, if you know `c` when you predict" in first.to_markdown()
        assert len({part.gain for part in first.parts}) == len(first.parts) > 1
        assert sum(part.gain for part in first.parts) == pytest.approx(first.evidence.steps[0].gain)
    with hx.Lab(**options) as lab:
        study = hx.improve(path, lab=lab)
        first = study.proposal
        smaller = study.answer({"c": False})
        assert [part.title for part in smaller.parts] == [part.title for part in first.parts if "c" not in part.columns]
        assert (smaller.evidence.new_columns, smaller.evidence.authors) == ((), ("features",))
        assert smaller.evidence.holdout_uses == first.evidence.holdout_uses + 1
        assert (study.open, study.state.used) == (False, 1)
        with pytest.raises(hx.Refused, match=f"vote on {smaller.id}"):
            first.vote("dana", "approve")
        with pytest.raises(hx.Refused, match=f"is a part of {first.id}"):
            study.propose(without=first.parts[:1])
        with pytest.raises(hx.Refused, match="no unused column 'gone'"):
            study.answer({"gone": False})
        smaller.vote("dana", "approve")
        smaller.wait(60)
        study.run.pull(path)
        assert user_score(path) == pytest.approx(smaller.evidence.holdout_after)
        with pytest.raises(hx.AlreadyDecided):
            study.propose(without=smaller.parts[:1])
        assert not audit(options["store"], study.run.id).findings

        hx.history(path, lab=lab).answer("gone", False)
        later = hx.improve(path, lab=lab, agents=[], folds=1)
        assert later.answers == {"c": False, "gone": False}
        assert [column.name for column in later.plan.columns if column.role == "hidden"] == ["c"]
        later.stop()


@slow
def test_a_part_that_another_needs_stays_and_an_approval_means_yes(tmp_path):
    path = write_script(tmp_path, READ + XY + SPLIT + MODEL)
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        study = hx.improve(path, lab=lab, agents=[], experiments=3, folds=1)
        experiment = study.baseline
        for reason, old, new in (
            ("Name the strength", SPLIT, f"{SPLIT}alpha = 0.5\n"),
            ("Use the strength", "Ridge()", "Ridge(alpha)"),
            ("Use c", "df[FEATURES]", "df[FEATURES + ['c']]"),
        ):
            cells = {number: text.replace(old, new) for number, text in experiment.cells.items()}
            experiment = study.submit(cells=cells, base=experiment, reason=reason).wait(60)
        first = study.propose(experiment)
        assert [part.columns for part in first.parts] == [(), (), ("c",)]
        with pytest.raises(hx.Refused, match="depends on"):
            study.propose(without=first.parts[:1])
        assert (study.proposal.id, first.terminal) == (first.id, False)

        smaller = study.propose(without=first.parts[:2])
        assert "alpha" not in smaller.diff
        smaller.vote("dana", "approve")
        assert study.answers == {"c": True}
        later = hx.improve(path, lab=lab, agents=[], folds=1, again=True)
        later.experiments[0].wait(60)
        evidence = later.propose().evidence
        assert (evidence.new_columns, evidence.asked_columns) == (("c",), ())


@slow
def test_a_study_that_goes_on_leaves_a_denied_column_alone_until_the_user_answers_yes(tmp_path):
    path = write_script(tmp_path, READ + XY + SPLIT + MODEL)
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        study = hx.improve(path, lab=lab, agents=[], experiments=9, folds=1)

        def submit(old, new, base="best"):
            cells = {number: text.replace(old, new) for number, text in study.experiment(base).cells.items()}
            return study.submit(cells=cells, base=base, reason=new).wait(60)

        sibling = submit("df[FEATURES]", "df[['c'] + FEATURES]")
        square = submit("df[FEATURES]", "df[FEATURES].assign(aa=df.a**2)", "baseline")
        both = submit("df[FEATURES]", "df[FEATURES + ['c']]", square)
        study.propose(both)
        smaller = study.answer({"c": False})
        assert (study.best, sibling.set_aside, both.set_aside) == (square, True, True)
        notes = revision_notes(study.run.state, study.run.state.proposals[smaller.id])
        assert [note.partition(",")[0] for note in notes] == ["without c"]

        study.extend(seconds=60)
        assert [column.name for column in study.plan.columns if column.role == "hidden"] == ["c"]
        with pytest.raises(hx.Refused, match="uses 'c'"):
            submit("aa=df.a**2", "aa=df.a**2, cc=df.c")
        with pytest.raises(hx.Refused, match="e3 uses c"):
            study.propose(both)
        unnamed = study.propose(submit("aa=df.a**2", "aa=df.a**2, third=df.iloc[:, 2]"))
        assert any("you have answered no" in finding.text for finding in unnamed.evidence.findings)

        hx.history(path, lab=lab).answer("c", True)
        assert hx.improve(path, lab=lab) == study
        assert not both.set_aside


def write_notes(folder):
    """The cost also depends on a word of the note, and on the ward, of which there are many."""
    table = visits()
    rng = np.random.default_rng(1)
    words = rng.choice(["urgent", "routine"], len(table))
    table["note"] = [f"{word} visit about case {number}" for number, word in enumerate(words)]
    wards = rng.integers(40, size=len(table))
    table["ward"] = [f"w{ward}" for ward in wards]
    table["cost"] += 4 * (words == "urgent") + 2 * rng.normal(size=40)[wards] - 1.2 * table.pop("c")
    return write_script(folder, READ + XY + SPLIT + MODEL, table.drop(columns=["day", "patient"]))


@slow
def test_a_fitted_step_comes_out_also_after_the_tuner_has_changed_the_model_in_its_pipeline(tmp_path):
    path = write_notes(tmp_path)
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        # They take their turns here, so that the order is certain.
        study = hx.improve(path, lab=lab, agents=[hx.Agent(name, "executor") for name in ("ann", "bob")], folds=1)
        ann, bob = (Study(connection_of(lab), study.id, name) for name in ("ann", "bob"))
        wrapped = ann.submit(**FeatureFinding()(ann)).wait(60)
        tuned = wrapped
        while "Ridge()" in "".join(tuned.cells.values()):
            tuned = bob.submit(**Tuning()(bob)).wait(60)
        assert tuned.parent == wrapped
        first = study.propose(tuned)
        model = first.parts[-1].title

        without_note = study.answer({"note": False})
        assert ("Tfidf" in first.diff, "Tfidf" in without_note.diff, "TargetEncoder" in without_note.diff) == (
            True,
            False,
            True,
        )
        only_model = study.propose(without=without_note.parts[:-1])
        assert [part.title for part in only_model.parts] == [model]
        assert not re.search("ward|note|ncoder", only_model.diff)
        only_model.vote("dana", "approve")
        only_model.wait(60)
        study.run.pull(path)
        assert user_score(path) == pytest.approx(only_model.evidence.holdout_after)
