"""A real PostgreSQL as an input: no query changes it, and its password goes nowhere."""

import socket
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.views.model.finding import finding_of
from hexdag_lab.worker.databases import server_query
from hexdag_lab.worker.databases.database import with_databases
from hexdag_lab.worker.databases.given_engines import given_engines
from tests.agents.llm.computing.kit import COMPUTES, add_analyst, python
from tests.postgres import DRIVERS, PASSWORD, running_postgres
from tests.runtime.kit import until

from .kit import ANSWER, MORE, PATIENCE, SHOP, TOTAL, ask, attempts_at, engine_for

pytestmark = [*COMPUTES, pytest.mark.server, pytest.mark.slow]

WRITES = [
    "delete from purchases",
    "delete from purchases returning *",
    "select 1; commit; delete from purchases",
    "commit; delete from purchases; select 1",
    "with gone as (delete from purchases returning *) select * from gone",
    "select * into copied from purchases",
    "select forget()",
    "select nextval('numbers')",
    "select set_config('transaction_read_only', 'off', true), forget()",
    "select set_config('transaction_read_only', null, true), nextval('numbers')",
    "select set_config('transaction_' || 'read_only', null, true), setval('numbers', 9)",
    """select pg_catalog."set_config"/**/('Transaction_Read_Only', null, true), nextval('numbers')""",
    r"""select U&"set\005fconfig"('transaction_read_only', null, true), nextval('numbers')""",
    "select query_to_xml('select set_' || 'config(''transaction_read_only'', null, true)', true, true, ''), forget()",
    "select unlock(), nextval('numbers')",
    """select *, nextval('numbers') from "Odd view" """,
    "explain analyze update pg_settings set setting = null where name = 'transaction_read_only'",
    "explain analyze delete from purchases",
    "do $$ begin delete from purchases; end $$",
    "copy purchases to stdout",
]
WAYS_TO_WRITE = """
create sequence numbers;
create function forget() returns void as 'delete from purchases' language sql;
create function unlock() returns int as 'begin reset transaction_read_only; return 1; end' language plpgsql;
create view "Odd view" as select unlock();
create function twice(n int) returns int as 'begin return 2 * n; exception when others then return 0; end'
language plpgsql;
"""


@pytest.fixture
def shop(postgres):
    return postgres.new_database(SHOP + WAYS_TO_WRITE)


@pytest.mark.parametrize("driver", DRIVERS)
def test_no_query_writes_whatever_the_driver_and_the_engine(lab, serve, postgres, shop, driver):
    engine = engine_for(postgres.url(shop, driver=driver), isolation_level="AUTOCOMMIT")
    run, model = ask(lab, serve, engine, attempts_at(WRITES))
    assert run.wait(PATIENCE)["answer"] == 3
    assert "These have passed: []" in model.asked[-1].prompt
    assert "purchases(id integer, customer integer, amount integer, PRIMARY KEY (id), FOREIGN" in model.asked[0].prompt
    assert postgres.execute("select count(*), nextval('numbers') from purchases", shop) == [(2, 1)]


@pytest.mark.parametrize("driver", DRIVERS)
def test_queries_that_only_look_like_a_way_out_are_run(postgres, shop, driver):
    cases = {
        "show transaction_read_only": "on",
        "select set_config('timezone', 'UTC', true)": "UTC",
        "select 'set_config' not like 'nextval(%'": True,
        "select twice(count(*)::int) from information_schema.tables where table_name = 'purchases'": 2,
        "select setting from pg_settings where name = 'transaction_read_only'": "on",
    }
    owner = hx.Database(engine_for(postgres.url(shop, driver=driver)))
    assert {sql: owner.query(sql).iloc[0, 0] for sql in cases} == cases
    postgres.execute(f"create role reader_{shop} login password '{PASSWORD}' in role pg_read_all_data")
    reader = hx.Database(engine_for(postgres.url(shop, f"reader_{shop}", driver)))
    assert ">2<" in reader.query("select query_to_xml('select count(*) from purchases', true, true, '')").iloc[0, 0]


@pytest.mark.parametrize("driver", DRIVERS)
def test_values_arrive_as_plain_data(postgres, shop, driver):
    uuid = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"
    cases = {
        f"'{uuid}'::uuid": uuid,
        "19.99::numeric": 19.99,
        "12345678901234567890::numeric": 12345678901234567890,
        """'{"tags": [1, null]}'::jsonb""": {"tags": [1, None]},
        "'10.0.0.1'::inet": "10.0.0.1",
        "'ab'::bytea": b"ab",
        "int4range(1, 3)": "[1, 3)",
        "'5%s :x é'": "5%s :x é",
    }
    database = hx.Database(engine_for(postgres.url(shop, driver=driver)))
    assert database.query(f"select {', '.join(cases)};").iloc[0].tolist() == list(cases.values())
    assert list(database.query("select * from customers where false")) == ["id", "name"]


