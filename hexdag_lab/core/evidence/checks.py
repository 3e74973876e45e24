"""The checks that need only the figures of a study's evidence. A new one is a function, and a line in `CHECKS`.

They run whenever the evidence is shown, so they also judge that of earlier releases.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace

from hexdag_lab.core.base.wording import listed, span
from hexdag_lab.core.runs.sandbox import UNCONFINED

from .digits import rounded_pair
from .figures import EvidenceFigures
from .finding import AGAIN, Finding, Option, caution, doubt, not_run, passed, remark
from .proposed_parts import proposed_parts
from .text import MAX_NEW_COLUMNS, uses_line

MIN_HONEST_ERROR = 0.5  #: of the baseline's; new columns that leave less may be filled in after the label


def outdated(evidence: EvidenceFigures) -> Iterator[Finding]:
    """Has the run changed since it was measured?"""
    if evidence.outdated:
        yield doubt("outdated", f"Outdated: {evidence.outdated}.")


def new_columns(evidence: EvidenceFigures) -> Iterator[Finding]:
    """Have newly used columns removed most of the error? Only the owner knows when they are filled in."""
    if not evidence.new_columns or evidence.verdict != "better" or evidence.error_left >= MIN_HONEST_ERROR:
        return
    text = f"Possible leak: over half of the error is gone with {listed(evidence.new_columns, most=MAX_NEW_COLUMNS)}"
    advice = "if you will not know one when you predict, the gain is not real, so search without it"
    parts = proposed_parts("", evidence)
    gains = {name: sum(part.gain or 0.0 for part in parts if name in part.columns) for name in evidence.new_columns}
    hide = Option("hide_columns", (max(gains, key=gains.__getitem__),))
    yield caution("new_columns", text, advice, hide, AGAIN).about(*evidence.new_columns)


def denied_columns(evidence: EvidenceFigures) -> Iterator[Finding]:
    """Does it use a column that the user has denied? Code can do so without naming it."""
    if used := [name for name in evidence.new_columns if name in evidence.denied_columns]:
        text = f"The change uses {listed(used, most=MAX_NEW_COLUMNS)}, for which you have answered no"
        yield caution("new_columns", text, "answer no again, which takes its parts out").about(*used)


def sandbox(evidence: EvidenceFigures) -> Iterator[Finding]:
    """Were the experiments confined?"""
    if not evidence.confined and not evidence.is_of_edit:  # for an edit, the user has just been asked
        yield caution("sandbox", UNCONFINED)


def verdict(evidence: EvidenceFigures) -> Iterator[Finding]:
    """Is the difference more than chance?"""
    if evidence.why:
        if not any(str(finding) == evidence.why for finding in evidence.found):
            yield caution("verdict", evidence.why)
    elif evidence.verdict == "unclear":
        yield caution("verdict", "The difference may be chance.")
    elif evidence.verdict == "worse":
        yield replace(caution("verdict", "The loss is too large to be chance."), state="failed")
    elif evidence.verdict == "better" and (evidence.has_fresh_holdout or evidence.is_of_edit):
        yield passed("verdict", "The gain is too large to be chance")  # else `fresh_holdout` has the last word


def fresh_holdout(evidence: EvidenceFigures) -> Iterator[Finding]:
    """Have the test rows judged only this change?"""
    if not evidence.holdout or evidence.is_of_edit:  # the verdict on an edit allows for the earlier looks
        return
    if not evidence.has_fresh_holdout:
        uses = uses_line(evidence.holdout_uses)
        if evidence.predictions:  # it shares the count with the checks of its file
            yield remark("fresh_holdout", f"{uses} The verdict allows for that.")
        else:
            luck = " So the gain may be partly luck." if evidence.verdict == "better" else ""
            yield caution("fresh_holdout", uses + luck)
    elif evidence.verdict != "unchecked":
        yield passed("fresh_holdout", "The test rows played no part in the search")


def isolation(evidence: EvidenceFigures) -> Iterator[Finding]:
    """Was changed code kept from its own score?"""
    # Without a sandbox, or after a failed check, the code may have found the labels elsewhere.
    is_checked = evidence.confined and evidence.verdict != "unchecked"
    if evidence.isolated and (text := evidence.style.describe_isolation(is_checked=is_checked)):
        yield passed("isolation", text)


def control(evidence: EvidenceFigures) -> Iterator[Finding]:
    """Does the unchanged code give the owner's results as an experiment?"""
    if evidence.is_of_edit:
        return
    if evidence.control is None:
        yield not_run("control", "The unchanged code was not run again, because an early release made this proposal")
    elif evidence.control == "changed":
        yield caution("control", "Your unchanged code gave other results as an experiment than in your own run.")
    elif evidence.is_one_pass:
        yield passed("control", "Your unchanged code gives the same result again from the same answers")
    elif evidence.control == "faithful":
        yield passed("control", "Your unchanged code gives the same result again")


def other_metrics(evidence: EvidenceFigures) -> Iterator[Finding]:
    """Has another number paid for the gain?"""
    for name in evidence.much_worse:
        before, after = rounded_pair(*evidence.metrics[name], None)
        yield caution("other_metrics", f"Much worse: {name} went from {before} to {after}.")


def run_time(evidence: EvidenceFigures) -> Iterator[Finding]:
    """Does the change take much longer?"""
    before, after = (span(seconds, digits=2) for seconds in evidence.seconds)
    if evidence.is_costly:
        yield caution("run_time", f"Much slower: the run time went from {before} to {after}.")
    elif evidence.is_noticeably_slower:  # other experiments on the same cores can explain that much
        yield remark("run_time", f"The run time went from {before} to {after}, perhaps because the machine was busy.")


CHECKS: list[Callable[[EvidenceFigures], Iterator[Finding]]] = [
    outdated,
    verdict,
    denied_columns,
    new_columns,
    sandbox,
    other_metrics,
    run_time,
    fresh_holdout,
    isolation,
    control,
]
