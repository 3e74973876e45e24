"""What people install from a clone works in an environment that has nothing else. Needs a package index."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path
from zipfile import ZipFile

import pytest
from flit_core import buildapi

from tests.depth import deep

pytestmark = pytest.mark.process
ROOT = Path(__file__).parents[1]
BIN = Path(sys.executable).parent


@pytest.fixture(scope="module")
def wheel(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder, before = tmp_path_factory.mktemp("wheel"), Path.cwd()
    os.chdir(ROOT)
    try:
        return folder / buildapi.build_wheel(str(folder))
    finally:
        os.chdir(before)


def environment(folder: Path, *installed: tuple[str, ...]) -> Path:
    """The programs of a new environment with what each `pip install` of these words brings."""
    python = getattr(sys, "_base_executable", sys.executable)
    subprocess.run([python, "-m", "venv", "--without-pip", str(folder)], check=True)
    told = subprocess.run(
        [BIN / "pip", "config", "get", "global.index-url"], capture_output=True, text=True, check=False
    )
    index = os.environ.get("PIP_INDEX_URL") or told.stdout.strip()  # uv does not read pip's settings
    settings = {**os.environ, **({"UV_DEFAULT_INDEX": index} if index else {})}
    install = [BIN / "uv", "pip", "install", "--no-config", "--quiet", "--python", folder / "bin" / "python"]
    for words in installed:
        done = subprocess.run([*install, *words], env=settings, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr
    return folder / "bin"


def test_the_wheel_has_every_file_of_the_package(wheel: Path) -> None:
    tracked = subprocess.run(["git", "ls-files", "hexdag_lab"], cwd=ROOT, capture_output=True, text=True, check=False)
    assert set(tracked.stdout.split()) <= set(ZipFile(wheel).namelist())


def test_the_wheel_declares_the_licences_of_the_bundled_code(wheel: Path) -> None:
    declared = [Path(name).name for name in ZipFile(wheel).namelist() if ".dist-info/licenses/" in name]
    assert sorted(declared) == ["LICENSE", "third-party-licenses.txt"]


@pytest.mark.slow
@pytest.mark.timeout(1200)
@pytest.mark.parametrize("source", ["wheel", pytest.param("clone", marks=deep)])
def test_an_installation_runs_the_demo_in_an_empty_environment(source: str, wheel: Path, tmp_path: Path) -> None:
    wanted = {"wheel": str(wheel), "clone": f"hexdag-lab @ git+file://{ROOT}"}[source]
    programs = environment(tmp_path / "environment", (wanted,))
    home = tmp_path / "home"
    home.mkdir()
    command = [programs / "hexdag-lab", "demo", "--yes", "--pool", "inline"]
    done = subprocess.run(command, cwd=home, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "The change is pulled into your file" in done.stdout + done.stderr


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
