"""`hexdag-lab repair` on journals that 0.9 has damaged; tests/upgrade/damaged/make.py tells how."""

import asyncio
import getpass
import json
import secrets
import shutil
import signal
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.blobs import FileBlobs
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.dag.code_change import reloaded_spec
from hexdag_lab.core.machine.events import CaseEnded, JournalRepaired
from hexdag_lab.runtime.artifacts import shipping
from hexdag_lab.runtime.artifacts.shipping import Shipping
from hexdag_lab.runtime.journal import hash_chain, store_schema
from hexdag_lab.runtime.journal.audit import audited
from hexdag_lab.runtime.journal.compaction import Compaction
from hexdag_lab.runtime.journal.hmac_key import HmacKey
from hexdag_lab.runtime.journal.journal import Damaged, Journal
from hexdag_lab.runtime.leader import repair as repairing
from hexdag_lab.runtime.stores import open_store
from tests.servers import KINDS

DAMAGED = Path(__file__).parents[1] / "upgrade" / "damaged" / "lab.zip"
PATIENCE = 60.0
#: by queue, the keys that 0.9 has accepted
CASES = {
    "desk": ["a1", "b1", "d1", "b2", "c1"],  # two adds at once
    "twice": ["a1", "b1"],  # the same key twice
    "paused": ["a1", "b1", "c1"],  # an add and a pause
    "proposed": ["a1", "b1"],  # an add and a proposal
    "rivals": ["a1"],  # two proposals
    "worked": ["a1", "c1", "d1", "b1"],  # an add amid the commits of a leader
}


@pytest.fixture(autouse=True)
def home(tmp_path):
    shutil.unpack_archive(DAMAGED, tmp_path / ".hexdag")
    (tmp_path / ".hexdag" / "key").chmod(0o600)
    return tmp_path / ".hexdag"


def solve(ticket, sign):
    return ticket["text"].upper() + sign


@pytest.fixture
def same_stage(monkeypatch):
    """Python 3.11 has stored the stage without its text, so the lab cannot see that `solve` is the same."""
    monkeypatch.setattr(shipping, "_live_twin", lambda stored: reloaded_spec(stored, solve))


def open_lab(home, **options):
    return hx.Lab(pool="inline", store=f"sqlite:///{home}/lab.db", owner="dana", **options)


def sql(home, statement, *values):
    with closing(sqlite3.connect(home / "lab.db", isolation_level=None)) as db:
        return db.execute(statement, values).fetchall()


def contents(home):
    return sql(home, "SELECT * FROM kv"), sql(home, "SELECT * FROM log"), sorted((home / "blobs").rglob("*"))


def rows_of(home, stream):
    return [data for (data,) in sql(home, "SELECT CAST(data AS BLOB) FROM log WHERE stream = ? ORDER BY seq", stream)]


@pytest.mark.parametrize("queue", CASES)
def test_no_case_is_lost_and_the_audit_passes(shell, home, queue):
    shell("audit", queue, code=1)
    assert "is repaired" in shell("repair", queue)
    shell("audit", queue)
    with open_lab(home, leader=False) as lab:
        assert list(lab.open_run(queue).cases) == CASES[queue]


@pytest.mark.filterwarnings("ignore:this lab lacks the settings")  # they described the machine
@pytest.mark.parametrize("queue", ["desk", "twice", "worked"])
def test_the_queue_goes_on_and_runs_each_case_once(shell, home, queue, same_stage):
    shell("repair", queue)
    with open_lab(home) as lab:
        desk = lab.queue(queue)
        desk.add({"z1": {"text": "where is z1?", "customer": "z"}})
        keys = [*CASES[queue], "z1"]
        assert dict(desk.wait(PATIENCE)["solve"]) == {key: f"WHERE IS {key.upper()}?!" for key in keys}
        ended = [event.key for event in desk.events() if isinstance(event, CaseEnded)]
        assert sorted(ended) == sorted(keys)
    shell("audit", queue)


def test_a_pause_and_a_proposal_are_kept_and_a_second_proposal_is_named(shell, home):
    assert "not carried over" not in shell("repair", "paused") + shell("repair", "proposed")
    assert "not carried over: dana proposes rivals/p1" in shell("repair", "rivals")
    with open_lab(home, leader=False) as lab:
        assert lab.open_run("paused").status == "PAUSED"
        assert list(lab.open_run("proposed").proposals) == ["proposed/p1"]
        rivals = lab.open_run("rivals")
        assert list(rivals.proposals) == ["rivals/p2"]
        assert rivals.set_params("solve", {"sign": "-"}).state == "OPEN"
    shell("audit", "rivals")


