"""A query gives what the same SQL gives on the engine that was given, or the lab refuses that engine."""

import random
import threading
from contextlib import ExitStack
from contextvars import ContextVar

import pandas as pd
import pytest
import sqlalchemy
from sqlalchemy import event

import hexdag_lab as hx
from hexdag_lab.views.model.finding import finding_of
from hexdag_lab.worker.databases.database import with_databases
from hexdag_lab.worker.databases.given_engines import given_engines
from tests.agents.llm.computing.kit import COMPUTES, add_analyst, python
from tests.postgres import DRIVERS, PASSWORD, running_pgbouncer
from tests.runtime.kit import until

from .kit import PATIENCE, SHOP, ask, engine_for

pytestmark = [*COMPUTES, pytest.mark.server, pytest.mark.slow]

FIRMS = """
create table orders as select 1 as amount; create schema eu; create table eu.orders as select 700 as amount;
create table sales (firm text, sold timestamptz, net numeric(8, 2));
insert into sales values ('alder', '2026-01-01 00:30+01', 42.5), ('birch', '2026-06-30 23:30Z', 900),
    ('alder', null, null);
alter table sales enable row level security; alter table sales force row level security;
create policy own on sales using (firm = current_setting('app.firm', true));
create view firm_sales as select * from sales;
"""
QUERIES = [
    "select sum(amount) from orders",
    "select * from public.sales order by sold",
    "select date_trunc('month', sold) as month, sold::date as day, sold::text from public.firm_sales order by 1",
    "select '01/02/2026'::date as day, (interval '1 day 2 hours')::text as gap",
    "select n, nullif(n, 90) as gap, case when n > 50 then n / 4.0 end as late from generate_series(1, 100) n",
]
SETTINGS = {
    "search_path": ["eu", "public"],
    "timezone": ["Europe/Berlin", "Asia/Tokyo"],
    "app.firm": ["alder", "birch"],
    "datestyle": ["ISO,DMY"],
}
CARRIED = ["options", "connect", "checkout", "begin", "each statement"]
LEFT_BEHIND = ["set", "temporary table", "uncommitted write"]


@pytest.fixture(scope="module")
def firms(postgres):
    return postgres.new_database(FIRMS)


@pytest.fixture
def stack():
    with ExitStack() as exit_stack:
        yield exit_stack


def run_and_commit(driver, sql):
    driver.cursor().execute(sql)
    driver.commit()


def listen(engine, way, sql):
    listeners = {
        "connect": ("connect", lambda driver, _: run_and_commit(driver, f"set {sql}")),
        "checkout": ("checkout", lambda driver, *_: run_and_commit(driver, f"set {sql}")),
        "begin": ("begin", lambda connection: connection.exec_driver_sql(f"set local {sql}")),
        "each statement": ("before_cursor_execute", lambda _, cursor, *rest: cursor.execute(f"set {sql}")),
    }
    event.listen(engine, *listeners[way])


def set_up(seed, url_for, stack):
    """Return an engine or a `Connection`, and whether it has something that a new connection lacks."""
    draw = random.Random(seed)
    settings = {name: (draw.choice(values), draw.choice(CARRIED)) for name, values in SETTINGS.items()}
    settings = {name: settings[name] for name in draw.sample(sorted(settings), draw.randint(1, 4))}
    options = " ".join(f"-c {name}={value}" for name, (value, way) in settings.items() if way == "options")
    level = draw.choice(["AUTOCOMMIT", "READ COMMITTED", "REPEATABLE READ"])
    url = url_for(draw.choice(DRIVERS))
    engine = sqlalchemy.create_engine(url, connect_args={"options": options}, isolation_level=level)
    stack.callback(engine.dispose)
    for name, (value, way) in settings.items():
        if way != "options":
            listen(engine, way, f"{name} = '{value}'")

    connection = stack.enter_context(engine.connect())
    gives_connection = draw.random() < 0.5
    left = draw.choice([*LEFT_BEHIND, "", "", "", ""])
    if left == "set":
        connection.exec_driver_sql("set search_path = eu, public; set timezone = 'America/Chicago'")
    elif left == "temporary table":
        connection.exec_driver_sql("create temporary table orders as select 99 as amount")
    if left == "uncommitted write" and level != "AUTOCOMMIT":
        connection.exec_driver_sql("insert into orders values (5)")
    else:
        connection.commit()
    if not gives_connection:
        connection.close()
    return connection if gives_connection else engine, bool(left)


def values_of(table):
    return list(table), table.astype(object).where(table.notna(), None).to_numpy().tolist()


