"""What confined code can reach."""

from __future__ import annotations

import json
import os
import platform
import re
import socket
import subprocess
import sys
import sysconfig
import tempfile
from dataclasses import replace
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.core.runs.files import LabLocation
from hexdag_lab.worker.sandbox import confine, landlock, seccomp
from hexdag_lab.worker.surroundings.process import here
from tests.worker.sandbox import promises
from tests.worker.sandbox.confined import MARKS, confined

pytestmark = MARKS
ROOT = Path(__file__).parents[3]
NOBODY = 65534


def readable(names: list[str]) -> list[str]:
    found = []
    for name in names:
        try:
            Path(name).read_bytes()
        except PermissionError:
            continue
        found.append(name)
    return found


def test_code_reaches_no_file_socket_or_process_of_others() -> None:
    assert promises.in_an_attempt() == promises.ALLOWED


def test_older_versions_of_landlock_keep_the_same_promises() -> None:
    versions = [str(abi) for abi in (1, 3, 4) if abi <= landlock.version()]
    said = subprocess.check_output([sys.executable, promises.__file__, *versions], text=True)
    assert list(map(json.loads, said.splitlines())) == [promises.ALLOWED] * len(versions)


@pytest.mark.skipif(os.getuid() != 0, reason="all other tests run without root already")
def test_the_promises_hold_for_a_user_who_is_not_root() -> None:
    environment = {"PYTHONPATH": f"{ROOT}:{sysconfig.get_path('purelib')}", "PATH": os.defpath}
    as_nobody = {"user": NOBODY, "group": NOBODY, "extra_groups": [], "env": environment, "cwd": "/", "text": True}
    for python in (sys.executable, f"/usr/bin/python3.{sys.version_info[1]}"):
        try:
            subprocess.check_output([python, "-c", "import hexdag_lab, psutil"], **as_nobody)
        except OSError, subprocess.CalledProcessError:
            continue
        assert json.loads(subprocess.check_output([python, promises.__file__], **as_nobody)) == promises.ALLOWED
        return
    pytest.skip("only root can run this Python")


def test_the_labs_files_stay_unreadable_in_a_folder_that_is_allowed(tmp_path: Path) -> None:
    names = ["data/a.csv", "b.csv", ".hexdag/key", "store/lab.db", "store/notes.txt", "../above.txt"]
    project = tmp_path / "project"
    for name in names:
        (project / name).parent.mkdir(parents=True, exist_ok=True)
        (project / name).write_text("dummy")
    (project / "link").symlink_to(".hexdag/key")
    where = {"directory": str(project), "site": LabLocation(own=(str(project / "store/lab.db"),))}

    def read(*allowed: str, **more: tuple[str, ...]) -> list[str]:
        return confined(readable, {"names": [*names, "link"]}, sandbox=hx.Sandbox(read=allowed), **where, **more).value

    assert read() == read(".hexdag", ".hexdag/key", "link", "missing") == []
    assert read("data", files=("b.csv",)) == ["data/a.csv", "b.csv"]
    assert read(".") == ["data/a.csv", "b.csv", "store/notes.txt"]
    assert read("..") == ["data/a.csv", "b.csv", "store/notes.txt", "../above.txt"]


def test_the_temporary_folders_of_labs_stay_unreadable() -> None:
    with tempfile.NamedTemporaryFile(prefix="hexdag-") as ours, tempfile.NamedTemporaryFile() as other:
        sandbox = hx.Sandbox(read=tempfile.gettempdir())
        assert confined(readable, {"names": [ours.name, other.name]}, sandbox=sandbox).value == [other.name]


def test_of_a_project_that_is_installed_for_editing_only_the_package_is_readable() -> None:
    names = [hx.__file__, str(ROOT / "pyproject.toml")]
    assert confined(readable, {"names": names}, directory=str(ROOT)).value == [hx.__file__]


def test_only_named_variables_arrive_and_those_of_the_run_come_first(monkeypatch: pytest.MonkeyPatch) -> None:
    def variables() -> list[object]:
        found = {name: value for name, value in os.environ.items() if name.startswith("DUMMY")}
        return [found, b"DUMMY" in Path("/proc/self/environ").read_bytes()]

    for name in ("DUMMY_A", "DUMMY_B", "DUMMY_SECRET"):
        monkeypatch.setenv(name, "worker")
    around = replace(here(), environment={"DUMMY_A": "run", "DUMMY_TOKEN": "run"})
    found = confined(variables, sandbox=hx.Sandbox(env=["DUMMY_A", "DUMMY_B", "DUMMY_UNSET"]), around=around).value
    assert found == [{"DUMMY_A": "run", "DUMMY_B": "worker"}, False]
    assert confined(variables, sandbox=None).value[0]["DUMMY_SECRET"] == "worker"


@pytest.mark.slow
def test_a_key_in_the_settings_of_a_library_stays_outside(monkeypatch):
    def key():
        import openai

        return openai.api_key

    monkeypatch.setattr("openai.api_key", "of-the-owner")
    assert confined(key, around=here()).value is None
    assert confined(key).value is None
    assert confined(key, sandbox=None).value == "of-the-owner"


def test_a_refusal_names_the_sandbox_and_the_network_can_be_allowed() -> None:
    def connect(port: int) -> bool:
        import ssl

        socket.create_connection(("localhost", port)).close()
        return ssl.create_default_context() is not None

    with socket.create_server(("127.0.0.1", 0)) as listener:
        given = {"port": listener.getsockname()[1]}
        assert "hx.Sandbox(network=True)" in confined(connect, given).failure.message
        assert confined(connect, given, sandbox=hx.Sandbox(network=True)).value is True


def test_an_object_that_acts_when_it_is_unpickled_never_acts_outside(tmp_path: Path) -> None:
    def trap(mark: str) -> object:
        return type("Trap", (), {"__reduce__": lambda self: (os.mkdir, (mark,))})()

    made = confined(trap, {"mark": str(tmp_path / "mark")})
    assert (made.succeeded.result.codec, made.succeeded.result.mac) == ("pickle", "")
    failure = confined(lambda model: 1, {"model": made.succeeded.result}, blobs=made.blobs).failure
    assert "hx.Sandbox(read=" in failure.message
    assert not (tmp_path / "mark").exists()


def test_a_machine_that_cannot_confine_runs_nothing(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(platform, "system", lambda: "Darwin")
    monkeypatch.setattr("hexdag_lab.worker.sandbox.attempt.obstacle", confine.obstacle.__wrapped__)
    failure = confined(lambda mark: os.mkdir(mark), {"mark": str(tmp_path / "mark")}).failure  # noqa: PTH102
    assert re.search("needs 64-bit Linux.*Darwin.*sandbox=False", failure.message)
    assert not (tmp_path / "mark").exists()


@pytest.mark.parametrize(
    ("machine", "header"), [("x86_64", "x86_64-linux-gnu/asm/unistd_64.h"), ("aarch64", "asm-generic/unistd.h")]
)
def test_the_numbers_of_system_calls_are_those_of_the_kernels_headers(machine: str, header: str) -> None:
    if not (file := Path("/usr/include", header)).exists():
        pytest.skip("the headers are not installed")
    known = {name: int(number) for name, number in re.findall(r"#define __NR(?:3264)?_(\w+)\s+(\d+)", file.read_text())}
    assert {name: seccomp.number_of(name, machine) for name in seccomp.NUMBERS} == {
        name: known.get(name) for name in seccomp.NUMBERS
    }
