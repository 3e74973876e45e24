"""What a study of a notebook or script checks once for its proposal, and what it says if the verdict is unclear."""

from __future__ import annotations

import json
from collections.abc import Iterable
from dataclasses import replace
from typing import Any, NamedTuple

from hexdag_lab.core.base.codec import decode
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.evidence.finding import Finding, caution, doubt, failed, not_run, remark
from hexdag_lab.core.evidence.row_changes import CostOfPass
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.experiment import ExperimentRecord
from hexdag_lab.core.runs.sandbox import Measure
from hexdag_lab.core.studies.file_plan import FilePlan

from .evolve_studies import study_of
from .progress import Progress, progress

MAX_FILES = 5  #: that a finding names


class FileChecks(NamedTuple):
    """What the checks have found.

    Attributes:
        findings: What each check of the change has found.
        unchecked: Why the test score may be a leak; "" if nothing says so.
        new_columns: The columns of the table that it newly uses.
        unclear: Why a gain on the holdout would not show that it is better.
        holds_without_duplicates: See `Evidence`.
        is_broken_by_tidying: Whether less of the file fails if the change is not tidied.
        folds: Its change on the folds; None in a study of 0.5 or before, whose rule does not ask for that.
        predictions: The digest of what it predicts for the test rows; "" if that is not known.
        whole: For a prompt, the score of both halves together; else None.
        cost: What a pass over both costs; likewise.
    """

    findings: tuple[Finding, ...] = ()
    unchecked: str = ""
    new_columns: tuple[str, ...] = ()
    unclear: str = ""
    holds_without_duplicates: bool = False
    is_broken_by_tidying: bool = False
    folds: Measure | None = None
    predictions: str = ""
    whole: float | None = None
    cost: CostOfPass | None = None

    @property
    def remarks(self) -> list[Finding]:
        """The findings that weaken the evidence without ruling out a verdict, such as a later plot that breaks."""
        return [finding for finding in self.findings if finding.effect == "doubt"]


def checks_progress(state: RunState, chosen: ExperimentRecord) -> Progress | None:
    """Return how far the checks of an experiment have come; None if its subject has none."""
    node = study_of(state).terms.subject.holdout.checks
    return progress(state, chosen, node) if node else None


def file_checks(state: RunState, chosen: ExperimentRecord) -> FileChecks:
    """Return what the checks have found so far."""
    checks = checks_progress(state, chosen)
    if checks is None or not checks.ended:
        return FileChecks()
    if checks.failed is not None:
        kind = checks.failed.failure.kind if checks.failed.failure else "an error"  # its text may quote labels
        fix = "Open the study with a longer timeout=." if kind == "TimeoutError" else "Run the changed file yourself."
        if study_of(state).terms.subject.holdout.is_in_code:
            return _not_checked(f"The changed file could not be scored on all its rows: {kind}. {fix}")
        return _not_checked(f"The changed file could not be run with other test labels: {kind}. {fix}")
    result = checks.records[checks.target].result
    if result is None or result.codec != "json" or result.inline is None:
        return _not_checked("The checks of the changed file gave no result.")
    answer = json.loads(result.inline)
    plan = study_of(state).terms.plan
    assert plan is not None
    findings = _with_changed_inputs(_findings_in(answer, plan), answer.get("changed_inputs", ""), plan)
    return FileChecks(
        findings=findings,
        unchecked=next((str(finding) for finding in findings if finding.effect == "leak"), ""),
        new_columns=tuple(map(str, answer.get("new_columns", ()))),
        unclear=answer.get("unclear", ""),
        holds_without_duplicates=answer.get("holds_without_duplicates", False),
        is_broken_by_tidying=answer.get("is_broken_by_tidying", False),
        folds=decode(answer.get("folds")),
        predictions=answer.get("predictions", ""),
        whole=answer.get("whole"),
        cost=decode(answer.get("cost")),
    )


def _not_checked(why: str) -> FileChecks:
    return FileChecks((not_run("hidden_labels", why),), why)


def _findings_in(answer: dict[str, Any], plan: FilePlan) -> tuple[Finding, ...]:
    """Decodes the findings that the sandbox has returned, and adds the file and cell numbers that the user sees."""
    if "findings" not in answer:  # up to release 0.4, the node gave sentences
        leaks = [failed("hidden_labels", answer["unchecked"])] if answer["unchecked"] else []
        return (*leaks, *(doubt("whole_file", text) for text in answer["remarks"]))
    # The sandbox knows cells only by position.
    prompts: dict[int | None, int] = dict(plan.cell_names.prompts)
    findings = decode(answer["findings"])
    return tuple(
        replace(finding, file=finding.file or plan.file, prompt=prompts.get(finding.cell)) for finding in findings
    )


def _with_changed_inputs(findings: tuple[Finding, ...], change: str, plan: FilePlan) -> tuple[Finding, ...]:
    """The sandbox sees what the model gets, and the plan knows who loads it."""
    project = plan.project
    if not change:
        return findings
    if project.loaders:
        saved = listed(project.loaded_files, most=MAX_FILES)
        loaders = listed(project.loaders, most=MAX_FILES)
        text = f"The model in {saved} now {change}, and is loaded by {loaders}"
        warning = replace(caution("saved_model", text, "give it the same inputs there"), file=plan.file)
    else:  # code outside the project may load it
        fix = "wherever you load it, prepare its inputs in the same way, with any encoder that is fitted here"
        warning = remark("saved_model", f"The saved model now {change}", fix)
    return (*without_saved_model_pass(findings), warning)


def without_saved_model_pass(findings: Iterable[Finding]) -> list[Finding]:
    """Drop the findings that the saved model is fine, which a newer one about it would contradict."""
    return [finding for finding in findings if (finding.check, finding.state) != ("saved_model", "passed")]
