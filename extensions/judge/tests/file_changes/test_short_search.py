"""The time of a search for which nobody has chosen a limit."""

import pytest

from hexdag_lab.core.machine import messages as ms
from hexdag_lab.judge.file_changes.experiments.short_search import seconds_to_add, short_search_seconds
from tests.core.machine.timed_diary import file_diary

__all__ = ["file_diary"]


def test_a_slow_model_gets_more_time():
    assert [short_search_seconds(seconds) for seconds in (0, 36, 37, 300)] == [180, 180, 240, 1500]


@pytest.mark.parametrize(("gives_up", "reopens"), [(True, True), (False, False)])
def test_her_work_reopens_a_short_search_that_the_agents_gave_up_near_its_end(file_diary, gives_up, reopens):
    diary = file_diary().work().submit("tuner", loss=2.0).work().at(80)
    diary.send(ms.EndStudy(80, "dana", propose="best" if gives_up else "", if_better=gives_up))
    assert bool(seconds_to_add(diary.study, 100)) is reopens
