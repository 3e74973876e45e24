"""Runs one contender on one table, in a folder that keeps all that it did."""

from __future__ import annotations

import difflib
import json
import os
import shutil
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np

from extensions.judge.tests.benchmarks.search.tasks import Task
from hexdag_lab.judge.file_changes.pulling.changed_cells import read_cells

HERE = Path(__file__).parent
OURS = ("ours-lightgbm", "ours-sklearn")
RIVALS = ("autogluon", "flaml")
HERS = "script"
COMMAND = (sys.executable, "-m", "hexdag_lab")
ONE_THREAD = dict.fromkeys(["OMP_NUM_THREADS", "OPENBLAS_NUM_THREADS", "MKL_NUM_THREADS", "LOKY_MAX_CPU_COUNT"], "1")
#: With these, a run would differ from a user's.
NOT_INHERITED = ("PYTHONPATH", "PYTHONDONTWRITEBYTECODE", "QUICK_PYTHON_START", "HEXDAG_STORE")
PREDICT = """import runpy, sys, numpy
names = runpy.run_path(sys.argv[1], run_name="__main__")
numpy.save("../predictions.npy", numpy.asarray(names["pred"], dtype=float))
numpy.save("../rows.npy", names["y_test"].index.to_numpy())"""


@dataclass(frozen=True)
class Settings:
    results: Path
    seconds: float
    automl: Path  #: the rivals' environment
    lightgbm: Path | None  #: a folder that has it


@dataclass(frozen=True)
class Entry:
    """A contender on a table, or on a file that only we can study. It is done once it has its facts."""

    subject: Task | Path
    contender: str
    settings: Settings

    @property
    def name(self) -> str:
        return self.subject.name

    @property
    def folder(self) -> Path:
        return self.settings.results / f"{self.settings.seconds:g}s" / self.name / self.contender

    @property
    def project(self) -> Path:
        return self.folder / "project"

    @property
    def is_done(self) -> bool:
        return (self.folder / "facts.json").exists()

    def read(self, name: str) -> Any:
        return json.loads((self.folder / f"{name}.json").read_text())

    def write(self, name: str, data: object) -> None:
        partial = self.folder / f"{name}.partial"
        partial.write_text(json.dumps(data, indent=1))
        partial.replace(self.folder / f"{name}.json")

    def predictions(self) -> np.ndarray:
        return np.load(self.folder / "predictions.npy")

    def call(self, *arguments: object, cwd: Path) -> str:
        """Run a program on the core of this thread, and return what it prints. Its errors go to the log."""
        environment = {name: value for name, value in os.environ.items() if name not in NOT_INHERITED} | ONE_THREAD
        if self.contender == "ours-lightgbm":
            environment["PYTHONPATH"] = str(self.settings.lightgbm)
        with (self.folder / "log.txt").open("a") as log:
            return subprocess.check_output(
                list(map(str, arguments)),
                cwd=cwd,
                env=environment,
                stdin=subprocess.DEVNULL,
                stderr=log,
                text=True,
                timeout=3 * self.settings.seconds + 300,
            )


def run_entry(entry: Entry) -> None:
    # A finished search is kept if a later step fails. Half a search is not continued, or its time would be wrong.
    if not (entry.folder / "study.json").exists():
        shutil.rmtree(entry.folder, ignore_errors=True)
        entry.folder.mkdir(parents=True)
    if entry.contender in RIVALS:
        facts = run_rival(entry)
    elif entry.contender in OURS:
        facts = run_ours(entry)
    else:
        predict(entry, copy_project(entry))
        facts = {}
    entry.write("facts", facts)


def run_rival(entry: Entry) -> dict[str, Any]:
    task, settings = entry.subject, entry.settings
    train, test = task.split(settings.results)
    train.to_csv(entry.folder / "train.csv", index=False)
    test.drop(columns=task.label).to_csv(entry.folder / "test.csv", index=False)
    program = (settings.automl / "bin" / "python", "-P", HERE / "rivals.py")
    began = time.monotonic()
    printed = entry.call(*program, entry.contender, task.label, task.metric, settings.seconds, cwd=entry.folder)
    return json.loads(printed.splitlines()[-1]) | {"seconds": time.monotonic() - began}


def run_ours(entry: Entry) -> dict[str, Any]:
    """Approve whatever is proposed. To go by the verdict would be to choose on the test rows."""
    original = original_file(entry)
    if not (entry.folder / "study.json").exists():
        search(entry)
    study = entry.read("study")
    file = entry.project / original.name
    if study["proposal"] and not diff_lines(original, file):
        approve_and_pull(entry, study, file)
    diff = diff_lines(original, file)
    if study["proposal"] and not diff:
        raise ValueError(f"the pull has not changed {file}")
    (entry.folder / "change.diff").write_text("".join(f"{line}\n" for line in diff))
    if isinstance(entry.subject, Task):
        predict(entry, file)
    changes = [line[0] for line in diff[2:]]  # without the names of the files
    return {"seconds": study["command_seconds"], "added": changes.count("+"), "removed": changes.count("-")}


def search(entry: Entry) -> None:
    file = copy_project(entry)
    options = ("--seconds", entry.settings.seconds, "--yes", "--json")
    began = time.monotonic()
    printed = entry.call(*COMMAND, "improve", file.name, *options, cwd=entry.project)
    entry.write("study", json.loads(printed) | {"command_seconds": time.monotonic() - began})


def approve_and_pull(entry: Entry, study: dict[str, Any], file: Path) -> None:
    if not (entry.folder / "vote.json").exists():
        entry.write("vote", entry.call(*COMMAND, "vote", study["proposal"], "approve", cwd=entry.project))
    entry.call(*COMMAND, "pull", study["run"], file.name, cwd=entry.project)


def original_file(entry: Entry) -> Path:
    return entry.subject.script if isinstance(entry.subject, Task) else entry.subject


def copy_project(entry: Entry) -> Path:
    """Return the copy of the script or notebook."""
    original = original_file(entry)
    if isinstance(entry.subject, Task):
        entry.project.mkdir()
        shutil.copy(original, entry.project)
        shutil.copy(entry.subject.csv(entry.settings.results), entry.project)
    else:
        shutil.copytree(original.parent, entry.project, ignore=shutil.ignore_patterns(".*"))
    return entry.project / original.name


def predict(entry: Entry, script: Path) -> None:
    printed = entry.call(sys.executable, "-c", PREDICT, script.name, cwd=entry.project)
    (entry.folder / "printed.txt").write_text(printed)
    _, test = entry.subject.split(entry.settings.results)
    if not np.array_equal(np.load(entry.folder / "rows.npy"), test.index):
        raise ValueError(f"{script} has other test rows than the rivals")


def diff_lines(old: Path, new: Path) -> list[str]:
    return list(difflib.unified_diff(code_lines(old), code_lines(new), old.name, new.name, lineterm=""))


def code_lines(file: Path) -> list[str]:
    if file.suffix == ".ipynb":
        return "\n".join(read_cells(file).values()).splitlines()
    return file.read_text().splitlines()
