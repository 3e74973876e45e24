"""Counts the uses of a file's test rows, by its versions and by the proposals of its studies.

A use is code, or a setting, that the rows have not scored before, unless it predicts the same. So a restore is none,
and neither is a proposal that is pulled and then checked.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator

from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.studies.plan_parts import HoldoutUses
from hexdag_lab.lab.source_check import plan_of

from .code import statement_keys
from .log import HistoryLog
from .old_runs import state_of
from .version import FileVersion

Marks = set[tuple[str, Hashable]]
"""What a version or a proposal is known by. Two that share a mark are one use."""


def find_uses(log: HistoryLog, test_rows: str, predictions: str) -> HoldoutUses:
    """Return the uses of some rows, on which the latest version makes these `predictions`."""
    latest = log.latest
    if latest is None or not test_rows:
        return HoldoutUses(test_rows, predictions)
    return _count_uses(log, test_rows, latest.number, predictions)


def find_uses_beside(log: HistoryLog, run: str, at_opening: HoldoutUses) -> HoldoutUses:
    """Return the present uses of the test rows of a study, apart from the proposals in its own `run`."""
    studied = next((version for version in log.versions.values() if run in version.runs), None)
    if studied is None or not at_opening.test_rows:
        return at_opening
    return _count_uses(log, at_opening.test_rows, studied.number, at_opening.baseline, own_run=run)


def _count_uses(log: HistoryLog, test_rows: str, user: int, predictions: str, own_run: str = "") -> HoldoutUses:
    """Count the distinct uses of the test rows, including that by the version `user` with these `predictions`."""
    numbers = {user, *_scored_versions(log, test_rows)}
    proposals: list[Marks] = []
    for state in _studies(log, but=own_run):
        studied = [version.number for version in log.versions.values() if state.run in version.runs]
        if _has_rows(state, test_rows, otherwise=not numbers.isdisjoint(studied)):
            numbers.add(studied[0])
            proposals += _marks_of_proposals(state)
    versions = {number: _marks_of_version(log.versions[number], test_rows) for number in numbers}
    versions[user] |= _marks_of_predictions([predictions])
    uses = _merge([*versions.values(), *proposals])
    digests = sorted(str(value) for marks in uses for kind, value in marks if kind == "predictions")
    return HoldoutUses(test_rows, predictions, len(uses), tuple(digests))


def _scored_versions(log: HistoryLog, test_rows: str) -> Iterator[int]:
    """Yield the numbers of the versions that have been scored on these test rows, perhaps repeatedly."""
    for version in log.versions.values():
        for score in version.scores:
            base = None if score.base is None or score.verdict == "unchecked" else log.versions.get(score.base)
            if score.test_rows == test_rows:
                yield version.number
                if base is not None:  # it has run on these rows too
                    yield base.number
            elif base is not None and any(other.test_rows == test_rows for other in base.scores):
                yield version.number  # it drops or adds rows, and has run on the split of its base


def _studies(log: HistoryLog, *, but: str) -> Iterator[RunState]:
    runs = dict.fromkeys(run for version in log.versions.values() for run in version.runs)
    for run in runs:
        if run == but or run in log.fix_runs:
            continue
        with log.connect() as connection:
            state = state_of(connection, run)
        if state is not None and state.started:  # a deleted run has no journal
            yield state


def _has_rows(state: RunState, test_rows: str, *, otherwise: bool) -> bool:
    """Whether a study has used these test rows; `otherwise` if it does not name its rows, as up to release 0.5."""
    plan = plan_of(state)
    if plan is None:
        return False
    if plan.uses is None:
        return otherwise
    return plan.uses.test_rows == test_rows


def _marks_of_proposals(state: RunState) -> Iterator[Marks]:
    for proposal in state.proposals.values():
        evidence = proposal.evidence
        if evidence is not None and evidence.holdout_after is not None:
            yield {("proposal", (state.run, evidence.holdout_after)), *_marks_of_predictions([evidence.predictions])}


def _marks_of_version(version: FileVersion, test_rows: str) -> Marks:
    """Return the keys by which two uses of the test rows count as one: predictions, number, code, proposal."""
    marks = _marks_of_predictions(score.predictions for score in version.scores if score.test_rows == test_rows)
    marks.add(("version", version.number))
    if (code := version.stored_code) is not None:
        modules = [(path, *statement_keys({1: text})) for path, text in sorted(code.modules.items())]
        settings = sorted(code.settings.digests.items()) if code.settings.is_known else []
        marks.add(("code", (*statement_keys(code.cells), *modules, *settings)))
    # A pull of random code predicts otherwise than its proposal did.
    pulled = (score.value for score in version.scores if score.is_of_proposal)
    marks.update(("proposal", (run, value)) for value in pulled for run in version.runs)
    return marks


def _marks_of_predictions(digests: Iterable[str]) -> Marks:
    return {("predictions", digest) for digest in digests if digest}


def _merge(all_marks: Iterable[Marks]) -> list[Marks]:
    uses: list[Marks] = []
    for marks in all_marks:
        same = [use for use in uses if not use.isdisjoint(marks)]
        uses = [use for use in uses if use.isdisjoint(marks)]
        uses.append(marks.union(*same))
    return uses
