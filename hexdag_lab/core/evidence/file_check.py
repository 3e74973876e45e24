"""`FileCheck`: what `check` has found in one version of a file, as its history keeps it."""

from __future__ import annotations

from dataclasses import asdict, replace
from math import isfinite
from typing import Any

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.dag.cells import Prompts
from hexdag_lab.core.runs.files import Files
from hexdag_lab.core.runs.metrics import Direction
from hexdag_lab.core.runs.model_errors import ModelErrors

from .evidence import Evidence
from .finding import Finding, first_mistake, worst_first
from .keep_rule import REASONS_TO_KEEP, KeepReason
from .row_changes import CostOfPass
from .saved_inputs import SavedInputs, SavedModelUse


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
        cost: What a pass over the rows costs, if it scores the answers of a language model; else None.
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
    cost: CostOfPass | None = None


@record
class BaseComparison:
    """How a file compares with its base.

    Attributes:
        base: The base as the user would name it: "v2", "main" or "old.ipynb".
        evidence: The verdict, with both test scores.
        version: The number of the base in the file's history; None if it is not there.
        folds: The mean scores of the base and of the file on folds of the training rows; None without folds.
        folds_interval: The interval of their difference.
        removed: The failed findings of the base that the file no longer has. They concerned its score.
        base_inputs: What the model that the base saves has to be given; None if it saves none.
        keep_reason: Why the edit should be kept, or why not; None if that cannot be told, and up to release 0.5.
        total: The comparison with the first accepted version that has this evaluation, if that is not the base.
        returns_to: The number of an earlier version that has the same code as the file.
        go_back_to: The number of the accepted version that takes the edit back; None if the edit should stay.
    """

    base: str
    evidence: Evidence
    version: int | None = None
    folds: tuple[float, float] | None = None
    folds_interval: tuple[float, float] | None = None
    removed: tuple[Finding, ...] = ()
    keep_reason: KeepReason | None = None
    total: BaseComparison | None = None
    returns_to: int | None = None
    go_back_to: int | None = None
    base_inputs: SavedInputs | None = None

    @property
    def keep(self) -> bool | None:
        """Whether to keep the edit; None if it is unchecked, unless a check newly fails."""
        if self.keep_reason is None:
            return None
        return self.keep_reason in REASONS_TO_KEEP

    @property
    def mistake_of_base(self) -> str:
        """The text of the first removed finding that made the base's score untrue; empty if none did."""
        return first_mistake(self.removed, self.evidence.holdout_before)

    @property
    def remarks_on_rows(self) -> list[Finding]:
        """Why the compared scores are not the printed ones; empty if they are."""
        return [finding for finding in self.evidence.found if finding.check == "other_rows"]

    def to_dict(self) -> dict[str, Any]:
        """Return it as plain data, for JSON. The `total` is not part of it."""
        changes = self.evidence.row_changes
        return self.scores_to_dict() | {
            **({} if changes is None else {"changed_rows": changes.to_dict()}),
            "folds": _finite_pair(self.folds),
            "folds_interval": _finite_pair(self.folds_interval),
            "versions_scored": self.evidence.holdout_uses,
            "findings": [finding.to_dict() for finding in self.evidence.found if not finding.is_routine],
            "removed": [finding.check for finding in self.removed],
            "keep_reason": self.keep_reason,
            "returns_to": self.returns_to,
        }

    def scores_to_dict(self) -> dict[str, Any]:
        """Return the verdict with both test scores, for JSON."""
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
        }


@record
class FileCheck:
    """All that a report shows, so that a file that has not changed need not run again.

    Attributes:
        score: None if the file scores nothing.
        findings: The worst first.
        remarks: Those that have passed, and still have something to say about the code.
        fixable: Those that have an automatic fix.
        silenced: The number of findings that comments in the file silence.
        errors: Where the model is wrong; None if that cannot be told.
        misfit: Why the file fits no study; empty if it does.
        comparison: None without a base.
        test_rows: Identifies the scored rows with their labels; empty if they are not known.
        key: Identifies all but the data that the run depends on: the exact texts, the options and the libraries.
        sources: The files that it has read; None if it has read something that cannot be watched.
        prompts: The execution counts by which its findings name the cells.
        predictions: The digest of what it predicts for the scored rows; empty if that is not known.
        lacks_errors: Whether nobody has asked for its `errors`, as in a terminal.
        saved_model: What other files have to give to the model that it saves; None if it saves none.
        seconds: The time that its code took in the first run; None up to release 0.5.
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
    seconds: float | None = None
    saved_model: SavedModelUse | None = None

    def with_saved_model(self, use: SavedModelUse | None) -> FileCheck:
        """Return it with what was found in the files that load its model, in place of any earlier such findings."""
        earlier = () if self.saved_model is None else self.saved_model.findings
        own = (finding for finding in self.findings if finding not in earlier)
        return replace(self, findings=worst_first([*own, *(use.findings if use else ())]), saved_model=use)

    def errors_to_dict(self) -> dict[str, Any] | None:
        """Return where the model is wrong, for JSON. An assistant reads it, so it is never about the test rows."""
        errors = self.errors
        if errors is None or not errors.is_of_training_rows:
            return None
        groups = [
            asdict(group) | {"error": finite(group.error), "other_error": finite(group.other_error)}
            for group in errors.groups
        ]
        return {"rows": errors.rows, "error": finite(errors.error), "groups": groups, "lines": errors.lines()}


def finite(value: float | None) -> float | None:
    """Return None for NaN and infinity, which JSON lacks."""
    return float(value) if value is not None and isfinite(value) else None


def _finite_pair(pair: tuple[float, float] | None) -> list[float | None] | None:
    return None if pair is None else [finite(value) for value in pair]
