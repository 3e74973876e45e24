"""A project that is moved or copied works in its own folder, and that is no change to propose."""

from __future__ import annotations

import shutil
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.runtime.artifacts.moved_project import ProjectMoves
from hexdag_lab.worker.surroundings.process import here
from tests.queues.walking import ME, PATIENCE, lines
from tests.runtime.failover import LEADS, served

REPOSITORY = Path(__file__).parents[2]
STORE = "sqlite:///.hexdag/lab.db"
SHOP = """
import os
from pathlib import Path

BOOKS = {"text": os.path.dirname(__file__) + "/by_text", "path": Path(__file__).parent / "by_path"}

def write(order):
    for book in ("relative", *BOOKS.values()):
        with open(book, "a") as file:
            print(order, file=file)
"""
RELATIVE_SHOP = """
def write(order):
    with open("relative", "a") as file:
        print(order, file=file)
"""
DESK = """
import os, sys
import hexdag_lab as hx
from shop import write

@hx.tool(approve=lambda order: order.startswith("large"))
def book(order):
    write(order)

@hx.node(each="orders")
def solve(order):
    book(order)

pool, order = sys.argv[1:]
with hx.Lab(owner="ada", store=os.environ["STORE"], **({"workers": 1} if pool == "dask" else {"pool": pool})) as lab:
    if os.path.exists("elsewhere"):
        os.chdir("elsewhere")
    desk = lab.queue("desk", hx.Dag.of(solve))
    for request in desk.inbox():
        print("change" if desk.state.proposals[request.id].call is None else "call")
        request.vote("ada", "approve")
        request.wait(60)
    desk.add({order: order})
    desk.wait_for_inbox(60)
    assert not [case.error for case in desk.cases.values() if case.error]
"""
BOOKS = ("relative", "by_text", "by_path")


@pytest.fixture
def live(tmp_path, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(REPOSITORY))
    monkeypatch.setenv("STORE", STORE)
    folder = tmp_path / "live"
    folder.mkdir()
    (folder / "desk.py").write_text(DESK)
    (folder / "shop.py").write_text(SHOP)
    return folder


def run_script(folder: Path, order: str, pool: str = "inline") -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "desk.py", pool, order]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=180, check=False)
    assert done.returncode == 0, done.stderr
    return done


def work(folder: Path, order: str, pool: str = "inline") -> list[str]:
    """Run the script, which approves all that waits, and return the kinds of those requests."""
    return run_script(folder, order, pool).stdout.split()


def booked(folder: Path, book: str = "relative") -> list[str]:
    return sorted(lines(str(folder / book)))


@pytest.mark.slow
@pytest.mark.process
@pytest.mark.parametrize("pool", ["inline", "dask"])
def test_new_and_waiting_cases_use_the_folder_of_a_copy_and_of_its_renaming(live, pool):
    work(live, "large", pool)
    staging = shutil.copytree(live, live.with_name("staging"))
    assert work(staging, "large too", pool) == ["call"]
    renamed = staging.rename(live / "nested")
    assert work(renamed, "small", pool) == ["call"]
    for book in BOOKS:
        assert booked(live, book) == []
        assert booked(renamed, book) == ["large", "large too", "small"]


@pytest.mark.slow
@pytest.mark.process
def test_the_code_of_a_copy_outlasts_gc_and_an_edit_is_still_proposed(live):
    work(live, "real")
    staging = shutil.copytree(live, live.with_name("staging"))
    work(staging, "first")
    subprocess.run([sys.executable, "-m", "hexdag_lab", "gc", "--older-than", "0"], cwd=staging, check=True)
    assert work(staging, "second") == []
    assert booked(staging, "by_path") == ["first", "real", "second"]
    edited = shutil.copytree(live, live.with_name("edited"))
    (edited / "desk.py").write_text(DESK.replace("    book(order)", "    book(order.upper())"))
    assert work(edited, "third") == ["change"]
    assert booked(edited, "by_path") == ["THIRD", "real"]


