"""All processes of a lab keep large values in one place: where its store says."""

from __future__ import annotations

import secrets
import shutil
import warnings
from contextlib import chdir, contextmanager

import pytest

import hexdag_lab as hx
from hexdag_lab.blobs import FileBlobs
from hexdag_lab.cli import main
from hexdag_lab.lab.connection import blob_place, registry
from hexdag_lab.lab.connection.launch import Launch
from hexdag_lab.lab.lab import connection_of
from tests.runtime.kit import until


@contextmanager
def client(url, **options):
    """The lab as another process has it."""
    live, registry._LIVE = registry._LIVE, {}
    try:
        made = hx.Lab(store=url, leader=False, **options)
    finally:
        registry._LIVE = live
    with made:
        yield made


@pytest.fixture
def led(url, tmp_path):
    with hx.Lab(pool="inline", store=url, blobs=tmp_path / "elsewhere") as lab:
        yield lab


def test_who_names_none_uses_those_of_the_leader(led, url):
    with warnings.catch_warnings(action="error"), client(url) as lab:
        assert connection_of(lab).shipping.blobs.url == connection_of(led).shipping.blobs.url


def test_who_names_others_is_warned(led, url, tmp_path):
    warned = pytest.warns(UserWarning, match="keeps large values at .*/elsewhere, but this process uses .*/mine")
    with warned, client(url, blobs=tmp_path / "mine") as lab:
        assert connection_of(lab).shipping.blobs.url.endswith("/mine")


def test_a_place_that_nobody_with_the_labs_key_has_written_is_not_used(led, url, tmp_path):
    known = connection_of(led).in_store(lambda store: store.get("blobs"))
    connection_of(led).in_store(lambda store: store.commit(puts={"blobs": known.data.replace(b"elsewhere", b"theirs")}))
    with client(url) as lab:
        assert connection_of(lab).shipping.blobs.url == f"file://{tmp_path}/blobs"


def test_the_next_leader_takes_the_place_from_the_store(led, url, tmp_path):
    led.close()
    with hx.Lab(pool="inline", store=url) as lab, client(url) as other:
        assert (
            connection_of(lab).shipping.blobs.url
            == connection_of(other).shipping.blobs.url
            == f"file://{tmp_path}/elsewhere"
        )


def test_a_leader_refuses_a_place_that_is_not_signed(led, url, tmp_path):
    forged = connection_of(led).in_store(lambda store: store.get("blobs")).data.replace(b"elsewhere", b"theirs")
    connection_of(led).in_store(lambda store: store.commit(puts={"blobs": forged}))
    led.close()
    with pytest.raises(hx.NotAllowed, match="not signed"):
        hx.Lab(pool="inline", store=url)
    assert not (tmp_path / "theirs").exists()


def large():
    return "x" * 100_000


def run_large(store, **options):
    with hx.Lab(pool="inline", store=store, **options) as lab:
        lab.start(hx.Dag.of(hx.NodeSpec("large", large, durable=True)), run_id="r").wait(30)


def place_with_result(store):
    """Where a new leader has the blobs, after it has read a result from them."""
    with hx.Lab(pool="inline", store=store) as lab:
        assert lab.attach("r").result("large") == large()
        return connection_of(lab).shipping.blobs.folder


def test_naming_another_place_moves_the_lab_there_with_its_blobs(url, tmp_path):
    run_large(url, blobs=tmp_path / "old")
    hx.Lab(pool="inline", store=url, blobs=tmp_path / "new").close()
    shutil.rmtree(tmp_path / "old")
    assert place_with_result(url) == tmp_path / "new"
    hx.Lab(pool="inline", store=url, blobs=tmp_path / "blobs").close()
    assert place_with_result(url) == tmp_path / "blobs"


