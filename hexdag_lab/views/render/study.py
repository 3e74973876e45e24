"""A study as a picture, which a saved notebook shows in place of the live board."""

from __future__ import annotations

from html import escape

from ...core.machine.studies.state import StudyState
from ...core.votes.study import number
from ..model import wording
from ..model.board import changed_rows

MOST_ROWS = 10
WIDTH, LINE = 760, 20  #: pixels


def study_svg(title: str, study: StudyState | None) -> str:
    """Return a table of the best experiments and the baseline, each with a bar for its gain."""
    lines = [f'<text x="10" font-weight="600">{escape(wording.clean(title, 110))}</text>']
    if study is not None:
        terms = study.terms
        scored = [(score, row) for row in changed_rows(study, None) if (score := row["score"]) is not None]
        scored.sort(key=lambda found: -terms.gain(terms.baseline.mean, found[0]))
        shown = scored[:MOST_ROWS] + [found for found in scored[MOST_ROWS:] if found[1]["number"] == 0]
        gains = [max(0.0, terms.gain(terms.baseline.mean, score)) for score, _ in shown]
        lines += [
            f'<text x="10">{row["id"]}</text><text x="160" text-anchor="end">{number(score)}</text>'
            f'<rect x="170" y="-9" width="{100 * gain / (gains[0] or 1):.1f}" height="9" fill="#0f7045"/>'
            f'<text x="280">{escape(wording.clean(row["reason"], 70))}</text>'
            for (score, row), gain in zip(shown, gains, strict=True)
        ]
    height = LINE * len(lines) + 12
    body = "".join(f'<g transform="translate(0 {LINE * (k + 1)})">{line}</g>' for k, line in enumerate(lines))
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" viewBox="0 0 {WIDTH} {height}" '
        'font-family="system-ui,sans-serif" font-size="13" fill="#1f2328">'
        f'<rect width="100%" height="100%" rx="6" fill="#fff"/>{body}</svg>'
    )
