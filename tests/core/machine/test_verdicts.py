"""The control of a study, the fits behind its verdict, and the rules of that verdict."""

from dataclasses import replace
from itertools import count

import pytest

from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.studies.control import control_record
from hexdag_lab.core.machine.studies.finding import noise_of, warnings_of
from hexdag_lab.core.machine.studies.holdout import holdout_direction, too_small, unchecked, weak_spots
from hexdag_lab.core.runs.metrics import named_direction
from hexdag_lab.core.runs.run import Failure
from hexdag_lab.core.runs.sandbox import Denial, Measure
from hexdag_lab.runtime.notices.notices import notices
from tests.core.machine.diary import graph
from tests.core.machine.study_diary import StudyDiary, value_of

DEGREE = Denial("variable", "DEGREE")


def seeded(params):
    return params.get("value", 1.0)


def in_turn(*outcomes):
    """A baseline that gives these outcomes one after another, and a seeded change."""
    turns = iter(outcomes)
    return lambda params: params["value"] if params else next(turns)


def unseeded(lucky_once=None):
    """Each fit is a little different. The first fit of a change gives `lucky_once`."""
    fits, luck = count(1), [lucky_once] if lucky_once else []
    return lambda params: luck.pop() if params and luck else seeded(params) + next(fits) / 1000


def test_the_control_runs_first_and_is_no_experiment():
    diary = StudyDiary(seeded).submit(value=0.5)
    assert [dict(task.params) for task in diary.tasks] == [{}, {"value": 0.5}]
    assert control_record(diary.state).state == "RUNNING"
    study = diary.work().study
    assert (study.control.outcome, study.control.record.score, study.control.record.seconds) == ("faithful", 1, 2)
    assert (study.tried, sorted(study.experiments), warnings_of(study)) == (1, ["baseline", "e1"], [])
    assert list(notices(diary.state, 0, since=0)) == []


@pytest.mark.parametrize(
    ("outcomes", "outcome", "words"),
    [
        ((1.0,), "faithful", None),
        ((1.0 + 1e-13,), "faithful", None),
        ((1.0 + 1e-7, 1.0 + 1e-7), "faithful", None),
        (((1.0, DEGREE),), "faithful", "A denial had no effect"),
        ((1.2, 0.8), "random", "it scored 1.0, 1.2 and 0.8, so a score varies by about ±0.2"),
        ((1.2, 1.0), "random", "5 fresh fits of each side"),
        ((0.2, 0.2), "changed", "mean of loss is 1 in the run, and 0.2 there. The lab saw no denial"),
        (((0.2, DEGREE), (0.3, DEGREE)), "changed", 'hx.Sandbox(env=["DEGREE"])'),
        ((Failure("KeyError", "'DEGREE'"),), "changed", "fails in an experiment, in model: KeyError"),
        ((1.2, Failure("ValueError", "no luck")), "changed", "ValueError: no luck"),
        ((Failure("TimeoutError", "it was stopped after 5 s"),), "changed", "a timeout= that the baseline fits in"),
    ],
)
def test_the_control_has_three_outcomes_and_runs_again_only_if_it_differs(outcomes, outcome, words):
    diary = StudyDiary(in_turn(*outcomes)).work()
    assert (diary.study.control.outcome, diary.calls["unchanged"]) == (outcome, len(outcomes))
    assert not diary.study.ended
    assert [words in warning for warning in warnings_of(diary.study)] == [True] * bool(words)
    told = [notice.body["type"] for notice in notices(diary.state, 0, since=0)]
    assert told == {"faithful": [], "random": ["warning"], "changed": ["failed"]}[outcome]


def test_a_study_whose_sandbox_changes_the_code_has_no_verdict_and_hands_over_no_result():
    diary = StudyDiary(in_turn((0.2, DEGREE), (0.2, DEGREE))).work().submit(value=0.2).work()
    evidence = diary.evidence()
    assert (evidence.verdict, evidence.interval, evidence.control) == ("unchecked", None, "changed")
    assert "DEGREE" in evidence.why
    assert diary.findings[0].made == ()


def test_a_change_that_was_denied_something_has_no_verdict_either():
    diary = StudyDiary(lambda params: (0.5, DEGREE) if params else 1.0).submit(value=0.5).work()
    evidence = diary.evidence()
    assert (evidence.verdict, evidence.control, diary.findings[0].made) == ("unchecked", "faithful", ())
    assert 'hx.Sandbox(env=["DEGREE"])' in evidence.why