def test_a_follower_learns_of_a_new_place(url, tmp_path, monkeypatch):
    monkeypatch.setattr(blob_place, "POLL_INTERVAL", 0.01)
    with client(url) as dashboard:
        run_large(url, blobs=tmp_path / "later")
        until(lambda: connection_of(dashboard).shipping.blobs.folder == tmp_path / "later")
        assert dashboard.open_run("r").result("large") == large()


@pytest.mark.parametrize("move", [shutil.move, shutil.copytree])
def test_blobs_inside_a_project_go_along_with_it(tmp_path, move):
    run_large(f"sqlite:///{tmp_path}/a/.hexdag/lab.db", blobs=tmp_path / "a/bucket")
    move(tmp_path / "a", tmp_path / "b")
    assert place_with_result(f"sqlite:///{tmp_path}/b/.hexdag/lab.db") == tmp_path / "b/bucket"
    assert (tmp_path / "a").exists() == (move is shutil.copytree)


def test_blobs_outside_a_project_stay_when_it_moves(tmp_path):
    run_large(f"sqlite:///{tmp_path}/a/lab.db", blobs=tmp_path / "shared")
    (tmp_path / "old").mkdir()
    shutil.move(tmp_path / "a", tmp_path / "old/a")
    assert place_with_result(f"sqlite:///{tmp_path}/old/a/lab.db") == tmp_path / "shared"


def test_a_place_that_is_not_mounted_is_not_replaced_by_an_empty_one(url, tmp_path):
    run_large(url, blobs=tmp_path / "disk/blobs")
    shutil.move(tmp_path / "disk", tmp_path / "moved")
    with pytest.raises(hx.StoreUnavailable, match=r"disk/blobs, which does not exist.*blobs="):
        hx.Lab(pool="inline", store=url)
    assert not (tmp_path / "disk").exists()
    hx.Lab(pool="inline", store=url, blobs=tmp_path / "moved/blobs").close()
    assert place_with_result(url) == tmp_path / "moved/blobs"


@pytest.mark.slow
def test_a_lab_on_a_server_finds_its_blobs_from_another_folder_and_after_a_rename(server_url, tmp_path):
    store = f"{server_url('redis')}?lab={secrets.token_hex(4)}"
    for name in ("a/.hexdag", "other/.hexdag"):
        (tmp_path / name).mkdir(parents=True)
    with chdir(tmp_path / "a"):
        run_large(store)
    shutil.copy(tmp_path / "a/.hexdag/key", tmp_path / "other/.hexdag")
    with chdir(tmp_path / "other"):
        assert place_with_result(store) == tmp_path / "a/.hexdag/blobs"
    shutil.move(tmp_path / "a", tmp_path / "b")
    with chdir(tmp_path / "other"):
        assert main(["--store", store, "compact"]) == 2, "it would put rows where the lab does not look"
    with chdir(tmp_path / "b"):
        assert place_with_result(store) == tmp_path / "b/.hexdag/blobs"


def test_the_password_of_a_place_is_in_no_message(url, tmp_path):
    secret = "memory://ann:S3cretPw@place"
    with hx.Lab(pool="inline", store=url, blobs=secret) as lab:
        with pytest.raises(hx.StoreUnavailable) as missing:
            connection_of(lab).shipping.blobs.get("0" * 64)
        with pytest.warns(UserWarning, match="is ignored") as ignored:
            hx.Lab(pool="inline", store=url, blobs=f"{secret}2")
        with pytest.warns(UserWarning, match="keeps large values") as other, client(url, blobs=tmp_path):
            pass
        with pytest.raises(ValueError, match="invalid URL") as invalid:
            FileBlobs("nothing://ann:S3cretPw@place?token=S3cretPw")
        shown = [
            repr(connection_of(lab).shipping.blobs),
            missing.value,
            ignored[0].message,
            other[0].message,
            invalid.value,
        ]
    assert "S3cretPw" not in " ".join(map(str, [*shown, Launch.of("inline", url, secret, 1, 1, 0, "ann")]))
