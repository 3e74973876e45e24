"""Reloading an unchanged function restores its stored code, if that was lost."""

from __future__ import annotations

import shutil
from pathlib import Path
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.lab.admin.storage_admin import audit
from hexdag_lab.lab.lab import connection_of


def defined_in(file: str) -> Any:
    """The same function from another file, as after a restart of the kernel. Its pickle differs."""
    names = {"__name__": "__main__"}
    exec(compile("def one():\n    return 1\n", file, "exec"), names)
    return names["one"]


def lose(folder: Path, how: str) -> None:
    if how == "deleted":
        shutil.rmtree(folder)
    for file in folder.glob("??/*"):
        file.write_bytes(b"damaged")


@pytest.fixture
def store(tmp_path: Path) -> str:
    url = f"sqlite:///{tmp_path}/lab.db"
    with hx.Lab(pool="inline", store=url) as lab:
        lab.start(hx.Dag.of(defined_in("first.py"), hx.NodeSpec("two", lambda one: one + 1)), run_id="r").wait(30)
        lab.start(hx.Dag.of(defined_in("first.py")), run_id="alone").wait(30)
    return url


@pytest.mark.parametrize("how", ["deleted", "damaged"])
@pytest.mark.parametrize("file", ["first.py", "second.py"])
def test_reload_restores_lost_code_for_later_processes_too(store: str, tmp_path: Path, file: str, how: str) -> None:
    lose(tmp_path / "blobs", how)
    with hx.Lab(pool="inline", store=store) as lab:
        run = lab.attach("alone")
        run.reload(defined_in(file), rerun=True).wait(30)
        assert run.wait(30) == {"one": 1}
    with hx.Lab(pool="inline", store=store) as lab:
        run = lab.attach("alone")
        run.rerun("one").wait(30)
        assert run.wait(30) == {"one": 1}
    report = audit(store, "alone")
    assert report.findings == report.missing


def test_reload_continues_a_node_that_failed_for_lack_of_its_code(store: str, tmp_path: Path) -> None:
    lose(tmp_path / "blobs", "deleted")
    with hx.Lab(pool="inline", store=store) as lab:
        run = lab.attach("alone")
        run.rerun("one").wait(30)
        with pytest.raises(hx.RunFailed, match=r"is missing.*run.reload"):
            run.wait(30)
        run.reload(defined_in("second.py")).wait(30)
        assert run.wait(30) == {"one": 1}


def test_restored_code_repeats_no_work_and_makes_nothing_stale(store: str, tmp_path: Path) -> None:
    lose(tmp_path / "blobs", "deleted")
    with hx.Lab(pool="inline", store=store) as lab:
        run = lab.attach("r")
        run.reload(defined_in("second.py")).wait(30)
        assert (run.wait(30), run.stale) == ({"one": 1, "two": 2}, {})
        assert [event.node for event in run.events() if type(event).__name__ == "NodeSucceeded"] == ["one", "two"]
        assert connection_of(lab).shipping.blobs.has(run.dag.nodes["one"].blob.partition(".")[0])


def test_reload_restores_code_that_this_process_has_stored_before(tmp_path: Path) -> None:
    one, url = defined_in("first.py"), f"sqlite:///{tmp_path}/lab.db"
    with hx.Lab(pool="inline", store=url) as lab:
        run = lab.start(hx.Dag.of(one), run_id="r")
        run.wait(30)
        lose(tmp_path / "blobs", "deleted")
        run.reload(one).wait(30)
        run.wait(30)
    assert audit(url, "r").findings == ()
