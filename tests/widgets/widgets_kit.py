"""What `test_widgets.py` shares with the tests of the judge."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import pytest

import hexdag_lab as hx
from tests.runtime.kit import until


def load() -> int:
    return 1


def fit(load: int, depth: int = 1) -> int:
    return load + depth


@hx.node(best="min")
def score(fit: int) -> float:
    return float(fit)


class Page:
    """One rendering of a widget."""

    def __init__(self, widget: Any) -> None:
        from bokeh.document import Document

        self.widget, self.model = widget, widget.get_root(Document())
        self.parts: dict[str, Any] = {}
        self.answers: list[str] = []
        widget._renderings[self.model.id].send = self._heard
        self.say(t="hello")

    def _heard(self, message: dict[str, Any]) -> None:
        self.parts |= message.get("parts", {})
        if message["t"] == "done":
            self.answers.append(message["text"])

    def say(self, **message: Any) -> None:
        from panel.models.esm import DataEvent

        self.widget._process_event(DataEvent(self.model, data=message))

    def act(self, **message: Any) -> str:
        self.answers.clear()
        self.say(t="do", n=1, **message)
        return str(until(lambda: self.answers)[0])

    def close(self) -> None:
        self.widget._cleanup(self.model)


@pytest.fixture
def widgets() -> Any:
    from hexdag_lab import widgets

    return widgets


@pytest.fixture
def lab_agents() -> list[hx.Agent]:
    return [hx.Agent("sam")]


@pytest.fixture
def run(lab: hx.Lab) -> hx.Run:
    run = lab.start(hx.Dag.of(load, fit, score))
    run.wait(30)
    return run


@pytest.fixture
def show() -> Iterator[Any]:
    pages: list[Page] = []
    yield lambda widget: pages.append(Page(widget)) or pages[-1]
    for page in pages:
        page.close()
