"""Data with a secret is an error that names the column. It reaches no model, and no answer goes on without it."""

import pandas as pd
import pytest

import hexdag_lab as hx

from .kit import COMPUTES, add_analyst, python, sales_of

pytestmark = [*COMPUTES, pytest.mark.slow]

LINK = "see https://shop.example/?token=a8f3k2l9x7m1q0w2"
WORDS = ["sunflower", "marmalade"] * 20
NET = "def answer(sales, returns=None):\n    return int(sales.units.sum()) - (0 if returns is None else len(returns))\n"


def returns_with(remark):
    return pd.DataFrame({"buyer_remark": ["broken", remark]})


@pytest.mark.parametrize(
    ("inputs", "column"),
    [
        ({"routers": pd.DataFrame({"password": WORDS})}, "password"),
        ({"sheets": {"routers": pd.DataFrame({"password": WORDS})}, "year": 2026}, "password"),
        ({"sales": sales_of(1), "returns": returns_with(LINK)}, "buyer_remark"),
    ],
)
def test_a_task_fails_before_any_model_is_called(lab, serve, inputs, column):
    analyst = add_analyst(lab, serve, "unused")
    with pytest.raises(hx.RunFailed, match=f"the column '{column}'"):
        lab.start(goal="How many?", inputs=inputs).wait(120)
    assert not analyst.asked


def test_new_data_with_a_secret_is_an_error_and_a_clean_copy_works(pool, serve):
    with hx.Lab(pool=pool, store="memory://") as lab:
        analyst = add_analyst(lab, serve, python(NET), "Four.")
        run = lab.start(goal="Net units?", inputs={"sales": sales_of(1, 2, 3), "returns": returns_with("late")})
        assert run.wait(120)["answer"] == 4
        for returns, place in [
            (returns_with(LINK), "'buyer_remark', at position 1"),
            (returns_with("late").assign(password="sunflower"), "'password'"),
            ({"password": "sunflower"}, "returns holds a key"),
        ]:
            with pytest.raises(hx.RunFailed, match=place) as failure:
                run.fork(inputs={"returns": returns}).wait(120)
            assert "a8f3" not in str(failure.value)
        assert run.fork(inputs={"returns": returns_with(None)}).wait(120)["answer"] == 4
        assert len(analyst.asked) == 2


def test_so_is_the_result_of_a_node_above(lab, serve):
    @hx.node
    def returns(remark):
        return returns_with(remark)

    add_analyst(lab, serve, python(NET), "Four.")
    task = hx.task("analyst", "Net units?", name="answer").after("sales", "returns")
    dag, inputs = hx.Dag.of(returns, task), {"sales": sales_of(1, 2, 3), "remark": "late"}
    run = lab.start(dag, inputs)
    assert run.wait(120)["answer"] == 4
    for other in (run.fork(inputs={"remark": LINK}), lab.start(dag, {**inputs, "remark": LINK})):
        with pytest.raises(hx.RunFailed, match="buyer_remark"):
            other.wait(120)


def test_a_secret_in_a_table_that_the_code_does_not_take_stops_nothing(lab, serve):
    add_analyst(lab, serve, python("def answer(sales):\n    return len(sales)\n"), "Three.")
    run = lab.start(goal="How many?", inputs={"sales": sales_of(1, 2, 3), "returns": returns_with("late")})
    run.wait(120)
    assert run.fork(inputs={"returns": returns_with(LINK)}).wait(120)["answer"] == 3
