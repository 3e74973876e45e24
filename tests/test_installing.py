"""What people install from a clone works in an environment that has nothing else. Needs a package index."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import tomllib
from datetime import date, timedelta
from importlib.metadata import distributions
from pathlib import Path
from random import Random
from zipfile import ZipFile

import httpx
import pytest
from flit_core import buildapi

from tests.depth import deep, either
from tests.judge.plain_files.samples import notebook_text
from tests.main_way import Installation, check_main_way

pytestmark = pytest.mark.process
ROOT = Path(__file__).parents[1]
BIN = Path(sys.executable).parent
PYTHON = getattr(sys, "_base_executable", sys.executable)
MINORS = re.findall(r"Python :: (3\.\d+)", (ROOT / "pyproject.toml").read_text("utf-8"))
OLDEST = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["dependency-groups"]["oldest"]
#: a notebook with the usual imports, a data frame and a plot. It leaves a category and a date to the feature finder
HABITS = [
    "%matplotlib inline\nimport matplotlib.pyplot as plt\nimport pandas as pd\n"
    "from sklearn.linear_model import Ridge\nfrom sklearn.model_selection import train_test_split",
    "sales = pd.read_csv('sales.csv')\nsales.plot.scatter('area', 'amount')\nplt.show()",
    "X_train, X_test, y_train, y_test = train_test_split(sales[['area']], sales.amount, random_state=0)",
    "model = Ridge().fit(X_train, y_train)\nmodel.score(X_test, y_test)",
]


def sales_table() -> str:
    random = Random(0)
    lines = ["area,shop,day,amount"]
    for row in range(600):
        area, shop, day = random.uniform(0, 3), random.randrange(30), date(2024, 1, 1) + timedelta(row * 7 % 600)
        amount = area**2 + shop % 5 + day.weekday() / 2 + random.gauss(0, 0.5)
        lines.append(f"{area:.2f},shop {shop},{day},{amount:.2f}")
    return "\n".join(lines)


@pytest.fixture(scope="module")
def wheel(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder, before = tmp_path_factory.mktemp("wheel"), Path.cwd()
    os.chdir(ROOT)
    try:
        return folder / buildapi.build_wheel(str(folder))
    finally:
        os.chdir(before)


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


def test_the_wheel_has_every_file_of_the_package(wheel: Path) -> None:
    tracked = subprocess.run(["git", "ls-files", "hexdag_lab"], cwd=ROOT, capture_output=True, text=True, check=False)
    assert set(tracked.stdout.split()) <= set(ZipFile(wheel).namelist())


def test_the_wheel_installs_the_jupyterlab_extension(wheel: Path) -> None:
    wanted = ".data/data/share/jupyter/labextensions/hexdag-lab/package.json"
    assert any(name.endswith(wanted) for name in ZipFile(wheel).namelist())


def test_the_wheel_declares_the_licences_of_the_bundled_code(wheel: Path) -> None:
    declared = [Path(name).name for name in ZipFile(wheel).namelist() if ".dist-info/licenses/" in name]
    assert sorted(declared) == ["LICENSE", "third-party-licenses.txt"]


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


def agents_in(text: str) -> set[str]:
    """Those with an experiment that has a score, at least on its first fold."""
    return set(re.findall(r"e\d+ by (\w+): (?:\d|stopped, it clearly lost)", text))


def check_report(programs: Path, home: Path) -> None:
    text = " ".join(output_of(programs, home, "check", "sales.ipynb").split())
    assert re.search(r"Your score holds: r2_score 0\.\d+ on 150 test rows", text), text


def check_improve(programs: Path, home: Path) -> None:
    pool = either("inline", "dask")
    text = output_of(programs, home, "improve", "sales.ipynb", "--yes", "--experiments", "6", "--pool", pool)
    assert agents_in(text) == {"features", "tuner"}, text
    assert "Verdict: better" in text
    assert "fails in" not in text  # the note on a plot that lacks its package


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


def check_first_plot(programs: Path, home: Path) -> None:
    """Her old matplotlib meets the new IPython that we have brought."""
    code = "from hexdag_lab.worker.cell import shell; shell.prepare(); from matplotlib import pyplot; pyplot.figure()"
    subprocess.run([programs / "python", "-c", code], cwd=home, env=os.environ | {"MPLBACKEND": "agg"}, check=True)


def check_extension(programs: Path, home: Path) -> None:
    command = [programs / "jupyter-labextension", "list"]
    listing = subprocess.run(command, cwd=home, capture_output=True, text=True, check=True)
    assert re.search(r"hexdag-lab v\S+ \S*enabled\S* \S*OK", listing.stdout + listing.stderr)


def installation(source: str, wheel: Path, folder: Path) -> Path:
    """The wheel goes beside the oldest libraries, which only the oldest Python has. The clone gets the newest."""
    wanted = {"wheel": str(wheel), "clone": f"hexdag-lab @ git+file://{ROOT}"}[source]
    if source == "wheel" and (python := find_python(MINORS[0])):
        programs = environment(folder, tuple(OLDEST), (wanted,), python=python)
        assert set(OLDEST) <= pins_of(programs)
        return programs
    return environment(folder, (wanted,))


@pytest.fixture
def home(tmp_path: Path) -> Path:
    """A folder outside the checkout, with her notebook."""
    folder = tmp_path / "home"
    folder.mkdir()
    (folder / "sales.ipynb").write_text(notebook_text(HABITS))
    (folder / "sales.csv").write_text(sales_table())
    return folder


@pytest.mark.slow
@pytest.mark.timeout(1200)
@pytest.mark.parametrize("source", ["wheel", pytest.param("clone", marks=deep)])
def test_a_plain_installation_checks_and_improves_a_notebook(
    source: str, wheel: Path, home: Path, tmp_path: Path
) -> None:
    programs = installation(source, wheel, tmp_path / "environment")
    check_extension(programs, home)
    check_first_plot(programs, home)
    check_report(programs, home)
    check_improve(programs, home)
    check_dashboard(programs, home)


@deep
@pytest.mark.slow
@pytest.mark.timeout(1200)
@pytest.mark.parametrize("source", ["wheel", "clone"])
def test_a_plain_installation_runs_the_demos(source: str, wheel: Path, home: Path, tmp_path: Path) -> None:
    programs = installation(source, wheel, tmp_path / "environment")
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
    text = output_of(programs, home, "demo", "notebook", "--yes")
    assert agents_in(text) == {"features", "tuner"}, text
    assert "Verdict: better" in text
    assert "The change is pulled into your file" in text
    assert "fails in" not in text


@deep
@pytest.mark.slow
@pytest.mark.timeout(1200)
@pytest.mark.parametrize("minor", MINORS)
def test_a_plain_installation_improves_a_notebook_on_each_python(
    minor: str, wheel: Path, home: Path, tmp_path: Path
) -> None:
    python = find_python(minor)
    if not python:
        pytest.skip(f"this machine has no Python {minor}")
    programs = environment(tmp_path / "environment", (str(wheel),), python=python)
    assert "improve" in output_of(programs, home, "--help")
    check_report(programs, home)
    check_improve(programs, home)
    check_dashboard(programs, home)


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
    assert "needs scikit-learn" in light_installation.output_of("check", "sales.ipynb", code=2)
