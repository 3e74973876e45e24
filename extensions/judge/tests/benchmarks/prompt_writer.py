"""How far the prompt writer gets with a real model, from a prompt that names no labels.

python -m extensions.judge.tests.benchmarks.prompt_writer FOLDER [--model NAME]

FOLDER has one notebook that scores a prompt, with its data. Its constant PROMPT is the reference prompt, and a
comment above that, `# PROMPT = …`, has the one without labels. Set the variables that the notebook needs for its model.
The folder is copied, and stays as it is.
"""

from __future__ import annotations

import argparse
import contextlib
import re
import shutil
import tempfile
import time
from math import sqrt
from pathlib import Path

import nbformat

import hexdag_lab as hx

MAX_PASSES = 8  #: over a half, with the hidden one
Z = 1.96


def take_back_labels(path):
    """Put the prompt of the comment in the place of the reference one."""
    notebook = nbformat.read(path, 4)
    for cell in notebook.cells:
        if comment := re.search(r"^# (PROMPT = .*)$", cell.source, re.MULTILINE):
            cell.source = comment[1]
            nbformat.write(notebook, path)
            return
    raise SystemExit(f"{path.name} has no comment that begins with `# PROMPT = `")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--model", help="the model that writes the wordings; by default the notebook's")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        shutil.copytree(options.folder, folder, dirs_exist_ok=True, copy_function=shutil.copyfile)
        [path] = Path(folder).glob("*.ipynb")
        with contextlib.chdir(folder), hx.Lab(pool="inline") as lab:
            reference = hx.check(path, lab=lab).score.value
            take_back_labels(path)
            began = time.monotonic()
            study = hx.improve(path, lab=lab, agents=[hx.PromptWriter(model=options.model)])
            proposal = study.wait()
            seconds = time.monotonic() - began
            for experiment in study.experiments:
                print(f"{experiment.id}  {experiment.score}  {experiment.reason}  {experiment.error or ''}")
            if proposal is None:
                raise SystemExit("Missed: the writer has proposed nothing.")
            evidence = proposal.evidence
            print(*study.experiment(evidence.experiment).cells.values(), evidence, sep="\n\n")
            passes = len(study.experiments) + 1
            calls = sum(not call.replayed for call in study.calls)

    margin = Z * sqrt(reference * (1 - reference) / evidence.rows)
    print(f"\nThe reference: {reference:.3f} on all rows. On {evidence.rows} rows, chance moves that by ±{margin:.3f}.")
    print(f"The writer: {evidence.holdout_after:.3f} on the hidden half, and {evidence.whole_file[1]:.3f} on all rows.")
    print(f"It took {passes} passes over a half, {calls:,} calls and {seconds:.0f} s.")
    if evidence.holdout_after < reference - margin or passes > MAX_PASSES:
        raise SystemExit("Missed.")


if __name__ == "__main__":
    main()