@hx.node
def tables(shop):
    return [shop.query(sql) for sql in QUERIES]


@pytest.mark.parametrize("seed", range(40))
def test_a_query_gives_what_pandas_gets_or_the_engine_is_refused(lab, postgres, firms, stack, seed):
    given, has_own_state = set_up(seed, lambda driver: postgres.url(firms, driver=driver), stack)
    expected = [values_of(pd.read_sql(sql, given)) for sql in QUERIES]
    try:
        run = lab.start(hx.Dag.of(tables), inputs={"shop": given})
    except hx.Refused:
        assert has_own_state
    else:
        assert list(map(values_of, run.wait(PATIENCE)["tables"])) == expected
    assert [values_of(pd.read_sql(sql, given)) for sql in QUERIES] == expected, "the user's own has stayed as it was"


@pytest.mark.parametrize(
    ("sql", "named"),
    [
        ("set search_path = eu", "search_path"),
        ("set app.firm = 'birch'", "app.firm"),
        ("create temporary table mine (n int)", "temporary tables"),
        ("insert into orders values (5)", "uncommitted writes"),
    ],
)
def test_a_refusal_names_what_a_new_connection_lacks(postgres, firms, sql, named):
    with engine_for(postgres.url(firms)).connect() as connection:
        hx.Database(connection)
        assert not connection.in_transaction()
        connection.exec_driver_sql(sql)
        with pytest.raises(hx.Refused, match=f"has its own {named}"):
            hx.Database(connection)
        assert connection.in_transaction()
        connection.rollback()
        hx.Database(connection)


def test_a_set_in_any_pooled_connection_is_refused_until_the_pool_is_disposed(postgres, firms, stack):
    engine = sqlalchemy.create_engine(postgres.url(firms))
    stack.callback(engine.dispose)
    with_databases(engine)
    with engine.begin() as second, engine.connect():
        second.exec_driver_sql("set search_path = eu")
    with pytest.raises(hx.Refused, match=r"search_path.*engine.dispose\(\)"):
        with_databases(engine)
    engine.dispose()
    assert with_databases(engine).query(QUERIES[0]).iloc[0, 0] == 1


def test_what_has_no_connection_to_spare_is_refused_with_the_way_out(postgres, firms):
    import psycopg
    from sqlalchemy.ext.asyncio import create_async_engine
    from sqlalchemy.orm import Session

    url = postgres.url(firms)
    with psycopg.connect(url.replace("+psycopg", "")) as own:
        own.execute("insert into orders values (5)")
        ways_out = {
            Session(engine_for(url)): "get_bind",
            create_async_engine(url): "create_engine",
            sqlalchemy.create_engine(url, poolclass=sqlalchemy.StaticPool): "without poolclass",
            engine_for(url, creator=lambda: own): "a new connection at each call",
        }
        for given, way_out in ways_out.items():
            with pytest.raises(hx.Refused, match=way_out):
                with_databases({"shops": [given]})
        assert own.execute("select sum(amount) from orders").fetchone() == (6,)
        own.rollback()


def test_a_creator_and_a_token_that_expires_work(lab, postgres, firms):
    import psycopg

    postgres.execute("create role guest login password 'first'; grant select on orders to guest", firms)
    tokens = ["first"]
    url = postgres.url(firms, "guest").replace(f":{PASSWORD}", "")
    with_token = engine_for(url)
    event.listen(with_token, "do_connect", lambda dialect, record, args, options: options.update(password=tokens[-1]))
    with_creator = engine_for(
        "postgresql+psycopg://", creator=lambda: psycopg.connect(url.replace("+psycopg", ""), password=tokens[-1])
    )

    @hx.node
    def amounts(shops):
        return [int(shop.query("select amount from orders").iloc[0, 0]) for shop in shops]

    run = lab.start(hx.Dag.of(amounts), inputs={"shops": [with_token, with_creator]})
    assert run.wait(PATIENCE)["amounts"] == [1, 1]
    tokens.append("second")
    postgres.execute("alter role guest password 'second'")
    run.rerun("amounts")
    assert run.wait(PATIENCE)["amounts"] == [1, 1]


