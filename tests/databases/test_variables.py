"""The variable of `from_environment` stays with a run, also if the program that changes the run lacks it."""

import pytest

import hexdag_lab as hx

pytestmark = [pytest.mark.slow, pytest.mark.dask, pytest.mark.server]


def test_a_rerun_from_a_program_without_the_variable_still_reaches_the_server(postgres, monkeypatch):
    shop = postgres.new_database("create table purchases as select 3 as amount")
    monkeypatch.setenv("SHOP_URL", postgres.url(shop))
    amount = hx.NodeSpec("amount", lambda shop: int(shop.query("select amount from purchases").amount.sum()))
    with hx.Lab(store="memory://", workers=1) as lab:
        run = lab.start(hx.Dag.of(amount), inputs={"shop": hx.Database.from_environment("SHOP_URL")})
        assert run.wait(120)["amount"] == 3
        postgres.execute("insert into purchases values (40)", shop)
        monkeypatch.delenv("SHOP_URL")
        run.rerun("amount").wait(120)
        assert run.wait(120)["amount"] == 43
