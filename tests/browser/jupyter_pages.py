"""A real JupyterLab, and the notebooks that tests open in it."""

from __future__ import annotations

import json
import os
import re
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from .conftest import JupyterLab, Pages, starting

EXTENSION = Path(__file__).parents[2] / "extensions" / "jupyterlab"
SHOW = """
import time, hexdag_lab as hx
lab = hx.Lab(pool="inline", store="memory://", workers=2)
lab.add_agent(hx.Agent("critic", role="orchestrator", trust=0.8))
def work(seconds=0.1, **ups):
    time.sleep(seconds)
    return seconds
dag = hx.Dag.of(*[hx.NodeSpec(f"n{i}", work).after(*([f"n{i-3}"] if i >= 3 else [])) for i in range(9)])
run = lab.start(dag)
extra = hx.NodeSpec("extra", work, params={"seconds": 0.5}).after("n1")
p = run.propose(hx.Changeset.on(run.dag).add_node(extra), by="critic", reason="one more look")
run
"""


def notebook(path: Path, *cells: str) -> None:
    made = [
        {"cell_type": "code", "id": f"c{n}", "metadata": {}, "execution_count": None, "outputs": [], "source": text}
        for n, text in enumerate(cells)
    ]
    kernel = {"name": "python3", "display_name": "Python 3", "language": "python"}
    path.write_text(json.dumps({"cells": made, "metadata": {"kernelspec": kernel}, "nbformat": 4, "nbformat_minor": 5}))


@contextmanager
def with_side_bar(home: Path, files: Path) -> Iterator[JupyterLab]:
    """A JupyterLab that finds the extension as its files lie in the repository."""
    variables = {
        "PYTHONPATH": os.pathsep.join([str(EXTENSION), *sys.path]),
        "JUPYTER_PATH": str(EXTENSION / "data" / "share" / "jupyter"),
        "JUPYTER_CONFIG_PATH": str(EXTENSION / "data" / "etc" / "jupyter"),
    }
    with starting(home) as start:
        yield JupyterLab(start, home, files, **variables)


def side_bar(page: Any) -> Any:
    page.locator('[data-id="hexdag-lab:sidebar"]').click()
    return page.locator(".hexdag-sidebar")


@pytest.fixture(scope="module")
def jupyterlab(tmp_path_factory: pytest.TempPathFactory) -> Iterator[JupyterLab]:
    home = tmp_path_factory.mktemp("jupyter")
    with starting(home) as start:
        yield JupyterLab(start, home, tmp_path_factory.getbasetemp())


@pytest.fixture
def open_notebook(jupyterlab: JupyterLab, tmp_path: Path, pages: Pages) -> Iterator[Any]:
    def opened(*cells: str, theme: str = "JupyterLab Light") -> Any:
        notebook(tmp_path / "live.ipynb", *cells)
        jupyterlab.prefer("themes", theme=theme)
        page = pages.open(f"{jupyterlab.address}/lab/tree/{tmp_path.name}/live.ipynb?token=tok&reset")
        page.locator(".jp-NotebookPanel .jp-Cell").first.wait_for(timeout=90_000)
        page.get_by_text(re.compile(r"Python 3.*\| Idle")).first.wait_for(timeout=60_000)
        return page

    yield opened
    jupyterlab.end_kernels()
