"""Runs the experiments of a workload as a person with a script and git would, without hexdag_lab.

For each one: check out its base, edit the script, commit, and run it in a new process.
"""

from __future__ import annotations

import ast
import json
import re
import subprocess
import sys
from pathlib import Path

from . import Idea, Workload

MAIN = """
if __name__ == "__main__":
    import inspect
    import json
    from functools import cache

    with open("params.json") as file:
        params = json.load(file)

    @cache
    def result(stage):
        function = globals()[stage]
        inputs = {{name: result(name) for name in inspect.signature(function).parameters if name in {stages}}}
        return function(**inputs, **params.get(stage, {{}}))

    print(float(np.mean(result({objective!r}))))
"""


class Repository:
    """A git repository in an empty folder. Its branch `baseline` has the pipeline as a plain script."""

    def __init__(self, work: Workload, folder: Path) -> None:
        self._folder, self._script, self._params = folder, folder / "train.py", folder / "params.json"
        stages = [name for name, function in _functions(work.source).items() if function.decorator_list]
        plain = re.sub(r"(?m)^(import hexdag_lab|@hx\.node|dag = ).*\n", "", work.source)
        self._script.write_text(plain + MAIN.format(stages=stages, objective=work.objective), "utf-8")
        self._params.write_text("{}")
        self._git("init")
        self._commit("baseline", "The baseline")

    def score(self) -> float | None:
        """Run the script. Returns None if it fails."""
        process = subprocess.run([sys.executable, self._script], cwd=self._folder, capture_output=True, check=False)
        return None if process.returncode else float(process.stdout)

    def try_out(self, idea: Idea) -> float | None:
        """Make an experiment, and return its score."""
        self._git("checkout", "--detach", idea.base)
        text, params = self._script.read_text("utf-8"), json.loads(self._params.read_text())
        for name, source in idea.code.items():
            old, lines = _functions(text)[name], text.splitlines(keepends=True)
            text = "".join([*lines[: old.lineno - 1], source, *lines[old.end_lineno :]])
        for name, values in idea.params.items():
            params[name] = params.get(name, {}) | values
        self._script.write_text(text, "utf-8")
        self._params.write_text(json.dumps(params))
        self._commit(idea.name, idea.reason)
        return self.score()

    def _commit(self, branch: str, message: str) -> None:
        self._git("add", ".")
        self._git("commit", "--no-verify", "-m", message)
        self._git("branch", branch)

    def _git(self, *words: str) -> None:
        settings = ["-c", "user.name=dana", "-c", "user.email=dana@example.invalid", "-c", "commit.gpgsign=false"]
        subprocess.run(["git", *settings, *words], cwd=self._folder, check=True, capture_output=True)


def _functions(text: str) -> dict[str, ast.FunctionDef]:
    return {node.name: node for node in ast.parse(text).body if isinstance(node, ast.FunctionDef)}
