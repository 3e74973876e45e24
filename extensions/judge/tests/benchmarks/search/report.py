"""The tables of the runs that are done: scores, gains over each rival, and where our time went."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import product
from pathlib import Path

from extensions.judge.tests.benchmarks.search.bootstrap import Gain, error_removed, score
from extensions.judge.tests.benchmarks.search.contenders import HERS, OURS, RIVALS, Entry, Settings
from extensions.judge.tests.benchmarks.search.tasks import HELD_OUT, Task

MISSING = "-"


def report(subjects: Sequence[Task | Path], settings: Settings) -> str:
    tasks = [task for task in subjects if isinstance(task, Task) and Entry(task, HERS, settings).is_done]
    parts = [score_table(tasks, settings), gain_table(tasks, settings), study_table(subjects, settings)]
    return "\n\n".join(filter(None, parts))


def markdown(head: Sequence[str], rows: Sequence[Sequence[str]]) -> str:
    if not rows:
        return ""
    return "\n".join(f"| {' | '.join(row)} |" for row in [head, ["---"] * len(head), *rows])


def contenders_with_runs(names: Sequence[str], tasks: Sequence[Task], settings: Settings) -> list[str]:
    return [name for name in names if any(Entry(task, name, settings).is_done for task in tasks)]


def true_labels(task: Task, settings: Settings):
    _, test = task.split(settings.results)
    return test[task.label].to_numpy()


def number(value: float) -> str:
    return f"{value:,.0f}" if abs(value) >= 1000 else f"{value:#.4g}"


def score_table(tasks: Sequence[Task], settings: Settings) -> str:
    contenders = contenders_with_runs([HERS, *OURS, *RIVALS], tasks, settings)
    rows = []
    for task in tasks:
        y_true = true_labels(task, settings)
        scores = [score_cell(Entry(task, contender, settings), y_true) for contender in contenders]
        role = "held out" if task in HELD_OUT else "development"
        rows.append([f"{task.name}: {task.metric}", role, f"{len(y_true):,}", *scores])
    return markdown(["table", "role", "test rows", *contenders], rows)


def score_cell(entry: Entry, y_true) -> str:
    if not entry.is_done:
        return MISSING
    text = number(score(entry.subject.metric, y_true, entry.predictions()))
    if entry.contender in RIVALS:
        return f"{text} in {entry.read('facts')['seconds']:.0f} s"
    return text


def gain_table(tasks: Sequence[Task], settings: Settings) -> str:
    pairs = list(product(contenders_with_runs(OURS, tasks, settings), contenders_with_runs(RIVALS, tasks, settings)))
    if not pairs:
        return ""
    columns = [[gain_over(rival, ours, task, settings) for task in tasks] for ours, rival in pairs]
    rows = [[task.name, *map(gain_cell, gains)] for task, *gains in zip(tasks, *columns, strict=True)]
    counts = [count_gains([gain for gain in column if gain is not None]) for column in columns]
    rows += [[name, *(count[name] for count in counts)] for name in counts[0]]
    return markdown(["per cent of the error removed", *(f"{ours} against {rival}" for ours, rival in pairs)], rows)


def gain_over(rival: str, contender: str, task: Task, settings: Settings) -> Gain | None:
    ours = Entry(task, contender, settings)
    theirs = Entry(task, rival, settings)
    if not (ours.is_done and theirs.is_done):
        return None
    return error_removed(task.metric, true_labels(task, settings), ours.predictions(), theirs.predictions())


def gain_cell(gain: Gain | None) -> str:
    if gain is None:
        return MISSING
    return f"{gain.value:+.1f} [{gain.low:+.1f}, {gain.high:+.1f}]"


def count_gains(gains: Sequence[Gain]) -> dict[str, str]:
    counts = {
        "ahead": sum(gain.value > 0 for gain in gains),
        "clearly ahead": sum(gain.low > 0 for gain in gains),
        "clearly behind": sum(gain.high < 0 for gain in gains),
    }
    return {name: f"{count} of {len(gains)}" for name, count in counts.items()}


def study_table(subjects: Sequence[Task | Path], settings: Settings) -> str:
    entries = [Entry(subject, contender, settings) for subject, contender in product(subjects, OURS)]
    head = ["study", "verdict", "its test score", "experiments", "lines", "whole command", "in candidates"]
    return markdown(head, [list(study_cells(entry)) for entry in entries if entry.is_done])


def study_cells(entry: Entry) -> Iterator[str]:
    facts = entry.read("facts")
    study = entry.read("study")
    evidence = study["evidence"]
    experiments = study["experiments"]
    scored = sum(experiment["score"] is not None for experiment in experiments)
    in_candidates = sum(experiment["seconds"] or 0 for experiment in experiments)
    yield f"{entry.name}, {entry.contender}"
    verdict = evidence["verdict"] if evidence else "no proposal"
    yield "; ".join([verdict, *(f"an error of {agent}" for agent in study["errors"])])
    yield number(evidence["holdout_after"] if evidence else study["plan"]["value"])
    yield f"{len(experiments)}, {scored} with a score"
    yield f"+{facts['added']} -{facts['removed']}"
    yield f"{facts['seconds']:.0f} s, {facts['seconds'] / entry.settings.seconds:.2f}x"
    yield f"{100 * in_candidates / facts['seconds']:.0f} %"
