"""Commands take the place of the blobs from the store, name missing ones, and delete none that a lab needs."""

from __future__ import annotations

import json
import shutil
import socket
import sqlite3
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.blobs import FileBlobs
from hexdag_lab.runtime.journal import compaction
from tests.cli.conftest import Shell, until
from tests.runtime.kit import open_gate, pass_gate

GC = ("gc", "--older-than", "0")


def large(word: str) -> str:
    return word * 100_000


def ready(large: str) -> int:
    return len(large + Path("ready").read_text())


def held(gate: str) -> None:
    pass_gate(gate)


def work(folder: str, word: str = "x", run_id: str = "r", blobs: str | None = None) -> None:
    with hx.Lab(pool="inline", store=url(folder), blobs=blobs) as lab:
        lab.start(hx.Dag.of(hx.NodeSpec("large", large, params={"word": word}, durable=True)), run_id=run_id).wait(30)


def url(folder: str) -> str:
    return f"sqlite:///{Path(folder).absolute()}/lab.db"


def result(folder: str, run_id: str = "r") -> str:
    with hx.Lab(store=url(folder), leader=False) as lab:
        return str(lab.open_run(run_id).result("large"))


def names(folder: str) -> list[str]:
    """The blobs in a folder, the largest last."""
    return [blob.sha256 for blob in sorted(FileBlobs(folder).listed(), key=lambda blob: blob.size)]


def as_of_an_earlier_release(folder: str, blobs: str) -> None:
    shutil.rmtree(Path(blobs, "labs"))
    with closing(sqlite3.connect(f"{folder}/lab.db")) as db, db:
        db.execute("DELETE FROM kv WHERE key IN ('blob-user', 'blobs-path')")


