"""Where does the processor's time go in a tuned study of a notebook or script?

    python -m extensions.judge.tests.benchmarks.study_profile FILE [--experiments 40] [--stacks FILE]

py-spy, of the group `bench`, samples the running threads of all processes, from the first import to the verdict. A
sample counts for the first part below that its stack names. `--stacks` keeps them, for a flame graph.
"""

from __future__ import annotations

import argparse
import re
import subprocess
import sys
import tempfile
from collections import Counter
from pathlib import Path

STUDY = """import sys, hexdag_lab as hx
with hx.Lab(store=sys.argv[3]) as lab:
    hx.improve(sys.argv[1], lab=lab, agents=[hx.Tuner()], experiments=int(sys.argv[2])).wait()
"""
PARTS = {
    "imports": r"importlib\._bootstrap",
    "the first run, and preparing the folds": r"plain_files/(running/first_run|judging/folds)/",
    "thawing the table": r"plain_files/running/execution/namespace\.py|serialization/original\.py",
    "your code and its models": r"attempt \(\S*plain_files/running/execution/running\.py|joblib/parallel\.py",
    "scoring": r"hexdag_lab/scores/",
    "starting and confining processes": r"worker/sandbox/(?!.*worker/execute\.py)",
    "the rest of an attempt": r"worker/execute\.py",
    "the tuner": r"built_in_agents/tuner/",
    "controller and journal": r"hexdag_lab/runtime/(leader|journal|stores|publish)/",
    "Dask, and all else": "",
}


def record(file, experiments):
    with tempfile.TemporaryDirectory() as folder:
        stacks = Path(folder, "stacks")
        sampler = [Path(sys.executable).with_name("py-spy"), "record", "--subprocesses", "--nonblocking"]
        options = ["--full-filenames", "--rate", "25", "--format", "raw", "--output", stacks]
        study = [sys.executable, "-c", STUDY, file, str(experiments), f"sqlite:///{folder}/lab.db"]
        subprocess.run([*sampler, *options, "--", *study], stdout=subprocess.DEVNULL, check=False)
        return stacks.read_text()


def table(stacks):
    samples = Counter()
    for stack, count in re.findall(r"(?m)^(.*) (\d+)$", stacks):
        samples[next(part for part, pattern in PARTS.items() if re.search(pattern, stack))] += int(count)
    rows = [f"| {part} | {100 * count / samples.total():.1f} % |" for part, count in samples.most_common()]
    return "\n".join([f"| part | of {samples.total():,} samples |", "| --- | --- |", *rows])


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("file", type=Path)
    parser.add_argument("--experiments", type=int, default=40, help="default: %(default)s")
    parser.add_argument("--stacks", type=Path, help="a file for the samples")
    options = parser.parse_args()
    recorded = record(options.file.resolve(strict=True), options.experiments)
    if options.stacks:
        options.stacks.write_text(recorded)
    print(table(recorded))
