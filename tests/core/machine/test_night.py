"""What keeps a long study useful: repeats, stop, discard, extend, the simplest experiment, and why it is idle."""

import pytest

from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.studies.idle import why_idle
from hexdag_lab.core.machine.studies.simplest import simplest_within
from hexdag_lab.core.runs.run import Failure
from hexdag_lab.core.studies.terms import StudyExtension
from hexdag_lab.core.votes.agent import Role, Seat
from tests.core.machine.study_diary import StudyDiary

SAMPLER = Seat("sampler", Role.EXECUTOR, experiments="here")
MODEL = Seat("model", Role.EXECUTOR, capabilities=frozenset({"llm"}), experiments="here")


def study_with(**terms):
    """Its score is the parameter `loss`."""
    agents = {"seats": (SAMPLER, MODEL), "agents": ("sampler", "model")}
    return StudyDiary(lambda params: params.get("loss", 1.0), **agents, **terms).work()


def extend(diary, proposal="p2", **more):
    diary.send(ms.ExtendStudy(diary.now, proposal, StudyExtension("run~s1", **more)))


def test_a_repeat_has_its_own_id_and_the_earlier_answer_and_uses_no_budget():
    diary = study_with(experiments=2).submit(loss=0.5).submit(loss=0.5).work().submit(loss=0.5)
    assert [(e.id, e.score, e.same_as) for e in diary.study.in_order()] == [
        ("e1", 0.5, ""),
        ("e2", 0.5, "e1"),
        ("e3", 0.5, "e1"),
    ]
    assert (diary.study.used, diary.study.ended, diary.calls["changed"]) == (1, "", 1)
    assert diary.submit(loss=0.4).work().findings[-1].evidence.tried == 2


@pytest.mark.parametrize(("agent", "most"), [("model", 10), ("sampler", 100)])
def test_an_agent_is_done_after_too_many_repeats_in_a_row(agent, most):
    diary = study_with().submit(agent, loss=0.5).work().submit(agent, loss=0.5).submit(agent, loss=0.4).work()
    for _ in range(most):
        assert agent not in diary.study.finished
        diary.submit(agent, loss=0.5)
    assert diary.study.errors[agent] == f"it repeated {most} earlier experiments in a row"
    assert diary.submit(agent, loss=0.5).replies[-1].rule == "repeats"
    assert agent in diary.study.finished


def test_a_failure_of_the_code_is_repeated_but_one_of_the_machine_runs_again():
    failures = [Failure("OSError", "disk"), Failure("KeyError", "x")]
    diary = StudyDiary(lambda params: failures.pop(0) if params else 1.0).work()
    for _ in range(3):
        diary.submit(loss=0.5).work()
    assert [(e.failure.kind, e.same_as) for e in diary.study.in_order()] == [
        ("OSError", ""),
        ("KeyError", ""),
        ("KeyError", "e2"),
    ]


def test_a_stopped_experiment_fails_by_name_ignores_its_late_report_and_can_be_tried_again():
    diary = study_with().submit(loss=0.5).submit(loss=0.5).submit(loss=0.7)
    diary.send(ms.StopExperiment(0.0, "dana", "e1"))
    diary.work()
    assert [str(e.failure or e.score) for e in diary.study.in_order()] == [*["Stopped: dana stopped it"] * 2, "0.7"]
    assert (diary.submit(loss=0.5).work().study.best, diary.study.used) == ("e4", 3)
    diary.send(ms.StopExperiment(0.0, "dana", "e4"))
    assert diary.study.experiments["e4"].score == 0.5


@pytest.mark.parametrize("message", [ms.StopExperiment, ms.DiscardExperiment])
def test_an_agent_stops_and_discards_only_its_own_experiments(message):
    diary = study_with().submit("model", loss=0.5).submit("sampler", loss=0.5)
    asked = [("sampler", "e1"), ("sampler", "e2"), ("eve", "e1"), ("dana", "baseline"), ("dana", "e9"), ("model", "e1")]
    for by, experiment in asked:
        diary.send(message(0.0, by, experiment))
    rules = [getattr(reply, "rule", reply) for reply in diary.replies[-6:]]
    assert rules == ["not-yours", "not-yours", "stranger", "unknown-experiment", "unknown-experiment", True]


def test_a_discarded_experiment_its_repeats_and_those_built_on_it_are_never_the_best():
    diary = study_with().submit(loss=0.5).submit(loss=0.1).work().submit(base="e2", loss=0.05).work()
    diary.send(ms.DiscardExperiment(0.0, "dana", "e2", "a leak"))
    diary.submit(loss=0.1).submit(base="e3", loss=0.01).work().crash()
    study = diary.study
    assert (study.best, study.experiments["e2"].score, study.experiments["e2"].discarded) == ("e1", 0.1, "a leak")
    assert simplest_within(diary.state, 1.0).id == "e1"
    assert diary.choose("e3").replies[-1].rule == "discarded"
    assert diary.evidence("best").experiment == "e1"


def test_an_extension_reopens_a_study_with_its_history_and_the_time_that_it_had_left():
    diary = study_with(experiments=2, seconds=100.0).submit(loss=0.5).submit(loss=0.7).work()
    diary.now = 1000.0
    extend(diary, experiments=1, seconds=50.0)
    extend(diary, experiments=1, seconds=50.0)  # the same proposal
    assert (diary.study.ended, diary.study.terms.experiments, diary.study.deadline) == ("", 3, 1150.0)
    runs = diary.calls["changed"]
    assert (diary.submit(loss=0.7).study.experiments["e3"].score, diary.calls["changed"]) == (0.7, runs)
    evidence = diary.submit(base="e1", loss=0.2).work().findings[-1].evidence
    assert (evidence.experiment, evidence.looks, evidence.confidence) == ("e4", 2, 0.975)


def test_an_extension_that_finds_nothing_better_proposes_nothing_again():
    diary = study_with(experiments=1).submit(loss=0.5).work()
    extend(diary, experiments=1)
    assert (len(diary.submit(loss=0.6).work().findings), diary.state.resting) == (1, True)


def test_an_extension_gives_up_a_verdict_that_is_being_computed():
    diary = study_with().submit(loss=0.5).work().choose()
    extend(diary, seconds=1.0)
    assert (diary.work().findings, diary.study.ended, diary.study.running) == ([], "", {})


def test_the_simplest_is_the_smallest_change_within_the_noise_of_the_best():
    diary = study_with()
    many = dict.fromkeys("abcdef", "a long value " * 4)
    diary.submit(loss=0.5, **many).submit(loss=0.6).submit(loss=0.55).submit(loss=1.0).work()
    assert [simplest_within(diary.state, noise).id for noise in (None, 0.01, 0.06, 9.0)] == ["e1", "e1", "e3", "e3"]
    simpler = diary.submit(loss=0.5).work().evidence("e1").simpler
    assert (simpler.experiment, simpler.lines[0] < simpler.lines[1]) == ("e5", True)


def test_a_study_is_idle_while_no_agent_can_work_and_nothing_runs():
    diary = study_with()
    diary.send(ms.ExperimenterIdle(0.0, "model", "its server is down"))
    assert why_idle(diary.state) == ""
    diary.send(ms.ExperimenterDone(0.0, "sampler"))
    assert why_idle(diary.state) == "sampler: it is done; model: its server is down"
    assert why_idle(diary.submit(loss=0.5).state) == ""
    assert why_idle(diary.work().state)
    assert why_idle(diary.submit("model", loss=0.4).work().state) == ""
