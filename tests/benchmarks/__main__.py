"""Runs the benchmarks of this folder and of the judge, each in a process of its own: `make bench`.

A script is found by the command in its docstring. If that command needs a word in capitals, such as `FOLDER`, the
script is left out. So are those that `.ci/bench` runs, in an environment with their rivals.
"""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).parents[2]
PACKAGES = ("tests.benchmarks", "extensions.judge.tests.benchmarks")


def runs_without_arguments(script: Path) -> bool:
    """Return whether the first command that a script gives for itself has only optional arguments."""
    command = re.search(rf"python -m \S*benchmarks\.{script.stem}\b(.*)", script.read_text("utf-8"))
    if command is None:
        return False
    required_arguments = command[1].partition("[")[0]
    return not re.search(r"\b[A-Z]{2,}\b", required_arguments)


def find_benchmarks() -> list[str]:
    """Return the names of their modules."""
    with_rivals = re.findall(r"-m (\S*benchmarks\.\w+)", (ROOT / ".ci" / "bench").read_text("utf-8"))
    modules = []
    for package in PACKAGES:
        scripts = sorted(ROOT.joinpath(*package.split(".")).glob("[a-z]*.py"))
        modules += [f"{package}.{script.stem}" for script in scripts if runs_without_arguments(script)]
    return [module for module in modules if module not in with_rivals]


def main() -> None:
    failures = []
    for name in find_benchmarks():
        print(f"python -m {name}", flush=True)
        process = subprocess.run([sys.executable, "-m", name], cwd=ROOT)
        if process.returncode:  # the others take hours, and their figures are still wanted
            failures.append(name)
    if failures:
        sys.exit(f"these benchmarks have failed: {', '.join(failures)}")


if __name__ == "__main__":
    main()
