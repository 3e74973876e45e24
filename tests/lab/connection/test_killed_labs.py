"""Labs leave nothing in the system's temporary directory: what a killed one could not remove, the next one does."""

from __future__ import annotations

import errno
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.runtime.pools.local.cluster import OwnCluster
from tests.lab.conftest import until

KILLED = """
import os, signal
import hexdag_lab as hx
lab = hx.Lab(pool="inline", store="memory://")
os.kill(os.getpid(), signal.SIGKILL)
"""


def test_the_next_lab_removes_the_folders_of_a_killed_one_only(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    subprocess.run([sys.executable, "-c", KILLED], check=False)
    (left,) = tmp_path.glob("hexdag-*")
    strange = tmp_path / "hexdag-of-another-program"
    strange.mkdir()
    with hx.Lab(pool="inline", store="memory://") as one:
        until(lambda: not left.exists())
        with hx.Lab(pool="inline", store="memory://") as other:
            assert {one.shipping.blobs.put(b"x"), other.shipping.blobs.put(b"x")}  # both still have theirs
            assert len(list(tmp_path.glob("hexdag-lab-*"))) == 2
    assert list(tmp_path.glob("hexdag-*")) == [strange]


def test_a_cluster_that_cannot_start_leaves_no_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    cluster = OwnCluster(workers=1)
    for where, what in ((Path, "write_text"), (socket, "socket")):
        with monkeypatch.context() as full:
            full.setattr(where, what, _no_space)
            with pytest.raises(OSError, match="No space left"):
                cluster.start()
    cluster.stop()
    assert list(tmp_path.iterdir()) == []


def _no_space(*_: object, **__: object) -> None:
    raise OSError(errno.ENOSPC, "No space left on device")
