"""What the sandbox denies is recorded and explained, also if the code goes on without it."""

from __future__ import annotations

import json
import os
import socket
import ssl
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.core.runs.sandbox import Denial
from hexdag_lab.worker.sandbox.access import ReadablePaths
from hexdag_lab.worker.sandbox.denials import MOST_DENIALS, LoggedRequest, Restrictions, requests_in
from tests.worker.sandbox.confined import LIBRARIES, MARKS, confined, modules, write

pytestmark = MARKS
WARM = (*LIBRARIES, "no_such_module")


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> str:
    monkeypatch.setenv("DEGREE", "dummy-value")
    write(tmp_path, {"data/a.csv": "x\n1\n", "data/b.parquet": "", "matplotlibrc": "", ".hexdag/key": "dummy"})
    return str(tmp_path)


@pytest.fixture
def port() -> Iterator[int]:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        yield listener.getsockname()[1]


def catches_a_refusal() -> None:
    import pandas as pd

    with suppress(PermissionError):
        pd.read_csv("data/a.csv")


def asks_in_a_fork() -> None:
    if not os.fork():
        os.getenv("DEGREE")
        os._exit(0)
    os.wait()


@pytest.mark.parametrize(
    ("fn", "denial"),
    [
        (lambda: os.environ.get("DEGREE", "3"), Denial("variable", "DEGREE")),
        (lambda: "DEGREE" in os.environ, Denial("variable", "DEGREE")),
        (lambda: __import__("settings").DEGREE, Denial("variable", "DEGREE")),
        (asks_in_a_fork, Denial("variable", "DEGREE")),
        (catches_a_refusal, Denial("file", "data/a.csv")),
        (lambda: Path("data/a.csv").exists(), Denial("file", "data/a.csv")),
        (lambda: len(list(Path("data").glob("*.csv"))), Denial("file", "data")),
    ],
)
def test_code_that_goes_on_without_something_has_its_denial(project: str, fn: Any, denial: Denial) -> None:
    own = modules({"settings.py": "import os\nDEGREE = os.getenv('DEGREE')"})
    succeeded = confined(fn, directory=project, modules=own).succeeded
    assert succeeded.denied == (denial,)
    assert "dummy-value" not in repr(succeeded)


def test_a_try_of_the_network_is_a_denial(port: int) -> None:
    def tries(port: int) -> None:
        from urllib.request import urlopen

        with suppress(OSError):
            urlopen(f"http://127.0.0.1:{port}/?token=dummy")

    assert confined(tries, {"port": port}).succeeded.denied == (Denial("network", "127.0.0.1"),)


