"""SQLite and DuckDB as inputs: an agent reads all rows, changes none, and its result follows the file."""

import os
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.lab.notebook.taken_answers import take_answer
from hexdag_lab.testing.endpoint import in_turn
from hexdag_lab.worker.databases.database import with_databases
from tests.agents.llm.computing.kit import APPROVE, add_analyst
from tests.lab.notebook.asking_kit import compute

from .kit import MORE, PATIENCE, SHOP, SUM, TOTAL, ask, attempts_at, computes

CONNECT = {
    "sqlite": "import sqlite3\nshop = sqlite3.connect('my shop é.db')",
    "sqlite with a log": "import sqlite3\n(shop := sqlite3.connect('shop')).executescript('pragma journal_mode=wal')",
    "sqlite in memory": "import sqlite3\nshop = sqlite3.connect(':memory:')",
    "duckdb": "import duckdb\nshop = duckdb.connect('shop.duckdb')",
}


@pytest.fixture
def connect(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    connections = []

    def connect(kind, sql=SHOP):
        exec(CONNECT[kind], variables := {})
        connections.append(connection := variables["shop"])
        getattr(connection, "executescript", connection.execute)(sql)
        return connection

    yield connect
    for connection in connections:
        connection.close()


@computes
@pytest.mark.parametrize(
    ("kind", "pool"), [*((kind, "inline") for kind in CONNECT), pytest.param("duckdb", "dask", marks=pytest.mark.dask)]
)
def test_a_cell_follows_its_database_without_a_model_and_its_code_can_be_taken(notebook, team, kind, pool):
    fill = f"getattr(shop, 'executescript', shop.execute)({SHOP!r})"
    notebook.cells(team.first_cell(pool=pool), CONNECT[kind], fill)
    notebook.cell(TOTAL, "total")
    assert notebook.get(f"total.result({PATIENCE})") == 3
    prompt = team.server.asked[0].prompt.lower()
    assert all(word in prompt for word in (kind[:6], "purchases(id integer", "primary key", "references customers"))
    calls = team.calls
    if kind == "duckdb":  # watching the file has left the notebook its lock
        opened = subprocess.run([sys.executable, "-c", CONNECT[kind]], capture_output=True, text=True, check=False)
        assert "lock" in opened.stderr

    notebook.cell(f"shop.execute({MORE!r}), shop.commit()")
    notebook.cell(TOTAL, "total")
    assert (notebook.get(f"total.result({PATIENCE})"), team.calls) == (43, calls)

    taken = take_answer(notebook.get("total._run.state"), "total", [], notebook.shell.user_ns)
    notebook.cells("lab.close()", "del hx", taken.cell, "shop.close()")
    assert notebook.get("total") == 43


@computes
@pytest.mark.parametrize("kind", ["sqlite", "sqlite with a log", "duckdb"])
def test_an_agent_changes_no_file_and_reads_no_other(lab, serve, connect, kind):
    shop = connect(kind)
    Path("salaries.csv").write_text("name,pay\nAda,1\n")
    with closing(sqlite3.connect("other.db")) as other:
        other.execute("create table salaries (pay)")
    statements = ["delete from purchases", "drop table purchases", "commit; delete from purchases"]
    statements += [f"attach '{Path('other.db').resolve()}' as other", f"from '{Path('salaries.csv').resolve()}'"]
    overwrite = f"open({shop_file()!r}, 'wb').write(b'gone')"
    before = contents()
    run, model = ask(lab, serve, shop, attempts_at(statements), overwrite)
    assert run.wait(PATIENCE)["answer"] == 3
    assert "These have passed: []" in model.asked[-1].prompt
    assert contents() == before


@computes
def test_a_lazily_imported_connection_is_asked_about_and_taken(notebook, team, connect, monkeypatch):
    connect("sqlite")
    Path("lazy_shop.py").write_text(CONNECT["sqlite"])
    monkeypatch.syspath_prepend(Path.cwd())
    notebook.cells(team.first_cell(), "lazy from lazy_shop import shop")
    notebook.cell(TOTAL, "total")
    assert notebook.get(f"total.result({PATIENCE})") == 3
    assert (
        "hx.Database(shop)" in take_answer(notebook.get("total._run.state"), "total", [], notebook.shell.user_ns).cell
    )
    sys.modules.pop("lazy_shop").shop.close()


def shop_file():
    return str(min(Path.cwd().glob("*shop*")))


def contents():
    return {path.name: path.read_bytes() for path in Path.cwd().iterdir() if not path.name.endswith("-shm")}


@computes
def test_a_fork_takes_another_database_and_the_exported_code_needs_no_lab(lab, serve, connect):
    closed = connect("sqlite with a log")
    database = with_databases(closed)
    closed.close()
    run, model = ask(lab, serve, database)
    assert (run.wait(PATIENCE)["answer"], run.stale) == (3, {})
    other = connect("duckdb", SHOP + MORE)
    assert (run.fork(inputs={"shop": other}).wait(PATIENCE)["answer"], len(model.asked)) == (43, 2)
    assert "hx.Database(connection)" in run.code()
    exec(run.code(), module := {})
    assert module["answer"](hx.Database(other)) == 43


@computes
def test_the_databases_in_a_folder_are_described(lab, serve, connect):
    connect("sqlite"), connect("duckdb")
    Path("broken.db").write_bytes(b"SQLite format 3\0" + 200 * b"x")
    model = add_analyst(lab, serve, "Two shops.")
    lab.start(goal="What is there?", inputs={"folder": Path.cwd()}).wait(PATIENCE)
    prompt = model.asked[0].prompt
    assert (prompt.count("purchases(id INTEGER"), "'broken.db' cannot be read" in prompt) == (2, True)


@computes
def test_a_planner_gives_a_database_to_a_task(lab, serve, connect):
    params = {"title": "Sum", "task": "Sum the purchases."}
    step = {"do": "add analyst", "name": "new1", "after": ["shop"], "params": params}
    planner = serve(in_turn({"reason": "One sum.", "steps": [step]}, APPROVE))
    lab.add_agent(hx.LLMAgent("planner", model="scripted", url=planner.url, plans=True))
    analyst = serve(lambda prompt: compute(f"Compute <{SUM}>{prompt}") if "run_python" in prompt else APPROVE)
    lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=analyst.url, python=True))
    run = lab.start(goal="What is the total?", inputs={"shop": connect("sqlite")}, policy=hx.Majority())
    assert list(run.wait(PATIENCE).values()) == [3]


