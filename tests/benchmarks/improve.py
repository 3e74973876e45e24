"""What does `improve FILE` cost, and how often does it say "better" for another seed or for no change?

    python -m tests.benchmarks.improve [STUDIES] [--write]

A study without an effect proposes the best of three experiments. Each notebook has new rows and serves five studies,
which then need no new plain run; they share its test rows, so only the notebooks are independent.
"""

from __future__ import annotations

import io
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections import Counter
from contextlib import chdir, redirect_stdout
from pathlib import Path

import hexdag_lab as hx
from hexdag_lab.plain_files.improve import file_request, open_file_study, planned, study_limits
from tests.benchmarks.page import command, machine
from tests.plain_files.samples import CELLS, notebook_text, script_text, write_rows

ROUNDS, STUDIES_EACH, COLUMNS = 5, 5, 250

TABLE = """import numpy as np
import pandas as pd
from sklearn.linear_model import Ridge
from sklearn.model_selection import train_test_split
X = pd.DataFrame(np.random.default_rng(0).normal(size=({rows}, {columns})))
y = X[0] + X[1] * X[2]
X_train, X_test, y_train, y_test = train_test_split(X, y, random_state=0)"""
TIMED = """import time
began = time.perf_counter()
model = Ridge(alpha=1).fit(X_train, y_train)
model.score(X_test, y_test)
print(time.perf_counter() - began)"""

FOREST = """from sklearn.ensemble import ExtraTreesClassifier
model = ExtraTreesClassifier(3{seed})
model.fit(X_train, y_train)
accuracy_score(y_test, model.predict(X_test))"""
#: the baseline, and its experiment number n. The rule for seeds does not see the last two, which the interval must.
NO_EFFECT = {
    "another seed": (FOREST.format(seed=", random_state=0"), FOREST.format(seed=", random_state={n}")),
    "a seed for unseeded code": (FOREST.format(seed=""), FOREST.format(seed=", random_state={n}")),
    "a comment in unseeded code": (FOREST.format(seed=""), FOREST.format(seed="") + "  # {n}"),
    "other draws in unseeded code": (FOREST.format(seed=""), "np.random.random({n})\n" + FOREST.format(seed="")),
    "another seed, and a print": (
        FOREST.format(seed=", random_state=0"),
        "print()\n" + FOREST.format(seed=", random_state={n}"),
    ),
}


def seconds_of(*arguments: str) -> float:
    began = time.perf_counter()
    subprocess.run([sys.executable, *arguments], check=True, capture_output=True)
    return time.perf_counter() - began


def to_the_plan() -> str:
    write_rows(Path(), 20_000)
    cells = [cell.replace('df.plot(kind="no such kind")\n', "") for cell in CELLS]
    Path("circle.py").write_text(script_text(cells))
    Path("circle.ipynb").write_text(notebook_text(cells))
    rounds = [
        (seconds_of("circle.py"), seconds_of("-m", "hexdag_lab", "improve", "circle.ipynb", "--check"))
        for _ in range(ROUNDS)
    ]
    plain, whole = map(statistics.median, zip(*rounds, strict=True))
    return f"| from the command to the plan | {whole - plain:.1f} s more than the plain run's {plain:.1f} s | 5 s |"


def one_experiment(lab: hx.Lab, megabytes: int) -> str:
    """The same cell runs in this process on rows of the same size, in turn with the experiments."""
    table = TABLE.format(rows=megabytes * 10**6 // (8 * COLUMNS), columns=COLUMNS)
    names: dict[str, object] = {}
    exec(f"{table}\nX_train, X_test, y_train, y_test = train_test_split(X_train, y_train)", names)
    path = Path(f"table_{megabytes}.ipynb")
    path.write_text(notebook_text([table, TIMED]))
    study = hx.improve(path, lab=lab, agents=[], folds=1)
    study.control.wait()
    rounds = []
    for number in range(2 * ROUNDS):
        text = TIMED.replace("alpha=1", f"alpha={number + 2}")
        with redirect_stdout(io.StringIO()) as printed:
            exec(text, names)
        began = time.perf_counter()
        assert study.submit(cells={2: text}).wait().error is None
        rounds.append((float(printed.getvalue()), time.perf_counter() - began))
    study.stop()
    own, whole = map(statistics.median, zip(*rounds[ROUNDS:], strict=True))  # by then each worker is warm
    return f"| an experiment, one fold of {megabytes} MB | {whole - own:.2f} s more than its {own:.2f} s | 0.5 s |"


def without_effect(lab: hx.Lab, studies: int) -> str:
    verdicts, kinds = Counter[str](), list(NO_EFFECT.values())
    limits = study_limits("", 3, 3600, 600, True, 5)
    for first in range(0, studies, STUDIES_EACH):
        baseline, changed = kinds[first // STUDIES_EACH % len(kinds)]
        write_rows(Path(), 200, seed=first)
        path = Path(f"rows_{first}.ipynb")
        path.write_text(notebook_text([*CELLS[:4], baseline]).replace('df.plot(kind=\\"no such kind\\")', "pass"))
        with planned(file_request(path, None, None, folds=1)) as (_, rest):
            prepared = rest()
        for number in range(first, min(first + STUDIES_EACH, studies)):
            study = open_file_study(lab, prepared, limits, [], None)
            for n in range(3 * number + 1, 3 * number + 4):
                study.submit(cells={5: changed.format(n=n)}, base="baseline")
            proposal = study.wait()
            verdicts["no proposal" if proposal is None else proposal.evidence.verdict] += 1
    counts = ", ".join(f"{count} {verdict}" for verdict, count in sorted(verdicts.items()))
    return f'| {studies} studies without an effect | {verdicts["better"] / studies:.1%} "better" ({counts}) | 5 % |'


def table(studies: int) -> str:
    load = os.getloadavg()[0]
    with tempfile.TemporaryDirectory() as folder, chdir(folder), redirect_stdout(io.StringIO()):
        rows = [to_the_plan()]
        with hx.Lab(owner="dana") as lab:
            rows += [one_experiment(lab, 2), one_experiment(lab, 200), without_effect(lab, studies)]
    return "\n".join(["| | measured | goal |", "| --- | --- | --- |", *rows, "", machine(load)])


if __name__ == "__main__":
    command("improve", __doc__, table, 200, what="studies")