def test_what_libraries_probe_and_what_the_owner_lacks_too_is_no_denial(
    project: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fits() -> None:
        import matplotlib.pyplot as plt
        import pandas as pd
        import urllib3  # noqa: F401
        from sklearn.ensemble import RandomForestRegressor

        RandomForestRegressor(5, n_jobs=2).fit([[1], [2]], [1, 2])
        ssl.create_default_context(cafile=ssl.get_default_verify_paths().cafile)
        plt.plot([os.getenv("DUMMY_UNSET", 1), Path("missing.csv").exists()])
        pd.DataFrame({"x": [2]}).to_csv("data/a.csv")
        pd.read_csv("data/a.csv")

    for name in ("DISPLAY", "TERM", "XDG_CACHE_HOME", "CONDA_PREFIX", "COLUMNS", "https_proxy", "KMP_WARNINGS"):
        monkeypatch.setenv(name, "1")
    assert confined(fits, directory=project, preload=WARM).succeeded.denied == ()


def wraps_its_error() -> None:
    try:
        Path("data/a.csv").read_text()
    except OSError:
        raise ValueError("no data") from None


@pytest.mark.parametrize(
    ("fn", "advice"),
    [
        (lambda: os.environ["DEGREE"], 'hx.Sandbox(env=["SEED", "DEGREE"]), or --env SEED,DEGREE'),
        (wraps_its_error, 'hx.Sandbox(read=["data/a.csv"], env=["SEED"]), or --read data/a.csv --env SEED'),
        (lambda: __import__("pyarrow").OSFile("data/b.parquet"), 'read=["data/b.parquet"]'),
        (lambda: subprocess.run(["cat", "data/a.csv"], check=True), 'read=["data/a.csv"]'),
        (lambda: Path(".hexdag/key").read_text(), "the lab's own files stay unreadable"),
        (lambda: socket.socket(socket.AF_UNIX), "no sandbox allows Unix sockets"),
    ],
)
def test_a_failure_names_what_allows_it(project: str, fn: Any, advice: str) -> None:
    reported = confined(fn, directory=project, sandbox=hx.Sandbox(env="SEED"))
    assert advice in reported.failure.message
    assert len(reported.said[-1].denied) == 1


@pytest.mark.parametrize("fn", [lambda: 1 / 0, lambda: Path("missing.csv").read_text(), lambda: os.environ["DUMMY_NO"]])
def test_a_failure_of_the_code_itself_gets_no_advice(project: str, fn: Any) -> None:
    assert "andbox" not in confined(fn, directory=project).failure.message


def test_a_write_to_the_project_by_its_absolute_path_is_explained(project: str) -> None:
    failure = confined(lambda path: Path(path).write_text(""), {"path": f"{project}/new"}, directory=project).failure
    assert f"denied writing {project}/new; write to a relative path" in failure.message


def test_git_needs_only_its_repository(project: str) -> None:
    def asks_git() -> str:
        return subprocess.check_output(["git", "symbolic-ref", "--short", "HEAD"], text=True)

    subprocess.run(["git", "init", "-q", "-b", "trunk", project], check=True)
    assert 'hx.Sandbox(read=[".git"])' in confined(asks_git, directory=project).failure.message
    assert confined(asks_git, directory=project, sandbox=hx.Sandbox(read=".git")).value == "trunk\n"


@pytest.mark.parametrize("sandbox", [hx.Sandbox(), None])
def test_a_confined_program_that_fails_gets_a_hint(project: str, sandbox: hx.Sandbox | None) -> None:
    failure = confined(lambda: subprocess.check_call(["false"]), directory=project, sandbox=sandbox).failure
    assert ("the sandbox may have denied that program" in failure.message) == (sandbox is not None)


def test_a_crash_in_compiled_code_names_its_line() -> None:
    def crashes() -> None:
        import ctypes

        ctypes.string_at(0)

    line = crashes.__code__.co_firstlineno + 3
    assert f"(Segmentation fault) in crashes, line {line} of test_denials.py" in confined(crashes).failure.message


def test_a_forged_log_is_bounded_and_names_only_what_is_withheld(project: str) -> None:
    variables = [f"V{number}" for number in range(100)]
    withheld = Restrictions(hx.Sandbox(), project, ReadablePaths.of((), project), variables, ())
    lines = [["variable", "UNSET", False], ["file", "/no/such", False], ["file", sys.executable, False], ["x"], 3]
    lines += [["network", "\x1b[2J", False], ["write", "a" * 10_000, False], ["file", "/a\0", False]]
    assert withheld.denials(requests_in(b"\xff\n" + "\n".join(map(json.dumps, lines)).encode())) == ()
    assert len(withheld.denials([LoggedRequest("variable", name, False) for name in variables])) == MOST_DENIALS


def test_an_error_about_a_gpu_gets_advice_only_if_there_is_one(project: str, monkeypatch: pytest.MonkeyPatch) -> None:
    withheld = Restrictions(hx.Sandbox(), project, ReadablePaths.of((), project), (), ())
    for is_there, denials in ((False, ()), (True, (Denial("device"),))):
        monkeypatch.setattr("hexdag_lab.worker.sandbox.denials.has_gpu", lambda is_there=is_there: is_there)
        assert withheld.denials([], "RuntimeError: No CUDA GPUs are available") == denials