@pytest.fixture(autouse=True)
def _here(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


# -- the place


@pytest.mark.slow
def test_attach_continues_a_run_from_the_place_in_the_store_and_leaves_it_there(shell: Shell) -> None:
    work(".hexdag", blobs="bucket")
    gate = Path("gate").absolute()
    with hx.Lab(pool="inline") as lab:
        run = lab.start(hx.Dag.of(hx.NodeSpec("held", held, params={"gate": str(gate)})), run_id="night")
        until(lambda: run.nodes["held"].state == "RUNNING")
    open_gate(gate)
    assert "run night is SUCCEEDED" in shell("attach", "night", "--pool", "inline")
    assert (result(".hexdag"), Path(".hexdag/blobs").exists()) == (large("x"), False)


@pytest.mark.slow
def test_retry_finds_code_and_inputs_in_the_place_in_the_store(shell: Shell) -> None:
    dag = hx.Dag.of(hx.NodeSpec("large", large, params={"word": "y"}, durable=True), ready)
    with hx.Lab(pool="inline", blobs="bucket") as lab, pytest.raises(hx.RunFailed):
        lab.start(dag, run_id="night").wait(30)
    Path("ready").touch()
    shell("retry", "night", "--pool", "inline")
    assert not Path(".hexdag/blobs").exists()


@pytest.mark.slow
def test_compact_puts_rows_where_the_lab_looks_and_refuses_another_place(
    shell: Shell, monkeypatch: pytest.MonkeyPatch
) -> None:
    work(".hexdag", blobs="bucket")
    monkeypatch.setattr(compaction.Compaction.compact, "__defaults__", (None, 0))
    monkeypatch.setattr("hexdag_lab.cli.commands.storage.Compaction", partial(compaction.Compaction, least=2))
    assert "leave out --blobs" in shell("compact", "--blobs", "typo", code=2)
    assert "r: 0 rows" not in shell("compact")
    assert (result(".hexdag"), Path(".hexdag/blobs").exists(), Path("typo").exists()) == (large("x"), False, False)
    shell("audit", "r")


@pytest.mark.slow
def test_a_run_moves_between_labs_whose_blobs_are_elsewhere(shell: Shell) -> None:
    work(".hexdag", blobs="bucket")
    work("second", "y", "other", blobs="bins")
    assert "2 blobs" in shell("export", "r", "r.hexdag")
    shell("--store", url("second"), "import", "r.hexdag", "--blobs", "typo", code=2)
    shell("--store", url("second"), "import", "r.hexdag")
    assert (result("second"), Path("second/blobs").exists()) == (large("x"), False)


@pytest.mark.slow
def test_an_import_into_a_new_store_sets_its_place_and_protects_its_blobs(shell: Shell) -> None:
    work(".hexdag")
    work("bob", "b", blobs="shared")
    shell("export", "r", "r.hexdag")
    shell("--store", url("new"), "import", "r.hexdag", "--blobs", "shared")
    shell("--store", url("bob"), *GC)
    shutil.copy(".hexdag/key", "new")
    hx.Lab(pool="inline", store=url("new")).close()
    assert result("new") == large("x")


# -- missing blobs


@pytest.fixture(params=["the code of 'large'", "a value of 'large'"])
def lost(request: pytest.FixtureRequest) -> str:
    """How commands name a blob that was deleted."""
    work(".hexdag", blobs="bucket")
    name = names("bucket")["value" in request.param]
    FileBlobs("bucket").remove(name)
    return f"{request.param} (blob {name})"


def test_an_incomplete_export_fails_and_leaves_no_file(shell: Shell, lost: str) -> None:
    Path("old.hexdag").write_text("an earlier backup")
    assert lost in shell("export", "r", "new.hexdag", code=2)
    assert lost in shell("export", "r", "old.hexdag", code=2)
    assert [(file.name, file.read_text()) for file in Path().glob("*?.hexdag*")] == [
        ("old.hexdag", "an earlier backup")
    ]


def test_an_incomplete_export_can_be_ordered_and_says_what_it_lacks(shell: Shell, lost: str) -> None:
    assert lost in shell("export", "r", "r.hexdag", "--allow-missing")
    assert lost in shell("--store", url("new"), "import", "r.hexdag")


@pytest.mark.slow
def test_doctor_and_audit_name_a_missing_blob(shell: Shell, lost: str) -> None:
    assert f"run r: {lost} is missing" in shell("doctor", "--port", "0", code=1)
    assert f"{lost} is missing" in shell("audit", "r", "--save", "r.head", code=1)
    assert Path("r.head").exists()
    assert lost in json.loads(shell("audit", "r", "--json", code=1))["findings"][0]["text"]


def test_audit_names_a_blob_that_was_cut(shell: Shell) -> None:
    work(".hexdag", blobs="bucket")
    name = names("bucket")[1]
    next(Path("bucket").rglob(f"*{name[8:]}*")).write_bytes(b"cut")
    assert f"(blob {name}) is missing or damaged" in shell("audit", "r", code=1)


def test_a_parameter_that_looks_like_a_reference_is_not_a_missing_blob(shell: Shell) -> None:
    node = hx.NodeSpec("echo", lambda blob: blob, params={"blob": f"{'a' * 64}.{'b' * 64}"})
    with hx.Lab(pool="inline") as lab:
        lab.start(hx.Dag.of(node), run_id="r").wait(30)
    shell("export", "r", "r.hexdag")


@pytest.mark.parametrize("file", ["lab.db", "key"])
def test_an_export_does_not_overwrite_the_lab(shell: Shell, file: str) -> None:
    work(".hexdag")
    assert "one of the lab's own files" in shell("export", "r", f".hexdag/{file}", code=2)
    shell("audit", "r")


# -- labs that share their blobs


@pytest.fixture
def gc(shell: Shell) -> partial[str]:
    """Bob's `gc` in a place that he shares with Ann."""
    work("ann", "a", blobs="shared")
    work("bob", "b", blobs="shared")
    return partial(shell, "--store", url("bob"), *GC)


@pytest.mark.slow
def test_gc_waits_until_a_renamed_lab_was_opened(gc: partial[str]) -> None:
    unused = FileBlobs("shared").put(b"unused")
    Path("ann").rename("ann-2026")
    assert url("ann") in gc(code=2)
    assert (unused in names("shared"), Path("ann").exists()) == (True, False)
    assert "1 blob of" in gc("--dry-run", "--also", url("ann-2026"))
    assert result("ann-2026") == large("a")
    assert "1 blob of" in gc()
    assert result("ann-2026") == large("a")


@pytest.mark.slow
@pytest.mark.parametrize("earlier", [False, True])
@pytest.mark.parametrize("blobs", ["shared", None])
def test_gc_does_not_take_a_new_lab_for_the_one_that_had_its_path(
    gc: partial[str], blobs: str | None, earlier: bool
) -> None:
    if earlier:
        as_of_an_earlier_release("ann", "shared")
    Path("ann").rename("ann-2026")
    work("ann", "n", blobs=blobs)
    gc(code=2)
    assert result("ann-2026") == large("a")


@pytest.mark.slow
def test_gc_keeps_the_blobs_of_a_lab_and_of_its_copy(gc: partial[str]) -> None:
    shutil.copytree("ann", "copy")
    work("copy", "c", "later")
    work("ann", "d", "later")
    gc()
    assert (result("copy", "later"), result("ann", "later")) == (large("c"), large("d"))
    shutil.move("ann", "away")
    gc(code=2)


def test_a_copy_that_moves_its_blobs_leaves_the_original_registered(gc: partial[str]) -> None:
    shutil.copytree("ann", "copy")
    work("copy", "c", "later", blobs="own")
    gc()
    assert result("ann") == result("copy") == large("a")


def test_gc_does_not_take_a_copy_on_this_host_for_the_lab_on_another(
    gc: partial[str], shell: Shell, monkeypatch: pytest.MonkeyPatch
) -> None:
    here = socket.gethostname()
    monkeypatch.setattr(socket, "gethostname", lambda: "laptop")
    assert f"on {here}" in shell("--store", url("ann"), *GC, code=2)


def test_gc_forgets_a_lab_that_is_gone_only_when_told(gc: partial[str]) -> None:
    assert "can still be read" in gc("--forget", url("ann"), code=2)
    shutil.rmtree("ann")
    assert f"--forget {url('ann')}" in gc(code=2)
    assert "2 blobs of" in gc("--forget", url("ann"), "--dry-run")  # its result, and its code under its own key
    gc(code=2)
    assert "2 blobs of" in gc("--forget", "sqlite:///ann/lab.db")
    assert "0 blobs" in gc()
    assert result("bob") == large("b")


def test_gc_waits_for_a_lab_in_memory(gc: partial[str]) -> None:
    with hx.Lab(pool="inline", store="memory://", blobs="shared"):
        assert "Close that lab" in gc(code=2)
    gc()


@pytest.mark.parametrize("earlier", [False, True])
@pytest.mark.parametrize("move", [shutil.move, shutil.copytree])
def test_gc_works_in_a_project_that_moved_with_its_own_blobs(shell: Shell, move: Any, earlier: bool) -> None:
    work("a")
    if earlier:
        as_of_an_earlier_release("a", "a/blobs")
    FileBlobs("a/blobs").put(b"unused")
    move("a", "b")
    shutil.rmtree("a", ignore_errors=True)
    assert "1 blob of" in shell("--store", url("b"), *GC)
    assert result("b") == large("x")


def test_gc_refuses_a_place_whose_users_are_unknown(shell: Shell) -> None:
    work(".hexdag")
    name = FileBlobs("theirs").put(b"of another lab")
    shell(*GC, "--blobs", "theirs", code=2)
    assert names("theirs") == [name]
