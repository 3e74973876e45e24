"""A source's result is that of its last poll in every process, and the lab stores one copy of it."""

import shutil
import threading
from datetime import date
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.blobs import FileBlobs
from hexdag_lab.cli import main
from hexdag_lab.core.base.errors import StoreUnavailable
from hexdag_lab.runtime.artifacts.poll_results import ReplacedCopies, latest_listing
from hexdag_lab.runtime.journal import export_import
from hexdag_lab.worker.services import WorkerServices
from tests.queues.walking import ME, PATIENCE
from tests.runtime.kit import until

KEY = "T1", date(2027, 1, 4)


@hx.node
def tickets(folder, tag=""):
    status = Path(folder, "status").read_text()
    if status == "down":
        raise OSError(status)
    unfit = {"T2": threading.Lock()} if status == "unfit" else {}
    return {KEY: {"status": status}, **unfit}


@hx.node(each="tickets")
def solve(ticket):
    return "answered"


def listed(status):
    return {KEY: {"status": status}}


class Helpdesk:
    def __init__(self, folder):
        self.folder, self.store = folder, f"sqlite:///{folder}/lab.db"
        Path(folder, "status").write_text("new")

    def lab(self, **options):
        return hx.Lab(store=self.store, owner=ME, **(options or {"pool": "inline"}))

    def open(self, lab, name="desk"):
        desk = lab.queue(name, hx.Dag.of(tickets, solve), inputs={"folder": str(self.folder)}, every=3600)
        desk.wait(PATIENCE)
        return desk

    def poll(self, desk, *statuses):
        for status in statuses:
            Path(self.folder, "status").write_text(status)
            desk.poll()
            desk.wait(PATIENCE)

    def copies(self):
        blobs = FileBlobs(self.folder / "blobs")
        found = []
        for blob in blobs.listed():
            try:
                found += [blob.sha256] if b'"poll_of"' in blobs.get(blob.sha256) else []
            except StoreUnavailable:  # it was deleted meanwhile
                continue
        return found

    def command(self, *words):
        assert main([*map(str, words), "--store", self.store]) == 0


@pytest.fixture
def helpdesk(tmp_path):
    return Helpdesk(tmp_path)


@pytest.mark.parametrize("options", [{}, pytest.param({"workers": 1}, marks=[pytest.mark.dask, pytest.mark.slow])])
def test_the_leader_a_follower_and_the_next_leader_read_the_last_poll(helpdesk, options):
    with helpdesk.lab(**options) as lab, helpdesk.lab(leader=False) as other:
        desk = helpdesk.open(lab)
        followed = other.queue("desk")
        for status in ("open", "closed", "open", "open"):
            helpdesk.poll(followed, status)
            assert followed.result("tickets") == desk.result("tickets") == listed(status)
        until(lambda: len(helpdesk.copies()) == 1)
    with helpdesk.lab() as lab:
        assert lab.queue("desk").wait(PATIENCE)["tickets"] == listed("open")


def test_a_worker_that_cannot_reach_the_blobs_sends_the_copy_to_the_leader(helpdesk, monkeypatch):
    def without_blobs(*args, **options):
        return WorkerServices(*args, **options)._replace(keep=None)

    monkeypatch.setattr("hexdag_lab.runtime.pools.inline.WorkerServices", without_blobs)
    with helpdesk.lab() as lab:
        desk = helpdesk.open(lab)
        helpdesk.poll(desk, "open", "closed")
        assert desk.result("tickets") == listed("closed")
        until(lambda: len(helpdesk.copies()) == 1)


@pytest.mark.parametrize("is_follower", [False, True])
def test_a_reader_that_a_poll_overtakes_gets_the_newer_result(helpdesk, monkeypatch, is_follower):
    with helpdesk.lab() as lab, helpdesk.lab(leader=False) as other:
        desk = helpdesk.open(lab)
        followed = other.queue("desk") if is_follower else desk
        followed.wait(PATIENCE)
        real = FileBlobs.get

        def after_a_poll(blobs, name):
            monkeypatch.setattr(FileBlobs, "get", real)
            helpdesk.poll(desk, "closed")
            until(lambda: not blobs.has(name))
            return real(blobs, name)

        monkeypatch.setattr(FileBlobs, "get", after_a_poll)
        assert followed.result("tickets") == listed("closed")


@pytest.mark.filterwarnings("ignore::UserWarning")
def test_changes_reverts_reruns_and_failed_polls_leave_one_copy(helpdesk):
    with helpdesk.lab() as lab:
        desk = helpdesk.open(lab)
        steps = {
            "changed": lambda: desk.set_params("tickets", {"tag": "b"}).vote(ME, "approve"),
            "reverted": lambda: (desk.revert(to=1), desk.poll()),
            "rerun": lambda: desk.rerun("tickets"),
            "down": desk.poll,
            "closed": desk.poll,
        }
        for status, step in steps.items():
            Path(helpdesk.folder, "status").write_text(status)
            step()
            assert desk.wait(PATIENCE).get("tickets") == (None if status == "down" else listed(status))
            until(lambda: len(helpdesk.copies()) == 1)