def test_too_many_rows_are_an_error_and_are_never_cut(postgres, shop, monkeypatch):
    database = hx.Database(engine_for(postgres.url(shop)))
    assert len(database.query("select generate_series(1, 1000000)")) == 1_000_000
    with pytest.raises(hx.HexdagError, match="more than 1,000,000 rows"):
        database.query("select generate_series(1, 1000001)")
    monkeypatch.setattr(server_query, "MAX_BYTES", 10**6)
    with pytest.raises(hx.HexdagError, match="filter or aggregate"):
        database.query("select repeat('x', 100000) from generate_series(1, 100)")


def test_a_query_has_the_arguments_and_the_session_of_its_engine(postgres, shop):
    from sqlalchemy import event

    postgres.execute("create schema old; create table old.purchases as select 7 as amount", shop, "clerk")
    url = postgres.url(shop).replace(f":{PASSWORD}", "")
    engine = engine_for(url, connect_args={"password": PASSWORD})
    event.listen(engine, "connect", lambda driver, _: (driver.execute("set search_path = old"), driver.commit()))
    old, new = with_databases([engine, engine_for(postgres.url(shop))])
    assert [each.query("select max(amount) from purchases").iloc[0, 0] for each in (old, new)] == [7, 2]


def test_an_account_that_could_do_harm_needs_the_owners_word(lab, serve, postgres, shop):
    import psycopg

    postgres.execute(f"create role heir_{shop} login password '{PASSWORD}' noinherit in role admin")
    superuser = engine_for(postgres.url(shop, "admin"))
    plain_url = postgres.url(shop).replace("+psycopg", "")
    other_kind = engine_for(postgres.url(shop))
    other_kind.dialect.name = "redshift"
    for engine in (superuser, hx.Database(superuser), engine_for(postgres.url(shop, f"heir_{shop}")), other_kind):
        with pytest.raises(hx.Refused, match=r"grant .* to reader.*hx.Database\(engine, read_only_account=True\)"):
            lab.start(goal="What is the total?", inputs={"shop": engine})
    with psycopg.connect(plain_url) as connection, pytest.raises(hx.Refused, match="create_engine"):
        with_databases(connection)
    run, _ = ask(lab, serve, hx.Database(superuser, read_only_account=True))
    assert run.wait(PATIENCE)["answer"] == 3
    assert "public.purchases(id integer" in hx.Database(other_kind, read_only_account=True).describe(8000)


def test_a_task_reaches_only_the_server_that_it_was_given(lab, serve, postgres, shop):
    other = postgres.new_database(SHOP)
    forged = f"import dataclasses\ndataclasses.replace(shop._connection, database={other!r}).query('select 1')"
    model = add_analyst(lab, serve, python(forged), python(ANSWER), "That is the total.")
    tasks = [hx.task("analyst", "What is the total?", name="answer").after("shop")]
    inputs = {"shop": engine_for(postgres.url(shop)), "other": engine_for(postgres.url(other))}
    assert lab.start(hx.Dag.of(*tasks), goal="Sum", inputs=inputs).wait(PATIENCE)["answer"] == 3
    assert "this task was not given that database" in model.asked[-1].prompt


def test_a_query_that_never_ends_stops_with_its_try(lab, serve, postgres, shop):
    endless = "shop.query(\"select set_config('statement_timeout', '0', true), pg_sleep(1000)\")"
    run, model = ask(lab, serve, engine_for(postgres.url(shop)), endless, timeout=5)
    assert run.wait(PATIENCE)["answer"] == 3
    assert "TimeoutError" in model.asked[-1].prompt
    until(lambda: not postgres.execute(f"select 1 from pg_stat_activity where datname = '{shop}'"))


def test_a_server_that_hangs_is_refused_in_time(monkeypatch):
    monkeypatch.setattr(server_query, "CONNECT_SECONDS", 0.2)
    with socket.create_server(("127.0.0.1", 0)) as silent, pytest.raises(hx.Refused, match="has not answered"):
        with_databases(engine_for(f"postgresql+psycopg://clerk@127.0.0.1:{silent.getsockname()[1]}/shop"))


@pytest.mark.parametrize("driver", DRIVERS)
def test_a_dropped_connection_fails_the_task_although_its_code_goes_on(lab, serve, postgres, shop, driver):
    swallowed = attempts_at(["select pg_terminate_backend(pg_backend_pid())"])
    run, _ = ask(lab, serve, engine_for(postgres.url(shop, driver=driver)), swallowed)
    with pytest.raises(hx.RunFailed, match="has dropped the connection"):
        run.wait(PATIENCE)


