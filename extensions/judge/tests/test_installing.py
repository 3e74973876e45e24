"""The judge works beside the workbench in an environment that has nothing else. Needs a package index."""

from __future__ import annotations

import re
import subprocess
from datetime import date, timedelta
from pathlib import Path
from random import Random
from zipfile import ZipFile

import pytest

from tests.depth import deep, either
from tests.installing import (
    JUDGE,
    MINORS,
    ROOT,
    build_wheel,
    check_dashboard,
    environment,
    find_python,
    installation,
    output_of,
)
from tests.notebook_files import notebook_text

pytestmark = pytest.mark.process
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


@pytest.fixture
def home(tmp_path: Path) -> Path:
    """A folder outside the checkout, with her notebook."""
    folder = tmp_path / "home"
    folder.mkdir()
    (folder / "sales.ipynb").write_text(notebook_text(HABITS))
    (folder / "sales.csv").write_text(sales_table())
    return folder


def test_the_wheel_has_every_file_of_the_judge_and_none_of_the_workbench(tmp_path: Path) -> None:
    tracked = subprocess.run(["git", "ls-files"], cwd=JUDGE / "src", capture_output=True, text=True, check=False)
    files = {name for name in ZipFile(build_wheel(JUDGE, tmp_path)).namelist() if ".dist-info/" not in name}
    assert set(tracked.stdout.split()) <= files
    assert all(name.startswith("hexdag_lab/judge/") for name in files)


@pytest.mark.slow
@pytest.mark.timeout(1200)
@pytest.mark.parametrize("source", ["wheel", "clone"])
def test_a_plain_installation_checks_and_improves_a_notebook(source: str, home: Path, tmp_path: Path) -> None:
    programs = installation(source, tmp_path / "environment", ROOT, JUDGE)
    check_report(programs, home)
    check_improve(programs, home)
    check_dashboard(programs, home)


@deep
@pytest.mark.slow
@pytest.mark.timeout(1200)
@pytest.mark.parametrize("source", ["wheel", "clone"])
def test_a_plain_installation_runs_the_demo(source: str, home: Path, tmp_path: Path) -> None:
    programs = installation(source, tmp_path / "environment", ROOT, JUDGE)
    text = output_of(programs, home, "demo", "notebook", "--yes")
    assert agents_in(text) == {"features", "tuner"}, text
    assert "Verdict: better" in text
    assert "The change is pulled into your file" in text
    assert "fails in" not in text


@deep
@pytest.mark.slow
@pytest.mark.timeout(1200)
@pytest.mark.parametrize("minor", MINORS)
def test_a_plain_installation_improves_a_notebook_on_each_python(minor: str, home: Path, tmp_path: Path) -> None:
    python = find_python(minor)
    if not python:
        pytest.skip(f"this machine has no Python {minor}")
    wheels = tuple(str(build_wheel(project, tmp_path)) for project in (ROOT, JUDGE))
    programs = environment(tmp_path / "environment", wheels, python=python)
    assert "improve" in output_of(programs, home, "--help")
    check_report(programs, home)
    check_improve(programs, home)
    check_dashboard(programs, home)
