"""A notebook with many answered questions: the CPU time of its cells and of its report, against a tenth as many.

python -m tests.benchmarks.many_questions
"""

import json
import os
import statistics
import tempfile
from pathlib import Path

from nbclient import NotebookClient
from nbformat.v4 import new_code_cell, new_notebook

from tests.benchmarks.page import command, machine
from tests.lab.notebook.asking_kit import PATIENCE, Team
from tests.notebooks.kernels import ROOT

QUESTIONS = 300
CELLS, REPORTS = 9, 3  #: of which the median counts
GOALS = {"an ordinary cell": 1.5, "a question's cell, with its answer": 1.5, "the report": 12}

# The clock is read before the lab's first hook of a cell, and after its last one. It counts all threads of the kernel.
CLOCK = """import json, time
_seconds = []
_hooks = get_ipython().events.callbacks
_hooks["pre_run_cell"].insert(0, lambda info: _seconds.append(-time.process_time()))
_hooks["post_run_cell"].append(lambda result: _seconds and _seconds.append(_seconds.pop() + time.process_time()))"""


class Kernel:
    """Runs cells as nbclient does, where a question's cell waits for its answer."""

    def __init__(self, client):
        self._client = client
        self.questions = 0

    def run(self, text):
        self._client.nb.cells[:] = [cell := new_code_cell(text)]
        self._client._display_id_map.clear()  # the earlier cells are gone
        self._client.execute_cell(cell, 0)
        return "".join(output.get("text", "") for output in cell.outputs)

    def ask(self):
        self.questions += 1
        self.run(f"%%ask q{self.questions}(sales)\nCompute <len(sales) + {self.questions}>")

    def median(self, step, count):
        """Return the CPU seconds of a step that runs one cell."""
        for _ in range(count):
            step()
        return statistics.median(json.loads(self.run(f"print(json.dumps(_seconds[-{count + 1}:-1]))")))

    def seconds_at(self, questions):
        """Ask until there are so many questions, and return the seconds for each of the `GOALS`."""
        while self.questions < questions - CELLS:
            self.ask()
        question = self.median(self.ask, CELLS)
        self.run(f"assert q{questions}.result() == 3 + {questions}")
        ordinary = self.median(lambda: self.run("x = 1"), CELLS)
        return ordinary, question, self.median(lambda: self.run("run.report('report.html')"), REPORTS)


def measured(folder, questions):
    """Return the seconds for each of the `GOALS` with a tenth of the questions, and with all."""
    team = Team()
    client = NotebookClient(new_notebook(), timeout=5 * PATIENCE, resources={"metadata": {"path": folder}})
    environment = {**os.environ, "PYTHONPATH": str(ROOT), "JPY_SESSION_NAME": str(folder / "many.ipynb")}
    with team.server, client.setup_kernel(env=environment):
        kernel = Kernel(client)
        kernel.run(f"{team.first_cell(pool='dask')}\nrun = lab.live()\nsales = [1, 2, 3]")
        kernel.ask()  # it adds the last hook
        kernel.run(CLOCK)
        seconds = kernel.seconds_at(questions // 10), kernel.seconds_at(questions)
        kernel.run("lab.close()")
    return seconds


def table(questions):
    load = os.getloadavg()[0]
    with tempfile.TemporaryDirectory() as folder:
        few, many = measured(Path(folder), questions)
    rows = [
        f"| {what} | {early * 1e3:,.1f} ms | {late * 1e3:,.1f} ms | {late / early:.2f}x | at most {goal}x |"
        for (what, goal), early, late in zip(GOALS.items(), few, many, strict=True)
    ]
    head = f"| the kernel's CPU time for | {questions // 10} questions | {questions} questions | ratio | goal |"
    return "\n".join([f"{machine(load)}.", "", head, "| --- " * 5 + "|", *rows])


if __name__ == "__main__":
    command("many_questions", __doc__ or "", table, QUESTIONS, what="questions")
