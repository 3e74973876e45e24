"""The wrong rows of an experiment as text for a model. They are the user's data, so they stand in frames."""

from __future__ import annotations

import json

from hexdag_lab.agents.prompts.context import framed_lines
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.wording import shortened
from hexdag_lab.lab.study.experiment import Experiment
from hexdag_lab.lab.study.study import Study
from hexdag_lab.lab.study.wrong_rows import WrongRow

from .pages import WHOLE

MAX_IN_BRIEF = 10  #: rows in the answer of `study`
MAX_LABELS = 100  #: more are free texts, and no classes
MAX_BRIEF_LENGTH, MAX_LENGTH = 300, 2000  #: characters of an input, a label or an answer


def wrong_rows(study: Study, experiment: Experiment, *, sees_rows: bool, in_full: bool = False) -> dict[str, str]:
    """Return the wrong rows and the labels as part of an answer; nothing unless the agent may read them.

    `sees_rows`: whether its own invitation has `rows=True`."""
    terms = study.terms
    if experiment.score is None or not (terms.shares_rows or (sees_rows and terms.calls.are_made)):
        return {}
    try:
        wrong = study.wrong_rows(experiment)
    except Refused as refused:
        return {"wrong_rows": f"not shown: {refused.message}"}
    shown = wrong.rows if in_full else wrong.rows[:MAX_IN_BRIEF]
    text = f"{experiment.id} gets {len(wrong.rows):,} of {wrong.total:,} rows wrong."
    if shown:
        lines = [_line(row, MAX_LENGTH if in_full else MAX_BRIEF_LENGTH) for row in shown]
        text += " Learn from them, but copy none: other rows judge your change.\n"
        text += framed_lines("\n".join(lines), "rows", WHOLE)
    if len(shown) < len(wrong.rows):
        text += f'\n`experiments` with experiment="{experiment.id}" has them all'
    if in_full or not 0 < len(wrong.labels) <= min(MAX_LABELS, wrong.total / 2):
        return {"wrong_rows": text}
    labels = json.dumps([shortened(label, MAX_BRIEF_LENGTH) for label in wrong.labels], ensure_ascii=False)
    return {"labels": framed_lines(labels, "rows", WHOLE), "wrong_rows": text}


def _line(row: WrongRow, length: int) -> str:
    texts = {"input": row.row, "label": row.label, "answer": row.answer}
    fields: dict[str, object] = {name: shortened(text, length) for name, text in texts.items()}
    if row.mark not in (0, 1):
        fields["mark"] = round(row.mark, 3)
    return json.dumps(fields, ensure_ascii=False)
