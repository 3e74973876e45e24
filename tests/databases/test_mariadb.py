"""A real MariaDB as an input."""

from datetime import date
from decimal import Decimal
from itertools import count

import pytest

import hexdag_lab as hx
from hexdag_lab.worker.databases import server_query
from tests.agents.llm.computing.kit import COMPUTES
from tests.postgres import running_mariadb
from tests.runtime.kit import until

from .kit import MORE, PATIENCE, SHOP, ask, engine_for

pytestmark = [*COMPUTES, pytest.mark.server, pytest.mark.slow]

DEALS = """
create table `order` (stage enum('lead', 'won') comment 'as of Friday', net decimal(20, 0) check (net >= 0))
comment 'one row a deal';
create table gone (n int); create view broken as select n from gone; drop table gone;
insert into `order` values ('won', 12345678901234567891)
"""
_numbers = count()


@pytest.fixture(scope="module")
def port():
    with running_mariadb() as number:
        yield number


@pytest.fixture
def url(port):
    name = f"shop{next(_numbers)}"
    with engine_for(f"mysql+pymysql://clerk@127.0.0.1:{port}").begin() as connection:
        for sql in (f"create database {name}", f"use {name}", *(SHOP + DEALS).split(";")):
            connection.exec_driver_sql(sql)
    yield f"mysql+pymysql://clerk@127.0.0.1:{port}/{name}"
    with engine_for(f"mysql+pymysql://clerk@127.0.0.1:{port}").begin() as connection:
        connection.exec_driver_sql(f"drop database {name}")


def running_queries(url, text):
    with engine_for(url).connect() as connection:
        return [row for row in connection.exec_driver_sql("show full processlist") if text in (row.Info or "")]


def test_values_parameters_and_the_description(url):
    shop = hx.Database(engine_for(url, connect_args={"init_command": "set time_zone = '+09:00'"}))
    sql = "select net, '5% :x', from_unixtime(0), :day from `order` where stage in :stages"
    net, text, start, day = shop.query(sql, {"stages": ["won"], "day": date(2026, 1, 2)}).iloc[0]
    assert (net, text, start.hour, day) == (Decimal(12345678901234567891), "5% :x", 9, "2026-01-02")
    assert [shop.query("select '5%'", params).iloc[0, 0] for params in (None, {})] == ["5%", "5%"]
    assert list(shop.query("select * from customers where false")) == ["id", "name"]
    description = shop.describe(8000)
    parts = ["MariaDB", "+09:00", "`order`(", "enum('lead','won')", "as of Friday", "one row a deal", "`net` >= 0"]
    assert [part for part in parts if part not in description] == []


@pytest.mark.parametrize(
    ("sql", "named"),
    [
        ("set time_zone = '+09:00'", "time_zone"),
        ("set @firm = 'alder'", "variables"),
        ("use information_schema", "database"),
        ("create temporary table purchases (amount int)", "temporary tables"),
        (MORE, "uncommitted writes"),
    ],
)
def test_what_a_new_connection_lacks_is_refused(url, sql, named):
    with engine_for(url).connect() as connection:
        hx.Database(connection)
        connection.exec_driver_sql(sql)
        with pytest.raises(hx.Refused, match=f"has its own {named},"):
            hx.Database(connection)


@pytest.mark.parametrize("options", [{"isolation_level": "AUTOCOMMIT"}, {"connect_args": {"autocommit": True}}])
def test_nothing_is_committed(url, options):
    shop = hx.Database(engine_for(url, **options))
    with pytest.raises(hx.HexdagError):
        shop.query(MORE)
    assert len(shop.query("select * from purchases")) == 2


def test_a_query_ends_with_its_try_and_keeps_the_accounts_limit(lab, serve, url):
    engine = engine_for(url, connect_args={"init_command": "set max_statement_time = 4"})
    limit = "print('limit', shop.query('select @@max_statement_time').iloc[0, 0])"
    endless = "shop.query('set statement max_statement_time = 0 for select sleep(900)')"
    run, model = ask(lab, serve, hx.Database(engine, read_only_account=True), limit, endless, timeout=8)
    assert run.wait(PATIENCE)["answer"] == 3
    assert "limit 4.0" in model.asked[-1].prompt
    assert "TimeoutError" in model.asked[-1].prompt
    until(lambda: not running_queries(url, "sleep(900)"))


def test_too_many_rows_are_an_error_before_all_have_come(url, monkeypatch):
    monkeypatch.setattr(server_query, "MAX_ROWS", 1000)
    with pytest.raises(hx.HexdagError, match="more than 1,000 rows"):
        hx.Database(engine_for(url)).query("select * from seq_1_to_100000000000")
    until(lambda: not running_queries(url, "seq_1_to"))
