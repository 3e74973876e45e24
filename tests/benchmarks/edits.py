"""How long does an edited cell take to give the new score, beside marimo and a plain notebook?

    python -m tests.benchmarks.edits [rounds] [--write]

The notebook is load -> features -> fit: `features` adds a column, and `fit` takes the first 5,000 rows. Each tool has a
real kernel of its own. They take turns, and must give the same score. Work in the background, such as saving a result,
ends before the next edit. marimo is in the dependency group `bench`.

With a large table, the lab's added time goes into its preview, and into checking that `features` left its input's
columns unchanged. Changed columns are copied, which takes longer.
"""

from __future__ import annotations

import json
import os
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from abc import ABC, abstractmethod
from contextlib import ExitStack, closing, suppress
from itertools import product
from pathlib import Path
from typing import Any
from urllib.request import Request, urlopen

from tests.benchmarks.page import command, machine
from tests.notebooks.kernels import Kernel

COLUMNS = 30
SIZES = (2 * 10**6, 240 * 10**6)  #: bytes of a frame
EDITS = {"fit": ("last", 1.25), "features": ("middle", 3)}  #: by node: its place, and the goal against marimo
PAUSE = 0.3  #: seconds between two edits
PATIENCE = 120.0  #: seconds
IMPORTS = "import numpy as np\nimport pandas as pd\nfrom sklearn.linear_model import Ridge"
BODIES = {  # of each node: its parameter, and the expression that it returns
    "load": ("", f"pd.DataFrame(np.random.default_rng(0).random((NUMBER, {COLUMNS}))).add_prefix('x')"),
    "features": ("load", "load.assign(product=load.x1 * load.x2 + NUMBER * load.x0 / 1000)"),
    "fit": ("features", "float(Ridge(NUMBER).fit(features[:5000].drop(columns='x0'), features.x0[:5000]).coef_[-1])"),
}


class Notebook(ABC):
    """The notebook in one tool. `numbers` has the constant in each node's code, which an edit changes."""

    def __init__(self, folder: Path, rows: int) -> None:
        self.folder, self.numbers = folder, {"load": rows, "features": 1, "fit": 1}

    def expression(self, node: str) -> str:
        return BODIES[node][1].replace("NUMBER", str(self.numbers[node]))

    def function(self, node: str) -> str:
        parameter = BODIES[node][0] and f"{BODIES[node][0]}: pd.DataFrame"
        returns = "float" if node == "fit" else "pd.DataFrame"
        return f"def {node}({parameter}) -> {returns}:\n    return {self.expression(node)}"

    def edit(self, node: str) -> tuple[float, float]:
        """Change a node. Returns the seconds until the new score, and that score."""
        self.numbers[node] += 1
        began = time.perf_counter()
        score = self.run(node)
        seconds = time.perf_counter() - began
        self.rest()
        return seconds, score

    @abstractmethod
    def run(self, *nodes: str) -> float:
        """Run the cells of some nodes as they are now, and return the score."""

    def rest(self) -> None:
        """Let work in the background end, so that it does not slow down the next tool."""
        time.sleep(PAUSE)

    @abstractmethod
    def close(self) -> None: ...


class Jupyter(Notebook):
    setup = ""

    def __init__(self, folder: Path, rows: int) -> None:
        super().__init__(folder, rows)
        self.kernel = Kernel(folder)
        self.kernel.run(f"{IMPORTS}\n{self.setup}")

    def close(self) -> None:
        self.kernel.close()


class Plain(Jupyter):
    def run(self, *nodes: str) -> float:
        for node in list(BODIES)[list(BODIES).index(nodes[0]) :]:
            self.kernel.run(f"{node} = {self.expression(node)}")
        return float(self.kernel.run("print(fit)").text)


class Ours(Jupyter):
    setup = "import hexdag_lab as hx\nlab = hx.Lab()\nrun = lab.live('edits')"

    def run(self, *nodes: str) -> float:
        for node in nodes:
            self.kernel.run(f"@hx.node\n{self.function(node)}")
        return float(self.kernel.run("print(run.wait()['fit'])").text)

    def rest(self) -> None:
        while self.kernel.run("print(all(node.kept for node in run.nodes.values()))").text != "True\n":
            time.sleep(0.1)
        super().rest()

    def close(self) -> None:
        self.kernel.run("lab.close()")
        super().close()


