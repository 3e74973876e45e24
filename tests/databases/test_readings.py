"""A server's data change unseen, so the other readings are compared with a new run of the present option."""

import pytest

import hexdag_lab as hx
from tests.agents.llm.computing.kit import COMPUTES, add_analyst, python
from tests.agents.llm.computing.test_readings import code_of, outcome

from .kit import MORE, PATIENCE, SHOP, SUM, engine_for

pytestmark = [*COMPUTES, pytest.mark.server, pytest.mark.slow]


def test_new_rows_do_not_pass_for_the_work_of_an_option(lab, serve, postgres):
    shop = postgres.new_database(SHOP)
    add_analyst(lab, serve, python(code_of(SUM, inputs="shop")), "That is the total.")
    task = hx.task("analyst", "What is the total?", name="answer")
    run = lab.start(hx.Dag.of(task), inputs={"shop": engine_for(postgres.url(shop))})
    run.wait(PATIENCE)
    postgres.execute(MORE, shop)
    assert run.assumptions("answer", timeout=PATIENCE)["north"].results == {"counts": 43, "ignored": 43}
    assert (run.result("answer"), outcome(run)["state"]) == (3, "same")
