"""A file whose search waits for the user, and the request of its cell."""

from __future__ import annotations

from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.judge.plain_files import cell_search
from hexdag_lab.judge.plain_files.cell_search import Opening, Search

SCALE = """from sklearn.preprocessing import StandardScaler
scaler = StandardScaler()
X_train = scaler.fit_transform(X_train)
X_test = scaler.fit_transform(X_test)"""


@pytest.fixture
def request_of_cell(monkeypatch: pytest.MonkeyPatch) -> dict[str, bool]:
    """A cell that a person has run, with outputs that show nothing."""
    content = {"allow_stdin": True}
    outputs = SimpleNamespace(show_again=lambda: True, remove=lambda: None)
    monkeypatch.setattr(cell_search, "current_shell", lambda: SimpleNamespace(parent_header={"content": content}))
    monkeypatch.setattr(cell_search, "in_main_thread", lambda: True)
    monkeypatch.setattr(cell_search, "screens", SimpleNamespace(show=lambda *_: outputs))
    return content


class File:
    """Counts its runs, and the studies that were opened from them."""

    def __init__(self, lab: hx.Lab) -> None:
        self.lab = lab
        self.runs = self.studies = 0
        self.is_edited = False
        self.should_wait = True

    def prepare(self, search: Search) -> Opening:
        self.runs += 1
        self.is_edited = False
        return Opening(self._open, self.should_wait, lambda: not self.is_edited)

    def _open(self) -> Any:
        self.studies += 1
        return SimpleNamespace(id=f"file~s{self.studies}", lab=self.lab)


@pytest.fixture
def file(request_of_cell: object) -> Iterator[File]:
    with hx.Lab(pool="inline", store="memory://") as lab:
        yield File(lab)
