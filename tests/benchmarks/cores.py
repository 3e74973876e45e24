"""A new kernel's first result, and fits on all cores, against the same work without a lab.

    python -m tests.benchmarks.cores [rounds]

Both sides of a row take turns, and the row has their medians. `real_data` publishes the rows.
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
#: The least that a Dask worker adds to the second order: a bare process that imports Dask, and then does the same.
SCRIPT = "\n".join(("import gc, os; gc.disable(); import distributed", *PLAIN, "os._exit(0)"))
BARE = (IMPORTS, f"import subprocess, sys\nprint(float(subprocess.check_output([sys.executable, '-uc', {SCRIPT!r}])))")


class Row(NamedTuple):
    """The median seconds without a lab and with one, and the highest ratio that meets the goal."""

    what: str
    plain: float
    ours: float
    goal: float

    @property
    def ratio(self) -> float:
        return self.ours / self.plain


def rows(rounds: int = 3) -> list[Row]:
    """Measure all rows."""
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)  # otherwise each new process may compile all that it imports
    starts = []
    for order, cells in (OURS | {"the imports first, a bare process with Dask in place of ours": BARE}).items():
        seconds = _in_turns(partial(first_result, PLAIN), partial(first_result, cells), rounds)
        starts.append(Row(f"new kernel to first result, 2 MB, {order}", *seconds, goal=1.6))
    return [*starts, *_fits(rounds)]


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


def _fits(rounds: int) -> list[Row]:
    from joblib import Parallel, delayed

    seeds = count()
    with tempfile.TemporaryDirectory() as folder, hx.Lab(store=f"sqlite:///{folder}/lab.db", workers=2) as lab:

        def in_lab(fits: int, trees: int) -> None:
            nodes = [hx.NodeSpec(f"fit{n}", boosted, params={"seed": next(seeds), "trees": trees}) for n in range(fits)]
            lab.start(hx.Dag.of(*nodes)).wait(300)

        def in_joblib() -> None:
            Parallel(n_jobs=2)(delayed(boosted)(next(seeds), 30) for _ in range(FITS))

        sweep = _in_turns(_timed(in_joblib), _timed(in_lab, FITS, 30), rounds)
        one = _in_turns(_timed(boosted, 0, 200), _timed(in_lab, 1, 200), rounds)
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


def _in_turns(plain: Callable[[], float], ours: Callable[[], float], rounds: int) -> tuple[float, float]:
    """The medians of both. A first round, which fills caches and starts processes, does not count."""
    found: dict[Callable[[], float], list[float]] = {plain: [], ours: []}
    for number in range(rounds + 1):
        for side in (plain, ours) if number % 2 else (ours, plain):
            found[side].append(side())
    return statistics.median(found[plain][1:]), statistics.median(found[ours][1:])


if __name__ == "__main__":
    print("| what | plain | ours | ratio | goal |\n| --- | --- | --- | --- | --- |")
    for row in rows(*map(int, sys.argv[1:2])):
        print(f"| {row.what} | {row.plain:.2f} s | {row.ours:.2f} s | {row.ratio:.2f}x | <= {row.goal}x |")
