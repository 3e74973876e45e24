"""Ten questions about one large table: how often it is stored, and what *Restart and run all* costs.

python -m tests.benchmarks.questions
"""

import os
import tempfile
import time
from pathlib import Path

import numpy as np
import pandas as pd
from nbclient import NotebookClient
from nbformat.v4 import new_code_cell, new_notebook

from tests.benchmarks.page import command, machine
from tests.lab.notebook.asking_kit import Team
from tests.notebooks.kernels import ROOT

QUESTIONS, MEGABYTES, COLUMNS = 10, 200, 9


def write_table(folder, megabytes):
    """Write a table of numbers and one column of text, and return its size in memory."""
    random = np.random.default_rng(0)
    rows = megabytes * 10**6 // (8 * COLUMNS + 13)
    table = pd.DataFrame(random.random((rows, COLUMNS)), columns=[f"x{n}" for n in range(COLUMNS)])
    table["region"] = random.choice(["north", "south"], rows)
    table.to_parquet(folder / "sales.parquet")
    return int(table.memory_usage().sum())


def run_all(folder, team):
    """Execute the notebook in a new kernel. Return the seconds of each part, and the calls of models."""
    parts = {
        "lab": [f"import pandas as pd\n{team.first_cell(pool='dask')}"],
        "table": ["sales = pd.read_parquet('sales.parquet')"],
        "questions": [f"%%ask q{n}(sales)\nCompute <len(sales) + {n}>" for n in range(QUESTIONS)],
        "end": [f"assert q{QUESTIONS - 1}.result() == len(sales) + {QUESTIONS - 1}\nlab.close()"],
    }
    cells = [(part, new_code_cell(text)) for part, texts in parts.items() for text in texts]
    client = NotebookClient(new_notebook(cells=[cell for _, cell in cells]), resources={"metadata": {"path": folder}})
    seconds, calls = dict.fromkeys(parts, 0.0), team.calls
    environment = {**os.environ, "PYTHONPATH": str(ROOT), "JPY_SESSION_NAME": str(folder / "sales.ipynb")}
    with client.setup_kernel(env=environment):
        for index, (part, cell) in enumerate(cells):
            began = time.perf_counter()
            client.execute_cell(cell, index)
            seconds[part] += time.perf_counter() - began
    return seconds, team.calls - calls


def measured(folder, megabytes):
    """Yield a row for the first session, and one for the second."""
    size = write_table(folder, megabytes)
    team = Team()
    with team.server:
        for session in ("first", "*Restart and run all*"):
            seconds, calls = run_all(folder, team)
            stored = sum(file.stat().st_size for file in (folder / ".hexdag").rglob("*") if file.is_file())
            times = f"{seconds['table']:.2f} s | {seconds['questions']:.1f} s | {sum(seconds.values()):.1f} s"
            yield f"| {session} | {size / 1e6:.0f} MB | {stored / 1e6:.0f} MB | {calls} | {times} |"


def table(megabytes):
    load = os.getloadavg()[0]
    with tempfile.TemporaryDirectory() as folder:
        rows = list(measured(Path(folder), megabytes))
    head = f"| session | table | store | model calls | reading the table | {QUESTIONS} questions | all cells |"
    return "\n".join([f"{machine(load)}.", "", head, "| --- " * 7 + "|", *rows])


if __name__ == "__main__":
    command("questions", __doc__ or "", table, MEGABYTES, what="megabytes")