@pytest.mark.slow
def test_a_live_run_follows_a_database_in_memory(notebook):
    notebook.cells(CONNECT["sqlite in memory"], f"shop.executescript({SHOP!r})")
    notebook.cell(f"@hx.node\ndef total(shop):\n    return {SUM}")
    notebook.live("inputs={'shop': shop}")
    assert notebook.get(f"total.result({PATIENCE})") == 3
    notebook.cell(f"shop.execute({MORE!r})")
    assert notebook.get(f"total.result({PATIENCE})") == 43
    notebook.cell("shop.close()")
    assert notebook.get(f"total.result({PATIENCE})") == 43


def count_purchases(shops):
    return [len(shop.query("select * from purchases")) for shop in shops["all"]]


@pytest.mark.slow
def test_an_ordinary_node_gets_databases_too(lab, connect):
    import sqlalchemy

    connect("sqlite")
    engine = sqlalchemy.create_engine("sqlite:///my shop é.db", poolclass=sqlalchemy.NullPool)
    shops = [engine, connect("duckdb"), hx.Database(connect("sqlite in memory"))]
    run = lab.start(hx.Dag.of(hx.node(count_purchases)), inputs={"shops": {"all": shops}})
    assert run.wait(PATIENCE)["count_purchases"] == [2, 2, 2]


@pytest.mark.parametrize(
    ("kind", "spoil", "error"),
    [
        ("sqlite", lambda shop: shop.close(), "closed.*connect again"),
        ("duckdb", lambda shop: shop.close(), "closed.*connect again"),
        ("sqlite", lambda shop: shop.execute(MORE), r"not committed.*commit\(\)"),
        ("duckdb", lambda shop: shop.begin().execute(MORE), r"open transaction.*commit\(\)"),
        ("duckdb", lambda shop: os.truncate("shop.duckdb", 3 * 10**9), "over 2 GB.*read_only=True"),
    ],
)
def test_a_connection_that_would_give_wrong_rows_is_refused(lab, connect, kind, spoil, error):
    spoil(shop := connect(kind))
    with pytest.raises(hx.Refused, match=error):
        lab.start(hx.Dag.of(hx.node(count_purchases)), inputs={"shops": [shop]})


def test_duckdb_may_have_rows_left_to_fetch_and_its_own_database_only_reads(connect):
    shop = connect("duckdb")
    shop.execute("from purchases").fetchone()
    with pytest.raises(hx.HexdagError, match="only read"):
        with_databases(shop).query("commit; delete from purchases")
    assert len(hx.Database(shop).query("from purchases")) == 2


def test_duckdb_in_memory_is_refused_with_a_way_to_save_it(connect):
    import duckdb

    variables = {"con": duckdb.connect().execute(SHOP), "duckdb": duckdb}
    with pytest.raises(hx.Refused, match="in memory") as raised:
        with_databases(variables["con"])
    save, _, give = raised.value.fix.partition(" with ")[2].partition(", and give ")
    exec(save, variables)
    assert len(with_databases(eval(give, variables)).query("from purchases")) == 2


def test_two_thousand_tables_are_described_by_their_names(connect):
    tables = "".join(f"create table day_{number} (amount);" for number in range(2000))
    text = hx.Database(connect("sqlite in memory", tables + SHOP)).describe(8000)
    assert text.endswith("customers, day_0 … day_1999 (2,000 tables), purchases")


def test_a_broken_view_does_not_spoil_the_description(connect):
    shop = connect("sqlite", SHOP + "create view names as select name from customers; drop table customers")
    assert "purchases(id INTEGER" in hx.Database(shop).describe(8000)


def test_large_ids_stay_exact_beside_a_gap(connect):
    table = hx.Database(connect("sqlite")).query(f"select {2**53 + 1} as id union all select null")
    assert table["id"].tolist() == [2**53 + 1, None]
