"""Labs leave nothing in the system's temporary directory: what a killed one could not remove, the next one does."""

from __future__ import annotations

import errno
import os
import signal
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.runtime.pools.local.cluster import OwnCluster
from tests.lab.conftest import until

KILLED = """
import os, signal
import hexdag_lab as hx
lab = hx.Lab(pool="inline", store="memory://")
os.kill(os.getpid(), signal.SIGKILL)
"""
NOTEBOOK = """
import os, signal, sys
from IPython.core.interactiveshell import InteractiveShell
shell = InteractiveShell.instance()
for cell in (
    "import hexdag_lab as hx; lab = hx.Lab(workers=1); run = lab.live()",
    "@hx.node\\ndef guess(x=1.0): return x",
    "@hx.node\\ndef loss(guess): return abs(guess)",
    "run.wait(60); study = run.improve('loss', best='min', may_change=['guess'])",
    "assert study.submit(params={'guess': {'x': 0.5}}).wait(60).score == 0.5",
):
    shell.run_cell(cell).raise_error()
os.kill(os.getpid(), signal.SIGKILL) if sys.argv[1] == "killed" else shell.user_ns["lab"].close()
"""


@pytest.mark.slow
@pytest.mark.dask
@pytest.mark.parametrize(("end", "code"), [("closed", 0), ("killed", -signal.SIGKILL)])
def test_the_workers_of_a_notebook_and_its_study_leave_nothing(end: str, code: int, tmp_path: Path) -> None:
    (temporary := tmp_path / "tmp").mkdir()
    environment = {**os.environ, "TMPDIR": str(temporary), "IPYTHONDIR": str(tmp_path / "ipython")}
    ended = subprocess.run([sys.executable, "-c", NOTEBOOK, end], cwd=tmp_path, env=environment, check=False)
    assert ended.returncode == code
    until(lambda: not list(temporary.iterdir()))


@pytest.mark.slow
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
            assert {
                connection_of(one).shipping.blobs.put(b"x"),
                connection_of(other).shipping.blobs.put(b"x"),
            }  # both still have theirs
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
