"""A JupyterLab that has only what the wheel installs, and a notebook to improve in it."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from extensions.judge.tests.plain_files.samples import notebook_text, write_rows
from tests.browser.conftest import JupyterLab, Pages, starting
from tests.runtime.kit import until

WHEEL = Path(__file__).parents[4] / "extensions" / "wheel"
PATIENCE = 120_000  # milliseconds
LOAD = """import pandas as pd
from sklearn.model_selection import train_test_split

df = pd.read_csv("rows.csv")
X_train, X_test, y_train, y_test = train_test_split(df[["a", "b"]], df["label"], test_size=0.4, random_state=0)"""
MODEL = "from sklearn.linear_model import LogisticRegression\nmodel = LogisticRegression().fit(X_train, y_train)"
SCORE = 'print(f"accuracy {model.score(X_test, y_test):.3f}")'

NEIGHBOURS = MODEL.replace("linear_model", "neighbors").replace("LogisticRegression", "KNeighborsClassifier")
#: the words of the machinery, which she does not need
JARGON = re.compile(r"\b(holdout|baseline|objective|lineage|control|orphaned|nodes?|policy|trust)\b", re.IGNORECASE)


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[JupyterLab]:
    home = tmp_path_factory.mktemp("jupyter")
    with starting(home) as start:
        extension = str(WHEEL / "share" / "jupyter")
        yield JupyterLab(start, home, tmp_path_factory.getbasetemp(), JUPYTER_PATH=extension, OMP_NUM_THREADS="1")


def write_notebook(folder: Path, cells: list[str]) -> Path:
    folder.mkdir(exist_ok=True)
    write_rows(folder)
    path = folder / "circle.ipynb"
    path.write_text(notebook_text(cells, "python3").replace('"language": "python3"', '"language": "python"'))
    return path


def screenshot(page: Any, name: str) -> None:
    """`HEXDAG_SCREENSHOTS=FOLDER` keeps a picture of each step."""
    if folder := os.environ.get("HEXDAG_SCREENSHOTS"):
        page.screenshot(path=Path(folder, f"{name}.png"))


class Notebook:
    """A notebook's file, and its tab."""

    def __init__(self, server: JupyterLab, pages: Pages, path: Path, *, script: str = "") -> None:
        self.path = path
        address = f"{server.address}/lab/tree/{path.parent.name}/{path.name}?reset&token=tok"
        self.page = pages.open(address, script=script, permissions=["clipboard-read", "clipboard-write"])
        self.page.set_default_timeout(PATIENCE)
        self.page.get_by_text(re.compile(r"Python 3.*\| Idle")).first.wait_for()
        self.view = self.page.locator(".study-cell")

    def editor(self, index: int) -> Any:
        return self.page.locator(".jp-Cell").nth(index).locator(".cm-content")

    def append(self, index: int, text: str) -> None:
        self.editor(index).click()
        self.page.keyboard.press("Control+End")
        self.page.keyboard.type(text)

    def saved(self) -> list[dict[str, Any]]:
        try:
            return list(json.loads(self.path.read_text())["cells"])
        except ValueError:  # it is being written
            return self.saved()

    def saved_text(self, index: int) -> str:
        return "".join(self.saved()[index]["source"])

    def button(self, name: str) -> Any:
        return self.view.get_by_role("button", name=name, exact=True)

    def menu(self, menu: str, item: str) -> None:
        self.page.get_by_role("menuitem", name=menu, exact=True).click()
        self.page.locator(".lm-Menu").get_by_text(item, exact=True).click()

    def save_until(self, is_done: Callable[[], object]) -> None:
        """JupyterLab ignores the keys while it still makes the checkpoint of the last save."""

        def press() -> object:
            self.page.keyboard.press("Control+s")
            self.page.wait_for_timeout(500)
            return is_done()

        until(press, 60)

    def restart(self, item: str) -> None:
        self.menu("Kernel", item)
        self.page.get_by_role("button", name="Confirm Kernel Restart").click()


@pytest.fixture
def opened(server: JupyterLab, pages: Pages, tmp_path: Path) -> Iterator[Any]:
    yield lambda cells: Notebook(server, pages, write_notebook(tmp_path, cells))
    server.end_kernels()
