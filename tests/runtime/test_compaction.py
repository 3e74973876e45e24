"""What moves out of a journal stays part of it: events, states, audits and attaching go on through it."""

from __future__ import annotations

import asyncio
import shutil
import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.errors import SchemaError, StoreUnavailable
from hexdag_lab.core.base.serial import dumps
from hexdag_lab.lab.admin.storage_admin import LabStorage, audit, storage_of
from hexdag_lab.ports import Limits
from hexdag_lab.runtime.journal import compaction, snapshots, store_schema
from hexdag_lab.runtime.journal.archive import Archive, Saved, Segment
from hexdag_lab.runtime.journal.compaction import Compacted, Compaction
from hexdag_lab.runtime.journal.hmac_key import HmacKey
from hexdag_lab.runtime.journal.journal import Damaged, Journal
from hexdag_lab.runtime.stores.sqlite import SqliteStore
from tests.runtime.compaction import compact, url_of
from tests.runtime.kit import open_gate, pass_gate, until


def one() -> int:
    return 1


def held(gate: str, **ups: Any) -> int:
    pass_gate(gate)
    return len(ups)


def start(lab: hx.Lab, home: Path, run_id: str) -> hx.Run:
    """A run of twelve nodes, one after another, and a held one, that a proposal has added a node to."""
    chain = [hx.NodeSpec(f"n{i}", one).after(*([f"n{i - 1}"] if i else [])) for i in range(12)]
    gate = {"gate": str(home / "gate")}
    run = lab.start(hx.Dag.of(*chain, hx.NodeSpec("held", held, params=gate).after("n11")), run_id=run_id)
    run.propose(hx.Changeset.on(run.dag).add_node(hx.NodeSpec("late", one).after("held"))).wait(30)
    until(lambda: run.nodes["held"].state == "RUNNING")
    return run


def asked(home: Path, work: Any) -> Any:
    """What comes of a coroutine function over a lab's storage."""

    async def ask() -> Any:
        async with storage_of(url_of(home)) as storage:
            return await work(storage)

    return asyncio.run(ask())


def in_store(home: Path) -> list[int]:
    with closing(sqlite3.connect(home / "lab.db")) as db:
        return [seq for (seq,) in db.execute("SELECT seq FROM log WHERE stream = 'run/r' ORDER BY seq")]


