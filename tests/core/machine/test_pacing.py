"""How a study spends its time: the limit of a built-in agent's candidate, its race, and the time for the verdict."""

import pytest

from hexdag_lab.core.runs.early_stop import EarlyStop, FirstFoldRule
from hexdag_lab.core.runs.experiment import Evaluation, ExperimentRecord
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.views.model.waits import waits_for
from tests.core.machine.study_diary import kept
from tests.core.machine.timed_diary import TimedDiary, file_diary

__all__ = ["file_diary"]


def test_a_candidate_is_stopped_after_a_third_of_the_time_that_is_left():
    diary = TimedDiary().work().at(30).submit("tuner", loss=0.5, seconds=25).work()
    record = diary.study.experiments["e1"]
    assert record.time_limit == pytest.approx(20)
    assert record.early_stop == EarlyStop("time", pytest.approx(20.01))
    assert (record.is_cut_short, record.score, diary.study.best) == (True, None, "baseline")
    diary.crash()
    assert diary.study.experiments["e1"] == record


@pytest.mark.parametrize("by", ["dana", "bob"])
def test_nobody_else_is_stopped_early(file_diary, by):
    diary = file_diary(agents=("tuner", "bob")).work().submit(by, loss=2.0, seconds=80).work()
    assert diary.study.experiments["e1"].score == 2.0


@pytest.mark.parametrize("is_running", [False, True])
def test_the_same_code_runs_to_its_end_for_a_person(file_diary, is_running):
    diary = file_diary().work().submit("tuner", loss=2.0).work(0 if is_running else None)
    diary.submit("dana", loss=2.0).work()
    assert [record.score for record in diary.study.in_order()] == [None, 2.0]


def test_a_slow_model_gets_time_for_a_first_score():
    diary = TimedDiary(baseline_seconds=40.0).work().submit("tuner", loss=0.5, seconds=45).work()
    diary.at(45).submit("tuner", loss=0.4)
    assert [record.time_limit for record in diary.study.in_order()] == pytest.approx([60, 15])


def test_the_timeout_of_the_study_stays_a_failure():
    record = TimedDiary(timeout=5.0).work().submit("tuner", loss=0.5, seconds=9).work().study.experiments["e1"]
    assert (record.failure.kind, record.early_stop) == ("TimeoutError", None)


def test_a_candidate_races_against_the_best_so_far(file_diary):
    diary = file_diary().work().submit("tuner", loss=0.5).work().submit("tuner", loss=2.0)
    assert diary.tasks[0].confined.first_fold[:2] == ("race", kept("model", 0.5))
    record = diary.work().study.experiments["e2"]
    assert (record.rival, record.seconds, record.early_stop) == ("e1", 2.0, EarlyStop("lost", 8.0, estimate=0.75))
    assert diary.submit("tuner", loss=2.0).study.experiments["e3"].early_stop == record.early_stop
    assert diary.choose("e2").replies[-1].rule == "no-score"


@pytest.mark.parametrize(("seconds", "rule"), [(0.5, None), (8.0, FirstFoldRule("repeat", None))])
def test_only_a_slow_control_may_end_after_its_first_fold(file_diary, seconds, rule):
    assert file_diary(baseline_seconds=seconds).tasks[0].confined.first_fold == rule


def test_a_slow_winner_repeats_its_first_fold_and_the_whole_holdout(file_diary):
    diary = file_diary(baseline_seconds=8.0).work().submit("tuner", loss=0.5, seconds=12).work().choose()
    assert FirstFoldRule("repeat", kept("model", 0.5)) in [task.confined.first_fold for task in diary.tasks]
    assert not any(task.confined.first_fold for task in diary.tasks if task.node == "final")
    assert diary.study.control.record.seconds == 8.0


def test_the_limit_of_a_file_counts_from_its_first_experiment(file_diary):
    diary = file_diary().at(200)
    assert (diary.study.ended, waits_for(diary.study)) == ("", "running your unchanged code as a control")
    diary.work().at(220)
    assert (diary.study.seconds_left(220), waits_for(diary.study)) == (90, "waiting for the first experiment")
    diary.submit("dana", loss=2.0)
    assert (diary.study.deadline, waits_for(diary.study)) == (310, "")


def test_each_wait_before_and_after_the_search_is_named(file_diary):
    diary = file_diary().work().submit("tuner", loss=0.5).work()
    look = ExperimentRecord("look1", "features", diary.study.experiments["e1"].change, look="look")
    screening = diary.study._replace(experiments=diary.study.experiments.set(look.id, look), queue=(look.id,))
    assert waits_for(screening) == "screening the data for features"
    nodes = {node: Evaluation(node, node, NodeState.RUNNING) for node in ("whole_file", "test_predictions")}
    ending = diary.choose().study._replace(evaluations=nodes, payers=dict.fromkeys(nodes, "e1"))
    assert waits_for(ending) == "waiting for: test score, last run"


def test_a_study_in_which_nobody_experiments_ends_too(file_diary):
    assert file_diary().work().at(90).study.ended


@pytest.mark.parametrize(
    ("agents", "by", "seconds", "deadline"),
    [
        (("tuner",), "tuner", 5, 74),  # 6 s with its score: six fits of 2 s, and the overhead
        (("tuner",), "tuner", 29, 45),
        (("tuner",), "dana", 5, 90),
        (("tuner", "bob"), "tuner", 5, 90),
    ],
)
def test_built_in_agents_leave_time_for_the_verdict(file_diary, agents, by, seconds, deadline):
    diary = file_diary(agents=agents).work().submit(by, loss=0.5, seconds=seconds).work()
    assert not diary.at(deadline - 0.1).study.ended
    assert diary.at(deadline).study.proposing == "e1"
