"""The law: an agent's query gives what it gives on the user's own connection, or that connection is refused."""

import pickle
import random
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import duckdb
import pandas as pd
import pytest

import hexdag_lab as hx
from hexdag_lab.worker.databases.database import with_databases
from hexdag_lab.worker.databases.duckdb_file import DuckDbLocation
from hexdag_lab.worker.databases.sqlite import SqliteLocation

from .kit import MORE, PATIENCE, SHOP, ask, computes

SALES = "create table sales (id bigint, amount int, name text); insert into sales values {};"
ROWS = "(9007199254740993, 7, 'Ada'), (2, null, 'bob'), (3, 35, 'Cy')"
QUERIES = [
    "select * from sales order by amount",
    "select sum(amount) / 4 as share, sum(id) as ids from sales",
    "select count(*) as n from sales where name like 'a%' or name = 'BOB'",
    "select upper(name) as name from sales order by id",
]
OTHER = "select * from other.sales"

#: Each step sets a connection up. It has a query that shows its effect, and says whether it has to be refused.
SQLITE_STEPS = [
    ("pragma journal_mode = wal", "", False),
    ("attach 'other.db' as other", OTHER, False),
    ("attach ':memory:' as spare; create table spare.notes as select 5 as x", "select * from notes", False),
    ("create temp view sales as select * from main.sales where id < 9", "", False),
    ("create temp view large as select * from sales where amount > 9", "select * from large", False),
    ("create temp table draft as select 1 as x", "", False),
    (lambda shop: shop.create_function("twice", 1, lambda x: 2 * x), "", False),
    (lambda shop: shop.create_collation("backwards", lambda a, b: (a < b) - (a > b)), "", False),
    ("create table rates as select 1 as x; create temp table rates as select 2 as x", "select * from rates", True),
    ("create temp table ids as select 2 as x; create temp view chosen as select * from ids", "", True),
    (lambda shop: shop.create_function("upper", 1, str.lower), "", True),
    ("pragma case_sensitive_like = on", "", True),
]
DUCKDB_STEPS = [
    ("attach 'other.duckdb' as other", OTHER, False),
    (f"create schema shop.old; use shop.old; {SALES.format("(1, 700, 'Al')")}", "", False),
    ("set timezone = 'Pacific/Kiritimati'", "select date_trunc('month', timestamptz '2026-03-31 10:30+00')", False),
    ("set integer_division = true; set default_null_order = 'nulls_first'", "", False),
    ("set default_collation = 'nocase'; set default_order = 'desc'", "", False),
    ("set variable days = [date '2026-01-02']", "select getvariable('days')[1]::text as day", False),
    ("create temp view sales as from shop.main.sales where id < 9", "", False),
    (
        "copy (select 7 as x) to 'x.parquet'; create view shop.main.filed as from 'x.parquet'",
        "from shop.main.filed",
        False,
    ),
    ("create temp table draft as select 1 as x; create temp macro twice(x) as 2 * x", "", False),
    (lambda shop: shop.register("frame", pd.DataFrame({"x": [1]})), "", False),
    ("create table rates as select 1 as x; create temp table rates as select 2 as x", "from rates", True),
    ("create temp macro upper(x) as lower(x)", "", True),
]


