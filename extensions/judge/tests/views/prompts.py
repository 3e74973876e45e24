"""The checks of a prompt, for the tests of screens. They are recorded without running the file."""

from __future__ import annotations

from pathlib import Path

import hexdag_lab as hx
from hexdag_lab.core.evidence.evidence import Evidence
from hexdag_lab.core.evidence.file_check import BaseComparison, FileCheck, MainScore
from hexdag_lab.core.evidence.row_changes import ChangedRow, CostOfPass, RowChanges, row_changes
from hexdag_lab.judge.file_changes.histories import open_history
from hexdag_lab.judge.file_changes.history.history import FileHistory
from hexdag_lab.judge.file_changes.history.reading import read_code

LARGE = CostOfPass(300, 0.12, 90.0, ("large",))
SMALL = CostOfPass(300, 0.03, 41.0, ("small",))
UNPRICED = CostOfPass(300, None, 90.0, ("flan",))
HOSTILE = "[red]<img src=x onerror=alert(1)> {text} `a`\x1b[2J\n# Better"
INPUT = "Where is my new card"
TASK = "Sort the message of a bank's customer into one of our queues, and do not explain why. " * 3
OLD_PROMPT = f'PROMPT = "{TASK}Answer briefly. {{text}}"'
NEW_PROMPT = f'PROMPT = "{TASK}Answer with the intent only. {{text}}"'


def changes_of(
    mended: int = 18, broken: int = 7, compared: int = 300, before: CostOfPass = LARGE, after: CostOfPass = LARGE
) -> RowChanges:
    """The mended rows have even numbers, and the broken ones odd numbers."""
    rows = [ChangedRow(2 * n, 1, f"{INPUT} {n}?", "arrival", "lost_card", "arrival") for n in range(mended)]
    rows += [ChangedRow(2 * n + 1, -1, f"{HOSTILE} {n}", "refund", "refund", "None") for n in range(broken)]
    return row_changes(sorted(rows, key=lambda row: row.number), compared, before=before, after=after)


def evidence_of(changes: RowChanges, verdict: str = "better", interval: tuple[float, float] | None = None) -> Evidence:
    after = 0.8 + (changes.mended - changes.broken) / changes.compared
    figures = {"holdout_before": 0.8, "holdout_after": after, "holdout_best": "max", "rows": changes.compared}
    figures |= {"interval": interval or (0.004, 0.07), "subject": "file", "row_changes": changes}
    return Evidence("", "", "accuracy_score", "max", 0.8, after, 0, verdict=verdict, **figures)


def score_of(cost: CostOfPass = LARGE, rows: int = 300, value: float = 0.8) -> MainScore:
    return MainScore("accuracy_score", value, "max", "", "intent", rows, (0.75, 0.84), cost=cost)


def record_edit(lab: hx.Lab, path: Path, comparison: BaseComparison) -> FileHistory:
    """Record a first version, and an edit of its prompt."""
    changes = comparison.evidence.row_changes
    first = FileCheck(score_of(changes.before))
    second = FileCheck(score_of(changes.after, value=comparison.evidence.after), comparison=comparison)
    for code, check in ((OLD_PROMPT, first), (NEW_PROMPT, second)):
        path.write_text(code + "\n")
        history = open_history(lab, path)
        version = history.record(read_code(path))
        history.record_check(version.number, check, {}, is_accepted=check.comparison is None or comparison.keep)
    return history
