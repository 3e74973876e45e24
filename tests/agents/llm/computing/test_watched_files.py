"""The files that an answer's function has read, whichever library has read them."""

import os
import sqlite3
import subprocess
import sys
import threading
from contextlib import closing
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.core.runs.files import LabLocation
from hexdag_lab.worker.files.stamps import Disk
from tests.lab.notebook.conftest import notebook  # noqa: F401

from .kit import COMPUTES, add_analyst, python
from .sandbox_kit import PATIENCE, scratch_of

pytestmark = [*COMPUTES, pytest.mark.slow]
SITE = LabLocation(os.uname().nodename)
DATA = hx.Sandbox(read=["data"])
SQLITE = "import sqlite3\nreturn sqlite3.connect({!r}).execute('select sum(units) from sales').fetchone()[0]"
DUCKDB = "import duckdb\nreturn duckdb.connect({!r}).execute('select sum(units) from sales').fetchone()[0]"
#: Each returns the sum of the units in data/sales.
ONE_FILE = {
    "pandas": "import pandas as pd\nreturn pd.read_parquet('data/sales/march.parquet')['units'].sum()",
    "polars": "import polars as pl\nreturn pl.read_parquet('data/sales/march.parquet')['units'].sum()",
    "an absolute path": "import polars as pl\nreturn pl.read_parquet(folder + '/march.parquet')['units'].sum()",
    "a path that is put together": (
        "import polars as pl\nregions = pl.read_csv('data/regions.csv')\n"
        "return pl.read_parquet(f'data/sales/{regions[0, 1]}.parquet')['units'].sum()"
    ),
    "arrow": "import pyarrow.parquet as pq\nreturn sum(pq.read_table('data/sales/march.parquet')[0].to_pylist())",
    "duckdb": "import duckdb\nreturn duckdb.sql(\"select sum(units) from 'data/sales/march.parquet'\").df().iat[0, 0]",
}
ALL_FILES = {
    "a pattern of polars": (
        "import polars as pl\nreturn pl.scan_parquet('data/sales/*.parquet').collect()['units'].sum()"
    ),
    "a pattern that is put together": (
        "import duckdb\npattern = '/'.join(['data', 'SALES'.lower(), '*'])\n"
        "return duckdb.execute('select sum(units) from read_parquet(?)', [pattern]).fetchone()[0]"
    ),
    "a folder": "import pandas as pd\nreturn pd.read_parquet('data/sales')['units'].sum()",
    "a glob of Python": (
        "import glob, polars as pl\nreturn pl.read_parquet(glob.glob('data/sales/*.parquet'))['units'].sum()"
    ),
}


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("data/sales").mkdir(parents=True)
    Path("data/regions.csv").write_text("region,month\nnorth,march\n")
    Path("data/unread.csv").write_text("1")
    write("march", 1, 2, 3)


def write(month, *units):
    import pandas as pd

    pd.DataFrame({"units": units}).to_parquet(f"data/sales/{month}.parquet")


def source_of(body):
    return "\n".join(["def answer(folder):", *(f"    {line}" for line in body.splitlines())])


def called(body, sandbox=DATA):
    scratch = scratch_of({"folder": str(Path("data/sales").absolute())}, sandbox=sandbox, site=SITE)
    outcome = scratch.call_function(source_of(body), "answer", ("folder",))
    assert not outcome.error, outcome.traceback
    return outcome


def change_since(outcome):
    return Disk(SITE).change(outcome.files)


@pytest.mark.parametrize("sandbox", [DATA, None], ids=["sandbox", "no sandbox"])
@pytest.mark.parametrize("reader", ONE_FILE | ALL_FILES)
def test_a_file_counts_whichever_library_has_read_it_and_another_file_does_not(reader, sandbox):
    outcome = called((ONE_FILE | ALL_FILES)[reader], sandbox)
    Path("data/unread.csv").write_text("22")
    Path("report.html").write_text("")
    assert (outcome.value, change_since(outcome)) == (6, "")

    write("march", 4, 5, 6)

    assert change_since(outcome) == "data/sales/march.parquet changed"


