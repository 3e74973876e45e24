"""The card of a verdict as HTML without a script or a style sheet, which a saved notebook keeps."""

from __future__ import annotations

from base64 import b64encode
from collections.abc import Iterable
from html import escape

from hexdag_lab.core.evidence.finding import MARKS
from hexdag_lab.views.model.review_data import (
    ChangedLines,
    FindingData,
    IntervalPicture,
    LineStretch,
    PassData,
    Tone,
    VerdictCardData,
)

from .prose import prose_html

FRAME = "font:13px/1.45 system-ui,sans-serif;border:1px solid #8886;border-radius:8px;padding:8px 14px"
#: Each can be read on a light and on a dark page.
_COLOURS: dict[Tone, str] = {"ok": "#1a8f5a", "bad": "#d9453a", "warn": "#b07400", "dim": "#777f88", "": "inherit"}
_ROW_HEIGHT = 20  # pixels, like the next three
_AXIS_START = 66
_AXIS_WIDTH = 220
_WIDTH = 420


def verdict_card_html(card: VerdictCardData) -> str:
    """Return what static/review/verdict_card.tsx draws."""
    parts = []
    if card["answer"]:
        answer = f'<b style="font-size:15px;color:{_COLOURS[card["tone"]]}">{prose_html(card["answer"])}</b>'
        parts.append(_line(f"{answer} &nbsp; {_dim(card['against'])}"))
    verdict = card["verdict"] and f"<b>Verdict: {card['verdict']}.</b> "
    if (scores := card["scores"]) is None:
        parts.append(_line(verdict))
    else:
        before = scores["before_text"] and f"{escape(scores['before_text'])} → "
        after = f'<b style="font-size:20px">{escape(scores["after_text"])}</b>'
        parts.append(_line(f"{verdict}{escape(card['title'])} {before}{after} {_dim(card['caption'])}"))
    if "passes" in card:
        parts.append(_passes(card["passes"]))
    if card["picture"] is not None:
        parts.append(_picture(card["picture"]))
    parts.append(lines_html(card["notes"]))
    if card["changes"] is not None:
        parts.append(_changes(card["changes"]))
    if "passes" in card and card["passes"]["price_advice"]:
        parts.append(_line(_dim(card["passes"]["price_advice"])))
    return "".join(parts)


def _passes(passes: PassData) -> str:
    """The HTML that compares the passes. It has no text of a row, because a notebook is passed on and committed."""
    lines = [passes["cost"], passes["lead"]]
    if (rows := passes["rows"]) is not None:
        lines += [" ".join([f"{rows['count']}.", *rows["limits"]]), *rows["numbers"]]
    return lines_html(lines)


def findings_html(findings: Iterable[FindingData], counts: str) -> str:
    """Return the problems, and all other findings behind a fold."""
    problems, others = [], []
    for finding in findings:
        place = finding["place"] and f" · {finding['place']}"
        text = prose_html(f"{MARKS[finding['state']]} {finding['text']}{place}")
        fix = finding["fix"] and f"<br>{prose_html(finding['fix'])}"
        if finding["state"] in ("failed", "warned"):
            problems.append(f'<div style="margin:4px 0;padding:4px 10px;background:#e69f0020">{text}{fix}</div>')
        else:
            others.append(_line(text + fix))
    return "".join(problems) + fold_html(counts, "".join(others))


def lines_html(lines: Iterable[str]) -> str:
    """Return sentences of ours, each on its own line."""
    return "".join(_line(prose_html(line)) for line in lines if line)


def fold_html(heading: str, html: str) -> str:
    """Return some HTML behind a fold; "" if there is none."""
    return html and f"<details><summary>{escape(heading)}</summary>{html}</details>"


def svg_image(svg: str, description: str, style: str = "max-width:100%") -> str:
    """Return an SVG as an image, because forges and untrusted notebooks remove the element <svg>."""
    address = f"data:image/svg+xml;base64,{b64encode(svg.encode()).decode()}"
    return f'<img src="{address}" alt="{escape(description)}" style="{style}">'


def _line(html: str) -> str:
    return f'<div style="margin:4px 0">{html}</div>'


def _dim(text: str) -> str:
    return f'<span style="color:{_COLOURS["dim"]}">{prose_html(text)}</span>'


def _changes(changes: ChangedLines) -> str:
    rows = []
    for line in changes["lines"]:
        sign, colour = ("+", _COLOURS["ok"]) if line["is_added"] else ("-", _COLOURS["bad"])
        words = "".join(_words(stretch, colour) for stretch in line["words"])
        code = f'<span style="font-family:monospace">{sign} {words}</span>'
        rows.append(f'<div style="padding:0 6px;background:{colour}20">{code} &nbsp; {_dim(line["place"])}</div>')
    if changes["more"]:
        rows.append(_dim(f"and {changes['more']:,} more"))
    return _line("".join(rows))


def _words(stretch: LineStretch, colour: str) -> str:
    text = escape(stretch["text"])
    return f'<span style="background:{colour}50">{text}</span>' if stretch["is_changed"] and text else text


def _picture(picture: IntervalPicture) -> str:
    def x(place: float) -> str:
        return f"{_AXIS_START + _AXIS_WIDTH * place:.0f}"

    grey = _COLOURS["dim"]
    bottom = _ROW_HEIGHT * len(picture["rows"])
    shapes = [f'<path d="M{x(picture["zero"])} 0V{bottom}" stroke="{grey}" stroke-dasharray="2 2"/>']
    for index, row in enumerate(picture["rows"]):
        y = _ROW_HEIGHT * index + _ROW_HEIGHT // 2
        colour = _COLOURS[row["tone"]]
        shapes += [
            f'<text y="{y + 4}">{escape(row["label"])}</text>',
            f'<path d="M{x(0)} {y}H{x(1)}" stroke="{grey}" opacity=".3"/>',
            f'<path d="M{x(row["start"])} {y}H{x(row["end"])}" stroke="{colour}" stroke-width="5"/>',
            f'<circle cx="{x(row["point"])}" cy="{y}" r="5" fill="{colour}"/>',
            f'<text x="{x(1.05)}" y="{y + 4}">{escape(row["text"])}</text>',
        ]
    sides = f"← {picture['left']}  0  {picture['right']} →"
    shapes.append(f'<text x="{x(picture["zero"])}" y="{bottom + 12}" text-anchor="middle">{sides}</text>')
    size = f'width="{_WIDTH}" height="{bottom + 16}"'
    font = f'font-family="system-ui,sans-serif" font-size="12" fill="{grey}"'
    svg = f'<svg xmlns="http://www.w3.org/2000/svg" {size} {font}>{"".join(shapes)}</svg>'
    described = (f"{row['level']} interval of the change on {row['label']}: {row['text']}" for row in picture["rows"])
    return _line(svg_image(svg, "; ".join(described)))
