"""A study on a machine that wants to sleep."""

import os
import time

import pytest

import hexdag_lab as hx
from tests.lab.conftest import until
from tests.lab.study.conftest import DAG, improved, slope


@pytest.mark.slow
def test_a_study_keeps_the_machine_awake_and_time_asleep_does_not_count(tmp_path, monkeypatch):
    lock = tmp_path / "lock"
    for name in ("caffeinate", "systemd-inhibit"):
        (tmp_path / name).write_text(f"#!/bin/sh\n(touch '{lock}'; cat; rm '{lock}')\nexit\n")
        (tmp_path / name).chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}{os.pathsep}{os.environ['PATH']}")
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        run = lab.start(DAG)
        run.wait(30)
        study = improved(run, seconds=600)
        until(lock.exists)
        clock = time.time
        monkeypatch.setattr(time, "time", lambda: clock() + 3600)
        study.submit(**slope(3.0)).wait(30)
        assert study.open
        assert 500 < study.state.deadline - time.time() < 610
        study.stop()
        until(lambda: not lock.exists())
