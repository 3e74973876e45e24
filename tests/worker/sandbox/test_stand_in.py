"""Code writes to a stand-in for the project, and finds the allowed files there as the owner spells them."""

from __future__ import annotations

import os
import subprocess
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.core.runs.files import LabLocation
from hexdag_lab.worker.sandbox.servers import PREFIX
from tests.worker.sandbox.confined import MARKS, confined, write

pytestmark = MARKS
FILES = {
    "project/data/a.csv": "a",
    "project/data/deep/b.csv": "b",
    "project/models/best.pt": "the run's",
    "project/catboost_info/learn.tsv": "the run's",
    "project/secret.txt": "secret",
    "project/.hexdag/key": "key",
    "project/.dvc/0f3a": "tracked",
    "shared/c.csv": "c",
    "home/sets/d.csv": "d",
    "home/.cache/hub/model": "weights",
}


@pytest.fixture
def inside(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    """Runs a function in a project, and checks that no file has changed."""
    write(tmp_path, FILES)
    (tmp_path / "project/data/tracked.csv").symlink_to("../.dvc/0f3a")
    (tmp_path / "project/linked").symlink_to(tmp_path / "shared")
    monkeypatch.setenv("HOME", str(tmp_path / "home"))

    def files() -> dict[Path, int]:
        return {path: path.lstat().st_ctime_ns for path in tmp_path.rglob("*")}

    def run(fn: Any, *read: str, **given: Any) -> Any:
        before, site = files(), LabLocation(host=os.uname().nodename)
        reported = confined(fn, given, directory=str(tmp_path / "project"), sandbox=hx.Sandbox(read=read), site=site)
        assert files() == before
        return reported

    return run


def saves() -> list[Any]:
    Path("logs").mkdir()
    Path("models/best.pt").write_text("new")
    Path("logs/part").write_text("log")
    Path("logs/part").replace("models/last.pt")
    Path("../shared/out.txt").write_text("out")
    return [Path("models/best.pt").read_text(), sorted(os.listdir("models"))]  # noqa: PTH208


@pytest.mark.parametrize("read", [(), ("models",), (".",), ("..",)])
def test_what_is_written_is_private_and_recorded(inside: Any, read: tuple[str, ...], tmp_path: Path) -> None:
    for _ in range(2):  # the second would fail if it saw the folder of the first
        reported = inside(saves, *read)
        assert reported.value == ["new", ["best.pt", "last.pt"]]
    assert reported.succeeded.wrote == ("models/best.pt", "models/last.pt", str(tmp_path / "shared/out.txt"))
    assert reported.succeeded.denied == ()


@pytest.mark.parametrize("read", [(), (".",)])
def test_compiled_code_can_replace_the_files_that_the_run_has_written(inside: Any, read: tuple[str, ...]) -> None:
    def saves_unobserved() -> str:
        script = "echo 1 > models/best.pt && echo 2 > cat''boost_info/learn.tsv && cat models/* cat*/*"
        return subprocess.check_output(script, shell=True, text=True)

    assert inside(saves_unobserved, *read).value == "1\n2\n"


def test_reading_and_caches_do_not_count_as_writing(inside: Any) -> None:
    def caches() -> None:
        Path("data/a.csv").read_text()
        (folder := Path("~/.cache/library").expanduser()).mkdir(parents=True)
        (folder / "compiled").write_text("")

    assert inside(caches, ".").succeeded.wrote == ()


@pytest.mark.parametrize(
    ("allowed", "path", "text"),
    [
        ("~/sets", "~/sets/d.csv", "d"),
        ("../home/sets", "~/sets/d.csv", "d"),
        ("../shared", "../shared/c.csv", "c"),
        ("../shared", "linked/c.csv", "c"),
        ("linked/c.csv", "../shared/c.csv", "c"),
        ("data", "data/tracked.csv", "tracked"),
        ("data/deep/../a.csv", "./data/a.csv", "a"),
        ("/", "data/a.csv", "a"),
    ],
)
def test_an_allowed_file_can_be_read_by_any_spelling(inside: Any, allowed: str, path: str, text: str) -> None:
    def reads(path: str) -> list[str]:
        unobserved = subprocess.check_output(f"cat {path}", shell=True, text=True)
        return [unobserved, Path(path).expanduser().read_text()]

    assert inside(reads, allowed, path=path).value == [text, text]


def test_a_walk_finds_the_allowed_files_and_no_other_name(inside: Any) -> None:
    def walks() -> list[str]:
        return sorted(os.path.join(top, name) for top, folders, files in os.walk(".") for name in (*folders, *files))  # noqa: PTH118

    names = ["./catboost_info", "./data", "./data/a.csv", "./data/deep", "./data/deep/b.csv", "./data/tracked.csv"]
    assert inside(walks, "data").value == names


def test_a_result_knows_its_files_by_their_real_paths(inside: Any, tmp_path: Path) -> None:
    reported = inside(lambda: Path("data/a.csv").read_text() + Path("../shared/c.csv").read_text(), "data", "linked")
    assert reported.succeeded.files.paths == (str(tmp_path / "shared/c.csv"), "data/a.csv")


def test_a_file_that_is_not_allowed_gives_a_permission_error(inside: Any) -> None:
    assert inside(lambda: Path("secret.txt").read_text(), "data").failure.kind == "PermissionError"
    assert inside(lambda: __import__("numpy").loadtxt("secret.txt"), "data").failure.kind == "PermissionError"
    assert inside(lambda: Path("missing.txt").read_text(), "data").failure.kind == "FileNotFoundError"


def test_a_link_in_the_stand_in_opens_nothing(inside: Any, tmp_path: Path) -> None:
    def follows_links(targets: list[str]) -> list[str]:
        texts = []
        for number, target in enumerate(targets):
            for make in (os.symlink, os.link):
                with suppress(OSError):
                    make(target, name := f"{make.__name__}{number}")
                    texts.append(subprocess.run(["cat", name], capture_output=True, text=True, check=False).stdout)
                    texts.append(Path(name).read_text())
        return list(filter(None, texts))

    key, secret = str(tmp_path / "project/.hexdag/key"), str(tmp_path / "project/secret.txt")
    assert inside(follows_links, "data", targets=[key, secret]).value == []
    assert inside(follows_links, ".", targets=[key, ".hexdag/key"]).value == []


def test_a_link_of_the_owner_opens_neither_the_key_nor_a_folder_above_it(inside: Any, tmp_path: Path) -> None:
    (tmp_path / "project/data/key").symlink_to("../.hexdag/key")
    (tmp_path / "project/data/up").symlink_to("..")
    for path in ("data/key", "data/up/secret.txt"):
        assert inside(lambda path: Path(path).read_text(), "data", path=path).failure.kind == "PermissionError"


def test_a_link_that_another_attempt_has_made_allows_nothing(inside: Any, tmp_path: Path) -> None:
    (folder := tmp_path / "shared" / f"{PREFIX}dummy" / "1" / "tmp").mkdir(parents=True)
    (folder / "link").symlink_to(secret := tmp_path / "project/secret.txt")
    assert inside(lambda path: Path(path).read_text(), "../shared", path=str(secret)).failure.kind == "PermissionError"


def test_no_write_reaches_an_allowed_folder_or_cache(inside: Any, tmp_path: Path) -> None:
    def writes(real: str) -> list[str]:
        Path("own").symlink_to(real)
        for name in ("own/a.csv", "own/new", "data/tracked.csv", "~/.cache/hub/model", "~/.cache/hub/new"):
            subprocess.run(f"echo x >> {name}; rm -f {name}.none; touch {name}", shell=True, check=False)
            with suppress(PermissionError), Path(name).expanduser().open("a") as file:
                file.write("+")
        Path("data/deep/b.csv").unlink()
        return [Path("~/.cache/hub/model").expanduser().read_text(), Path("own/a.csv").read_text()]

    assert inside(writes, "data", "~/.cache/hub", real=str(tmp_path / "project/data")).value == ["weights+", "a"]


LIBRARY = """
import os, tempfile
SCALE = os.environ.get("DUMMY_SCALE")
os.environ.setdefault("DUMMY_OWN", "of the library")
SETTINGS = os.path.expanduser("~/.cache/hub/model")
SETTINGS = os.path.exists(SETTINGS) and open(SETTINGS).read()
CACHE, SCRATCH = os.path.expanduser("~/.cache/dummy"), tempfile.mkdtemp()
os.makedirs(CACHE, exist_ok=True)
"""


def test_a_library_has_variables_settings_and_private_folders_at_its_import(
    inside: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def uses() -> list[Any]:
        import dummy_library as library

        for folder in (library.CACHE, library.SCRATCH):
            Path(folder, "file").open("x").close()
        return [library.SCALE, library.SETTINGS]

    def run(sandbox: hx.Sandbox | None) -> Any:
        return confined(uses, sandbox=sandbox, preload=("dummy_library",), directory=str(tmp_path / "project"))

    write(tmp_path / "site-packages", {"dummy_library.py": LIBRARY, "dataclasses.py": "raise ImportError('too old')"})
    monkeypatch.setattr(sys, "path", [*sys.path, str(tmp_path / "site-packages")])
    monkeypatch.setenv("DUMMY_SCALE", "10")
    monkeypatch.setenv("DUMMY_OWN", "of the library")
    allowing = hx.Sandbox(env="DUMMY_SCALE", read="~/.cache/hub")
    assert [run(allowing).value, run(allowing).value, run(None).value] == [["10", "weights"]] * 3
    without = run(hx.Sandbox())
    assert (without.value, [denial.name for denial in without.succeeded.denied]) == ([None, False], ["DUMMY_SCALE"])


def test_of_an_editable_project_only_the_code_is_readable(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def reads(names: list[str]) -> list[Any]:
        from churn.models import SLOPE

        return [SLOPE, *(subprocess.run(["cat", name], check=False).returncode for name in names)]

    project, data = tmp_path / "project", ["churn/data/holdout.csv", "churn/.env"]
    write(project, {"churn/__init__.py": "", "churn/models.py": "SLOPE = 3"} | dict.fromkeys(data, "dummy"))
    write(tmp_path / "site-packages", {"churn.pth": f"{project}\n"})
    monkeypatch.setattr(sys, "path", [*sys.path, str(tmp_path / "site-packages"), str(project)])
    names = [*data, *(str(project / name) for name in data)]
    assert confined(reads, {"names": names}, directory=str(project)).value == [3, 1, 1, 1, 1]
