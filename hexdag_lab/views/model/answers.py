"""The answer of an agent that computes, as plain data for its card and for its node's panel."""

from __future__ import annotations

from hexdag_lab.core.dag.answer import NEW_WORDS
from hexdag_lab.core.machine.explain.answers import ShownAnswer, describe_stale

from .review_data import AnswerData


def answer_data(answer: ShownAnswer) -> AnswerData:
    stale = f"{describe_stale(answer)} For new ones, tell it: “{NEW_WORDS}”" if answer.stale else ""
    return {
        "question": answer.question,
        "words": answer.words,
        "code": answer.code,
        "stale": stale,
        "remarks": answer.remarks,
    }