def test_two_queues_with_equal_results_each_have_their_copy(helpdesk):
    with helpdesk.lab() as lab:
        desk, other = helpdesk.open(lab), helpdesk.open(lab, "other")
        (first,) = latest_listing(desk.state).parts
        helpdesk.poll(desk, "closed")
        until(lambda: first not in helpdesk.copies())
        assert other.result("tickets") == listed("new")


@pytest.mark.filterwarnings("ignore::UserWarning")
def test_a_case_that_cannot_be_stored_is_left_out(helpdesk):
    with helpdesk.lab() as lab:
        desk = helpdesk.open(lab)
        helpdesk.poll(desk, "unfit")
        assert desk.result("tickets") == listed("unfit")


def test_cases_arrive_although_the_copy_cannot_be_written(helpdesk, monkeypatch):
    real = FileBlobs.put

    def put(blobs, data):
        if b'"poll_of"' in data:
            raise StoreUnavailable("the disk is full")
        return real(blobs, data)

    monkeypatch.setattr(FileBlobs, "put", put)
    with helpdesk.lab() as lab, pytest.warns(UserWarning, match="rebuilt from its cases: the disk is full"):
        assert list(helpdesk.open(lab).result("solve").values()) == ["answered"]


@pytest.fixture
def leftovers(helpdesk, monkeypatch):
    """A store whose leader has deleted no copy, as if it had been killed after each poll."""
    with monkeypatch.context() as patch, helpdesk.lab() as lab:
        patch.setattr(ReplacedCopies, "follow", lambda *_: set())
        helpdesk.poll(helpdesk.open(lab), "open", "closed")
    assert len(helpdesk.copies()) == 3


def test_the_next_leader_deletes_the_copy_that_a_kill_has_left(helpdesk, leftovers):
    with helpdesk.lab() as lab:
        assert lab.queue("desk").result("tickets") == listed("closed")
        until(lambda: len(helpdesk.copies()) == 2)


def test_gc_deletes_all_copies_but_the_last(helpdesk, leftovers):
    helpdesk.command("gc", "--older-than", "0")
    assert len(helpdesk.copies()) == 1
    helpdesk.command("audit", "desk")
    with helpdesk.lab() as lab:
        assert lab.queue("desk").result("tickets") == listed("closed")


def test_deleting_a_queue_deletes_its_copies(helpdesk, leftovers):
    with helpdesk.lab() as lab:
        lab.queue("desk").cancel()
        lab.delete("desk")
    assert helpdesk.copies() == []


def test_an_export_has_its_copy_although_a_poll_replaces_that_meanwhile(helpdesk, tmp_path, monkeypatch):
    real, file = export_import.write_package, tmp_path / "desk.hexdag"
    with helpdesk.lab() as lab:
        desk = helpdesk.open(lab)
        helpdesk.poll(desk, "open")
        (copy,) = latest_listing(desk.state).parts

        def after_a_poll(*args):
            helpdesk.poll(desk, "closed")
            until(lambda: copy not in helpdesk.copies())
            real(*args)

        monkeypatch.setattr(export_import, "write_package", after_a_poll)
        helpdesk.command("export", "desk", file)
    (tmp_path / "elsewhere").mkdir()
    shutil.copy(tmp_path / "key", tmp_path / "elsewhere")
    elsewhere = Helpdesk(tmp_path / "elsewhere")
    elsewhere.command("import", file)
    with elsewhere.lab() as lab:
        assert lab.open_run("desk").result("tickets") == listed("open")


def test_a_backup_without_the_copy_is_sound_and_warns_until_the_next_poll(helpdesk):
    with helpdesk.lab() as lab:
        (copy,) = latest_listing(helpdesk.open(lab).state).parts
    FileBlobs(helpdesk.folder / "blobs").remove(copy)
    helpdesk.command("audit", "desk")
    with helpdesk.lab() as lab:
        desk = lab.queue("desk")
        with pytest.warns(UserWarning, match="rebuilt from its cases"):
            assert desk.result("tickets") == {"T1/2027-01-04": {"status": "new"}}
        helpdesk.poll(desk, "new")
        assert desk.result("tickets") == listed("new")


def test_an_earlier_moment_does_not_get_the_result_of_a_later_poll(helpdesk):
    with helpdesk.lab() as lab, helpdesk.lab(leader=False) as other:
        desk = helpdesk.open(lab)
        seq = desk.seq
        followed = other.queue("desk")
        helpdesk.poll(followed, "closed")
        until(lambda: len(helpdesk.copies()) == 1)
        with pytest.warns(UserWarning, match="rebuilt from its cases"):
            assert list(followed.at(seq).result("tickets").values()) == [{"status": "new"}]
