"""The user's table is held once, and the plan says what an experiment will need."""

from dataclasses import replace

import numpy as np
import pytest

from extensions.judge.tests.plain_files.visits import MODEL, READ, SPLIT, XY, prepare, write_script
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.core.studies.plan_parts import FirstRunFacts
from hexdag_lab.judge.plain_files.running.execution.namespace import PickledValue
from hexdag_lab.judge.plain_files.study.time_limit import check_time_limit
from hexdag_lab.serialization.memory import Block, Sealed, copied, sealed

PLAN = FilePlan("a.py", "/a.py", "/", "r2_score", 0.5, 1, "r2_score(y, p)", "max", (1, 2), 75, 25, 4)
PLAN = replace(PLAN, first_run=FirstRunFacts(memory=12 * 10**8))


def test_equal_tables_are_recorded_once_and_each_run_still_gets_its_own():
    table = np.arange(200_000.0)
    read = PickledValue.of(table)
    variables = PickledValue.of([table, table.copy(), table + 1])
    assert [buffer is read.buffers[0] for buffer in variables.buffers] == [True, True, False]
    first, second, _ = variables.load()
    table[0] = first[0] = -1
    assert (second[0], read.load()[0]) == (0, 0)


def test_an_attempt_maps_the_table_for_each_fold():
    stored = PickledValue.of(np.arange(200_000.0))
    [of_worker] = sealed(stored.buffers)
    of_attempt = stored._replace(buffers=[copied(of_worker)])
    owner = table = of_attempt.load()
    while isinstance(owner, np.ndarray):
        owner = owner.base
    assert isinstance(owner, Block) == isinstance(of_worker, Sealed)
    table[0] = -1
    assert of_attempt.load()[0] == 0


def test_the_plan_warns_if_the_limit_allows_fewer_than_ten_experiments():
    assert replace(PLAN, seconds=18).rows()[-1] == ("Estimate", "an experiment takes about 18 s and 1.2 GB of memory")
    assert not list(check_time_limit(replace(PLAN, seconds=18), 180))
    [warning] = check_time_limit(replace(PLAN, seconds=40), 90)
    assert "90 s" in warning.text
    assert warning.spell_fix("terminal") == "Search longer: --seconds 600 --again"
    assert warning.fix == "Search longer: hx.improve(seconds=600, again=True)"


def test_the_advised_limit_stays_while_it_is_enough_for_a_later_estimate():
    told = list(check_time_limit(replace(PLAN, seconds=40), 90))
    assert list(check_time_limit(replace(PLAN, seconds=58), 90, told)) == told
    assert not list(check_time_limit(replace(PLAN, seconds=58), 600))
    [warning] = check_time_limit(replace(PLAN, seconds=80), 90, told)
    assert warning.options[0].value == 1200


@pytest.mark.slow
@pytest.mark.process
def test_the_estimate_has_the_memory_that_the_code_needs_only_for_a_moment(tmp_path):
    plan = prepare(write_script(tmp_path, f"np.ones(50_000_000).sum()\n{READ}{XY}{SPLIT}{MODEL}"), folds=1).plan
    assert plan.first_run.memory > 400_000_000
