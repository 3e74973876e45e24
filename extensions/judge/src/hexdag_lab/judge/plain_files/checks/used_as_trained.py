"""Do the rows that a model gets below the score have the steps, the columns and the order of its training rows?

It fails if unscored rows, such as a submission, reach the model with other steps, units or columns than its training
rows, or with the columns in another order. It warns if another file, such as `app.py`, loads the model without its
scaler. In sparse tables and those with more than 200 columns, it finds only a second fit.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from hexdag_lab.core.evidence.finding import USED_AS_TRAINED, Finding, caution, failed, passed
from hexdag_lab.judge.plain_files.facts.checked_run import CheckedRun
from hexdag_lab.judge.plain_files.facts.input_mistake import WrongInput
from hexdag_lab.judge.plain_files.facts.merging import distinct
from hexdag_lab.judge.plain_files.facts.new_rows import NewRows, find_new_rows
from hexdag_lab.judge.plain_files.facts.wrong_inputs import find_wrong_inputs


def check(checked: CheckedRun) -> Iterator[Finding]:
    """Fail if the values prove that they do not. A file that predicts only scored rows gets no finding."""
    findings = []
    has_compared = False
    for new in find_new_rows(checked):
        try:
            wrong = find_wrong_inputs(new)
        except TypeError, ValueError:  # a model may take anything, such as lists of tokens
            continue
        has_compared = has_compared or not new.is_refused
        if wrong is not None:
            findings.append(_report(checked, new, wrong))
    yield from distinct(findings)
    if has_compared and not findings:
        yield passed(USED_AS_TRAINED, "No new rows were found that are prepared otherwise than the training rows")


def _report(checked: CheckedRun, new: NewRows, wrong: WrongInput) -> Finding:
    if wrong.is_proven:
        finding = failed(USED_AS_TRAINED, f"The rows to predict {wrong.text}", wrong.advice)
    else:
        finding = caution(USED_AS_TRAINED, f"The rows to predict seem to {wrong.text}", wrong.advice)
    # No metric gets these predictions, so the score and any verdict on it stand.
    finding = replace(finding, effect="note", is_of_other_score=True)
    return finding.at(checked.locate(new.use.site)).about(*wrong.columns)
