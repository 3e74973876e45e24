"""A study as a picture, which a saved notebook shows in place of the live board."""

from __future__ import annotations

import textwrap
from html import escape

from hexdag_lab.core.machine.studies.control import describe_control
from hexdag_lab.core.machine.studies.state import StudyState
from hexdag_lab.core.runs.metrics import better
from hexdag_lab.views.model import wording
from hexdag_lab.views.model.figures import best_figures, figures

MOST_ROWS = 10
MOST_NOTES = 6  #: lines of the control's finding
WIDTH, LINE = 760, 20  #: pixels
LONGEST_LINE = 110  #: characters


def study_svg(title: str, study: StudyState | None) -> str:
    """Return the control's finding, and a table of the best experiments and the baseline with a bar for each gain."""
    lines = [f'<text x="10" font-weight="600">{escape(wording.clean(title, LONGEST_LINE))}</text>']
    if study is not None:
        lines += [*_notes(study), *_rows(study)]
    height = LINE * len(lines) + 12
    body = "".join(f'<g transform="translate(0 {LINE * (k + 1)})">{line}</g>' for k, line in enumerate(lines))
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" viewBox="0 0 {WIDTH} {height}" '
        'font-family="system-ui,sans-serif" font-size="13" fill="#1f2328">'
        f'<rect width="100%" height="100%" rx="6" fill="#fff"/>{body}</svg>'
    )


def _notes(study: StudyState) -> list[str]:
    """Return the lines that say how to read the scores."""
    text = wording.clean(describe_control(study), LONGEST_LINE * MOST_NOTES)
    is_doubtful = study.control is not None and study.control.outcome != "faithful"
    colour = "#8a5a00" if is_doubtful else "#59636e"
    lines = [f'<text x="10" fill="{colour}">{escape(line)}</text>' for line in textwrap.wrap(text, LONGEST_LINE)]
    hint = f"{better(study.terms.best).capitalize()} is better."
    if count := len(study.terms.weaknesses):
        hint += f" See study.warnings: {count} more {'thing weakens' if count == 1 else 'things weaken'} the evidence."
    return [*lines, f'<text x="10" fill="#59636e">{hint}</text>']


def _rows(study: StudyState) -> list[str]:
    """Return a line for each of the best experiments. Its bar is not green, because a gain is no verdict."""
    terms, best = study.terms, best_figures(study)
    scored = [
        (terms.gain(terms.baseline.mean, record.score), record)
        for record in study.experiments.values()
        if record.score is not None and not (record.look or record.same_as or record.id in study.excluded)
    ]
    scored.sort(key=lambda pair: (-pair[0], pair[1].at))
    shown = scored[:MOST_ROWS] + [(gain, record) for gain, record in scored[MOST_ROWS:] if not record.parent]
    lines = []
    for gain, record in shown:
        texts = figures(study, record)
        score = f"{texts['score'] if record.parent else best['before']} {best['spread']}".strip()
        others = [f"{metric['name']} {metric['text']}" for metric in texts["metrics"][:2]]
        words = " · ".join(filter(None, (*others, record.reason)))
        lines.append(
            f'<text x="10">{record.id}</text><text x="190" text-anchor="end">{score}</text>'
            f'<rect x="200" y="-9" width="{60 * max(0.0, gain) / (shown[0][0] or 1):.1f}" height="9" fill="#6b7f99"/>'
            f'<text x="320" text-anchor="end">{texts["time"] if record.parent else ""}</text>'
            f'<text x="334">{escape(wording.clean(words, 64))}</text>'
        )
    return lines
