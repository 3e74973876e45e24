"""A worker shows a frame as a kernel does."""

import subprocess
import sys

import pytest

PROGRAM = """
import tracemalloc
import numpy as np, pandas as pd
from hexdag_lab.worker.cell.shell import prepare

wide = pd.DataFrame(np.arange(3_000_000.0).reshape(-1, 30)).add_prefix("x").assign(kind="a")
frames = [wide, wide.head(3), wide[["x1", "kind"]], wide.head(99).set_index(["kind", "x0"]), wide.head(99).T]

def shown():
    texts = []
    for rows, columns in ((60, 20), (1, 1), (5, 3)):
        with pd.option_context("display.max_rows", rows, "display.max_columns", columns):
            texts += [(repr(frame), frame._repr_html_()) for frame in frames]
    return texts

usual = shown()
prepare()
assert shown() == usual
tracemalloc.start()
wide._repr_html_()
assert tracemalloc.get_traced_memory()[1] < wide.x0.nbytes
"""


@pytest.mark.slow
def test_a_wide_frame_looks_as_usual_and_is_not_copied_for_that():
    done = subprocess.run([sys.executable, "-c", PROGRAM], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
