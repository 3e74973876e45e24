"""Once the unchanged code has failed, built-in agents and paid models spend nothing."""

import pytest

from hexdag_lab.core.machine.studies.idle import why_idle
from hexdag_lab.core.runs.experiment import STOPPED
from hexdag_lab.core.runs.run import Failure
from hexdag_lab.core.votes.agent import Role, Seat
from tests.core.machine.study_diary import StudyDiary

PAID = Seat("bot", Role.EXECUTOR, capabilities=frozenset({"llm"}), experiments="here")
BUILT_IN = Seat("bot", Role.EXECUTOR, experiments="here", no_foreign_code=True)


def study_whose_control(gives, seat=PAID):
    return StudyDiary(lambda params: params.get("value", gives), seats=(seat,), agents=("bot",))


@pytest.mark.parametrize("function", [None, "here"])
def test_the_experiments_of_any_other_agent_are_scored(function):
    diary = study_whose_control(Failure("KeyError", "'DEGREE'"), Seat("bot", Role.EXECUTOR, experiments=function))
    diary.submit("bot", value=0.5).work().submit("bot", value=0.4).work()
    assert [record.score for record in diary.study.in_order()] == [0.5, 0.4]


@pytest.mark.parametrize("seat", [PAID, BUILT_IN], ids=["paid", "built-in"])
def test_a_failed_control_stops_the_agents_that_the_lab_pays_for_or_brings(seat):
    diary = study_whose_control(Failure("KeyError", "'DEGREE'"), seat).submit("bot", value=0.5).work(1)
    assert (diary.study.experiments["e1"].failure.kind, diary.study.queue, dict(diary.study.running)) == (
        STOPPED,
        (),
        {},
    )
    assert diary.submit("bot", value=0.4).replies[-1].rule == "control-failed"
    assert why_idle(diary.state).startswith("bot")


def test_a_person_may_still_look_for_the_cause():
    diary = study_whose_control(Failure("KeyError", "'DEGREE'")).submit(value=0.5).work().submit(value=0.4).work()
    assert [record.score for record in diary.study.in_order()] == [0.5, 0.4]


def test_agents_go_on_if_the_control_only_gives_another_result():
    diary = study_whose_control(0.2).work().submit("bot", value=0.1).work()
    assert (diary.study.control.outcome, diary.study.experiments["e1"].score) == ("changed", 0.1)