@pytest.mark.parametrize("reader", ALL_FILES)
def test_a_new_file_counts_if_the_code_reads_all_of_its_kind(reader):
    outcome = called(ALL_FILES[reader])

    write("april", 7)

    assert change_since(outcome).startswith("data/sales")


def test_a_view_in_a_database_counts_with_the_files_that_it_reads():
    import duckdb

    with duckdb.connect("data/shop.duckdb") as database:
        database.execute("create view sales as from 'data/sales/march.parquet'")
    outcome = called(DUCKDB.format("data/shop.duckdb"))
    assert (outcome.value, change_since(outcome)) == (6, "")

    write("march", 4)

    assert change_since(outcome) == "data/sales/march.parquet changed"


@pytest.mark.parametrize("reader", ["polars", "duckdb", "a path that is put together", "a folder"])
@pytest.mark.parametrize("act", [lambda: write("march", 9), lambda: Path("data/sales/march.parquet").unlink()])
def test_a_file_that_changes_after_the_code_has_read_it_makes_the_result_stale_at_once(reader, act, tmp_path):
    os.mkfifo(gate := tmp_path / "gate")

    def change_while_it_waits():
        with gate.open("w"):
            act()

    writer = threading.Thread(target=change_while_it_waits, daemon=True)
    writer.start()
    body = (ONE_FILE | ALL_FILES)[reader].replace("return ", "total = ")
    outcome = called(f"{body}\nopen({str(gate)!r}).read()\nreturn total", hx.Sandbox(read=["data", gate]))

    assert outcome.value == 6
    assert "changed while it was read" in change_since(outcome)


def test_all_allowed_files_count_if_the_kernel_has_lost_track():
    flood = "import os\nfor name in ['regions', 'x'] * most:\n    os.close(os.open(f'data/{name}.csv', 0))\n"
    Path("data/x.csv").touch()
    most = int(Path("/proc/sys/fs/inotify/max_queued_events").read_text())
    outcome = called(f"most = {most}\n{flood}{ONE_FILE['a path that is put together']}")
    assert change_since(outcome) == ""

    Path("data/unread.csv").write_text("22")

    assert change_since(outcome) == "data/unread.csv changed"


# -- databases


def sqlite_with_log(path):
    database = sqlite3.connect(path, isolation_level=None)
    database.executescript("pragma journal_mode=wal; create table sales(units); insert into sales values (1)")
    database.executescript("pragma wal_checkpoint(truncate); insert into sales values (2)")
    return database


@pytest.mark.parametrize("allowed", ["file", "folder"])
@pytest.mark.parametrize(
    "name",
    ["data/shop.db", "data/shop", "{}/data/shop.db", "file:data/shop.db?mode=ro", "file:{}/data/shop.db?immutable=1"],
)
def test_sqlite_is_read_with_its_log_and_a_row_in_the_log_is_a_change(name, allowed, tmp_path):
    path = "data/shop.db" if ".db" in name else name
    with closing(sqlite_with_log(path)) as database:
        body = SQLITE.format(name.format(tmp_path)).replace(").execute", ", uri=True).execute")
        outcome = called(body, DATA if allowed == "folder" else hx.Sandbox(read=[path]))
        database.execute("select * from sales").fetchall()
        assert (outcome.value, change_since(outcome)) == (3, "")

        database.execute("insert into sales values (4)")

        assert change_since(outcome) == f"{path} changed"


@pytest.mark.parametrize("path", ["data/shop.db", "data/shop", "{}/data/shop.db", "{}/data/shop"])
def test_a_connection_that_only_reads_is_no_change_of_a_closed_database(path, tmp_path):
    path = path.format(tmp_path)
    sqlite_with_log(path).close()
    outcome = called(f"import os\nos.listdir('data')\n{SQLITE.format(path)}")

    with closing(sqlite3.connect(path)) as database:
        database.execute("select * from sales").fetchall()
        assert (outcome.value, change_since(outcome)) == (3, "")


def test_a_link_to_a_database_leads_to_its_log_too():
    with closing(sqlite_with_log("elsewhere.db")) as database:
        Path("data/shop.db").symlink_to(Path("elsewhere.db").absolute())
        outcome = called(SQLITE.format("data/shop.db"))
        assert (outcome.value, change_since(outcome)) == (3, "")

        database.execute("insert into sales values (4)")

        assert change_since(outcome) == "data/shop.db changed"


