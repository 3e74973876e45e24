"""The card of a verdict for the edit of a file. `views/model/verdict_card.py` has that of a proposal."""

from __future__ import annotations

from hexdag_lab.core.evidence.digits import rounded_as_printed, rounded_scores, rounded_share
from hexdag_lab.core.evidence.file_check import MainScore
from hexdag_lab.core.evidence.text import rows_name
from hexdag_lab.core.runs.metrics import better
from hexdag_lab.judge.plain_files.reporting.edit_text import OUTCOME_MARKS, EditOutcome, EditText
from hexdag_lab.judge.plain_files.reporting.report_text import ReportText
from hexdag_lab.views.model.changed_rows import changed_rows
from hexdag_lab.views.model.review_data import ChangedLines, ShownScores, Tone, VerdictCardData
from hexdag_lab.views.model.verdict_card import VERDICT_TONES, interval_picture

_OUTCOME_TONES: dict[EditOutcome, Tone] = {"proven": "ok", "kept": "", "rejected": "bad", "open": "warn"}


def card_of_edit(text: ReportText, changes: ChangedLines | None, *, with_texts: bool = False) -> VerdictCardData | None:
    """Return the card of a report, which answers whether to keep the edit; None if its answer is another."""
    edit, score = text.leading_edit, text.score
    if edit is None or score is None:
        return None
    comparison = edit.comparison
    evidence = comparison.evidence
    is_beside_the_point = bool(comparison.removed) or comparison.keep_reason == "same"
    caption = []
    if edit.verdict != "unchecked":  # else the two scores may be of other rows
        caption.append(f"on {evidence.rows or score.rows:,} {rows_name(evidence)}")
    if evidence.holdout_best is not None:
        caption.append(f"{better(evidence.holdout_best)} is better")
    card: VerdictCardData = {
        "answer": f"{OUTCOME_MARKS[edit.outcome]} {edit.answer}",
        "tone": _OUTCOME_TONES[edit.outcome],
        "against": edit.against,
        "verdict": "" if is_beside_the_point else edit.verdict,
        "title": edit.metric_of(score),
        "scores": _scores_of_edit(edit, score),
        "caption": "; ".join(caption),
        "picture": interval_picture(edit.intervals, evidence.best, edit.verdict),
        "notes": [line for line in (*text.notes("python"), edit.since) if line],
        "changes": changes if changes is not None and changes["lines"] else None,
    }
    if text.cost or text.row_changes is not None:
        card["passes"] = {
            "cost": text.cost,
            "lead": text.lead,
            "rows": changed_rows(text.row_changes, with_texts=with_texts),
            "price_advice": text.price_advice,
        }
    return card


def _scores_of_edit(edit: EditText, score: MainScore) -> ShownScores:
    evidence = edit.comparison.evidence
    before, after = evidence.holdout_before, evidence.holdout_after
    if before is None or after is None or (before == after and edit.comparison.keep_reason == "same"):
        return {"before_text": "", "after_text": rounded_as_printed(score.value), "share": "", "tone": "dim"}
    before_text, after_text = rounded_scores(before, after)
    share = "" if edit.verdict == "unchecked" else rounded_share(before, after, evidence.margin)
    return {"before_text": before_text, "after_text": after_text, "share": share, "tone": VERDICT_TONES[edit.verdict]}
