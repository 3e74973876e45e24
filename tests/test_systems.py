"""macOS and Windows, as far as Linux can stand in for them."""

import os
import subprocess
import sys

import pytest

import hexdag_lab as hx
from hexdag_lab.runtime import process_ids
from tests.runtime.kit import until

WITHOUT_PROC = """
from hexdag_lab.runtime import process_ids
process_ids._pid_space, process_ids._started = (lambda: "0"), (lambda pid: None)
"""
KILLED = """
import os, sys, hexdag_lab as hx
lab = hx.Lab(pool="inline", store=sys.argv[1])
lab.start(hx.Dag.of(hx.NodeSpec("load", lambda: 1)), run_id="sales").wait(30)
os.kill(os.getpid(), 9)
"""
ON_WINDOWS = """
import sys
import psutil  # has its own code for each system
sys.modules.update(dict.fromkeys(["fcntl", "grp", "pwd", "resource", "termios", "tty", "uvloop"]))
from hexdag_lab import HexdagError, Lab
from hexdag_lab.cli.main import main
sys.platform = "win32"
try:
    Lab()
except HexdagError as error:
    print(error)
sys.exit(main(["doctor"]))
"""


@pytest.fixture
def without_proc(monkeypatch):
    monkeypatch.setattr(process_ids, "_pid_space", lambda: "0")
    monkeypatch.setattr(process_ids, "_started", lambda pid: None)


@pytest.mark.usefixtures("without_proc")
def test_without_proc_a_process_is_alive_until_it_has_ended():
    host, _, _, space = process_ids.owner_id().split(":")
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as child:
        owner = f"{host}:{child.pid}:{process_ids._start_of(child.pid)}:{space}"
        assert (process_ids.process_alive(owner), process_ids.process_gone(owner)) == (True, False)
        child.kill()
        until(lambda: process_ids.process_gone(owner))  # a zombie
    assert (process_ids.process_alive(owner), process_ids.process_gone(owner)) == (False, True)
    assert not process_ids.process_gone(owner.replace(space, "boot1")), "another machine with the same name"
    assert not process_ids.process_gone(f"{host}:{os.getpid()}:1.00:{space}"), "the clock was set"


@pytest.mark.slow
@pytest.mark.process
@pytest.mark.usefixtures("without_proc")
def test_without_proc_a_restarted_kernel_leads_at_once(tmp_path):
    store = f"sqlite:///{tmp_path}/lab.db"
    assert subprocess.run([sys.executable, "-c", WITHOUT_PROC + KILLED, store], check=False).returncode == -9
    with hx.Lab(pool="inline", store=store) as lab:
        assert lab.leads
        assert lab.attach("sales").wait(30) == {"load": 1}


@pytest.mark.slow
@pytest.mark.process
def test_on_windows_a_lab_and_doctor_name_wsl_and_make_nothing(tmp_path):
    done = subprocess.run([sys.executable, "-c", ON_WINDOWS], cwd=tmp_path, capture_output=True, text=True, check=False)
    sentence = "Windows is not supported; install hexdag-lab inside WSL (`wsl --install`)\n"
    assert (done.stdout, done.stderr, done.returncode) == (sentence, f"hexdag-lab: {sentence}", 2)
    assert list(tmp_path.iterdir()) == []