@pytest.mark.slow
@pytest.mark.process
def test_a_node_that_cannot_follow_after_a_revert_is_named_and_follows_after_a_pull(live):
    work(live, "first")
    (live / "desk.py").write_text(DESK.replace("    book(order)", "    book(order.upper())"))
    work(live, "second")
    with hx.Lab(pool="inline", store=f"sqlite:///{live}/.hexdag/lab.db", owner=ME) as lab:
        assert lab.queue("desk").revert(to=1).wait(PATIENCE) == "APPLIED"
    staging = shutil.copytree(live, live.with_name("staging"))
    assert f"solve still works in {live}" in run_script(staging, "third").stderr
    subprocess.run([sys.executable, "-m", "hexdag_lab", "pull", "desk", "desk.py"], cwd=staging, check=True)
    assert "still works" not in run_script(staging, "fourth").stderr
    assert booked(staging, "by_path") == ["SECOND", "first", "fourth"]


@pytest.mark.slow
@pytest.mark.process
def test_a_path_that_is_written_out_stays(live):
    (live / "shop.py").write_text(RELATIVE_SHOP.replace('"relative"', repr(str(live / "shared"))))
    work(live, "real")
    done = run_script(shutil.copytree(live, live.with_name("staging")), "practice")
    assert done.stdout.split() == []
    assert "still works" not in done.stderr
    assert booked(live, "shared") == ["practice", "real"]


@pytest.mark.slow
@pytest.mark.process
def test_another_working_directory_is_a_change_which_then_moves_along(live):
    (live / "shop.py").write_text(RELATIVE_SHOP)
    work(live, "first")
    (live / "elsewhere").mkdir()
    assert work(live, "second") == ["change"]
    renamed = live.rename(live.with_name("renamed"))
    assert work(renamed, "third") == []
    assert (booked(renamed), booked(renamed / "elsewhere")) == (["first"], ["second", "third"])


@pytest.mark.slow
@pytest.mark.process
def test_a_project_moves_without_its_store_and_a_store_without_its_project(live, tmp_path, monkeypatch):
    (live / "shop.py").write_text(RELATIVE_SHOP)
    work(live, "large")
    (live / ".hexdag").rename(tmp_path / ".hexdag")
    monkeypatch.setenv("STORE", f"sqlite:///{tmp_path}/.hexdag/lab.db")
    assert work(live, "large too") == ["call"]
    renamed = live.rename(live.with_name("renamed"))
    assert work(renamed, "small") == ["call"]
    assert booked(renamed) == ["large", "large too", "small"]


@pytest.mark.slow
@pytest.mark.process
@pytest.mark.parametrize("pool", [("--pool", "inline"), ("--workers", "1")], ids=["inline", "dask"])
def test_the_service_of_a_copy_runs_beside_that_of_the_original(live, pool):
    (live / "shop.py").write_text(RELATIVE_SHOP)
    work(live, "real")
    staging = live.with_name("staging")
    with served(live, STORE, (*pool, "--ttl", "60"), ()) as original, served(staging, STORE, pool, ()) as copy:
        (service := original("up")).says(LEADS)
        service.freeze()  # so that a plain copy is consistent; it has the lease of a live process
        shutil.copytree(live, staging)
        service.freeze(False)
        copy("up").says(LEADS)
        for folder in (live, staging):
            with hx.Lab(store=f"sqlite:///{folder}/.hexdag/lab.db", leader=False, owner=ME) as lab:
                desk = lab.open_run("desk")
                desk.add({folder.name: folder.name})
                desk.feed.wait(lambda state: state.queue.count("done") == 2, PATIENCE)
    assert (booked(live), booked(staging)) == (["live", "real"], ["real", "staging"])


def test_only_what_has_come_along_follows_a_move(tmp_path):
    old, new = tmp_path / "a" / "desk", tmp_path / "b" / "desk"
    (new / "src").mkdir(parents=True)
    beside = str(tmp_path / "a" / "tools")
    variables = {"MOVED": f"{old}/data", "SHARED": f"{old}/data"}
    stored = replace(here(), directory=str(old), path=("", f"{old}/src", beside), environment=variables)
    files = [f"{old}/.hexdag/lab.db", f"{new}/.hexdag/lab.db"]
    now = {**variables, "MOVED": f"{new}/data"}
    moved = ProjectMoves(files, stored, str(new), now).apply(stored)
    assert ProjectMoves(files, stored, str(old), now).apply(stored) == stored
    assert ProjectMoves(files, stored, str(old.parent), now).apply(stored) == moved
    assert (moved.directory, moved.path, moved.environment) == (str(new), ("", f"{new}/src", beside), now)
