"""A real Chromium, and labs, dashboards and Jupyter servers in processes of their own, on loopback."""

from __future__ import annotations

import asyncio
import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any
from urllib.error import HTTPError
from urllib.request import Request, urlopen

import pytest

import hexdag_lab as hx
from hexdag_lab.views.session.workbench import PAGES
from tests.runtime.kit import until
from tests.runtime.pools.cluster_of_others import free_port
from tests.views.protocol import only_declared_messages

CHROMIUM = shutil.which("chromium") or shutil.which("chromium-browser")
PHONE: dict[str, Any] = {"viewport": {"width": 390, "height": 844}, "has_touch": True, "is_mobile": True}
DISABLED_FEATURES = (
    # Each new context would start a spare process and render the pop-ups of an address bar, which takes a second.
    "WebUIOmniboxPopup,WebUIOmniboxAimPopup,PreloadTopChromeWebUI,SpareRendererForSitePerProcess,"
    # Playwright's own list, which ours replaces.
    "AvoidUnnecessaryBeforeUnloadCheckSync,DestroyProfileOnBrowserClose,HttpsUpgrades,HttpsFirstBalancedModeAutoEnable,"
    "LensOverlay,MediaRouter,PaintHolding,ThirdPartyStoragePartitioning,AvoidCorsURLLoaderRestartOnRedirect,"
    "OptimizationHints,NetworkTimeServiceQuerying,AimEnabled,PreconnectToSearch"
)
QUIET = [
    "--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
    "--disable-component-update", "--disable-sync", f"--disable-features={DISABLED_FEATURES}",
]  # fmt: skip


@pytest.fixture(scope="module")  # not longer: while playwright is there, its event loop is this thread's running one
def browser() -> Iterator[Any]:
    if CHROMIUM is None:
        pytest.skip("no chromium on this machine (Debian: apt-get install chromium)")
    from playwright.sync_api import expect, sync_playwright

    expect.set_options(timeout=30_000)  # as for all other waits; its five seconds would time a busy machine
    with sync_playwright() as playwright:
        chromium = playwright.chromium.launch(executable_path=CHROMIUM, args=QUIET)
        yield chromium
        chromium.close()


class Pages:
    """Opens pages, and remembers every request, WebSocket and error in them."""

    def __init__(self, browser: Any) -> None:
        self._browser = browser
        self._contexts: list[Any] = []
        self.requests: list[str] = []
        self.sockets: list[Any] = []
        self.errors: list[str] = []

    def open(self, url: str, *, script: str = "", **options: Any) -> Any:
        context = self._browser.new_context(**{"viewport": {"width": 1280, "height": 900}, **options})
        self._contexts.append(context)
        page = context.new_page()
        page.on("request", lambda request: self.requests.append(request.url))
        page.on("websocket", lambda socket: self.sockets.append(socket))
        page.on("pageerror", lambda error: self.errors.append(error.stack or str(error)))
        if script:
            page.add_init_script(script)
        page.goto(url)
        return page

    def foreign(self) -> list[str]:
        """Requests to any other host."""
        local = ("http://127.0.0.1:", "ws://127.0.0.1:", "data:", "blob:")
        return [url for url in self.requests if not url.startswith(local)]

    def close(self) -> None:
        for context in self._contexts:
            context.close()


@pytest.fixture
def pages(browser: Any) -> Iterator[Pages]:
    found = Pages(browser)
    with only_declared_messages():
        yield found
        found.close()


def packed(package: str, file: str, home: Path) -> str:
    """The text of a file of an npm package, fetched now; skips the test that asks if that cannot be."""
    npm = shutil.which("npm")
    if npm is None:
        pytest.skip(f"no npm here, by which {package} is fetched")
    done = subprocess.run(
        [npm, "pack", package, "--silent", "--pack-destination", str(home)],
        cwd=home, capture_output=True, text=True, timeout=120, check=False,
    )  # fmt: skip
    name = done.stdout.strip().splitlines()[-1] if done.stdout.strip() else ""
    if done.returncode or not (home / name).is_file():
        pytest.skip(f"npm could not fetch {package}: {(done.stderr or done.stdout).strip()[-200:]}")
    with tarfile.open(home / name) as archive:
        member = archive.extractfile(f"package/{file}")
        assert member is not None
        return member.read().decode()


