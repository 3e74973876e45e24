"""`prune` and `delete` give disk space back at once, and lose nothing that is in use."""

from __future__ import annotations

import asyncio
import os
import shutil
import sqlite3
import time
import warnings
from collections.abc import Callable
from contextlib import closing, suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.blobs import FileBlobs
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.changeset import Handling
from hexdag_lab.core.machine.events import ResultsPruned
from hexdag_lab.core.machine.execution import pruning
from hexdag_lab.core.machine.proposals.other_results import reverted
from hexdag_lab.lab import results
from hexdag_lab.lab.admin import disk
from hexdag_lab.lab.admin.storage_admin import audit
from hexdag_lab.lab.connection import registry, storage
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.lab.lazy_results import UnreadResults
from hexdag_lab.runtime.journal import blob_collection
from hexdag_lab.runtime.journal.run_list import all_deletions
from hexdag_lab.runtime.leader.housekeeping import Housekeeping
from hexdag_lab.runtime.stores.memory import MemoryStore
from hexdag_lab.runtime.stores.sqlite import SqliteStore
from tests.cli.conftest import Shell
from tests.lab.large_results import SIZE, big, first, opened, stored, url_of
from tests.runtime.compaction import compact
from tests.runtime.kit import open_gate, pass_gate, until


def gated(big: str, gate: str = "") -> str:
    pass_gate(gate)
    return big[0]


def graph(**options: Any) -> hx.Dag:
    return hx.Dag.of(hx.NodeSpec("big", big, durable=True, **options), hx.NodeSpec("first", first))


def edit(run: hx.Run, *values: int) -> hx.Run:
    for k in values:
        run.set_params("big", {"k": k}).wait(30)
        run.wait(30)
    return run


def edited(lab: hx.Lab, run_id: str = "r", last: int = 5, **options: Any) -> hx.Run:
    """A run in whose version k the node `big` has the result `big(k)`."""
    run = lab.start(graph(**options), run_id=run_id)
    run.wait(30)
    return edit(run, *range(2, last + 1))


@pytest.fixture
def command(tmp_path: Path) -> Callable[..., str]:
    shell = Shell(tmp_path)
    return lambda *words, code=0: shell("--store", url_of(tmp_path), *words, code=code)


