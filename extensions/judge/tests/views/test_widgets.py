"""The widgets that show a file and its history."""

from __future__ import annotations

import tempfile
from pathlib import Path
from typing import Any

import pytest

import hexdag_lab as hx
from extensions.judge.tests.views.histories import record
from hexdag_lab.judge.plain_files.source.waves.progress import publishing
from hexdag_lab.runtime.temporary_folders import CELLS_PREFIX, owned
from tests.runtime.kit import until
from tests.widgets.widgets_kit import lab_agents as lab_agents
from tests.widgets.widgets_kit import run as run
from tests.widgets.widgets_kit import show as show
from tests.widgets.widgets_kit import widgets as widgets

pytestmark = pytest.mark.slow  # Panel takes seconds to load


def test_the_widgets_of_a_file_follow_its_versions_and_its_run(
    widgets: Any, lab: hx.Lab, show: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    path = tmp_path / "circle.ipynb"
    record(lab, path, 1, 0.7)
    waves, history = show(widgets.CellWaves(path, lab=lab)), show(widgets.History(str(path), lab=lab))

    def progress() -> list[str]:
        return [node["progress"] for node in waves.parts["file_waves"]["cells"]["nodes"]]

    until(lambda: "file_waves" in waves.parts and "file_history" in history.parts)
    with publishing(path, owned(tempfile.mkdtemp(prefix=CELLS_PREFIX))) as publish:
        publish(3)
        until(lambda: progress() == ["done", "running", "waiting"])
    record(lab, path, 2, 0.8, "better")
    until(lambda: waves.parts["file_waves"]["state"] == "The code of v2")
    until(lambda: [version["verdict"] for version in history.parts["file_history"]["versions"]] == ["", "better"])


@pytest.mark.parametrize(("by", "depth"), [(None, 2), ("sam", 2), ("dana", 1)])
def test_a_history_restores_only_in_the_name_of_the_owner(
    widgets: Any, lab: hx.Lab, show: Any, tmp_path: Path, by: str | None, depth: int
) -> None:
    path = tmp_path / "circle.ipynb"
    record(lab, path, 1, 0.7)
    history = record(lab, path, 2, 0.8)
    page = show(widgets.History(history, by=by))
    page.say(t="history", n=1, ask="restore", file=history.name, version=1)
    until(lambda: page.answers)
    assert f"max_depth={depth}" in path.read_text()


def test_the_widgets_of_a_file_say_what_they_need(widgets: Any, run: hx.Run, lab: hx.Lab, tmp_path: Path) -> None:
    with pytest.raises(TypeError, match=r'shows a file, not Run; name one, as in CellWaves\("churn.ipynb"\)'):
        widgets.CellWaves(run)
    with pytest.raises(FileNotFoundError, match="no history"):
        widgets.History(tmp_path / "typo.ipynb", lab=lab)
