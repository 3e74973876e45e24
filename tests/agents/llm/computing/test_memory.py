"""An attempt that has ended keeps no copy of its table, also if the garbage collector never runs."""

import asyncio
import gc

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import Misbehaviour
from hexdag_lab.worker.context import Skip
from tests.agents.llm.computing.kit import APPROVE, COMPUTES, TOTAL, add_analyst, add_reviewer, python, sales_of
from tests.agents.llm.computing.voters import PATIENCE
from tests.runtime.kit import until

pytestmark = [*COMPUTES, pytest.mark.slow]
ROWS = 4321  #: no other table has as many
SEND_BACK = {"reason": "check it", "decision": "request_changes"}


@pytest.fixture
def copies():
    """A function that counts the copies of the table. Until the test ends, no cycle is collected."""
    import pandas as pd

    gc.collect()
    gc.disable()
    yield lambda: sum(type(each) is pd.DataFrame and len(each) == ROWS for each in gc.get_objects())
    gc.enable()


def run_to_end(lab, node):
    run = lab.start(hx.Dag.of(node), inputs={"sales": sales_of(*range(ROWS))})
    until(lambda: run.status in ("SUCCEEDED", "FAILED"), seconds=PATIENCE)
    return run.status


@pytest.mark.parametrize(
    ("answers", "ballots", "status"),
    [
        pytest.param([python(TOTAL), "Done."], [APPROVE], "SUCCEEDED", id="approved"),
        pytest.param(
            [python(TOTAL), "Done.", python(TOTAL), "Same."], [SEND_BACK, APPROVE], "SUCCEEDED", id="sent back"
        ),
        pytest.param([python(TOTAL), "Done."], [python("print(len(sales))"), APPROVE], "SUCCEEDED", id="checked"),
        pytest.param([python(TOTAL), Misbehaviour(status=401)], [APPROVE], "FAILED", id="the model fails"),
    ],
)
def test_a_question_leaves_no_copy_of_its_table(lab, serve, copies, answers, ballots, status):
    add_analyst(lab, serve, *answers)
    add_reviewer(lab, serve, *ballots, verifies=True)
    assert run_to_end(lab, hx.task("analyst", "How many units?", name="answer")) == status
    until(lambda: copies() == 0, "no copy is left", 5)


@pytest.mark.parametrize("timeout", [None, 60])
@pytest.mark.parametrize(("error", "status"), [(None, "SUCCEEDED"), (Skip, "SUCCEEDED"), (KeyError, "FAILED")])
def test_nor_does_an_async_node(lab, copies, timeout, error, status):
    @hx.node(timeout=timeout)
    async def count(sales):
        async with asyncio.timeout(60):
            await asyncio.sleep(0.001)
        if error:
            raise error("no rows")
        return len(sales)

    assert run_to_end(lab, count) == status
    until(lambda: copies() == 0, "no copy is left", 5)
