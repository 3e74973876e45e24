"""The processes of a soak: a leader with a Dask cluster of its own, a standby, the store's server, two dashboards with
a browser each, and a notebook that watches. All have a mark in their environment: what they leave is found by it."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import psutil

from tests.notebooks.kernels import Kernel
from tests.runtime.failover import LEADS, STANDS_BY, TTL, Process, server_of

MARK = "HEXDAG_SOAK"
ROOT = Path(__file__).parents[2]


class Service:
    """Processes that lead the lab or stand by: there are always two, whatever becomes of them."""

    def __init__(self, folder: Path, store: str) -> None:
        self._folder, self.store = folder, store
        self.clock = folder / "clock"  #: how far the clocks of these processes are off
        self.clock.write_text("0")
        self._all: list[Process] = []
        self.started = 0

    def keep(self) -> None:
        """Start what is missing. The first one leads, the others stand by."""
        self._all = [one for one in self._all if one.process.poll() is None]
        while len(self._all) < 2:
            words = ("--store", self.store, "--ttl", f"{TTL:g}", "--workers", "2", "--owner", "dana")
            with self._clocked():
                self._all.append(Process(self._folder, self.started, "standby", words, None))
            self.started += 1

    @contextmanager
    def _clocked(self) -> Iterator[None]:
        """What is started has a clock that can be wrong."""
        names = {"HEXDAG_SOAK_CLOCK": str(self.clock), "PYTHONPATH": str(Path(__file__).parent / "clock")}
        os.environ.update(names)
        try:
            yield
        finally:
            for name in names:
                del os.environ[name]

    @property
    def leader(self) -> Process | None:
        """The one that leads as far as it has said."""
        for one in self._all:
            said = one.said
            if one.process.poll() is None and said.rfind(LEADS) > said.rfind(STANDS_BY):
                return one
        return None

    def cluster(self) -> dict[str, list[int]]:
        """The processes of the leader's cluster: "scheduler", "worker"."""
        found: dict[str, list[int]] = {"scheduler": [], "worker": []}
        if (leader := self.leader) is not None:
            with suppress(psutil.Error, OSError):
                for child in psutil.Process(leader.process.pid).children(recursive=True):
                    role = Path(f"/proc/{child.pid}/fd/2").readlink().stem
                    if role in found:
                        found[role].append(child.pid)
        return found

    def end(self) -> None:
        """Stop them as an administrator would; the one that leads last."""
        leader = self.leader
        for one in sorted(self._all, key=lambda one: one is leader):
            one.process.send_signal(signal.SIGCONT)
            one.process.terminate()
            try:
                one.process.wait(60)
            except subprocess.TimeoutExpired:
                one.kill()
                raise AssertionError(f"{one.how} does not end when it is asked to:\n{one.said[-2000:]}") from None


class Watchers:
    """Who only looks: two served dashboards with a browser each, and a notebook."""

    def __init__(self, folder: Path, store: str) -> None:
        self._served: list[subprocess.Popen[str]] = []
        addresses = []
        for _ in range(2):
            command = [sys.executable, "-m", "hexdag_lab", "serve", "--store", store, "--port", "0", "--json"]
            with (folder / "serve.log").open("ab") as log:
                served = subprocess.Popen(
                    command, cwd=folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True
                )
            self._served.append(served)
            assert served.stdout is not None
            addresses += json.loads(served.stdout.readline()).values()
        with (folder / "browser.log").open("ab") as log:
            self._browser = subprocess.Popen(
                [sys.executable, "-m", "tests.soak.browser", *addresses], cwd=folder, stdin=subprocess.PIPE, stdout=log,
                stderr=log, env={**os.environ, "PYTHONPATH": str(ROOT)},
            )  # fmt: skip
        self._log = folder / "browser.log"
        self._kernel = Kernel(folder)
        self._kernel.run(
            f"import hexdag_lab as hx; lab = hx.Lab(store={store!r}, leader=False, owner='nora'); seen = ''"
        )
        self._kernel.fails("lab.open_run('none')")  # IPython's first traceback takes 6 MB, whenever it comes
        self._over = threading.Event()
        self.wrong: list[str] = []
        self._thread = threading.Thread(target=self._look, daemon=True)
        self._thread.start()

    def _look(self) -> None:
        """In the notebook: show each new run in a cell of its own, and ask it again and again how it is."""
        while not self._over.wait(5):
            code = "newest = lab.runs()[-1].id\nif newest != seen: display(lab.open_run(seen := newest))\n"
            code += "print(lab.open_run(seen).status)"
            self._kernel.clear()
            try:
                cell = self._kernel.ended(self._kernel.start(code))
            except AssertionError as error:
                self.wrong.append(f"the notebook: {error}")
                return
            if cell.error and not cell.error.startswith(("StoreUnavailable", "StoreAway", "IndexError")):
                self.wrong.append(f"the notebook: {cell.error}")

    def pids(self) -> dict[str, int]:
        found = {f"dashboard {number}": one.pid for number, one in enumerate(self._served, 1)}
        return found | {"notebook": self._kernel._manager.provisioner.pid}

    def end(self) -> None:
        """Close all."""
        self._over.set()
        self._thread.join(60)
        self._kernel.run("lab.close()")
        self._kernel.close()
        for process in (self._browser, *self._served):
            assert process.stdin is not None
            process.stdin.close()
            process.wait(60)

    def findings(self) -> list[str]:
        """What has gone wrong in pages and notebook so far."""
        return self.wrong + [line for line in self._log.read_text().splitlines() if line]


@contextmanager
def stage(kind: str, folder: Path) -> Iterator[tuple[Service, Any, str]]:
    """The service of a lab in a store of a kind, its server if it has one, and its URL."""
    with server_of(kind, folder) as (url, server):
        service = Service(folder, f"{url}?lab=soak" if server is not None else url)
        try:
            service.keep()
            give_up = time.monotonic() + 120
            while service.leader is None:
                assert time.monotonic() < give_up, "nobody leads the lab"
                time.sleep(0.1)
            yield service, server, service.store
        finally:
            service.end()
