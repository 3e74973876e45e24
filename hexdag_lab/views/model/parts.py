"""What the owner of a file can decide besides the vote: which columns are known, and which parts to take."""

from __future__ import annotations

from collections.abc import Mapping

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.evidence.evidence import Evidence
from hexdag_lab.core.evidence.text import column_question, hidden_column_question
from hexdag_lab.core.proposals.proposal import Proposal

from .review_data import ChoicesData, ColumnQuestionData

MAX_OFFERS = 5


def hidden_columns(evidence: Evidence) -> list[str]:
    """Return the columns that are hidden, and that the user's yes would allow."""
    findings = (finding for finding in evidence.findings if finding.check == "hidden_columns" and finding.options)
    return [column for finding in findings for column in finding.columns][:MAX_OFFERS]


def choices_data(proposal: Proposal, answers: Mapping[str, bool], *, may_choose: bool) -> ChoicesData | None:
    """Return the questions and parts of an open proposal; None if it has neither."""
    evidence = proposal.evidence
    if evidence is None or proposal.terminal:
        return None
    parts = proposal.parts
    questions: list[ColumnQuestionData] = [
        {"column": column, "text": column_question(column), "answer": answers.get(column), "is_hidden": False}
        for column in evidence.asked_columns
    ]
    for column in hidden_columns(evidence):
        text = hidden_column_question(column)
        questions.append({"column": column, "text": text, "answer": answers.get(column), "is_hidden": True})
    if not questions and len(parts) < 2:
        return None
    return {
        "questions": questions,
        "parts": [
            {"title": part.title, "columns": [*map(safe_line, part.columns)], "gain": part.gain_text} for part in parts
        ],
        "may_choose": may_choose,
    }