def test_the_copy_has_each_row_and_outlasts_gc_and_an_export(shell, home):
    rows = rows_of(home, "run/desk") + rows_of(home, "chain/desk")
    text = shell("repair", "desk")
    shell("gc", "--older-than", "0")
    with open_lab(home, leader=False) as lab:
        (event,) = (event for event in lab.open_run("desk").events() if isinstance(event, JournalRepaired))
    assert event.by == getpass.getuser()
    assert event.copy in text
    assert FileBlobs(home / "blobs").get(event.copy).splitlines()[1:] == rows
    shell("export", "desk", "desk.zip")
    elsewhere = ("--store", "sqlite:///elsewhere/lab.db")
    shell(*elsewhere, "import", "desk.zip")
    assert "4 waiting" in shell(*elsewhere, "health", "desk", code=1)


def test_a_head_that_was_saved_before_the_damage_still_holds(shell, home):
    links = rows_of(home, "chain/desk")
    link = hash_chain.unpack(links[2])
    head = hash_chain.signed_head("desk", link, 0, HmacKey.of_file(home / "key"))
    shell("repair", "desk")

    async def audit():
        async with open_store(f"sqlite:///{home}/lab.db") as store:
            return await audited(store, "desk", saved=head, blobs=FileBlobs(home / "blobs"))

    assert asyncio.run(audit()).findings == ()


# -- who names it


def test_lab_queue_names_the_repair_and_works_after_it(shell, home):
    for leader in (True, False):
        with open_lab(home, leader=leader) as lab, pytest.raises(SchemaError, match="hexdag-lab repair desk"):
            lab.queue("desk")
    with open_lab(home, leader=False) as lab:  # such as a dashboard, which stays open
        assert len(lab.open_run("desk").cases) == 3
        shell.elsewhere("repair", "desk")
        assert list(lab.open_run("desk").cases) == CASES["desk"]


@pytest.mark.slow
def test_doctor_names_it_for_each_damaged_run(shell):
    text = shell("doctor", "--port", "0", code=1)
    assert [queue for queue in (*CASES, "sound") if f"hexdag-lab repair {queue}" in text] == list(CASES)
    assert "queue desk has no leader" not in text
    for queue in CASES:
        shell("repair", queue)
    assert "repair" not in shell.run("doctor", "--port", "0").stdout.replace(str(shell.home), "")


def test_health_names_it_instead_of_a_missing_leader(shell):
    (problem,) = json.loads(shell("health", "desk", "--json", code=1))["problems"]
    assert problem["kind"] == "damaged"
    assert "hexdag-lab repair desk" in problem["text"]


@pytest.mark.slow
@pytest.mark.process
def test_up_names_it_and_the_advice_leads_to_a_working_queue(shell, home, same_stage):
    service = shell.start("up", "--pool", "inline")
    said = next(line for line in service.stdout if "run desk cannot be resumed" in line)
    assert "hexdag-lab repair desk" in said
    assert "hexdag-lab down" in shell("repair", "desk", code=2)
    shell("down")
    shell("repair", "desk")
    with open_lab(home) as lab:  # `up` cannot run the code of Python 3.11, so store it again
        desk = lab.queue("desk")
        desk.reload(solve).vote("dana", "approve")
        desk.wait(PATIENCE)
    shell.start("up", "--pool", "inline")
    (home.parent / "new.csv").write_text("id,text,customer\nz1,where is z1?,z\n")
    shell("add", "desk", str(home.parent / "new.csv"), "--key", "id", "--by", "dana")
    shell.shows("6 done", "health", "desk")