def test_a_denial_that_had_no_effect_on_the_control_keeps_the_verdict():
    diary = StudyDiary(lambda params: (seeded(params), DEGREE)).submit(value=0.5).work()
    assert diary.evidence().verdict == "better"


def test_seeded_code_costs_two_more_fits():
    diary = StudyDiary(seeded).submit(value=0.5).work()
    evidence = diary.evidence()
    assert (evidence.verdict, evidence.repeats, evidence.random, evidence.seconds) == ("better", 1, False, (2, 2))
    assert diary.calls == {"unchanged": 1, "changed": 2}
    assert "about this one fit" in str(evidence)
    assert "100 values as independent rows" in str(evidence)
    assert [made.node for made in diary.findings[0].made] == ["model", "loss", "final"]


def test_the_fit_that_won_the_search_does_not_count():
    diary = StudyDiary(unseeded(lucky_once=0.5), repeats=3).submit(unused=1).work()
    evidence = diary.evidence()
    assert (evidence.after, evidence.verdict, evidence.repeats) == (0.5, "unclear", 3)
    (comparison,) = diary.compared
    values = [value_of(stored) for stored in (*comparison.before, *comparison.after)]
    assert len(set(values) - {0.5, 1.0, *diary.study.control.scores}) == 6
    assert evidence.holdout_after == pytest.approx(sum(values[3:]) / 3)
    assert evidence.holdout_uses == 2


def test_a_random_change_of_seeded_code_is_found_out_at_the_end():
    random = unseeded(lucky_once=0.5)
    diary = StudyDiary(lambda params: random(params) if params else 1.0).submit(unused=1).work()
    evidence = diary.evidence()
    assert (evidence.control, evidence.random, evidence.repeats, evidence.verdict) == ("faithful", True, 5, "unclear")


def test_fresh_fits_are_in_the_pool_side_by_side():
    diary = StudyDiary(unseeded()).submit(value=0.5).work().choose().work(most=3)
    assert [task.node for task in diary.tasks].count("model") == 9  # the first has confirmed the change


@pytest.mark.parametrize("finished", range(0, 26, 5))
def test_a_crash_among_the_fits_loses_none(finished):
    diary = StudyDiary(unseeded()).submit(value=0.5).work().choose().work(most=finished)
    diary.crash()
    assert diary.work().findings[0].evidence.verdict == "better"
    assert diary.calls == {"unchanged": 2 + 5, "changed": 1 + 5}


def test_random_code_whose_fresh_fits_are_all_far_from_the_runs_is_unchecked():
    fit = unseeded()
    diary = StudyDiary(lambda params: fit(params) + 1).submit(value=0.5).work()
    evidence = diary.evidence()
    assert (evidence.verdict, evidence.control, diary.findings[0].made) == ("unchecked", "random", ())
    assert "so the sandbox may change it" in evidence.why


def test_random_code_with_one_repeat_is_unchecked():
    diary = StudyDiary(unseeded(), repeats=1).submit(value=0.5).work()
    assert "With repeats=1 the verdict is unchecked" in warnings_of(diary.study)[0]
    evidence = diary.evidence()
    assert (evidence.verdict, evidence.repeats) == ("unchecked", 1)
    assert "pass repeats=5" in evidence.why


def test_a_fresh_fit_that_fails_leaves_the_verdict_unchecked():
    outcomes = iter([0.5, 0.6, Failure("ValueError", "it diverged"), 0.4, 0.5, 0.6])
    diary = StudyDiary(lambda params: next(outcomes) if params else 1.0).submit(value=0.5).work()
    evidence = diary.evidence()
    assert (evidence.verdict, evidence.why) == (
        "unchecked",
        "The holdout failed for e1, in model: ValueError: it diverged",
    )


def test_the_noise_of_random_code_has_the_spread_of_its_fits():
    study = StudyDiary(in_turn(1.2, 0.8)).work().submit(value=0.5).work().study
    assert noise_of(study, study.experiments["e1"]) == pytest.approx(0.2 * 2**0.5)


def test_a_stopped_study_runs_its_control_before_a_verdict():
    diary = StudyDiary(seeded).submit(value=0.5)
    diary.tasks.pop(0)  # the control never reports
    diary.work().send(ms.EndStudy(0.0, "dana"))
    assert (diary.state.resting, control_record(diary.state).state) == (True, "FAILED")
    assert (diary.evidence().control, control_record(diary.state).state) == ("faithful", "SUCCEEDED")


@pytest.mark.parametrize(("control_takes", "deadline"), [(3.0, 63.0), (30.0, 70.0)])
def test_the_wait_for_the_control_is_outside_the_time_limit(control_takes, deadline):
    diary = StudyDiary(seeded, seconds=60.0)
    diary.now = control_takes
    assert diary.work().study.deadline == deadline