class Serving:
    """A lab of this process whose dashboard is served from a thread of its own."""

    def __init__(self, lab: Any, tokens: Mapping[str, str], **options: Any) -> None:
        from hexdag_lab.views.web import dashboard  # takes two seconds, which only these tests have to pay

        ready = threading.Event()

        def serve() -> None:
            asyncio.set_event_loop(asyncio.new_event_loop())
            self.server = dashboard.serve(lab, tokens, **options)
            self.server.start()
            self.loop = self.server.io_loop.asyncio_loop
            self.server.io_loop.add_callback(ready.set)  # after the warm-up, which adds loggers while pytest lists them
            self.server.io_loop.start()

        self.thread = threading.Thread(target=serve, daemon=True)
        self.thread.start()
        assert ready.wait(30)

    @property
    def address(self) -> str:
        return f"http://127.0.0.1:{self.server.port}/"

    def close(self) -> None:
        self.server.stop()  # first, because Bokeh cleans up on the server's loop
        self.server.io_loop.add_callback(self.server.io_loop.stop)
        self.thread.join(20)


Start = Callable[..., "Process"]


class Process:
    """A child process and the lines that it prints."""

    def __init__(self, command: list[str], cwd: Path, env: dict[str, str]) -> None:
        self._log = cwd / f"process-{time.monotonic_ns()}.log"
        with self._log.open("wb") as log:
            self.child = subprocess.Popen(command, cwd=cwd, stdout=log, stderr=log, stdin=subprocess.DEVNULL, env=env)

    def text(self) -> str:
        return self._log.read_text(errors="replace")

    def line(self, word: str, timeout: float = 60) -> str:
        """The first line with a word in it, as soon as it is there."""
        give_up = time.monotonic() + timeout
        while time.monotonic() < give_up:
            for line in self.text().splitlines(keepends=True):
                if word in line and line.endswith("\n"):  # else the rest is on its way
                    return line.removesuffix("\n")
            if self.child.poll() is not None:
                break
            time.sleep(0.05)
        raise AssertionError(f"no line with {word!r} within {timeout} s; it printed:\n{self.text()[-3000:]}")

    def kill(self) -> None:
        self.child.kill()
        self.child.wait(10)

    def stop(self) -> None:
        if self.child.poll() is None:
            self.child.terminate()
            try:
                self.child.wait(10)
            except subprocess.TimeoutExpired:
                self.kill()


@pytest.fixture
def start(tmp_path: Path) -> Iterator[Start]:
    """Start a command in the test's directory; it is ended with the test."""
    with starting(tmp_path) as start_one:
        yield start_one


@contextmanager
def starting(home: Path) -> Iterator[Start]:
    """Start commands in a directory; they are ended with the context."""
    started: list[Process] = []

    def start_one(*command: str, **variables: str) -> Process:
        path = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])
        process = Process(list(command), home, {**os.environ, "PATH": path, **variables})
        started.append(process)
        return process

    yield start_one
    for process in reversed(started):
        process.stop()


def lab_script(start: Start, directory: Path, *arguments: str) -> Process:
    """The lab of `lab_script.py`, in a process of its own in a test's directory."""
    shutil.copy(Path(__file__).parent / "lab_script.py", directory / "lab_script.py")
    return start(sys.executable, "lab_script.py", *arguments)