def test_a_listener_may_read_a_context_variable_but_no_threads_own(lab, postgres, firms):
    def engine_of(firm):
        engine = engine_for(postgres.url(firms))
        event.listen(engine, "begin", lambda connection: connection.exec_driver_sql(f"set local app.firm = '{firm()}'"))
        return engine

    variable, local, notebook = ContextVar("firm", default=""), threading.local(), {"firm": "birch"}
    variable.set("birch")
    local.firm = "birch"
    run = lab.start(hx.Dag.of(tables), inputs={"shop": engine_of(variable.get)})
    assert run.wait(PATIENCE)["tables"][1].firm.tolist() == ["birch"]
    with pytest.raises(hx.Refused, match=r"app\.firm"):
        with_databases(engine_of(lambda: getattr(local, "firm", "")))

    run = lab.start(hx.Dag.of(tables), inputs={"shop": engine_of(lambda: notebook["firm"])})
    run.wait(PATIENCE)
    notebook["firm"] = "alder"
    run.rerun("tables")
    with pytest.raises(hx.RunFailed, match=r"app\.firm of .* has changed"):
        run.wait(PATIENCE)


# -- Twins: engines that differ in nothing that the lab can see

MARK = "shop.query(\"select current_setting('app.unseen')\").iloc[0, 0]"


def twin(url, mark):
    engine = engine_for(url)
    listen(engine, "connect", f"app.unseen = '{mark}'")
    return engine


@hx.node
def mark(shop):
    return shop.query("select current_setting('app.unseen')").iloc[0, 0]


def test_each_input_of_an_agent_has_its_own_twin(lab, serve, postgres, firms):
    first, second, third = (twin(postgres.url(firms), name) for name in "abc")
    code = f"def answer(one, more):\n    return [{MARK} for shop in (one, *more['eu'])]"
    add_analyst(lab, serve, python(code), "These are the marks.")
    run = lab.start(goal="Which marks?", inputs={"one": first, "more": {"eu": [second, third]}})
    assert run.wait(PATIENCE)["answer"] == ["a", "b", "c"]


def test_runs_forks_and_labs_keep_their_twins(lab, postgres, firms):
    first, second, third = (twin(postgres.url(firms), name) for name in "abc")
    with hx.Lab(pool="inline", store="memory://") as other:
        runs = [lab.start(hx.Dag.of(mark), inputs={"shop": first}, run_id="same")]
        runs.append(other.start(hx.Dag.of(mark), inputs={"shop": second}, run_id="same"))
        runs[0].wait(PATIENCE)
        runs += [runs[0].fork(), runs[0].fork(inputs={"shop": third})]
        hx.Database(second)
        for run in runs:
            run.wait(PATIENCE)
            run.rerun("mark")
        assert [run.wait(PATIENCE)["mark"] for run in runs] == ["a", "b", "a", "c"]


def test_a_question_keeps_its_twin_and_passes_it_to_follow_ups(notebook, team, postgres, firms):
    def give(name):
        notebook.cell(f"from {__name__} import twin\nshop = twin({postgres.url(firms)!r}, {name!r})")

    def marks():
        return [notebook.get(f"{name}.result({PATIENCE})") for name in ("one", "two", "after")]

    one = f"%%ask one(shop)\nCompute <{MARK}>"
    notebook.cell(team.first_cell())
    give("a")
    notebook.cell(one, "one")
    give("b")
    notebook.cell(f"%%ask two(shop)\nCompute <{MARK}>", "two")
    notebook.cell(f"%%ask after(one, ...)\nCompute <one + {MARK}>", "after")
    assert marks() == ["a", "b", "aa"]
    give("c")
    notebook.cell(one, "one")
    assert marks() == ["c", "b", "cc"]


def test_after_a_restart_only_one_fitting_engine_serves(lab, postgres):
    url = postgres.url(postgres.new_database(SHOP))
    run = lab.start(hx.Dag.of(mark), inputs={"shop": twin(url, "a")})
    run.wait(PATIENCE)
    given_engines.__init__()  # as in a new process
    hx.Database(engine_for(url, connect_args={"options": "-c timezone=Asia/Tokyo"}))
    run.rerun("mark")
    until(lambda: run.state.nodes["mark"].state is hx.NodeState.SUSPENDED, seconds=PATIENCE)
    run.pause()
    twins = [hx.Database(twin(url, name)) for name in "ab"]
    run.resume()
    with pytest.raises(hx.RunFailed, match=r"two given engines fit shop.*run\.fork\(inputs="):
        run.wait(PATIENCE)
    assert run.fork(inputs={"shop": twins[0]}).wait(PATIENCE)["mark"] == "a"


# -- The guard, and what a model and a reader are told


