"""`FileCheck`: what `check` has found in one version of a file, as its history keeps it."""

from __future__ import annotations

from math import isfinite
from typing import Any

from ..base.codec import record
from ..dag.cells import Prompts
from ..runs.files import Files
from ..runs.metrics import Direction
from ..runs.model_errors import ModelErrors
from .evidence import Evidence
from .finding import Finding


@record
class MainScore:
    """The score that a report is about.

    Attributes:
        model: The variable of its model; may be empty.
        label: The column that this predicts; may be empty.
        rows: The number of scored rows.
        interval: Its 95 % interval over those rows; None if it has none.
        is_perfect: Whether no predictions could score better on those rows.
        visible_gain: About the smallest gain that those rows could show; None if that is not known.
        cell: The position of the cell that computes it; None in a script.
        line: The first line of the top-level statement that does, in that cell or script.
    """

    metric: str
    value: float
    best: Direction | None
    model: str
    label: str
    rows: int
    interval: tuple[float, float] | None = None
    is_perfect: bool = False
    visible_gain: float | None = None
    cell: int | None = None
    line: int | None = None


@record
class BaseComparison:
    """How a file compares with its base.

    Attributes:
        base: The base as she would name it: "v2", "main" or "old.ipynb".
        evidence: The verdict, with both test scores.
        version: The number of the base in the file's history; None if it is not there.
        folds: The mean scores of the base and of the file on folds of the training rows; None without folds.
        folds_interval: The interval of their difference.
        removed: The failed findings of the base that the file no longer has. They made its score untrue.
    """

    base: str
    evidence: Evidence
    version: int | None = None
    folds: tuple[float, float] | None = None
    folds_interval: tuple[float, float] | None = None
    removed: tuple[Finding, ...] = ()

    def to_dict(self) -> dict[str, Any]:
        """Return it as plain data, for JSON."""
        evidence = self.evidence
        return {
            "base": self.base,
            "base_version": self.version,
            "verdict": evidence.verdict,
            "why": evidence.why,
            "metric": evidence.objective,
            "before": finite(evidence.holdout_before),
            "after": finite(evidence.holdout_after),
            "interval": _finite_pair(evidence.interval),
            "folds": _finite_pair(self.folds),
            "folds_interval": _finite_pair(self.folds_interval),
            "versions_scored": evidence.holdout_uses,
            "findings": [finding.to_dict() for finding in evidence.found if not finding.is_routine],
            "removed": [finding.check for finding in self.removed],
        }


@record
class FileCheck:
    """All that a report shows, so that a file that has not changed need not run again.

    Attributes:
        score: None if the file scores nothing.
        findings: The worst first.
        remarks: Those that have passed, and still have something to say about her code.
        fixable: Those that have an automatic fix.
        silenced: The number of findings that her comments silence.
        errors: Where the model is wrong; None if that cannot be told.
        misfit: Why the file fits no study; empty if it does.
        comparison: None without a base.
        test_rows: Identifies the scored rows with their labels; empty if they are not known.
        key: Identifies all but the data that the run depends on: the exact texts, the options and the libraries.
        sources: The files that it has read; None if it has read something that cannot be watched.
        prompts: The execution counts by which its findings name the cells.
        predictions: The digest of what it predicts for the scored rows; empty if that is not known.
        lacks_errors: Whether nobody has asked for its `errors`, as in a terminal.
    """

    score: MainScore | None = None
    findings: tuple[Finding, ...] = ()
    remarks: tuple[Finding, ...] = ()
    fixable: tuple[Finding, ...] = ()
    silenced: int = 0
    errors: ModelErrors | None = None
    misfit: str = ""
    comparison: BaseComparison | None = None
    test_rows: str = ""
    key: str = ""
    sources: Files | None = None
    prompts: Prompts = ()
    predictions: str = ""
    lacks_errors: bool = False


def finite(value: float | None) -> float | None:
    """Return None for NaN and infinity, which JSON lacks."""
    return float(value) if value is not None and isfinite(value) else None


def _finite_pair(pair: tuple[float, float] | None) -> list[float | None] | None:
    return None if pair is None else [finite(value) for value in pair]
