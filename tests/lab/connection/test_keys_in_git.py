"""`git add .` stages no key of a lab, and all of the user's own files."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

import hexdag_lab as hx


@pytest.fixture(autouse=True)
def _project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("pipeline.py").touch()


def staged() -> set[str]:
    subprocess.run(["git", "init", "-q"], check=True, capture_output=True)
    subprocess.run(["git", "add", "."], check=True)
    return set(subprocess.check_output(["git", "ls-files"], text=True).splitlines())


def work(**options: str) -> None:
    with hx.Lab(pool="inline", owner="dana", **options) as lab:
        lab.start(hx.Dag.of(hx.NodeSpec("one", lambda: 1))).wait(30)


def test_the_folder_of_a_lab_ignores_itself() -> None:
    work()
    assert staged() == {"pipeline.py"}


@pytest.mark.parametrize("old", [None, "*.log"])
def test_an_existing_folder_ignores_itself_once_the_lab_is_opened(old: str | None) -> None:
    work()
    Path(".hexdag/.gitignore").unlink()
    if old is not None:
        Path(".hexdag/.gitignore").write_text(old)
    hx.Lab(leader=False).close()
    assert staged() == {"pipeline.py"}


@pytest.mark.parametrize("folder", [".", "data"])
def test_in_a_folder_of_the_user_only_the_keys_are_ignored(folder: str) -> None:
    Path(folder, "docs").mkdir(parents=True)
    own = {str(Path(folder, name)) for name in ("notes.md", "docs/key", ".gitignore")}
    for name in own:
        Path(name).write_text("*.log")
    for _ in range(2):
        work(store=f"sqlite:///{folder}/lab.db")
    assert list(Path(folder, "keys").iterdir())
    assert {name for name in staged() if "key" in name or name in own} == own
    lines = Path(folder, ".gitignore").read_text().splitlines()
    assert [line for line in lines if not line.startswith("#")] == ["*.log", "/key", "/keys/"]