@pytest.mark.slow
@pytest.mark.process
def test_a_webhook_is_told_to_come_again_and_is_taken_after_the_repair(shell):
    import httpx

    command = [*shell.command, "serve", "--port", "0", "--json", "--agent", "dana"]
    with subprocess.Popen(command, cwd=shell.home, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
        root, _, token = json.loads(server.stdout.readline())["dana"].partition("/?token=")
        headers = {"Authorization": f"Bearer {token}"}
        body = {"queue": "desk", "cases": {"z1": {"text": "", "customer": "z"}}}
        with httpx.Client(base_url=root, headers=headers, timeout=PATIENCE, trust_env=False) as client:
            refusal = client.post("/api/add", json=body)
            assert refusal.status_code == 503
            assert int(refusal.headers["Retry-After"]) > 0
            assert "hexdag-lab repair desk" in refusal.text
            assert client.get("/api/health?queue=desk").json()["problems"][0]["kind"] == "damaged"
            shell("repair", "desk")
            assert client.post("/api/add", json=body).json()["added"] == ["z1"]


# -- bad input


def test_a_sound_run_is_left_alone_also_while_a_leader_lives(shell, home):
    before = contents(home)
    assert "is not damaged" in shell("repair", "sound")
    assert contents(home) == before
    shell("repair", "desk")
    with open_lab(home):
        assert "is not damaged" in shell("repair", "desk")


def test_nothing_is_changed_while_a_leader_lives(shell, home):
    before = rows_of(home, "run/desk")
    with open_lab(home):
        assert "not while another process leads" in shell("repair", "desk", code=2)
    assert rows_of(home, "run/desk") == before


def test_an_unknown_run_and_a_missing_key_are_explained(shell, home):
    assert "there is no run 'dusk'" in shell("repair", "dusk", code=2)
    (home / "key").unlink()
    assert "does not have the lab's key" in shell("repair", "desk", code=2)


@pytest.mark.parametrize("queue", ["desk", "sound"])
@pytest.mark.parametrize(
    ("statement", "why"),
    [
        ("DELETE FROM log WHERE stream = ?1 AND seq = 5", "row 5 is missing"),
        ("DELETE FROM log WHERE stream = ?1 AND seq = (SELECT max(seq) FROM log WHERE stream = ?1)", "are missing"),
        ("UPDATE log SET data = replace(data, 'dana', 'omar') WHERE stream = ?1 AND seq > 1", "was changed"),
        ("INSERT INTO log SELECT stream, max(seq) + 1, data FROM log WHERE stream = ?1", "no leader has written"),
    ],
    ids=["a missing row", "a lost end", "an edited row", "a row without a link"],
)
def test_other_damage_is_explained_and_nothing_is_changed(shell, home, queue, statement, why):
    sql(home, statement, store_schema.journal(queue))
    before = contents(home)
    text = shell("repair", queue, code=2)
    assert why in text
    assert "backup" in text
    assert contents(home) == before


def test_a_commit_that_the_lab_has_not_signed_gets_no_signature(shell, home):
    row = rows_of(home, "run/desk")[-1].replace(b'"b2"', b'"x9"')
    last = hash_chain.unpack(rows_of(home, "chain/desk")[-1])
    link = hash_chain.linked(last._replace(seq=last.after), [row])
    for stream, data in (("run/desk", row), ("chain/desk", hash_chain.pack(link))):
        sql(home, "INSERT INTO log SELECT stream, max(seq) + 1, ? FROM log WHERE stream = ?", data, stream)
    assert "is not signed with the lab's key" in shell("repair", "desk", code=2)


KILLED = """
import os, signal, sys
from hexdag_lab.cli import main
from hexdag_lab.runtime.stores.sqlite import SqliteStore

writes = iter(range(int(sys.argv[1])))

def deadly(write):
    async def write_or_die(*args, **named):
        if next(writes, None) is None:
            os.kill(os.getpid(), signal.SIGKILL)
        return await write(*args, **named)
    return write_or_die

SqliteStore.commit, SqliteStore.trim = deadly(SqliteStore.commit), deadly(SqliteStore.trim)
main(["repair", "worked"])
"""


@pytest.mark.slow
@pytest.mark.process
@pytest.mark.parametrize("writes", range(5))
def test_after_a_kill_before_any_write_a_second_repair_ends_it(shell, home, writes):
    killed = subprocess.run([sys.executable, "-c", KILLED, str(writes)], cwd=shell.home, check=False)
    assert killed.returncode == -signal.SIGKILL
    assert ("is repaired" if writes < 2 else "is not damaged") in shell("repair", "worked")
    with open_lab(home, leader=False) as lab:
        queue = lab.open_run("worked")
        assert queue.add({"z1": {"text": "", "customer": "z"}}) == ["z1"]
        assert list(queue.cases) == [*CASES["worked"], "z1"]
    shell("audit", "worked")


# -- on every store


async def copy_run(home, run, store):
    """Commit by commit, since a server trims only whole ones."""
    rows = rows_of(home, store_schema.journal(run))
    for data in rows_of(home, store_schema.chain(run)):
        link = hash_chain.unpack(data)
        own_rows, rows = rows[: link.seq - link.after], rows[link.seq - link.after :]
        await store.commit(append={store_schema.journal(run): own_rows, store_schema.chain(run): [data]})
    ((summary,),) = sql(home, "SELECT CAST(data AS BLOB) FROM kv WHERE key = ?", store_schema.summary(run))
    await store.commit(puts={store_schema.summary(run): summary})


@pytest.mark.parametrize("is_compacted", [False, True], ids=["whole", "compacted"])
@pytest.mark.parametrize("kind", ["memory", *KINDS])
def test_it_works_on_every_store_and_across_segments(home, server_url, monkeypatch, kind, is_compacted):
    monkeypatch.setattr(repairing, "SEGMENT", 8)
    url = "memory://" if kind == "memory" else f"{server_url(kind)}?lab={secrets.token_hex(8)}"
    shipping = Shipping(FileBlobs(home / "blobs"), HmacKey.of_file(home / "key"))

    async def scenario():
        async with open_store(url) as store:
            await copy_run(home, "worked", store)
            journal = Journal(store, shipping.blobs, shipping.key)
            with pytest.raises(Damaged) as damaged:
                await journal.state("worked")
            if is_compacted:
                compaction = Compaction(store, shipping.blobs, shipping.key, least=1)
                assert (await compaction.compact("worked", damaged.value.state, keep=12)).rows
            assert (await repairing.repair(store, shipping, "worked", "dana")).left_out == []
            assert (await audited(store, "worked", blobs=shipping.blobs)).findings == ()
            assert list((await journal.state("worked"))[0].queue.cases) == CASES["worked"]

    asyncio.run(scenario())