@pytest.fixture(autouse=True)
def no_waiting(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(disk, "SETTLE", 0.0)


# -- what goes, and what stays


def test_prune_frees_what_only_versions_before_the_latest_three_have(lab: hx.Lab) -> None:
    run = edited(lab)
    compared = str(run.compare(1, 5))
    assert run.prune() == 2 * (SIZE + 2)
    assert stored(connection_of(lab).shipping.blobs) == [3, 4, 5]
    assert [(e.by, e.keep, len(e.results)) for e in run.events() if isinstance(e, ResultsPruned)] == [("dana", 3, 2)]
    assert (str(run.compare(1, 5)), run.status, run.wait(30)["big"]) == (compared, "SUCCEEDED", big(5))
    seq = run.seq
    assert (run.prune(), run.seq) == (0, seq)


def test_a_result_that_a_kept_version_has_again_stays(lab: hx.Lab) -> None:
    edit(edited(lab, last=3), 1).prune(keep=1)
    assert stored(connection_of(lab).shipping.blobs) == [1]


def test_many_results_are_pruned_in_several_events(lab: hx.Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pruning, "MOST_BLOBS", 3)
    run = edited(lab)
    run.prune(keep=1)
    assert [len(e.blobs) for e in run.events() if isinstance(e, ResultsPruned)] == [3, 1]
    assert stored(connection_of(lab).shipping.blobs) == [5]


@pytest.mark.parametrize("keep", [0, -1, 1.5, "3", None, True])
def test_keep_is_a_number_of_versions(lab: hx.Lab, keep: Any) -> None:
    with pytest.raises(ValueError, match="at least 1"):
        edited(lab, last=1).prune(keep)


def test_values_set_by_hand_and_results_of_side_effects_stay(lab: hx.Lab) -> None:
    run = edited(lab, last=1)
    run.set_result("big", big(7)).wait(30)
    edit(run, 2).prune(keep=1)
    assert stored(connection_of(lab).shipping.blobs) == [2, 7]
    run.revert(to=2).wait(30)
    assert run.result("big") == big(7)
    sending = lab.start(hx.Dag.of(hx.NodeSpec("big", big, params={"k": 8}, durable=True, effects=True)))
    sending.wait(30)
    assert edit(sending, 9).prune(keep=1) == 0


def test_an_input_that_equals_an_old_result_stays(lab: hx.Lab) -> None:
    dag = hx.Dag.of(hx.NodeSpec("big", big, durable=True), hx.NodeSpec("echo", lambda text: text[0]))
    run = lab.start(dag, inputs={"text": big(1)})
    run.wait(30)
    assert edit(run, 2).prune(keep=1) == 0


def test_only_a_person_who_steers_the_run_prunes_or_deletes(lab: hx.Lab) -> None:
    lab.add_agent(hx.Agent("bot", role="orchestrator"))
    lab.add_agent(hx.HumanAgent("lea", role="executor"))
    run = edited(lab, last=1)
    for by in ("bot", "lea", "stranger"):
        with pytest.raises(hx.NotAllowed, match="only a person"):
            run.prune(by=by)
        with pytest.raises(hx.NotAllowed, match="only a person"):
            lab.delete("r", by=by)
    assert run.result("big") == big(1)


def test_blobs_that_cannot_be_removed_are_refused_before_anything_is_journaled() -> None:
    class Plain:
        inner = FileBlobs("memory://plain-blobs")
        put, get, has = inner.put, inner.get, inner.has

    with hx.Lab(pool="inline", store="memory://", blobs=Plain()) as lab:
        run = edited(lab, last=2)
        with pytest.raises(hx.SchemaError, match="Plain cannot list its blobs"):
            run.prune(keep=1)
        assert not any(isinstance(event, ResultsPruned) for event in run.events())


def test_results_that_wait_has_returned_stay_readable(lab: hx.Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(results, "LAZY", 1000)
    run = edited(lab, last=1)
    one, two, three = run.wait(30), edit(run, 2).wait(30), edit(run, 3).wait(30)
    run.prune(keep=2)
    assert (stored(connection_of(lab).shipping.blobs), one["big"]) == ([2, 3], big(1))
    with monkeypatch.context() as another_process:
        another_process.setattr(UnreadResults, "load", lambda *args: None)
        run.prune(keep=1)
    with pytest.raises(hx.NotFinished, match="was pruned"):
        two["big"]
    lab.delete("r")
    assert (stored(connection_of(lab).shipping.blobs), three["big"]) == ([], big(3))


# -- going back


def test_revert_makes_a_pruned_result_again_and_what_was_made_of_it(lab: hx.Lab) -> None:
    run = edited(lab)
    run.prune(keep=1)
    run.revert(to=2).wait(30)
    assert run.wait(30) == {"big": big(2), "first": "2"}
    assert [run.state.nodes[name].started for name in ("big", "first")] == [6, 6]
    run.prune(keep=1)
    assert stored(connection_of(lab).shipping.blobs) == [2]


def test_revert_brings_back_a_removed_node_whose_result_was_pruned(lab: hx.Lab) -> None:
    run = edited(lab, last=1)
    run.remove("first").wait(30)
    run.remove("big").wait(30)
    run.wait(30)
    assert run.prune(keep=1) == SIZE + 2
    run.revert(to=1).wait(30)
    assert run.wait(30) == {"big": big(1), "first": "1"}


def test_a_fork_of_an_old_version_or_moment_makes_a_pruned_result_again(lab: hx.Lab) -> None:
    run = edited(lab, last=1)
    seq = run.seq
    edit(run, 2, 3).prune(keep=1)
    with pytest.raises(hx.NotFinished, match=r"the result of big was pruned; run.revert"):
        run.at(seq).result("big")
    assert run.at(seq).result("first") == "1"
    assert run.fork(at=seq).wait(30) == {"big": big(1), "first": "1"}
    assert run.fork(version=2).wait(30) == {"big": big(2), "first": "2"}


def test_a_cache_entry_keeps_nothing_and_is_a_miss_once_its_result_is_gone(lab: hx.Lab) -> None:
    edited(lab, last=2, cache=True).prune(keep=1)
    assert stored(connection_of(lab).shipping.blobs) == [2]
    again = lab.start(graph(cache=True))
    assert (again.wait(30)["big"], again.state.nodes["big"].started) == (big(1), 1)


def test_a_revert_that_was_prepared_before_the_prune_is_refused(lab: hx.Lab) -> None:
    run = edited(lab, last=2)
    change = reverted(run.state, 1)
    run.prune(keep=1)
    with pytest.raises(hx.Refused, match="the result that big had in v1 was pruned"):
        run.proposed(None, change, "back")


# -- blobs that others use


def test_what_a_fork_or_a_cache_hit_of_another_run_uses_stays_until_that_run_is_deleted(lab: hx.Lab) -> None:
    run = edited(lab, last=4, cache=True)
    fork, hit = run.fork(version=2, run_id="fork"), lab.start(graph(cache=True), run_id="hit")
    assert (fork.wait(30)["big"], hit.wait(30)["big"], hit.state.nodes["big"].started) == (big(2), big(1), 0)
    assert run.prune(keep=1) == SIZE + 2
    assert stored(connection_of(lab).shipping.blobs) == [1, 2, 4]
    lab.delete("fork")
    assert stored(connection_of(lab).shipping.blobs) == [1, 4]
    lab.delete("r")
    assert (stored(connection_of(lab).shipping.blobs), hit.result("big")) == ([1], big(1))


def test_what_an_open_proposal_brings_back_stays(lab: hx.Lab) -> None:
    lab.add_agent(hx.Agent("bot", role="executor"))
    run = edited(lab, last=3)
    back = run.revert(to=1, by="bot")
    run.prune(keep=1)
    assert stored(connection_of(lab).shipping.blobs) == [1, 3]
    back.vote("dana", "approve")
    assert run.wait(30)["big"] == big(1)


def test_the_result_of_a_trial_stays_while_its_proposal_is_open(lab: hx.Lab) -> None:
    lab.add_agent(hx.Agent("bot", role="executor"))
    run = edited(lab, last=2)
    proposal = run.set_params("big", {"k": 1}, by="bot")
    trial = proposal.try_out()
    assert trial["big"] == big(1)
    run.prune(keep=1)
    assert trial["big"] == big(1)
    proposal.vote("dana", "reject")
    run.wait(30)
    run.prune(keep=1)
    assert stored(connection_of(lab).shipping.blobs) == [2]
    with pytest.raises(hx.NotFinished, match="was pruned"):
        trial["big"]


def test_the_input_of_a_running_attempt_stays(lab: hx.Lab, tmp_path: Path) -> None:
    waits = hx.NodeSpec("gated", gated, params={"gate": str(tmp_path / "gate")})
    run = lab.start(hx.Dag.of(hx.NodeSpec("big", big, durable=True), waits))
    until(lambda: run.nodes["gated"].state == "RUNNING")
    change = hx.Changeset.on(run.dag).replace_node("gated", hx.NodeSpec("gated", lambda: 1), running="finish_old")
    change = change.remove_node("big")
    run.propose(replace(change, handling=FrozenDict({**change.handling, "big": Handling("restart", "keep")}))).wait(30)
    assert (run.prune(keep=1), run.version(2).number, run.nodes["gated"].state) == (0, 2, "RUNNING")
    open_gate(tmp_path / "gate")
    until(lambda: run.resting)
    assert run.prune(keep=1) == SIZE + 2


@pytest.mark.slow
def test_a_study_keeps_its_inputs_and_goes_with_its_run(tmp_path: Path) -> None:
    def model(big: str, n: int = 1) -> str:
        return big * (n + 1)

    def score(model: str) -> float:
        return float(len(model))

    with opened(tmp_path) as lab:
        nodes = [hx.NodeSpec(fn.__name__, fn, durable=True) for fn in (big, model, score)]
        run = lab.start(hx.Dag.of(*nodes), run_id="r")
        run.wait(30)
        study = run.improve("score", best="max", may_change="model", sandbox=False)
        study.opening.wait(30)
        edit(run, 2).prune(keep=1)
        assert study.submit(params={"model": {"n": 2}}).wait(30).score == 3 * SIZE
        with pytest.raises(hx.Refused, match="study r~s1 is still running"):
            lab.delete("r")
        study.stop()
        study.wait(30)
        assert audit(url_of(tmp_path), "r").findings == ()
        lab.delete("r")
        assert max(blob.size for blob in connection_of(lab).shipping.blobs.listed()) < SIZE
    with closing(sqlite3.connect(tmp_path / "lab.db")) as db:
        assert db.execute("SELECT stream FROM log WHERE stream LIKE '%/r%'").fetchall() == []
        assert db.execute("SELECT key FROM kv WHERE key LIKE '%/r' OR key LIKE '%/r~%'").fetchall() == []


@pytest.mark.slow
def test_what_another_lab_uses_stays_and_nothing_goes_while_it_cannot_be_read(
    tmp_path: Path, command: Callable[..., str]
) -> None:
    with opened(tmp_path, "second") as other:
        edited(other, last=1)
    with opened(tmp_path) as lab:
        run = edited(lab, last=3)
        (tmp_path / "second.db").rename(tmp_path / "away")
        with pytest.raises(hx.StoreUnavailable, match=r"r is pruned, but `hexdag-lab gc` has to .*second\.db"):
            run.prune(keep=1)
    assert stored(tmp_path / "blobs") == [1, 2, 3]
    (tmp_path / "away").rename(tmp_path / "second.db")
    command("gc")
    assert stored(tmp_path / "blobs") == [1, 3]


@pytest.mark.parametrize("place", ["disk", "remote"])
@pytest.mark.parametrize("moment", ["before", "while journals are read", "just before the removal"])
def test_a_blob_that_is_written_again_meanwhile_stays(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, place: str, moment: str
) -> None:
    blobs = FileBlobs(tmp_path / "blobs" if place == "disk" else f"memory://{tmp_path.name}")
    with opened(tmp_path, blobs=blobs.url) as lab:
        run = edited(lab, last=3)
        lab.start(hx.Dag.of(hx.NodeSpec("busy", gated, params={"big": "x", "gate": str(tmp_path / "gate")})))

        def write_first(real: Any) -> Any:
            return lambda *args: (blobs.put(b'"%s"' % big(1).encode()), real(*args))[1]

        if moment == "before":
            write_first(lambda: None)()
        else:
            name = "names_in" if moment == "while journals are read" else "_remove"
            monkeypatch.setattr(blob_collection, name, write_first(getattr(blob_collection, name)))
        with pytest.warns(UserWarning, match="100 kB remain for now"):
            assert run.prune(keep=1) == SIZE + 2
        assert stored(blobs) == [1, 3]
        open_gate(tmp_path / "gate")


def test_blobs_that_were_copied_later_go_too_if_no_node_is_at_work(tmp_path: Path) -> None:
    with opened(tmp_path) as lab:
        run = edited(lab, last=3)
        for file in (tmp_path / "blobs").glob("??/*"):
            os.utime(file, (time.time() + 60,) * 2)
        run.prune(keep=1)
        assert stored(tmp_path / "blobs") == [3]


@pytest.mark.slow
def test_a_buffer_that_results_share_counts_once_and_goes_with_the_last_of_them(
    tmp_path: Path, command: Callable[..., str]
) -> None:
    def columns(k: int = 1) -> dict[str, Any]:
        import numpy as np

        return {"shared": np.zeros(10**6), "own": np.full(10**6, float(k))}

    with opened(tmp_path) as lab:
        run = lab.start(hx.Dag.of(hx.NodeSpec("big", columns, durable=True)), run_id="r")
        run.wait(30)
        edit(run, 2, 3)
        before = sum(blob.size for blob in connection_of(lab).shipping.blobs.listed())
        row = command("du", "--keep", "1").splitlines()[1]
        freed = run.prune(keep=1)
        assert freed == before - sum(blob.size for blob in connection_of(lab).shipping.blobs.listed())
        assert (row.split()[2:6], freed // 10**6) == (["16", "MB", "16", "MB"], 16)
        assert [column[0] for column in run.result("big").values()] == [0, 3]


# -- delete


def test_a_deleted_run_is_gone_and_the_store_says_who_did_it(lab: hx.Lab) -> None:
    run = edited(lab, "run-1", last=2)
    assert lab.delete("run-1") > 2 * SIZE
    assert (lab.runs(), stored(connection_of(lab).shipping.blobs)) == ([], [])
    (deletion,) = connection_of(lab).in_store(all_deletions)
    assert (deletion.run, deletion.by, set(deletion.head)) == ("run-1", "dana", {"text", "signature", "key"})
    for use in (lambda: lab.attach("run-1"), lambda: lab.open_run("run-1"), run.wait, lambda: run.status):
        with pytest.raises(hx.Refused, match=r"dana has deleted it|deleted by dana"):
            use()
    assert repr(run) == "<Run run-1: deleted>"
    lab.add_agent(hx.Agent("late"))
    assert lab.delete("run-1") == 0
    assert lab.start(graph()).id == "run-2"


def test_a_run_that_is_at_work_or_unknown_is_not_deleted(lab: hx.Lab, tmp_path: Path) -> None:
    run = lab.start(hx.Dag.of(hx.NodeSpec("busy", gated, params={"big": "x", "gate": str(tmp_path / "gate")})))
    with pytest.raises(hx.Refused, match=r"is RUNNING: only a run that rests.*run.cancel"):
        lab.delete(run.id)
    with pytest.raises(hx.Refused, match="there is no run 'nope'"):
        lab.delete("nope")
    with pytest.raises(hx.Refused, match="names a study"):
        lab.delete("r~s1")
    open_gate(tmp_path / "gate")
    assert run.wait(30) == {"busy": "x"}


def test_a_new_run_with_the_id_of_a_deleted_one_gets_nothing_of_it(pool: str, tmp_path: Path) -> None:
    def names() -> list[str]:
        return sorted(hx.context().dag)

    def answer(text: str, gate: str) -> str:
        pass_gate(gate)
        return text

    def start(text: str) -> hx.Run:
        waits = hx.NodeSpec("answer", answer, params={"text": text, "gate": str(tmp_path / text)})
        return lab.start(
            hx.Dag.of(hx.NodeSpec("names", names), waits.after("names"), hx.NodeSpec(text, big)), run_id="r"
        )

    with hx.Lab(pool=pool, store="memory://") as lab:
        old = start("old")
        until(lambda: old.nodes["answer"].state == "RUNNING")
        old.cancel()
        until(lambda: old.resting)
        lab.delete("r")
        new = start("new")
        open_gate(tmp_path / "old")
        open_gate(tmp_path / "new")
        assert new.wait(30) == {"names": ["answer", "names", "new"], "answer": "new", "new": big(1)}
        assert [row.id for row in lab.runs()] == ["r"]


def test_a_cache_entry_of_a_deleted_run_never_finds_a_row_of_the_next_one(
    lab: hx.Lab, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Housekeeping, "_forget_cached", lambda *args: asyncio.sleep(0))
    for k in (1, 2):
        lab.start(graph(cache=True, params={"k": k}), run_id="r").wait(30)
        if k == 1:
            lab.delete("r")
    assert lab.start(graph(cache=True, params={"k": 1})).wait(30)["first"] == "1"


def test_in_a_store_that_cannot_drop_streams_the_id_is_not_used_again() -> None:
    class Own(MemoryStore):
        drop = None

    with hx.Lab(pool="inline", store=Own()) as lab:
        edited(lab, last=1)
        lab.delete("r")
        assert (lab.runs(), stored(connection_of(lab).shipping.blobs)) == ([], [])
        with pytest.raises(hx.Refused, match="choose another id"):
            edited(lab, last=1)


@pytest.mark.slow
@pytest.mark.parametrize("earlier_release", [False, True])
def test_the_sqlite_file_shrinks(tmp_path: Path, earlier_release: bool) -> None:
    def size() -> int:
        return sum(file.stat().st_size for file in tmp_path.glob("lab.db*"))

    with opened(tmp_path) as lab:
        nodes = [hx.NodeSpec(f"n{k}", lambda k: os.urandom(60_000), params={"k": k}) for k in range(30)]
        lab.start(hx.Dag.of(*nodes), run_id="r").wait(30)
    if earlier_release:
        with closing(sqlite3.connect(tmp_path / "lab.db")) as db:
            db.executescript("PRAGMA auto_vacuum = NONE; VACUUM")
    with opened(tmp_path) as lab:
        assert size() > 1_800_000
        lab.delete("r")
        assert size() < 200_000


def test_archived_events_go_with_their_run(tmp_path: Path) -> None:
    with opened(tmp_path) as lab:
        edited(lab, last=2)
    compact(tmp_path, least=3, keep=0)
    with opened(tmp_path) as lab:
        code = {spec.blob.partition(".")[0] for spec in lab.attach("r").dag.nodes.values()}
        lab.delete("r")
        assert {blob.sha256 for blob in connection_of(lab).shipping.blobs.listed()} == code


# -- kills


@pytest.mark.slow
@pytest.mark.parametrize("verb", ["prune", "delete"])
def test_repeating_finishes_what_a_kill_at_any_write_has_left(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, verb: str
) -> None:
    with opened(tmp_path) as lab:
        edited(lab).fork(version=2, run_id="fork").wait(30)
    writes = 0

    def failing(real: Any) -> Any:
        def write(*args: Any, **options: Any) -> Any:
            nonlocal writes
            if (writes := writes - 1) < 0 and "fence" not in options:
                raise hx.StoreUnavailable("killed")
            return real(*args, **options)

        return write

    for kind, name in ((SqliteStore, "commit"), (SqliteStore, "drop"), (FileBlobs, "remove")):
        monkeypatch.setattr(kind, name, failing(getattr(kind, name)))
    shutil.copytree(tmp_path, copy := tmp_path.with_name(f"{tmp_path.name}-copy"))
    for allowed in range(1, 100):
        shutil.rmtree(tmp_path)
        shutil.copytree(copy, tmp_path)
        writes = 1000
        with opened(tmp_path, leader=False) as lab:
            work = lab.open_run("r").prune if verb == "prune" else lambda: lab.delete("r")
            writes = allowed
            with suppress(hx.StoreUnavailable):
                work()
            killed, writes = writes < 0, 1000
            assert lab.open_run("fork").result("big") == big(2)
            work()
            assert stored(tmp_path / "blobs") == ([2, 3, 4, 5] if verb == "prune" else [2]), allowed
            assert [row.id for row in lab.runs()] == (["r", "fork"] if verb == "prune" else ["fork"])
            assert (connection_of(lab).in_store(lambda store: store.read("run/r")) == []) is (verb == "delete")
        if not killed:
            break
    assert 2 < allowed < 99


# -- other processes and stores


@pytest.mark.slow
def test_the_commands_need_no_lab_and_audit_and_export_still_pass(tmp_path: Path, command: Callable[..., str]) -> None:
    with opened(tmp_path) as lab:
        edited(lab).fork(version=1, run_id="fork").wait(30)
    head, r, fork, *_ = (line.split() for line in command("du").splitlines())
    assert head == ["run", "versions", "current", "replaced", "other", "journal"]
    assert (r[:6], fork[:6]) == (["r", "5", "100", "kB", "100", "kB"], ["fork", "1", "100", "kB", "0", "B"])
    assert "`hexdag-lab prune --keep 1` frees the 300 kB" in command("du", "--keep", "1")
    assert "only a person" in command("prune", "r", "--by", "bot", code=2)
    assert "at least 1" in command("prune", "--keep", "0", code=2)
    assert command("prune", "--keep", "1", "--by", "dana") == "2 runs: 300 kB freed\n"
    assert "no run 'nope'" in command("prune", "nope", "r", "--by", "dana", code=2)
    assert "hexdag-lab prune" not in command("du", "--keep", "1")
    command("audit", "r")
    command("export", "r", "r.zip")
    assert "r is deleted: 100 kB freed" in command("delete", "r", "--by", "dana")
    assert "dana has deleted it" in command("audit", "r", code=2)
    command("import", "r.zip")
    command("audit", "r")
    with opened(tmp_path) as lab:
        run = lab.attach("r")
        run.revert(to=3).wait(30)
        assert run.wait(30)["first"] == "3"


@pytest.mark.parametrize("leads", [True, False])
def test_a_run_that_its_leader_has_left_is_pruned_without_being_continued(tmp_path: Path, leads: bool) -> None:
    with opened(tmp_path) as lab:
        run = edited(lab, last=2)
        run.propose(run.dag.add_node(hx.NodeSpec("gated", gated, params={"gate": str(tmp_path / "gate")}))).wait(30)
        until(lambda: run.nodes["gated"].state == "RUNNING")
    open_gate(tmp_path / "gate")
    with opened(tmp_path, leader=leads) as lab:
        run = lab.open_run("r")
        seq = run.seq
        assert (run.prune(keep=1), run.seq, lab.runs()[0].led) == (SIZE + 2, seq + 1, False)
    with opened(tmp_path) as lab:
        assert lab.attach("r").wait(30)["gated"] == "2"
    assert audit(url_of(tmp_path), "r").findings == ()


SERVERS = [pytest.param(kind, marks=pytest.mark.server) for kind in ("redis", "etcd", "consul")]


@pytest.mark.parametrize("kind", ["sqlite", *SERVERS])
@pytest.mark.slow
def test_a_follower_prunes_and_deletes_and_hears_of_the_leaders_delete(
    kind: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, request: pytest.FixtureRequest
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(registry, "live", lambda key: None)  # two labs of one store, as in two processes
    store = url_of(tmp_path) if kind == "sqlite" else f"{request.getfixturevalue('server_url')(kind)}?lab=disk"
    with hx.Lab(pool="inline", store=store) as leader, hx.Lab(store=store, leader=False) as follower:
        blobs = connection_of(leader).shipping.blobs
        edited(leader, last=3)
        run = follower.attach("r")
        run.revert(to=1).wait(30)  # this command stays in the inbox, and names the result
        edit(run, 4).prune(keep=1)
        assert stored(blobs) == [4]
        follower.delete("r")
        assert (stored(blobs), leader.runs()) == ([], [])
        edited(leader, last=2)
        run = follower.attach("r")
        assert run.result("first") == "2"
        assert audit(store, "r").findings == ()
        leader.delete("r")
        until(lambda: connection_of(follower).feed("r").ended)
        with pytest.raises(hx.Refused, match="was deleted"):
            run.wait(30)


# -- the notice


@pytest.mark.slow
@pytest.mark.records_warnings
def test_the_lab_says_once_that_replaced_results_take_much_room(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(storage, "MOST_REPLACED", 1.5 * SIZE)
    with warnings.catch_warnings(record=True) as said:
        warnings.simplefilter("always")
        with opened(tmp_path) as lab:
            run = edited(lab, last=4)
            assert said == []
            edit(run, 5, 6)
        with opened(tmp_path) as lab:
            edit(lab.attach("r"), 7)
    (notice,) = (str(warning.message) for warning in said)
    assert notice.startswith("replaced results take up to 200 kB of disk. run.prune(), or `hexdag-lab prune r`")
    assert stored(tmp_path / "blobs") == [1, 2, 3, 4, 5, 6, 7]