@pytest.mark.parametrize(("differing", "verdict"), [(0, "unclear"), (5, "unclear"), (6, "better")])
def test_a_verdict_needs_six_rows_that_differ(differing, verdict):
    evidence = StudyDiary(seeded, differing=differing).submit(value=0.5).work().evidence()
    assert (evidence.verdict, bool(evidence.why)) == (verdict, verdict == "unclear")


def test_each_further_proposal_is_judged_at_half_the_risk():
    diary = StudyDiary(seeded).submit(value=0.5).submit(value=0.6).work()
    looks = [diary.evidence(experiment) for experiment in ("e1", "e2", "e1")]
    assert [comparison.confidence for comparison in diary.compared] == [0.95, 0.975, 0.9875]
    assert "The 97.5 % interval" in str(looks[1])
    assert "proposal 3 of its study" in str(looks[2])


def with_holdout(name, **options):
    return graph(f"rows > model > loss, labels > loss, model > {name}, held_out > {name}", **{name: options})


@pytest.mark.parametrize(
    ("holdout", "options", "score", "stated", "best", "doubt"),
    [
        ("final", {}, None, True, "min", False),
        ("final_score", {}, None, True, "min", False),
        ("test_auc", {}, None, False, "max", False),
        ("test_auc", {}, None, True, "max", True),
        ("test_auc.rows", {}, None, False, "max", False),
        ("test_auc.loss", {}, None, True, "min", False),
        ("test_auc", {}, "max", True, "max", False),
        ("test_loss", {}, "max", True, "max", False),
        ("test_loss", {"best": "max"}, "min", True, "max", False),
    ],
)
def test_a_holdout_has_its_own_direction(holdout, options, score, stated, best, doubt):
    dag = with_holdout(holdout.partition(".")[0], **options)
    terms = replace(StudyDiary(seeded).terms, holdout=holdout, best_stated=stated)
    measure = Measure(0.5, rows=100, best=score)
    assert holdout_direction(dag, terms, measure).best == best
    assert ("State its direction" in unchecked(dag, terms, measure)) is doubt


def test_a_study_that_overrules_its_scores_has_no_verdict():
    diary, score = StudyDiary(seeded), Measure(0.5, rows=100, best="max")
    assert "Pass the right best= to each hx.score" in unchecked(
        diary.state.dag, replace(diary.terms, baseline=score), score
    )


def test_a_holdout_that_repeats_the_objective_or_forgets_its_groups_is_named():
    objective = Measure(0.5, index="labels", rows=100, groups=10)
    terms = replace(StudyDiary(seeded).terms, baseline=objective)
    assert "the same labels and score" in "".join(weak_spots(terms, objective))
    assert "Pass groups= there too" in "".join(weak_spots(terms, Measure(0.6, index="others", rows=100)))
    assert list(weak_spots(terms, replace(objective, index="others"))) == []


def test_the_verdict_follows_the_direction_of_the_holdout():
    diary = StudyDiary(seeded, with_holdout("test_auc"), "test_auc", best_stated=False).submit(value=0.5).work()
    evidence = diary.evidence()
    assert (evidence.best, evidence.holdout_best, evidence.verdict, evidence.good) == ("min", "max", "worse", False)
    assert "Test score 1.0 → 0.50 (-50 %)\ntest_auc on 100 test rows; higher is better" in str(evidence)


@pytest.mark.parametrize(
    ("names", "best"),
    [
        ("test_loss val/rmse LogLoss holdout_error", "min"),
        ("val_auc testAccuracy f1_macro test_r2 recall neg_log_loss", "max"),
        ("final score holdout value rows df1 r20", None),
    ],
)
def test_only_a_plain_name_gives_a_direction(names, best):
    assert {named_direction(name) for name in names.split()} == {best}


def test_a_holdout_without_an_interval_says_why_and_leads_with_a_score():
    diary = StudyDiary(seeded)
    dag, terms = diary.state.dag, diary.terms
    assert "Let it return hx.score(metric, labels, predictions)" in unchecked(dag, terms, Measure(0.5))
    assert "no interval: one group" in unchecked(dag, terms, Measure(0.5, rows=50, groups=1, why="one group"))
    assert "has only 5 groups" in too_small(terms, Measure(0.5, rows=50, groups=5))
    assert too_small(terms, Measure(0.5, rows=50, groups=6)) == too_small(terms, Measure(0.5, 5)) == ""