def test_row_security_is_marked_in_the_description_and_on_the_answer(serve, postgres, firms, tmp_path):
    cautions = {}
    for table in ("firm_sales", "orders"):
        code = f"def answer(shop):\n    return len(shop.query('select * from {table}'))"
        with hx.Lab(pool="inline", store="memory://") as own:
            model = add_analyst(own, serve, python(code), "That is the count.")
            run = own.start(goal="How many?", inputs={"shop": engine_for(postgres.url(firms))})
            run.wait(PATIENCE)
            cautions[table] = finding_of(run.view, "answer")["cautions"]
            assert ("Row security" in run.report(tmp_path / f"{table}.html").read_text()) is (table == "firm_sales")
    assert "[row security" in model.asked[0].prompt
    assert cautions == {"firm_sales": ["Row security may hide rows of sales from this account."], "orders": []}


def test_the_advice_makes_an_account_that_reads_tables_and_no_passwords(postgres):
    shop = postgres.new_database(SHOP)
    postgres.execute(f"create role loader login replication password '{PASSWORD}'")
    with pytest.raises(hx.Refused, match="REPLICATION") as refused:
        with_databases(engine_for(postgres.url(shop, "loader")))
    postgres.execute(refused.value.fix.split("`")[1].replace("…", PASSWORD), shop)
    database = with_databases(engine_for(postgres.url(shop, "reader")))
    assert len(database.query("select * from purchases")) == 2
    with pytest.raises(hx.HexdagError, match="permission denied"):
        database.query("select rolpassword from pg_authid")


def test_the_accounts_time_limit_holds_for_all_batches_together(lab, serve, postgres):
    engine = engine_for(postgres.url(postgres.new_database(SHOP)), connect_args={"options": "-c statement_timeout=3s"})
    run, model = ask(lab, serve, engine, "shop.query('select pg_sleep(0.7) from generate_series(1, 5)')")
    assert run.wait(PATIENCE)["answer"] == 3
    assert "statement timeout" in model.asked[-1].prompt


@pytest.mark.parametrize("driver", [*DRIVERS, "pg8000"])
def test_each_driver_binds_parameters_and_reads_infinite_dates(postgres, driver):
    engine = engine_for(postgres.url(postgres.new_database(SHOP), driver=driver))
    listen(engine, "connect", "timezone = 'Europe/Berlin'")
    database = hx.Database(engine)
    assert database.query("select name from customers where name like :name", {"name": "A%"}).name.tolist() == ["Ada"]
    rows = database.query("""select t::date, t::timestamp, t::timestamptz
        from unnest(array['2026-01-01', 'infinity', '-infinity']) t""")
    assert rows.map(lambda value: value.year).to_numpy().tolist() == [3 * [year] for year in (2026, 9999, 1)]


def test_one_long_decimal_in_a_late_batch_keeps_its_whole_column_exact(postgres, firms):
    sql = "select case when n = 90 then 12345678901234567891 when n > 1 then n + 0.50 end from generate_series(1, 99) n"
    column = hx.Database(engine_for(postgres.url(firms))).query(sql).iloc[:, 0]
    assert [str(column[row]) for row in (0, 1, 89, 98)] == ["None", "2.50", "12345678901234567891", "99.50"]


@pytest.mark.parametrize("driver", [*DRIVERS, "pg8000"])
def test_a_sum_keeps_all_its_places_and_an_average_is_a_float(postgres, firms, driver):
    database = hx.Database(engine_for(postgres.url(firms, driver=driver)))
    coins = "from (values (1.123456789012345678::numeric(38, 18)), (1)) coins (amount)"
    total = database.query(f"select sum(amount) /* all */, 'Europe/Berlin' as \"zone/city\" {coins}")
    assert str(total.iloc[0, 0]) == "2.123456789012345678"
    means = database.query("select avg(n), 10.0 / 3 * 1.19 from unnest(array[1, 1, 2]) n")
    assert means.dtypes.tolist() == [float, float]


def test_behind_a_pooler_no_statement_and_no_lock_stays(lab, serve, postgres):
    many = """from concurrent.futures import ThreadPoolExecutor
sql = 'select pg_advisory_lock_shared(7), n from generate_series(1, 2000) n'
print('rows', sum(map(len, ThreadPoolExecutor(4).map(shop.query, 12 * [sql]))))"""
    with running_pgbouncer(postgres) as port:
        url = postgres.url(postgres.new_database(SHOP), port=port)
        run, model = ask(lab, serve, engine_for(url, connect_args={"prepare_threshold": None}), many)
        assert run.wait(PATIENCE)["answer"] == 3
        assert "rows 24000" in model.asked[-1].prompt
        with pytest.raises(hx.HexdagError, match="division by zero"):
            hx.Database(engine_for(url)).query("select pg_advisory_lock(8), 1 / (2 - n) from generate_series(1, 2) n")
        assert postgres.execute("select count(*) from pg_locks where locktype = 'advisory'") == [(0,)]