class Marimo(Notebook):
    """`marimo edit`, driven as by its own page."""

    def __init__(self, folder: Path, rows: int) -> None:
        super().__init__(folder, rows)
        with socket.create_server(("127.0.0.1", 0)) as free:
            port = free.getsockname()[1]
        options = ["--headless", "--no-token", "--no-skew-protection", "--skip-update-check", "--host", "127.0.0.1"]
        server = [sys.executable, "-m", "marimo", "-q", "-y", "edit", "edits.py", *options, "--port", str(port)]
        self._server, self._address = subprocess.Popen(server, cwd=folder), f"127.0.0.1:{port}"
        try:
            self._connect(port)
        except BaseException:
            self._server.kill()
            raise

    def _connect(self, port: int) -> None:
        from websockets.sync.client import connect

        give_up = time.monotonic() + PATIENCE
        while self._server.poll() is None and time.monotonic() < give_up:
            with suppress(OSError), socket.create_connection(("127.0.0.1", port)):
                break
            time.sleep(0.1)
        self._socket = connect(f"ws://{self._address}/ws?session_id=edits", proxy=None, max_queue=None)
        while self._heard()["op"] != "kernel-ready":
            pass
        self._run({"imports": IMPORTS, "score": "print(0)"})

    def run(self, *nodes: str) -> float:
        cells = {node: f"{node} = {self.expression(node)}" for node in nodes}
        return self._run(cells | ({"score": "print(fit)"} if "load" in nodes else {}))

    def _run(self, cells: dict[str, str]) -> float:
        body = json.dumps({"cellIds": list(cells), "codes": list(cells.values())}).encode()
        headers = {"Content-Type": "application/json", "Marimo-Session-Id": "edits"}
        urlopen(Request(f"http://{self._address}/api/kernel/run", body, headers), timeout=PATIENCE).close()
        while True:
            data = self._heard()["data"]
            if data.get("cell_id") == "score" and isinstance(printed := data.get("console"), dict):
                return float(printed["data"])

    def _heard(self) -> Any:
        return json.loads(self._socket.recv(PATIENCE))

    def close(self) -> None:
        self._socket.close()
        self._server.terminate()
        self._server.wait()


TOOLS: tuple[type[Notebook], ...] = (Plain, Ours, Marimo)


def medians(sizes: tuple[int, ...], rounds: int) -> dict[tuple[type[Notebook], int, str], float]:
    """The seconds of an edit by tool, bytes of a frame, and node."""
    found: dict[tuple[type[Notebook], int, str], list[float]] = {}
    with ExitStack() as stack:
        notebooks = {}
        for tool, size in product(TOOLS, sizes):
            folder = Path(stack.enter_context(tempfile.TemporaryDirectory(ignore_cleanup_errors=True)))
            notebook = notebooks[tool, size] = stack.enter_context(closing(tool(folder, size // 8 // COLUMNS)))
            notebook.run(*BODIES)
            notebook.rest()
        for number, node in product(range(rounds), EDITS):
            scores: dict[int, float] = {}
            for tool, size in list(notebooks)[:: -1 if number % 2 else 1]:
                seconds, score = notebooks[tool, size].edit(node)
                found.setdefault((tool, size, node), []).append(seconds)
                assert abs(scores.setdefault(size, score) - score) < 1e-9, f"{tool.__name__} has another score"
    return {key: statistics.median(seconds) for key, seconds in found.items()}


def table(rounds: int) -> str:
    load = os.getloadavg()[0]
    seconds = medians(SIZES, rounds)
    rows = []
    for (node, (place, goal)), size in product(EDITS.items(), SIZES):
        times = " | ".join(f"{seconds[tool, size, node]:.3f} s" for tool in TOOLS)
        ratio = seconds[Ours, size, node] / seconds[Marimo, size, node]
        rows.append(f"| the {place} node, {size // 10**6} MB | {times} | {ratio:.2f}x | <= {goal}x |")
    head = ["| edit | plain | ours | marimo | against marimo | goal |", "| --- | --- | --- | --- | --- | --- |"]
    return "\n".join([f"{machine(load)}; medians of {rounds} rounds.", "", *head, *rows])


if __name__ == "__main__":
    command("edits", __doc__, table, 7)
