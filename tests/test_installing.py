"""What people install from a clone works in an environment that has nothing else. Needs a package index."""

from __future__ import annotations

import os
import re
import subprocess
from pathlib import Path
from zipfile import ZipFile

import pytest

from tests.depth import deep
from tests.installing import (
    ROOT,
    build_wheel,
    check_dashboard,
    environment,
    installation,
    output_of,
    pins_of,
)
from tests.main_way import Installation, check_main_way

pytestmark = pytest.mark.process


@pytest.fixture(scope="module")
def wheel(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return build_wheel(ROOT, tmp_path_factory.mktemp("wheel"))


@pytest.fixture
def home(tmp_path: Path) -> Path:
    """A folder outside the checkout."""
    (tmp_path / "home").mkdir()
    return tmp_path / "home"


def test_the_wheel_has_every_file_of_the_package(wheel: Path) -> None:
    tracked = subprocess.run(["git", "ls-files", "hexdag_lab"], cwd=ROOT, capture_output=True, text=True, check=False)
    assert set(tracked.stdout.split()) <= set(ZipFile(wheel).namelist())


def test_the_wheel_installs_the_jupyterlab_extension(wheel: Path) -> None:
    wanted = ".data/data/share/jupyter/labextensions/hexdag-lab/package.json"
    assert any(name.endswith(wanted) for name in ZipFile(wheel).namelist())


def test_the_wheel_declares_the_licences_of_the_bundled_code(wheel: Path) -> None:
    declared = [Path(name).name for name in ZipFile(wheel).namelist() if ".dist-info/licenses/" in name]
    assert sorted(declared) == ["LICENSE", "third-party-licenses.txt"]


def check_first_plot(programs: Path, home: Path) -> None:
    """Her old matplotlib meets the new IPython that we have brought."""
    code = "from hexdag_lab.worker.cell import shell; shell.prepare(); from matplotlib import pyplot; pyplot.figure()"
    subprocess.run([programs / "python", "-c", code], cwd=home, env=os.environ | {"MPLBACKEND": "agg"}, check=True)


def check_extension(programs: Path, home: Path) -> None:
    command = [programs / "jupyter-labextension", "list"]
    listing = subprocess.run(command, cwd=home, capture_output=True, text=True, check=True)
    assert re.search(r"hexdag-lab v\S+ \S*enabled\S* \S*OK", listing.stdout + listing.stderr)


@pytest.mark.slow
@pytest.mark.timeout(1200)
@pytest.mark.parametrize("source", ["wheel", "clone"])
def test_a_plain_installation_works_without_the_judge(source: str, home: Path, tmp_path: Path) -> None:
    programs = installation(source, tmp_path / "environment", ROOT)
    installed = {pin.partition("==")[0] for pin in pins_of(programs)}
    assert not installed & {"hexdag-lab-judge", "optuna", "scikit-learn"}
    check_extension(programs, home)
    check_first_plot(programs, home)
    text = output_of(programs, home, "demo", "research", "--yes", "--pool", "inline")
    assert "Verdict: better" in text
    assert "demo notebook" not in text
    check_dashboard(programs, home)


@deep
@pytest.mark.slow
@pytest.mark.timeout(1200)
@pytest.mark.parametrize("source", ["wheel", "clone"])
def test_a_plain_installation_runs_the_demos(source: str, home: Path, tmp_path: Path) -> None:
    programs = installation(source, tmp_path / "environment", ROOT)
    text = output_of(programs, home, "demo", "--yes")
    assert "The demo has killed the worker" in text
    assert "The goal is met" in text
    assert "needs the extra llm" in text
    text = output_of(programs, home, "demo", "desk", "--yes")
    assert "The demo has killed the worker" in text
    assert "10 writes, 0 repeated" in text
    assert "26 requests, 0 repeated" in text
    text = output_of(programs, home, "demo", "research", "--yes")
    assert text.startswith("Dashboard: http://")
    assert "\nAdvice: " in text
    assert "Verdict: better" in text


@deep
@pytest.mark.slow
@pytest.mark.timeout(600)
def test_a_small_installation_runs_a_graph_and_says_what_it_lacks(wheel: Path, tmp_path: Path) -> None:
    small = ("--group", f"{ROOT / 'pyproject.toml'}:small")
    command = environment(tmp_path / "small", small, ("--no-deps", str(wheel))) / "hexdag-lab"
    (tmp_path / "three.py").write_text("import hexdag_lab as hx\ndag = hx.Dag.of(hx.NodeSpec('three', lambda: 3))\n")

    def said(*words: str) -> str:
        done = subprocess.run([command, *words], cwd=tmp_path, capture_output=True, text=True, check=False)
        return done.stdout + done.stderr

    assert "three = 3" in said("run", "three.py:dag")
    assert "this command needs panel; pip install panel" in said("serve")


@pytest.mark.slow
@pytest.mark.timeout(900)
def test_a_light_installation_runs_votes_on_dask_the_widgets_and_a_queue(wheel: Path, home: Path) -> None:
    light = ("--group", f"{ROOT / 'pyproject.toml'}:light", "ipykernel")  # the user's notebook server brings a kernel
    programs = environment(home.parent / "light", light, ("--no-deps", str(wheel)))
    installed = {pin.partition("==")[0] for pin in pins_of(programs)}
    assert not installed & {"jupyterlab", "matplotlib", "optuna", "scikit-learn", "scipy"}
    light_installation = Installation(str(programs / "python"), "", home)
    check_main_way(light_installation)
    assert "a light installation" in " ".join(light_installation.output_of("doctor").split())
    assert "pip install ./extensions/judge" in light_installation.output_of("check", "sales.ipynb", code=2)
