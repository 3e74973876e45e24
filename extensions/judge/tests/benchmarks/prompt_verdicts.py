"""How often is an edit of a prompt without an effect called "better", if the model is noisy and its calls fail?

    python -m extensions.judge.tests.benchmarks.prompt_verdicts [EDITS] [--write]

Each row has its own chance of a right answer. An idle edit draws that chance anew for some rows, so that both versions
are equally good in expectation. Each edit has new rows, and is their first use, where the rule is the least strict.

A rate needs thousands of edits. So their answers go to the pairing and the rule of `check` in this process. Two edits
of each setting also go through `hx.check`, against a local server that gives the same answers and errors.

An idle edit changes the chances of 15 % of the rows. A call that fails gets a 503.
"""

from __future__ import annotations

import io
import re
import tempfile
from collections import Counter
from contextlib import chdir, redirect_stdout
from itertools import product
from pathlib import Path

import numpy as np

import hexdag_lab as hx
from hexdag_lab.core.dag.cells import Place
from hexdag_lab.judge.plain_files.judging.comparison.prompt_edit import MAX_LEFT_OUT, judge_passes
from hexdag_lab.judge.plain_files.prompts.figures import pair_rows
from hexdag_lab.judge.plain_files.prompts.grader import Grader
from hexdag_lab.judge.plain_files.prompts.scored_pass import AnsweredRow, ScoredPass, ScoreName
from hexdag_lab.testing.endpoint import Misbehaviour, ScriptedEndpoint
from tests.benchmarks.page import command

SIZES = (30, 100, 500)
FAILURE_RATES = (0.0, 0.05)
CHECKED_EDITS = 2
REDRAWN = 0.15  #: the share of the rows whose chance an edit changes
LABELS = ("billing", "shipping")
SCRIPT = """import requests

correct = 0
rows = [(f"A ticket on order {{number}}", {labels}[number % 2]) for number in range({rows})]
for text, label in rows:
    body = {{"model": "small", "messages": [{{"role": "user", "content": "Wording {side}. " + text}}]}}
    response = requests.post("{url}/chat/completions", json=body)
    answer = response.json()["choices"][0]["message"]["content"] if response.ok else "error"
    correct += answer == label
print(correct / len(rows))
"""


class NoisyEdit:
    """The answers of both versions. A call fails at its first and at its second try as `fails` says."""

    def __init__(self, rows: int, failure_rate: float, seed: int, gain: float = 0.0) -> None:
        random = np.random.default_rng([rows, round(100 * failure_rate), seed])
        chances = random.beta(0.375, 0.125, (2, rows))  # 0.75 are right, and a rerun flips an eighth of the rows
        chances[1] = np.where(random.random(rows) < REDRAWN, chances[1], chances[0])
        chances[1] = np.where(random.random(rows) < gain / 0.25, 1.0, chances[1])
        self.rows = rows
        self.is_right = random.random((2, rows)) < chances
        self.fails = random.random((2, 2, rows)) < failure_rate

    def _answer(self, side: int, row: int) -> str:
        return LABELS[(row + (not self.is_right[side, row])) % 2]

    def _pass(self, side: int) -> ScoredPass:
        rows = []
        for row in range(self.rows):
            answer = self._answer(side, row)
            failure = "transient" if self.fails[side, :, row].all() else ""
            mark = float(self.is_right[side, row] and not failure)
            rows.append(AnsweredRow(str(row), LABELS[row % 2], answer, answer, mark, (), failure))
        grader = Grader({}, frozenset(), {}, frozenset())
        return ScoredPass(
            ScoreName(), Place(""), 0.0, "max", 1, None, tuple(rows), "", True, (), frozenset(), grader, True
        )

    def verdict_of_rule(self) -> str:
        old, new = self._pass(0), self._pass(1)
        paired = pair_rows(old, new)
        if paired.left_out > MAX_LEFT_OUT * self.rows:
            return "unchecked"
        return judge_passes(old, new, paired).verdict

    def verdict_of_check(self) -> str:
        tries = Counter()

        def answer(prompt: str) -> str | Misbehaviour:
            side, row = map(int, re.findall(r"\d+", prompt))
            tries[side, row] += 1
            return (
                Misbehaviour(status=503)
                if self.fails[side, min(tries[side, row], 2) - 1, row]
                else self._answer(side, row)
            )

        with tempfile.TemporaryDirectory() as folder, chdir(folder), ScriptedEndpoint(answer) as endpoint:
            for side in (0, 1):
                Path("job.py").write_text(SCRIPT.format(labels=LABELS, rows=self.rows, side=side, url=endpoint.url))
                with redirect_stdout(io.StringIO()):
                    report = hx.check("job.py")
        return report.evidence.verdict


def table(edits: int) -> str:
    lines = [
        '| rows | calls that fail | idle edits | "better" | "unchecked" | finds 10 points | `check` agrees |',
        "| --- | --- | --- | --- | --- | --- | --- |",
    ]
    for rows, rate in product(SIZES, FAILURE_RATES):
        idle = Counter(NoisyEdit(rows, rate, seed).verdict_of_rule() for seed in range(edits))
        gains = Counter(NoisyEdit(rows, rate, seed, 0.1).verdict_of_rule() for seed in range(edits // 4))
        checked = [NoisyEdit(rows, rate, seed, 0.1 * seed) for seed in range(CHECKED_EDITS)]
        agreeing = sum(edit.verdict_of_check() == edit.verdict_of_rule() for edit in checked)
        shares = [f"{100 * count:.1f} %" for count in (idle["better"] / edits, idle["unchecked"] / edits)]
        found = f"{100 * gains['better'] / gains.total():.0f} %"
        cells = [str(rows), f"{100 * rate:.0f} %", f"{edits:,}", *shares, found, f"{agreeing} of {len(checked)}"]
        lines.append(f"| {' | '.join(cells)} |")
    return "\n".join(lines)


if __name__ == "__main__":
    command("prompt_verdicts", __doc__, table, 1000, what="edits")
