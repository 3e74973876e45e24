"""What all tests share: the fixture `lab`, servers that start once for the suite, and marks for what a test starts."""

from __future__ import annotations

import atexit
import gc
import signal
import sys
import warnings
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
from hypothesis import settings
from hypothesis.internal.conjecture import providers

import hexdag_lab as hx
from hexdag_lab.lab import lab as lab_module
from hexdag_lab.model_calls.recorder import recording
from tests import servers
from tests.depth import DEEP, examples

settings.register_profile("suite", examples(100))
settings.load_profile("suite")
if not DEEP:
    # Hypothesis also draws the constants of those modules of ours that happen to be imported. The examples of a law
    # would then depend on the tests before it, and each process would parse the whole package. No setting prevents it.
    pytest.MonkeyPatch().setattr(providers, "is_local_module_file", lambda path: False)

if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:  # a script that starts us with "&" has Ctrl-C ignored, also in
    signal.signal(signal.SIGINT, signal.default_int_handler)  # all that we start; some tests are about Ctrl-C

#: the fixtures that start something, and the mark that their tests get
STARTS = {
    "browser": "browser", "kernel": "kernel", "long_lived": "kernel", "notebooks": "kernel", "server_url": "server",
    "shell": "process", "start": "process",
}  # fmt: skip


def pytest_addoption(pluginmanager: pytest.PytestPluginManager) -> None:
    # The judge's conftest imports this file, and pytest refuses `pytest_plugins` there.
    pluginmanager.import_plugin("tests.selection.plugin")


def pytest_collection() -> None:
    gc.disable()  # thousands of modules and tests are made, and all of them stay


def pytest_collection_finish() -> None:
    gc.freeze()  # the collector need not go through all of that again and again
    gc.enable()


def pytest_sessionfinish() -> None:
    # Registered last, so it runs first. Each IPython shell of a test collects all garbage at the exit.
    atexit.register(gc.freeze)


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Browsers and released programs take seconds a test: all but a few are slow."""
    for item in items:
        for fixture in STARTS.keys() & set(getattr(item, "fixturenames", ())):
            item.add_marker(STARTS[fixture])
        if item.get_closest_marker("browser") and not item.get_closest_marker("smoke"):
            item.add_marker("slow")


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    """A test that any warning fails must not answer for the garbage of earlier tests, such as an unclosed socket."""
    filters = [text for mark in item.iter_markers("filterwarnings") for text in mark.args]
    if "error" in filters or item.get_closest_marker("records_warnings"):
        collect_garbage()


@pytest.fixture(autouse=True)
def no_recorder_of_earlier_tests() -> Iterator[None]:
    """After `%load_ext` in a shell of this process, its calls would be recorded in all later tests."""
    with recording(None):
        yield


@pytest.fixture(autouse=True)
def no_rules_in_the_project(monkeypatch: pytest.MonkeyPatch, pytestconfig: pytest.Config) -> None:
    """A lab that is opened in the project's folder neither reads nor writes a HEXDAG.md there."""
    rules_path = lab_module._rules_path

    def outside_only(given: object) -> Path | None:
        path = rules_path(given)
        return None if path is not None and path.parent == pytestconfig.rootpath else path

    monkeypatch.setattr(lab_module, "_rules_path", outside_only)


def collect_garbage() -> None:
    """Collect garbage. Its warnings and errors are shown, but fail no test."""
    with warnings.catch_warnings(action="default"), pytest.MonkeyPatch.context() as patch:
        patch.setattr(sys, "unraisablehook", sys.__unraisablehook__)  # pytest's own hook blames the current test
        gc.collect()


@pytest.fixture
def lab(
    lab_options: dict[str, Any], lab_agents: list[hx.Agent], lab_teardown: Callable[[hx.Lab], None]
) -> Iterator[hx.Lab]:
    """A lab on threads and in memory, which dana owns. A file or folder changes it by overriding the next fixtures."""
    options = {"pool": "inline", "store": "memory://", "owner": "dana"} | lab_options
    with hx.Lab(**options) as lab:
        for agent in lab_agents:
            lab.add_agent(agent)
        yield lab
        lab_teardown(lab)


@pytest.fixture
def lab_options() -> dict[str, Any]:
    """Arguments for `hx.Lab`. This fixture runs before the lab opens, so it may also prepare the lab's folder."""
    return {}


@pytest.fixture
def lab_agents() -> list[hx.Agent]:
    """The agents and people who join the lab."""
    return []


@pytest.fixture
def lab_teardown() -> Callable[[hx.Lab], None]:
    """A function that gets the lab after the test, before it closes."""
    return lambda lab: None


@pytest.fixture(scope="session")
def server_url(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Callable[[str], str]]:
    """The URL of a store on a real server: "redis", "valkey", "etcd" or "consul". Nobody kills these."""
    urls: dict[str, str] = {}
    with ExitStack() as stack:

        def url(kind: str) -> str:
            if kind not in urls:
                server = servers.started(kind, tmp_path_factory.mktemp(kind))
                stack.callback(server.kill)
                urls[kind] = server.url
            return urls[kind]

        yield url


@pytest.fixture(scope="session")
def dask() -> Iterator[str]:
    """The address of a scheduler with two workers: `hx.Lab(pool=dask)` is a lab on Dask that takes no second to start.
    Nobody kills these workers, and no test leaves work to them."""
    from distributed import Client

    from hexdag_lab.runtime.pools.local.cluster import OwnCluster

    cluster = OwnCluster(workers=2, tls=False)
    cluster.start()
    try:
        with Client(cluster.address, timeout=60, set_as_default=False) as client:
            client.wait_for_workers(2, timeout=60)
    except OSError as error:
        error.add_note(f"processes: {cluster.pids()}; the end of their log:\n{cluster.log_tail()}")
        raise
    else:
        yield cluster.address
    finally:
        cluster.stop()


@pytest.fixture(scope="session", params=["inline", pytest.param("dask", marks=pytest.mark.dask)])
def pool(request: pytest.FixtureRequest) -> str:
    """For a test that has to hold on threads and on Dask alike: `pool=` of its lab."""
    return str(request.getfixturevalue("dask")) if request.param == "dask" else "inline"
