"""New environments, into which tests install what users do. Needs a package index."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import tomllib
from contextlib import chdir
from importlib.metadata import distributions
from pathlib import Path

import httpx
from flit_core import buildapi

ROOT = Path(__file__).parents[1]
BIN = Path(sys.executable).parent
PYTHON = getattr(sys, "_base_executable", sys.executable)
MINORS = re.findall(r"Python :: (3\.\d+)", (ROOT / "pyproject.toml").read_text("utf-8"))
OLDEST = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["dependency-groups"]["oldest"]
JUDGE = ROOT / "extensions" / "judge"


def build_wheel(project: Path, folder: Path) -> Path:
    with chdir(project):
        return folder / buildapi.build_wheel(str(folder))


def environment(folder: Path, *installed: tuple[str, ...], python: str = PYTHON) -> Path:
    """The programs of a new environment with what each `pip install` of these words brings."""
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


def output_of(programs: Path, home: Path, *words: str) -> str:
    """What the installed command prints when it succeeds, with nothing of the checkout on its path."""
    settings = {name: value for name, value in os.environ.items() if name not in ("PYTHONPATH", "HEXDAG_STORE")}
    done = subprocess.run(
        [programs / "hexdag-lab", *words],
        cwd=home,
        env=settings,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout + done.stderr


def check_dashboard(programs: Path, home: Path) -> None:
    command = [programs / "hexdag-lab", "serve", "--json", "--port", "0"]
    with subprocess.Popen(command, cwd=home, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as server:
        try:
            (address,) = json.loads(server.stdout.readline()).values()
            assert "bokeh" in httpx.get(address, follow_redirects=True, trust_env=False, timeout=100).text
        finally:
            server.kill()


def find_python(minor: str) -> str:
    """A Python of this machine; "" if it has none of that version."""
    search = subprocess.run(["sh", ROOT / ".ci/python", minor], capture_output=True, text=True, check=False)
    return search.stdout.strip()


def pins_of(programs: Path) -> set[str]:
    (packages,) = programs.parent.glob("lib/python*/site-packages")
    return {f"{package.name.lower()}=={package.version}" for package in distributions(path=[str(packages)])}


def installation(source: str, folder: Path, *projects: Path) -> Path:
    """Install each project in turn, from a wheel or from the clone's last commit, and return the programs.

    Wheels go beside the oldest libraries. The clone gets the newest."""
    if source == "clone":
        urls = {ROOT: f"git+file://{ROOT}", JUDGE: f"git+file://{ROOT}#subdirectory=extensions/judge"}
        return environment(folder, *((urls[project],) for project in projects))
    wheels = [(str(build_wheel(project, folder.parent)),) for project in projects]
    python = find_python(MINORS[0])
    if not python:
        return environment(folder, *wheels)
    oldest = [pin for pin in OLDEST if JUDGE in projects or not pin.startswith("scikit-learn")]
    programs = environment(folder, tuple(oldest), *wheels, python=python)
    assert set(oldest) <= pins_of(programs)
    return programs