@pytest.fixture(scope="module")
def written(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The folder of a lab whose run "r" goes on, and nobody leads it."""
    home = tmp_path_factory.mktemp("lab")
    with hx.Lab(pool="inline", store=url_of(home), owner="dana") as lab:
        start(lab, home, "r")
    return home


@pytest.fixture
def gate(written: Path) -> Path:
    """What the run "r" waits for."""
    return written / "gate"


@pytest.fixture
def home(written: Path, tmp_path: Path) -> Path:
    return Path(shutil.copytree(written, tmp_path / "lab"))


@pytest.mark.slow
def test_a_run_reads_the_same_whether_its_rows_are_in_the_store_or_in_blobs(home: Path) -> None:
    before, past = asked(home, lambda storage: storage.journal.state("r"))
    done = compact(home)
    assert done.rows > 0
    assert done.saved == before.seq
    assert in_store(home) == [*range(done.rows + 1, before.seq + 1)]
    assert asked(home, lambda storage: storage.journal.state("r"))[0] == before
    assert asked(home, lambda storage: storage.journal.events("r", before.seq)) == list(past)
    assert asked(home, lambda storage: Journal(storage.store, storage.blobs).state("r"))[0] == before, (
        "without the snapshot"
    )


def test_an_attached_run_goes_on_from_its_snapshot_with_all_its_events_and_its_time_slider(
    home: Path, gate: Path
) -> None:
    compact(home)
    with hx.Lab(pool="inline", store=url_of(home), owner="dana") as lab:
        run = lab.attach("r")
        assert run.feed.events.unread > 0, "nobody has looked at the events before the snapshot"
        open_gate(gate)
        assert run.wait(30)["late"] == 1
        assert [event.seq for event in run.events()] == [*range(1, run.seq + 1)]
        assert (run.at(1).seq, run.at(1).nodes["n0"].state) == (1, "READY")
        assert [v.number for v in run.versions] == [1, 2]
        assert run.story("n0")[0].strip().startswith("1 ")
    assert audit(url_of(home), "r").findings == ()


def test_the_chain_goes_through_segments_and_a_change_in_the_store_is_found_as_before(home: Path) -> None:
    done = compact(home)
    report = audit(url_of(home), "r")
    assert (report.findings, report.chained, report.rows) == ((), 1, in_store(home)[-1])
    with closing(sqlite3.connect(home / "lab.db")) as db, db:
        db.execute("UPDATE log SET data = CAST(replace(data, '\"at\":', '\"at\": ') AS BLOB) WHERE stream = 'run/r'")
    assert audit(url_of(home), "r").findings[0].seq == done.rows + 1


def test_a_segment_that_is_gone_or_changed_is_named(home: Path) -> None:
    done = compact(home)
    (segment,) = asked(home, lambda storage: storage.journal.archive("r")).archive.segments
    blob = home / "blobs" / segment.blob[:2] / segment.blob
    blob.write_bytes(blob.read_bytes()[:-1] + b"!")
    with pytest.raises(StoreUnavailable, match=f"{segment.blob} at .* is damaged"):
        audit(url_of(home), "r")
    blob.unlink()
    with pytest.raises(StoreUnavailable, match="is missing"):
        audit(url_of(home), "r")
    assert segment.seq == done.rows


def test_other_rows_in_a_segment_are_found_by_the_chain(home: Path) -> None:
    """Whoever can write the store can also name another blob."""
    from hexdag_lab.runtime.journal.archive import packed_segment, unpacked_segment

    compact(home)

    async def swap(storage: LabStorage) -> None:
        archive, rev = await storage.journal.archive("r")
        (segment,) = archive.segments
        rows, links = unpacked_segment(segment, storage.blobs.get(segment.blob))
        changed = [rows[0].data.replace(b'"by":"dana"', b'"by":"eve!"'), *(row.data for row in rows[1:])]
        blob = storage.blobs.put(packed_segment(changed, [row.data for row in links]))
        other = archive._replace(segments=(segment._replace(blob=blob),))
        await storage.store.commit({store_schema.archive("r"): rev}, {store_schema.archive("r"): other.pack()})

    asked(home, swap)
    assert audit(url_of(home), "r").findings[0].seq == 1


def test_a_snapshot_that_was_not_made_with_the_labs_key_is_not_read(
    home: Path, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    before, _ = asked(home, lambda storage: storage.journal.state("r"))
    compact(home)
    monkeypatch.setattr(snapshots, "unpacked", lambda data: pytest.fail("a pickle of a stranger was read"))
    state, _ = asked(home, lambda storage: Journal(storage.store, storage.blobs, HmacKey()).state("r"))
    assert state == before
    assert "is not signed with the lab's key" in caplog.text


def test_a_snapshot_of_other_code_is_not_read(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    before, _ = asked(home, lambda storage: storage.journal.state("r"))
    compact(home)
    monkeypatch.setattr(snapshots, "code", lambda: "of a newer hexdag_lab")
    monkeypatch.setattr(snapshots, "unpacked", lambda data: pytest.fail("it would read as something else"))
    assert asked(home, lambda storage: storage.journal.state("r"))[0] == before


def test_a_snapshot_that_is_damaged_is_passed_over(home: Path, caplog: pytest.LogCaptureFixture) -> None:
    before, _ = asked(home, lambda storage: storage.journal.state("r"))
    compact(home)
    saved = asked(home, lambda storage: storage.journal.archive("r")).archive.saved
    (home / "blobs" / saved.blob[:2] / saved.blob).write_bytes(b"no snapshot")
    assert asked(home, lambda storage: storage.journal.state("r"))[0] == before
    assert "cannot be used" in caplog.text


def test_a_compaction_that_was_killed_between_its_commit_and_the_trim_is_finished_by_the_next(
    home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    before, _ = asked(home, lambda storage: storage.journal.state("r"))

    async def killed(self: SqliteStore, stream: str, upto: int) -> None:
        raise StoreUnavailable("killed here")

    with monkeypatch.context() as patch:
        patch.setattr(SqliteStore, "trim", killed)
        with pytest.raises(StoreUnavailable):
            compact(home)
    assert in_store(home)[0] == 1
    assert asked(home, lambda storage: storage.journal.state("r"))[0] == before
    assert audit(url_of(home), "r").findings == ()
    compact(home)
    assert in_store(home)[0] > 1
    assert audit(url_of(home), "r").findings == ()


@pytest.mark.parametrize(("room", "segments"), [(2**16, 500), (2**20, 501)])
def test_a_run_has_as_many_segments_as_its_store_can_list(
    home: Path, monkeypatch: pytest.MonkeyPatch, room: int, segments: int
) -> None:
    monkeypatch.setattr(SqliteStore, "limits", Limits(room))
    empty = Archive((Segment(0, 0, 0, ""),) * 500)
    asked(home, lambda storage: storage.store.commit({}, {store_schema.archive("r"): empty.pack()}))
    compact(home)
    assert len(asked(home, lambda storage: storage.journal.archive("r")).archive.segments) == segments
    row, digest = 10**12, "f" * 64
    largest = (Segment(row, row, row, digest),) * (room // compaction.ENTRY_BYTES)
    assert len(Archive(largest, Saved(row, digest, digest, digest)).pack()) < room


def test_of_two_compactions_at_once_one_moves_the_rows(home: Path) -> None:
    async def both(storage: LabStorage) -> list[Compacted]:
        assert storage.hmac_key is not None
        makers = [Compaction(storage.store, storage.blobs, storage.hmac_key, 10) for _ in range(2)]
        return list(await asyncio.gather(*(made.compact("r", keep=5) for made in makers)))

    moved = [done.rows for done in asked(home, both)]
    assert min(moved) == 0 < max(moved)
    assert audit(url_of(home), "r").findings == ()


def test_a_journal_with_a_hole_stays_as_it_is(home: Path) -> None:
    state, _ = asked(home, lambda storage: storage.journal.state("r"))
    with closing(sqlite3.connect(home / "lab.db")) as db, db:
        db.execute("DELETE FROM log WHERE stream = 'run/r' AND seq = 4")

    async def moved(storage: LabStorage) -> Compacted:
        assert storage.hmac_key is not None
        return await Compaction(storage.store, storage.blobs, storage.hmac_key, 10).compact("r", state, keep=5)

    assert asked(home, moved).rows == 0
    assert in_store(home)[:4] == [1, 2, 3, 5]


def test_the_leader_compacts_a_run_that_grows_and_who_watches_it_misses_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(compaction, "SEGMENT", 10)
    monkeypatch.setattr(compaction, "KEEP", 2)
    monkeypatch.setattr(compaction, "POLL_INTERVAL", 0.01)
    monkeypatch.setattr(Compaction.__init__, "__defaults__", (10,))
    monkeypatch.setattr(Compaction.compact, "__defaults__", (None, 2))
    with hx.Lab(pool="inline", store=url_of(tmp_path), owner="dana") as lab:
        run = start(lab, tmp_path, "r")
        until(lambda: in_store(tmp_path)[0] > 10, "the first rows move")

        async def late(storage: LabStorage) -> list[int]:
            seen = []
            async for row in storage.journal.follow("r", 3):
                seen.append(row.seq)
                if row.seq == run.seq:
                    return seen
            return seen

        assert asked(tmp_path, late) == [*range(4, run.seq + 1)]
        open_gate(tmp_path / "gate")
        run.wait(30)
    assert audit(url_of(tmp_path), "r").findings == ()


def test_a_result_whose_row_has_moved_is_used_again(home: Path) -> None:
    cached = hx.NodeSpec("slow", one, cache=True)
    with hx.Lab(pool="inline", store=url_of(home), owner="dana") as lab:
        lab.start(hx.Dag.of(cached), run_id="first").wait(30)
        row = asked(home, lambda storage: storage.journal.state("first"))[0].seq

    async def move(storage: LabStorage) -> Compacted:
        assert storage.hmac_key is not None
        return await Compaction(storage.store, storage.blobs, storage.hmac_key, 2).compact("first", keep=0)

    assert asked(home, move).rows == row
    with hx.Lab(pool="inline", store=url_of(home), owner="dana") as lab:
        again = lab.start(hx.Dag.of(cached))
        again.wait(30)
        assert any("reused from" in line for line in again.story("slow"))


def test_an_archive_of_a_newer_version_says_so(home: Path) -> None:
    async def newer(storage: LabStorage) -> None:
        text = Archive().pack().replace(b'"format": 1', b'"format": 9')
        await storage.store.commit(puts={store_schema.archive("r"): text})
        await storage.journal.rows("r")

    with pytest.raises(SchemaError, match=r"format 9.*upgrade"):
        asked(home, newer)


# -- rows that are not what they should be


def spoil(home: Path, seq: int, data: bytes) -> bytes:
    """Write something else into a row; what was there."""
    with closing(sqlite3.connect(home / "lab.db")) as db, db:
        ((right,),) = db.execute("SELECT data FROM log WHERE stream = 'run/r' AND seq = ?", (seq,)).fetchall()
        db.execute("UPDATE log SET data = ? WHERE stream = 'run/r' AND seq = ?", (data, seq))
    return bytes(right)


SPOILED = {
    "not JSON": (b'{"!":"NodeSta', "invalid JSON"),
    "of a newer version": (b'{"!":"NodeTeleported","seq":9,"at":1.0}', "unknown record 'NodeTeleported'.*newer"),
    "a field of a newer version": (b'{"!":"RunResumed","seq":9,"at":1.0,"by":"x","mood":1}', "newer hexdag_lab"),
    "another row": (dumps(hx.Budget(cost=1)), "has no seq|no attribute"),
}


@pytest.mark.parametrize("kind", SPOILED)
def test_a_row_that_cannot_be_read_is_named_and_what_is_before_it_can_be_looked_at(home: Path, kind: str) -> None:
    data, why = SPOILED[kind]
    spoil(home, 9, data)
    with hx.Lab(pool="inline", store=url_of(home), owner="dana") as lab:
        with pytest.raises(SchemaError, match=rf"run r is damaged at row 9: .*{why}") as told:
            lab.attach("r")
        assert "shows the run up to row 8" in str(told.value)
        assert "audit r" in str(told.value)
        run = lab.open_run("r")
        assert (run.seq, len(run.events()), run.at(8).seq) == (8, 8, 8)
        assert lab.start(hx.Dag.of(hx.NodeSpec("n", one))).wait(30) == {"n": 1}, "other runs go on"


def test_who_watches_a_damaged_run_sees_what_is_before_the_damage(home: Path) -> None:
    right = spoil(home, 9, b"rubbish")
    with hx.Lab(pool="inline", store=url_of(home), owner="dana", leader=False) as lab:
        with pytest.raises(SchemaError, match="damaged at row 9"):
            lab.attach("r")
        assert lab.open_run("r").seq == 8
        spoil(home, 9, right)
        until(lambda: lab.attach("r").seq > 8)


def test_a_damaged_run_that_was_put_right_can_be_attached(home: Path, gate: Path) -> None:
    right = spoil(home, 9, b"rubbish")
    with hx.Lab(pool="inline", store=url_of(home), owner="dana") as lab:
        with pytest.raises(Damaged):
            lab.attach("r")
        spoil(home, 9, right)
        open_gate(gate)
        assert lab.attach("r").wait(30)["late"] == 1
