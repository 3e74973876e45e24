"""The assumptions of an answer, and what a decision moves, as HTML without a script and as plain text."""

from __future__ import annotations

from collections.abc import Iterator
from html import escape

from hexdag_lab.views.model.finding_data import AssumptionBox, ShownAssumption, ShownDecision, ShownReading

_BOX = 'style="border:1px solid #8886;border-radius:8px;padding:4px 12px;margin:8px 0;max-width:900px"'
_OTHERS = 'style="opacity:0.85;margin:0 0 6px"'
_LINE = 'style="margin:6px 0"'


def assumptions_html(box: AssumptionBox) -> str:
    html = "".join(_line_html(line) for line in box["all"] if not line["is_folded"])
    if folded := "".join(_line_html(line) for line in box["all"] if line["is_folded"]):
        html += f"<details {_LINE}><summary>{box['fold']}</summary>{folded}</details>"
    return f"<div {_BOX}><p {_LINE}><b>It assumes</b></p>{html}</div>"


def _line_html(line: ShownAssumption) -> str:
    choice = f"<bdi>{escape(line['question'])}</bdi> <b><bdi>{escape(line['option'])}</bdi></b>{_standing(line)}"
    details = [f"otherwise {_reading_text(reading)}" for reading in line["others"]]
    items = "".join(f"<li>{escape(text)}</li>" for text in (*details, line["remark"]) if text)
    return f"<p {_LINE}>{choice}</p><ul {_OTHERS}>{items}</ul>"


def assumption_lines(box: AssumptionBox | None, *, with_readings: bool = True) -> Iterator[str]:
    for line in box["all"] if box else ():
        yield f"{line['question']} {line['option']}{_standing(line)}"
        for reading in line["others"]:
            yield f"  otherwise {_reading_text(reading) if with_readings else _quoted(reading)}"
        if line["remark"]:
            yield f"  {line['remark']}"


def _standing(line: ShownAssumption) -> str:
    return f" ({line['standing']})" if line["standing"] else ""


def _quoted(reading: ShownReading) -> str:
    return f"“{reading['option']}”"


def _reading_text(reading: ShownReading) -> str:
    outcomes = {
        "changed": f" · {reading['text']}",
        "failed": f" · fails: {reading['text']}",
        "same": " · the same on this data",
    }
    return _quoted(reading) + outcomes.get(reading["state"], "")


def decision_lines(decision: ShownDecision | None) -> list[str]:
    """Nothing here waits for a preview, so one that is under way gives only its line for the rules."""
    if decision is None:
        return []
    lines = [decision["headline"]] if decision["is_over"] else []
    for answer in decision["answers"]:
        values = f"{answer['now']} → {answer['then']}" if answer["then"] else ""
        change = f"fails: {answer['error']}" if answer["error"] else f"{answer['label']} {values}"
        lines.append(f"  {answer['node']}: {change.strip()}")
    return list(filter(None, [*lines, *decision["remarks"], decision["about_line"], decision["line"]]))
