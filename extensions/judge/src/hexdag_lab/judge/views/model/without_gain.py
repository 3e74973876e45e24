"""What a search without a gain has taught: what was tried, and how large a gain the rows could have shown."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.evidence.digits import rounded_gain
from hexdag_lab.core.evidence.evidence import Evidence
from hexdag_lab.core.machine.studies.requests import proposals_of
from hexdag_lab.core.runs.experiment import BASELINE, ExperimentRecord
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.core.studies.terms import describe_count
from hexdag_lab.lab import Study
from hexdag_lab.views.model import wording

MAX_IDEAS = 6
MAX_IDEA_LENGTH = 60


def without_gain(study: Study) -> list[str]:
    """Return a few sentences on a file's search that has ended without a gain; else none."""
    state, plan = study.state, study.plan
    if state is None or plan is None or not study.feed.state.resting:
        return []
    proposals = proposals_of(study.run.feed.state, study.id)
    evidence = proposals[-1].evidence if proposals else None
    if evidence is None and state.best != BASELINE:  # the user has stopped it, and can still review the best
        return []
    if evidence is not None and evidence.verdict not in ("unclear", "worse"):
        return []
    lines = [describe_tried(state.in_order())]
    # A change that is larger than the estimate from before the search, and still no gain, would contradict it.
    if evidence is None or not _exceeds(evidence, plan.visible_gain):
        lines.append(describe_visible_gain(plan))
    return [safe_line(line) for line in lines if line]


def _exceeds(evidence: Evidence, gain: float | None) -> bool:
    before, after = evidence.holdout_before, evidence.holdout_after
    return gain is not None and before is not None and after is not None and abs(after - before) > gain


def describe_tried(experiments: Sequence[ExperimentRecord]) -> str:
    """Return "Tried in 9 experiments: Tune the random forest (8 times); Add weekday."."""
    # The study's own count leaves out repeats, and copies that were only measured for a proposal.
    records = [record for record in experiments if not (record.same_as or record.origin)]
    if not records:
        return "No experiment was made."
    counts = Counter(map(_idea, records))
    ideas = [idea if count == 1 else f"{idea} ({count} times)" for idea, count in counts.most_common(MAX_IDEAS)]
    if len(counts) > MAX_IDEAS:
        ideas.append(f"and {len(counts) - MAX_IDEAS} more")
    text = f"Tried in {describe_count(len(records))}: {'; '.join(ideas)}."
    lost = sum(record.early_stop is not None and record.early_stop.cause == "lost" for record in records)
    if lost:
        text += f" {lost} of them clearly lost on the first fold."
    if unscored := sum(record.score is None for record in records) - lost:
        text += f" {unscored} of them got no score."
    return text


def _idea(record: ExperimentRecord) -> str:
    title = record.reason if record.summary is None else record.summary.short_title
    return wording.clean(title or f"a change by {record.by}", MAX_IDEA_LENGTH).removesuffix(".")


def describe_visible_gain(plan: FilePlan) -> str:
    """Return how large a gain the test rows could have shown; "" if that is not known, as in an older study."""
    if plan.is_perfect:
        return "Your score is perfect already, so these rows could not have shown any gain."
    if plan.visible_gain is None:
        return ""
    gain = rounded_gain(plan.visible_gain, plan.visible_gain / 10)  # to two digits
    return f"These rows could have shown a gain in {plan.metric} of about {gain}; a smaller one needs more rows."
