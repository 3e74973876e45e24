"""A new kernel's first result, and fits on all cores, against the same work without a lab.

    python -m tests.benchmarks.cores [rounds]

The sides take turns, and a row has their medians. This command prints the fits; `real_data` publishes the starts.
"""

from __future__ import annotations

import os
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from functools import partial
from itertools import count
from pathlib import Path
from typing import Any, NamedTuple

import hexdag_lab as hx
from tests.notebooks.kernels import Kernel

FITS = 12
IMPORTS = "import numpy as np\nimport pandas as pd\nfrom sklearn.linear_model import Ridge"
FUNCTIONS = (
    "def load():\n    return pd.DataFrame(np.random.default_rng(0).normal(size=(25_000, 10))).add_prefix('x')",
    "def features(load):\n    return load.assign(product=load.x1 * load.x2)",
    "def fit(features):\n    X, y = features.drop(columns='x0'), features.x0\n    return Ridge().fit(X, y).score(X, y)",
)
PLAIN = (IMPORTS, *FUNCTIONS, "print(fit(features(load())))")
OPENING = "import hexdag_lab as hx\nlab = hx.Lab()\nrun = lab.live('first')"
NODES = (*(f"@hx.node\n{function}" for function in FUNCTIONS), "print(fit.result())")
#: The kernel and a worker each import the libraries. They can do so at the same time only if the lab is already open.
OURS = {"the lab opened first": (OPENING, IMPORTS, *NODES), "the imports first": (IMPORTS, OPENING, *NODES)}


class Row(NamedTuple):
    """The median seconds without a lab and with one, and the highest ratio that meets the goal."""

    what: str
    plain: float
    ours: float
    goal: float

    @property
    def ratio(self) -> float:
        return self.ours / self.plain


def starts(rounds: int) -> list[Row]:
    """Measure a row for each order of the cells."""
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)  # otherwise each new process may compile all that it imports
    plain, *ours = _in_turns([partial(first_result, cells) for cells in (PLAIN, *OURS.values())], rounds)
    return [
        Row(f"new kernel to first result, 2 MB, {order}", plain, seconds, goal=1.6)
        for order, seconds in zip(OURS, ours, strict=True)
    ]


def first_result(cells: Sequence[str]) -> float:
    """Seconds from the start of a kernel to the end of its last cell, as with *Restart and run all*."""
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        began = time.perf_counter()
        kernel = Kernel(Path(folder))
        try:
            printed = [kernel.run(cell).text for cell in cells]
            seconds = time.perf_counter() - began
        finally:
            kernel.close()
    assert 0 < float(printed[-1]) < 1
    return seconds


def boosted(seed: int, trees: int) -> float:
    """A fit that uses OpenMP, and BLAS for its data."""
    import numpy as np
    from sklearn.ensemble import HistGradientBoostingRegressor

    random = np.random.default_rng(seed)
    table = random.normal(size=(40_000, 40)) @ random.normal(size=(40, 40))
    target = np.sin(table[:, 0]) + table[:, 1] * table[:, 2]
    model = HistGradientBoostingRegressor(max_iter=trees, early_stopping=False, random_state=0)
    return float(model.fit(table, target).score(table, target))


def _fits(rounds: int = 3) -> list[Row]:
    from joblib import Parallel, delayed

    seeds = count()
    with tempfile.TemporaryDirectory() as folder, hx.Lab(store=f"sqlite:///{folder}/lab.db", workers=2) as lab:

        def in_lab(fits: int, trees: int) -> None:
            nodes = [hx.NodeSpec(f"fit{n}", boosted, params={"seed": next(seeds), "trees": trees}) for n in range(fits)]
            lab.start(hx.Dag.of(*nodes)).wait(300)

        def in_joblib() -> None:
            Parallel(n_jobs=2)(delayed(boosted)(next(seeds), 30) for _ in range(FITS))

        sweep = _in_turns([_timed(in_joblib), _timed(in_lab, FITS, 30)], rounds)
        one = _in_turns([_timed(boosted, 0, 200), _timed(in_lab, 1, 200)], rounds)
    return [
        Row(f"a sweep of {FITS} fits against joblib with `n_jobs=2`", *sweep, goal=1.0),
        Row("one fit against the plain call", *one, goal=1.1),
    ]


def _timed(work: Callable[..., Any], *arguments: Any) -> Callable[[], float]:
    def seconds() -> float:
        began = time.perf_counter()
        work(*arguments)
        return time.perf_counter() - began

    return seconds


def _in_turns(sides: list[Callable[[], float]], rounds: int) -> list[float]:
    """The median of each side. A first round, which fills caches and starts processes, does not count."""
    seconds: dict[Callable[[], float], list[float]] = {side: [] for side in sides}
    for number in range(rounds + 1):
        for side in sides if number % 2 else reversed(sides):
            seconds[side].append(side())
    return [statistics.median(seconds[side][1:]) for side in sides]


if __name__ == "__main__":
    print("| what | plain | ours | ratio | goal |\n| --- | --- | --- | --- | --- |")
    for row in _fits(*map(int, sys.argv[1:2])):
        print(f"| {row.what} | {row.plain:.2f} s | {row.ours:.2f} s | {row.ratio:.2f}x | <= {row.goal}x |")