class JupyterLab:
    """One JupyterLab for the tests of a file: each has its notebooks in its own directory, and its kernels end with it.
    `home` has the settings; its files are those of all tests of this process."""

    def __init__(self, start: Start, home: Path, files: Path, python: str = sys.executable, **variables: str) -> None:
        self._settings, port = home / "settings", free_port()
        self.prefer("notification", fetchNews="false")
        self._draw_all_cells()
        server = start(
            python, "-m", "jupyterlab", "--no-browser", "--allow-root", f"--port={port}", "--ip=127.0.0.1",
            "--IdentityProvider.token=tok", f"--ServerApp.root_dir={files}", **self.variables(home), **variables,
        )  # fmt: skip
        server.line("is running at", 120)
        self.address = f"http://127.0.0.1:{port}"

    @staticmethod
    def variables(home: Path) -> dict[str, str]:
        """The environment in which Jupyter, its kernels and labs find each other."""
        folders = {"JUPYTER_CONFIG_DIR": "config", "JUPYTER_DATA_DIR": "data", "JUPYTER_RUNTIME_DIR": "runtime",
                   "IPYTHONDIR": "ipython", "JUPYTERLAB_SETTINGS_DIR": "settings"}  # fmt: skip
        return {name: str(home / folder) for name, folder in folders.items()}

    def prefer(self, what: str, extension: str = "apputils-extension", **values: str) -> None:
        """Settings of JupyterLab's own, for pages that are opened from now on."""
        folder = self._settings / "@jupyterlab" / extension
        folder.mkdir(parents=True, exist_ok=True)
        (folder / f"{what}.jupyterlab-settings").write_text(json.dumps(values))

    def _draw_all_cells(self) -> None:
        """By default, cells out of sight are not drawn, and so cannot be waited for."""
        self.prefer("tracker", "notebook-extension", windowingMode="none")

    @contextmanager
    def default_settings(self) -> Iterator[None]:
        """A notebook that is opened in this block behaves as in a fresh installation."""
        self.prefer("tracker", "notebook-extension")
        try:
            yield
        finally:
            self._draw_all_cells()

    def has_ready_kernel(self) -> bool:
        """Whether a page is connected to an idle kernel. Its own indicator says "idle" before it has one."""
        try:
            kernels = json.loads(self._asked("kernels"))
        except HTTPError as error:
            if error.code != 500:  # which Jupyter Server may answer while a kernel is starting
                raise
            return False
        return any(kernel["connections"] and kernel["execution_state"] == "idle" for kernel in kernels)

    def end_kernels(self) -> None:
        for session in json.loads(self._asked("sessions")):
            until(partial(self._end_session, session["id"]), "the end of a kernel")

    def _end_session(self, session: str) -> bool:
        try:
            self._asked(f"sessions/{session}", "DELETE")
        except HTTPError as error:
            if error.code != 500:  # which Jupyter Server answers while the kernel is still restarting
                raise
            return False
        return True

    def _asked(self, what: str, method: str = "GET") -> bytes:
        request = Request(f"{self.address}/api/{what}", method=method, headers={"Authorization": "token tok"})
        with urlopen(request, timeout=30) as answer:
            text: bytes = answer.read()
        return text


def run_cell(page: Any, number: int) -> None:
    page.locator(".jp-Cell").nth(number).click()
    page.keyboard.press("Shift+Enter")


@pytest.fixture
def port() -> int:
    return free_port()


@pytest.fixture
def address(lab_process: Process, tmp_path: Path) -> Iterator[str]:
    """The dashboard's address with the owner's token; each file has a `lab_process` of its own."""
    with dashboard_of(tmp_path) as url:
        yield url


@contextmanager
def dashboard_of(home: Path) -> Iterator[str]:
    """Serve the lab in a directory from this process, which has Panel loaded; the address with the owner's token."""
    with hx.Lab(store=f"sqlite:///{home}/.hexdag/lab.db", leader=False) as lab:
        serving = Serving(lab, {"t": next((row.by for row in lab.runs()), lab.owner.id)})
        try:
            yield f"{serving.address}?token=t"
        finally:
            serving.close()


def dashboard_apart(start: Start) -> str:
    """Serve the lab in the test's directory as people do, from a process of its own."""
    served = start("hexdag-lab", "serve", "--port", "0")
    match = re.search(r"http://127\.0\.0\.1:\d+/\?token=\S+", served.line("token="))
    assert match, served.text()
    return match.group()


def without_token(address: str) -> str:
    return address.partition("?")[0]


def tab(page: Any, name: str) -> None:
    """Open a page of the workbench, or a tab of a run."""
    if name in PAGES:
        page.get_by_role("navigation", name="Pages").get_by_role("button", name=re.compile(rf"^{name}(,|$)")).click()
    else:
        page.get_by_role("tablist", name=re.compile("Views of the run|Below the graph")).get_by_role(
            "tab", name=name
        ).click()


def open_proposals(page: Any) -> None:
    """Open the discussion of the run, whose card has all there is to say."""
    page.get_by_role("navigation", name="Pages").wait_for(timeout=30_000)
    tab(page, "Run")
    tab(page, "Discussion")
    page.locator(".discussion .card").first.wait_for(timeout=30_000)


def graph_of(scope: Any) -> Any:
    """The live graph of a run."""
    return scope.locator(".picture").get_by_role("group", name="Nodes by wave")


def node_of(scope: Any, name: str, state: str = "") -> Any:
    """The button of a node in the live graph, while it has this state."""
    return graph_of(scope).get_by_role("button", name=re.compile(rf"^{re.escape(name)}: {state}"))


def computed(element: Any, style: str) -> str:
    """A computed style. What is replaced in the moment of the question has none: then what follows it is asked."""
    found: str = until(lambda: element.evaluate("(e, style) => getComputedStyle(e)[style]", style))
    return found


def approve_button(page: Any) -> Any:
    return page.get_by_role("button", name="Approve").locator("visible=true").first