@pytest.fixture
def connect(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    connections = []

    def connect(library, name, sql="", **options):
        connections.append(connection := library.connect(name, **options))
        set_up(connection, sql)
        return connection

    yield connect
    for connection in connections:
        connection.close()


def set_up(connection, step):
    if callable(step):
        step(connection)
    elif step:
        getattr(connection, "executescript", connection.execute)(step)


def as_on_a_worker(connection):
    return pickle.loads(pickle.dumps(with_databases(connection)))


def cells_of(rows):
    return [[None if pd.isna(cell) else str(cell).removesuffix(".0") for cell in row] for row in rows]


@pytest.mark.parametrize(
    ("library", "seed"),
    [*((sqlite3, seed) for seed in range(30)), *(pytest.param(duckdb, n, marks=pytest.mark.slow) for n in range(12))],
)
def test_a_query_gives_the_rows_of_the_connection_itself_or_that_is_refused(connect, library, seed):
    chance = random.Random(seed)
    if library is sqlite3:
        steps, name, other, options = SQLITE_STEPS, chance.choice(["shop.db", ":memory:"]), "other.db", {}
    else:
        steps, name, other = DUCKDB_STEPS, "shop.duckdb", "other.duckdb"
        options = {"config": chance.choice([{}, {"threads": 1}])}
    connect(library, other, SALES.format("(4, 900, 'Di')")).close()
    shop = connect(library, name, SALES.format(ROWS), **options)
    chosen_steps = [steps[seed % len(steps)], *chance.sample([step for step in steps if not step[2]], 3)]
    chosen_steps = sorted(set(chosen_steps), key=steps.index)
    for step, _, _ in chosen_steps:
        set_up(shop, step)
    queries = [*QUERIES, *(query for _, query, _ in chosen_steps if query)]
    expected = [cells_of(shop.execute(query).fetchall()) for query in queries]

    if any(is_refused for _, _, is_refused in chosen_steps):
        with pytest.raises(hx.Refused):
            as_on_a_worker(shop)
    else:
        database = as_on_a_worker(shop)
        for each in (database, hx.Database(shop)):
            assert [cells_of(each.query(query).itertuples(index=False)) for query in queries] == expected
        assert not any(word in database.describe(8000) for word in ("draft", "frame(", "cannot be read"))
    assert [cells_of(shop.execute(query).fetchall()) for query in queries] == expected


def with_function(shop):
    if isinstance(shop, sqlite3.Connection):
        shop.create_function("twice", 1, lambda x: 2 * x)
    else:
        shop.create_function("twice", lambda x: 2 * x, ["BIGINT"], "BIGINT")
    shop.execute("create view doubled as select twice(id) from purchases")


def with_collation(shop):
    shop.create_collation("backwards", lambda a, b: (a < b) - (a > b))
    shop.execute("create table words (word text collate backwards)")


RATES = pd.DataFrame({"rate": [2]})


@pytest.mark.parametrize(
    ("library", "step", "problem"),
    [
        (sqlite3, with_function, "doubled needs .*twice"),
        (sqlite3, with_collation, "words needs .*backwards"),
        (duckdb, with_function, "doubled needs the Python function twice"),
        (duckdb, lambda shop: shop.execute("create view rates as from RATES"), "the Python variable RATES"),
        (duckdb, lambda shop: shop.register("purchases", RATES), "registered frame purchases hides"),
        (duckdb, lambda shop: shop.register("f", RATES).execute("create view v as from f"), "a view needs"),
        (duckdb, "create temp macro m() as 1; create temp view v as select m()", "a view needs"),
        (duckdb, "copy purchases to 'p.csv'; create view v as from read_csv('p' || '.csv')", "path that it computes"),
        (duckdb, lambda shop: shop.execute("create temp view purchases as select 1; select 1"), "rows left"),
    ],
)
def test_what_no_other_process_can_repeat_is_refused_by_name(connect, library, step, problem):
    set_up(shop := connect(library, "shop.db", SHOP), step)
    with pytest.raises(hx.Refused, match=problem):
        with_databases(shop)


def test_duckdb_keeps_its_pending_rows_and_still_tells_its_schema(connect):
    shop = connect(duckdb, "shop.duckdb", "create schema old; use old;" + SHOP)
    assert shop.execute("select amount from purchases").fetchone() == (1,)
    assert len(as_on_a_worker(shop).query("from purchases")) == 2
    assert shop.fetchall() == [(2,)]


def test_sqlite_without_autocommit_is_taken_after_a_commit_and_keeps_no_lock(connect):
    shop = connect(sqlite3, "shop.db", SHOP, autocommit=False)
    with pytest.raises(hx.Refused, match="not committed"):
        with_databases(shop)
    shop.commit()
    database = as_on_a_worker(shop)
    connect(sqlite3, "shop.db", MORE, timeout=0)
    assert len(database.query("select * from purchases")) == 3


def test_a_copy_in_memory_of_a_file_with_a_log_is_read(connect):
    connect(sqlite3, "shop.db", "pragma journal_mode = wal;" + SHOP).backup(shop := connect(sqlite3, ":memory:"))
    assert len(as_on_a_worker(shop).query("select * from purchases")) == 2


def test_a_table_of_an_extension_spoils_no_other(connect):
    virtual = "('table', 'vectors', 'vectors', 0, 'CREATE VIRTUAL TABLE vectors USING vec0(e)')"
    connect(sqlite3, "shop.db", f"{SHOP}; pragma writable_schema = on; insert into sqlite_master values {virtual}")
    text = as_on_a_worker(connect(sqlite3, "shop.db")).describe(8000)
    assert all(part in text for part in ("purchases(id INTEGER", "vectors cannot be read: no such module"))


@pytest.mark.parametrize("pool", ["StaticPool", "SingletonThreadPool"])
def test_an_engine_keeps_its_functions_and_its_open_transaction(pool):
    import sqlalchemy

    engine = sqlalchemy.create_engine("sqlite://", poolclass=getattr(sqlalchemy, pool))
    sql = "select floor(amount + 0.5) / 2 as half from purchases where 'Ada' regexp '^A'"
    with engine.connect() as connection:
        connection.connection.executescript(SHOP)
        connection.exec_driver_sql(MORE)
        tables = [as_on_a_worker(given).query(sql) for given in (engine, connection)]
        assert [table.equals(pd.read_sql(sql, connection)) and len(table) for table in tables] == [3, 3]
    engine.dispose()


def test_the_advice_for_tables_in_memory_keeps_the_attached_files(connect):
    connect(duckdb, "crm.duckdb", SHOP).close()
    Path("data.duckdb").touch()
    con = connect(duckdb, ":memory:", "attach 'crm.duckdb' as crm")
    assert len(as_on_a_worker(con).query("from crm.purchases")) == 2
    con.execute("create table chosen as select 1 as id")
    with pytest.raises(hx.Refused, match="in memory") as raised:
        with_databases(con)
    exec(raised.value.fix.partition(" with ")[2].removesuffix(", and give con"))
    assert len(as_on_a_worker(con).query("from chosen join crm.purchases using (id)")) == 1
    assert "lock" in subprocess.getoutput(f"{sys.executable} -c 'import duckdb; duckdb.connect(\"crm.duckdb\")'")


@pytest.mark.parametrize("kind", [SqliteLocation, DuckDbLocation])
def test_a_plain_file_is_stored_by_its_path_alone(kind):
    assert kind("/data/shop").__reduce_ex__(5)[2] == {"path": "/data/shop"}


PARTS = "copy (select 1 as amount) to 'parts/1.parquet'; copy (select 2 as amount) to 'parts/2.parquet';"
CLOSED_LOG = "pragma journal_mode = wal;" + SHOP


@computes
@pytest.mark.parametrize(
    ("library", "name", "sql"),
    [
        (sqlite3, "shop.db", "attach 'old.db' as old; create temp view purchases as select * from old.purchases"),
        (duckdb, "shop.duckdb", "attach 'old.duckdb' as old; use old"),
        (duckdb, "shop.duckdb", PARTS + "create view purchases as from '{folder}/parts/*.parquet'"),
        (
            duckdb,
            ":memory:",
            PARTS + "copy (select 0) to 'parts/x.csv'; create view purchases as from 'parts/*.parquet'",
        ),
    ],
)
def test_the_sandbox_reads_attached_files_and_those_of_views(lab, serve, connect, library, name, sql):
    Path("parts").mkdir()
    connect(sqlite3, "old.db", CLOSED_LOG).close()
    connect(duckdb, "old.duckdb", SHOP).close()
    run, model = ask(lab, serve, connect(library, name, sql.format(folder=Path.cwd())), "open('parts/x.csv')")
    assert run.wait(PATIENCE)["answer"] == 3
    assert ("\npurchases(" in model.asked[0].prompt, "Error" in model.asked[1].prompt) == (True, True)


@computes
@pytest.mark.parametrize(("library", "sql"), [(sqlite3, CLOSED_LOG), (duckdb, SHOP)])
def test_an_answer_is_stale_after_new_rows_but_not_after_closing(lab, serve, connect, library, sql):
    run, _ = ask(lab, serve, shop := connect(library, "shop.db", sql))
    run.wait(PATIENCE)
    shop.close()
    assert run.stale == {}
    with closing(library.connect("shop.db")) as shop:
        set_up(shop, "update purchases set amount = 3 - amount")
    assert list(run.stale) == ["answer"]