@pytest.mark.parametrize("folder", ["data", "{}/data"])
@pytest.mark.parametrize("allowed", ["data", "data/shop.duckdb"])
def test_duckdb_that_the_user_holds_is_read_with_its_log_and_a_row_in_the_log_is_a_change(allowed, folder, tmp_path):
    import duckdb

    with duckdb.connect("data/shop.duckdb") as database:
        database.execute("create table sales as select 1 as units; checkpoint; insert into sales values (2)")
        outcome = called(DUCKDB.format(f"{folder.format(tmp_path)}/shop.duckdb"), hx.Sandbox(read=[allowed]))
        assert (outcome.value, change_since(outcome)) == (3, "")

        database.execute("insert into sales values (4)")

        assert change_since(outcome) == "data/shop.duckdb changed"


@pytest.mark.parametrize("read_only", [False, True])
@pytest.mark.parametrize("is_held", [False, True])
def test_duckdb_opens_outside_the_working_folder_where_it_is_not_copied_in_advance(
    tmp_path_factory, is_held, read_only
):
    import duckdb

    path = tmp_path_factory.mktemp("elsewhere") / "shop.duckdb"
    with duckdb.connect(path) as database:
        database.execute("create table sales as select 1 as units; checkpoint; insert into sales values (2)")
        if not is_held:
            database.close()
        body = DUCKDB.format(str(path)).replace(").execute", f", read_only={read_only}).execute")
        outcome = called(body, hx.Sandbox(read=[path.parent]))
        assert (outcome.value, change_since(outcome)) == (3, "")

        with duckdb.connect(path) as writer:
            writer.execute("insert into sales values (4)")
            assert change_since(outcome) == f"{path} changed"


@pytest.mark.parametrize("path", ["shop.db", "shop"])
def test_comparing_a_database_leaves_the_user_their_lock(path):
    write_from_outside = f"import sqlite3; sqlite3.connect({path!r}, timeout=0).execute('begin immediate')"
    with closing(sqlite3.connect(path, isolation_level=None)) as database:
        database.executescript("create table sales(units); begin immediate")

        locked = Disk(SITE).stamp(str(Path(path).absolute()), "file", name=path)

        outsider = subprocess.run([sys.executable, "-c", write_from_outside], capture_output=True, check=False)
        assert b"database is locked" in outsider.stderr
    Path("copy.bin").write_bytes(Path(path).read_bytes())
    assert locked.digest == Disk(SITE).stamp(str(Path("copy.bin").absolute()), "file", name=path).digest


# -- in a lab


def test_the_cell_runs_the_code_on_the_changed_file_without_a_model(notebook, serve):  # noqa: F811
    notebook.cell("%load_ext hexdag_lab\nlab = hx.Lab(pool='inline')\nfolder = 'data/sales'")
    code = source_of(ONE_FILE["an absolute path"])
    analyst = add_analyst(notebook.get("lab"), serve, python(code), "Six.", sandbox=DATA)
    question = "%%ask answer(folder)\nHow many units?"
    notebook.cell(question, "question")
    assert notebook.get(f"answer.result({PATIENCE})") == 6

    write("march", 100, 200)
    assert notebook.get("lab.live().stale") == {"answer": "data/sales/march.parquet changed"}
    notebook.cell(question, "question")

    assert notebook.get(f"answer.result({PATIENCE})") == 300
    assert len(analyst.asked) == 2


def test_new_words_are_written_for_the_file_as_it_is_now(lab, serve):
    analyst = add_analyst(lab, serve, python(source_of(ONE_FILE["polars"])), "A.", "B.", "C.", sandbox=DATA)
    run = lab.start(goal="How many units?", inputs={"folder": ""})
    run.wait(PATIENCE)

    for units in (1234, 5678):
        write("march", units)
        run.steer("answer", f"Explain it for the {units // 1000}th time")

        assert run.wait(PATIENCE)["answer"] == units
        assert str(units) in analyst.asked[-1].prompt
        assert not run.stale
