"""What `make test-all` installs as root is in the README, and a variable switches it off. `apt-get` is a fake here."""

from __future__ import annotations

import os
import shutil
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[1]
SWITCH = "HEXDAG_NO_SYSTEM_PACKAGES"


class Machine:
    """A copy of the scripts, on a machine without Chromium and the servers, whose Python cannot make environments."""

    def __init__(self, home: Path) -> None:
        self.home, self.bin = home, home / "bin"
        shutil.copytree(ROOT / ".ci", home / ".ci")
        self.bin.mkdir()
        for name in ("sh", "dirname", "cmp"):
            (self.bin / name).symlink_to(shutil.which(name) or name)
        self.fake("id", "echo 0")
        self.fake("apt-get", f'echo "$@" >>"{home}/apt.log"')
        self.fake("python", 'case "$2" in *ensurepip*) exit 1 ;; *) echo python3.11-venv ;; esac')

    def fake(self, name: str, script: str) -> None:
        (self.bin / name).write_text(f"#!/bin/sh\n{script}\n")
        (self.bin / name).chmod(0o755)

    def run(self, *words: str, **variables: str) -> subprocess.CompletedProcess[str]:
        environment = {"PATH": str(self.bin), **variables}
        command = [self.bin / "sh", *words]
        return subprocess.run(command, cwd=self.home, env=environment, capture_output=True, text=True, check=False)

    def apt_calls(self) -> list[str]:
        log = self.home / "apt.log"
        return log.read_text().splitlines() if log.exists() else []

    def installed(self) -> list[str]:
        return [name for call in self.apt_calls() for name in call.partition("--no-install-recommends")[2].split()]


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    return Machine(tmp_path)


@pytest.mark.parametrize("variables", [{}, {SWITCH: ""}, {SWITCH: "0"}])
def test_root_gets_the_packages_that_the_readme_names(machine: Machine, variables: dict[str, str]) -> None:
    done = machine.run(".ci/packages", **variables)
    machine.run(".ci/bootstrap", ".venv", "python", **variables)
    assert done.returncode == 0
    assert SWITCH in done.stdout
    servers = ["redis-server", "etcd-server", "postgresql", "pgbouncer", "mariadb-server-core"]
    assert machine.installed() == ["chromium", *servers, "fonts-dejavu-core", "python3.11-venv"]
    readme = (ROOT / "README.md").read_text("utf-8")
    assert [name for name in machine.installed() if f"`{name.replace('3.11', '3.X')}`" not in readme] == []
    assert f"{SWITCH}=1 make test-all" in readme


def test_with_the_variable_apt_is_not_called_and_the_tests_go_on(machine: Machine) -> None:
    done = machine.run(".ci/packages", **{SWITCH: "1"})
    assert (done.returncode, machine.apt_calls()) == (0, [])
    packages = "chromium redis-server etcd-server postgresql pgbouncer mariadb-server-core"
    assert f"tests that need {packages} are skipped" in done.stdout


def test_with_the_variable_a_python_without_venv_is_told_what_it_lacks(machine: Machine) -> None:
    done = machine.run(".ci/bootstrap", ".venv", "python", **{SWITCH: "1"})
    assert (done.returncode, machine.apt_calls()) == (1, [])
    assert "sudo apt-get install python3.11-venv" in done.stderr


def test_nothing_is_installed_for_other_users(machine: Machine) -> None:
    machine.fake("id", "echo 1000")
    assert (machine.run(".ci/packages").returncode, machine.apt_calls()) == (0, [])


def test_only_one_script_calls_apt() -> None:
    scripts = [ROOT / "Makefile", *(ROOT / ".ci").iterdir()]
    calling = [path.name for path in scripts if "apt-get" in path.read_text("utf-8").replace("sudo apt-get", "")]
    assert calling == ["apt"]


def test_make_test_runs_only_the_bootstrap_and_pytest() -> None:
    command = ["make", "--dry-run", "--no-print-directory", "test"]
    bootstrap, tests = subprocess.check_output(
        command, cwd=ROOT, env={"PATH": os.environ["PATH"]}, text=True
    ).splitlines()
    assert bootstrap == "sh .ci/bootstrap"
    assert tests.startswith(".venv/bin/python -m pytest ")
