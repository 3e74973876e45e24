"""How many studies with the built-in agents are "better" on labels that are noise?

    python -m extensions.judge.tests.benchmarks.noise [RESULTS] [--studies 200] [--jobs 2]

Her script drops a text, a date and a category with hundreds of values, which the finder may take up. Every second
study is a classification by AUC, where no model can truly gain. The others are regressions with a linear model that is
within 1 % of the best possible; a forest would not do, because a more cautious model truly beats it on noise.

Each study has its own rows, split, first run and agents' seed. The studies of a process share only their lab, and the
warm processes that it forks. To be cheap, they have one fold and few experiments, so they say little of long searches.
RESULTS gets a line for each seed, and the same command continues it. Nothing is timed, so the machine may be busy.

A study has 600 rows, both agents, and at most four experiments.
"""

from __future__ import annotations

import argparse
import io
import json
import multiprocessing
import os
import tempfile
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from contextlib import chdir, redirect_stdout
from pathlib import Path

import numpy as np
import pandas as pd

import hexdag_lab as hx
from hexdag_lab.judge.built_in_agents.listing import default_agents

ROWS = 600
SHOPS = 250
EXPERIMENTS = 4
SCRIPT = """import pandas as pd
from sklearn.linear_model import {model}
from sklearn.metrics import {metric}
from sklearn.model_selection import train_test_split

df = pd.read_csv("rows.csv")
df = df.drop(columns=["comment", "day", "shop"])
X = df.drop(columns="label")
y = df["label"]
X_train, X_test, y_train, y_test = train_test_split(X, y, test_size=0.3, random_state=42)

model = {model}()
model.fit(X_train, y_train)
print({metric}(y_test, {prediction}))
"""
SCRIPTS = {
    "regression": SCRIPT.format(model="Ridge", metric="mean_absolute_error", prediction="model.predict(X_test)"),
    "classification": SCRIPT.format(
        model="LogisticRegression", metric="roc_auc_score", prediction="model.predict_proba(X_test)[:, 1]"
    ),
}


def noise_table(seed, task):
    rng = np.random.default_rng(seed)
    table = pd.DataFrame(rng.normal(size=(ROWS, 4)), columns=["label", *"abc"])
    if task == "classification":
        table["label"] = (table["label"] > 0).astype(int)
    table["day"] = rng.choice(pd.date_range("2020", periods=700).astype(str), ROWS)
    table["shop"] = rng.choice([f"shop {number}" for number in range(SHOPS)], ROWS)
    words = ["".join(letters) for letters in rng.choice(list("abcdefghijklmnoprstu"), (300, 6))]
    table["comment"] = [" ".join(rng.choice(words, length)) for length in rng.integers(5, 20, ROWS)]
    return table


def study_noise(lab, seed, experiments):
    task = list(SCRIPTS)[seed % len(SCRIPTS)]
    with tempfile.TemporaryDirectory() as folder, redirect_stdout(io.StringIO()):
        noise_table(seed, task).to_csv(Path(folder, "rows.csv"), index=False)
        script = Path(folder, f"model_{seed}.py")  # with one name, it would be taken for the last file, moved
        script.write_text(SCRIPTS[task])
        agents = default_agents(seed)
        study = hx.improve(script, lab=lab, agents=agents, reviewers=[], experiments=experiments, folds=1)
        assert study.plan.path == str(script.resolve()), f"seed {seed} has continued an earlier study"
        proposal = study.wait()
    scored = [experiment for experiment in study.experiments if experiment.score is not None]
    return {
        "seed": seed,
        "task": task,
        "verdict": proposal.evidence.verdict if proposal else "no proposal",
        "scored": Counter(experiment.by for experiment in scored),
        "searches": study.state.looks,
        "obstacles": [*study.errors.values(), *(note.text for note in study.notes)],
    }


def run_studies(path, seeds, experiments):
    with (
        path.open("a") as file,
        tempfile.TemporaryDirectory() as home,
        chdir(home),
        hx.Lab(pool="inline", store="memory://") as lab,
    ):
        for seed in seeds:
            print(json.dumps(study_noise(lab, seed, experiments)), file=file, flush=True)


def read_results(path):
    return list(map(json.loads, path.read_text().splitlines()))


def summary(results):
    verdicts = Counter(result["verdict"] for result in results)
    yield f'Of {len(results)} studies of noise, {verdicts["better"] / len(results):.1%} say "better" (at most 5 %).'
    for task in SCRIPTS:
        counts = Counter(result["verdict"] for result in results if result["task"] == task)
        yield f"{task}: {', '.join(f'{count} {verdict}' for verdict, count in sorted(counts.items()))}"
    # Agents that could not work would never be wrong.
    scored = sum((Counter(result["scored"]) for result in results), Counter())
    yield f"experiments with a score: {', '.join(f'{count} by {agent}' for agent, count in sorted(scored.items()))}"
    yield f"studies in which the finder searched: {sum(result['searches'] > 0 for result in results)}"
    yield f"studies with an agent's error or note: {sum(bool(result['obstacles']) for result in results)}"


def report(path, studies, experiments, jobs):
    path.touch()
    done = {result["seed"] for result in read_results(path)}
    seeds = [seed for seed in range(studies) if seed not in done]
    shares = [share.tolist() for share in np.array_split(seeds, jobs) if len(share)]
    with ProcessPoolExecutor(jobs, multiprocessing.get_context("spawn")) as pool:
        futures = [pool.submit(run_studies, path, share, experiments) for share in shares]
    for future in futures:
        future.result()
    return "\n".join(summary(read_results(path)))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("results", type=Path, nargs="?", help="default: a temporary file")
    parser.add_argument("--studies", type=int, default=200, help="default: %(default)s")
    parser.add_argument("--experiments", type=int, default=EXPERIMENTS, help="of each study; default: %(default)s")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="processes; default: one for each core")
    options = parser.parse_args()
    with tempfile.NamedTemporaryFile() as temporary:
        results = options.results or Path(temporary.name)
        print(report(results.resolve(), options.studies, options.experiments, options.jobs))