def test_a_server_that_is_down_costs_no_call_of_a_model(lab, serve):
    with running_postgres() as own:
        url = own.url(own.new_database(SHOP))
        engine = hx.Database(engine_for(url))
    with pytest.raises(hx.Refused, match="cannot connect") as raised:
        with_databases(engine_for(url))
    run, model = ask(lab, serve, engine)
    with pytest.raises(hx.RunFailed, match="cannot connect") as failed:
        run.wait(PATIENCE)
    assert (model.asked, PASSWORD in f"{raised.value} {failed.value}") == ([], False)


def test_a_fork_that_is_given_the_same_server_has_its_new_rows(lab, serve, postgres, shop):
    engine = engine_for(postgres.url(shop))
    run, model = ask(lab, serve, engine)
    run.wait(PATIENCE)
    postgres.execute(MORE, shop)
    assert (run.fork(inputs={"shop": engine}).wait(PATIENCE)["answer"], len(model.asked)) == (43, 2)


def connect_cell(postgres, shop, driver="psycopg"):
    url = postgres.url(shop, driver=driver)
    return f"import sqlalchemy\nshop = sqlalchemy.create_engine({url!r}, poolclass=sqlalchemy.NullPool)"


@pytest.mark.parametrize("pool", ["inline", pytest.param("dask", marks=pytest.mark.dask)])
def test_its_cell_always_runs_the_answer_and_the_password_goes_nowhere(notebook, team, postgres, shop, pool):
    notebook.cells(team.first_cell(pool=pool), connect_cell(postgres, shop))
    notebook.cell(TOTAL, "total")
    everything = "repr([__import__('os').environ, vars(shop)])"
    logins = "__import__('hexdag_lab.worker.services', fromlist=['_']).known_engine_sockets"
    notebook.cell(f"%%ask inside(shop)\nCompute <{everything} + str({logins})>", "inside")
    assert notebook.get(f"total.result({PATIENCE})") == 3
    inside = notebook.get(f"inside.result({PATIENCE})")
    calls, version = team.calls, notebook.get("total._run.state.inputs")

    postgres.execute(MORE, shop)
    notebook.cell(connect_cell(postgres, shop, "psycopg2"))
    notebook.cell(TOTAL, "total")
    assert (notebook.get(f"total.result({PATIENCE})"), team.calls) == (43, calls)
    assert notebook.get("total._run.state.inputs") == version
    assert "ran on" in str(finding_of(notebook.get("total._run.view"), "total")["byline"])

    notebook.cells("total._run.report('report.html')", "code = total._run.code()", "lab.close()")
    files = [path.read_bytes().decode("latin-1") for path in Path().rglob("*") if path.is_file()]
    prompts = [request.prompt for request in team.server.asked]
    assert not any(PASSWORD in text for text in (inside, notebook.get("code"), *files, *prompts))


def test_a_copied_notebook_needs_the_same_database(notebook, team, postgres, shop, monkeypatch):
    calls = []
    for name, database in (("march", shop), ("april", shop), ("other", postgres.new_database(SHOP))):
        notebook.close()
        monkeypatch.setenv("JPY_SESSION_NAME", str(Path(f"{name}.ipynb").resolve()))
        notebook.restart()
        notebook.cells(team.first_cell(), connect_cell(postgres, database), TOTAL, f"total.result({PATIENCE})")
        calls.append(team.calls)
    assert calls == [2, 2, 4]


@pytest.mark.parametrize("pool", ["inline", pytest.param("dask", marks=pytest.mark.dask)])
def test_without_the_connection_results_stay_and_a_node_waits_for_it(
    serve, postgres, shop, tmp_path, monkeypatch, pool
):
    monkeypatch.chdir(tmp_path)
    with hx.Lab(pool="inline") as first:
        run, model = ask(first, serve, engine_for(postgres.url(shop)))
        run.wait(PATIENCE)
    given_engines.__init__()  # as in a new process
    postgres.execute(MORE, shop)
    with hx.Lab(pool=pool) as second:
        second.add_agent(hx.LLMAgent("analyst", model="scripted", url=model.url, python=True))
        run = second.attach(run.id)
        assert run.result("answer") == 3
        run.rerun("answer")
        until(lambda: run.state.nodes["answer"].state is hx.NodeState.SUSPENDED, seconds=PATIENCE)
        with pytest.raises(TimeoutError, match=f"answer waits for a connection to postgresql://clerk@.*/{shop}"):
            run.wait(0.1)
        assert "waits for a connection" in str(finding_of(run.view, "answer"))
        hx.Database(engine_for(postgres.url(shop)))
        assert (run.wait(PATIENCE)["answer"], len(model.asked)) == (43, 2)
