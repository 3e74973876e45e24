"""A list of calls as the output of a cell. A saved notebook keeps it, so it has figures and no text."""

from __future__ import annotations

from collections.abc import Iterable
from html import escape

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import dots_more
from hexdag_lab.runtime.publish.call_list import CallList, ModelCall
from hexdag_lab.views.model.calls import PAGE, call_row, remarks_on

from .pictures import NO_MATH

HEADS = ("", "by", "model", "tokens", "cost", "seconds", "")
WHERE_TEXT_IS = "For prompts and answers, select a node of the run, or use calls[0].messages, .answer or calls.table()."


def calls_html(calls: CallList) -> str:
    """Return the sums and the first calls."""
    if not calls:
        return "<p>No calls of models.</p>"
    totals = calls.totals
    remarks = [*remarks_on(totals), *([f"{totals.failed:,} failed"] if totals.failed else [])]
    title = " · ".join([f"<b>{escape(str(totals))}</b>", *remarks])
    rows = [_row("th", HEADS), *(_row("td", cells_of(index, call)) for index, call in enumerate(calls[:PAGE]))]
    notes = [dots_more(len(calls) - PAGE) if len(calls) > PAGE else "", safe_line(calls.price_advice), WHERE_TEXT_IS]
    below = "".join(f'<div style="opacity:.75">{escape(note)}</div>' for note in notes if note)
    table = f'<table style="margin:6px 0">{"".join(rows)}</table>'
    return f'<div class="{NO_MATH}" style="font:13px/1.45 system-ui">{title}{table}{below}</div>'


def cells_of(index: int, call: ModelCall) -> tuple[str, ...]:
    """Return the figures of a call, for the columns `HEADS`."""
    row = call_row(call)
    remark = row["fault"] or ("cut off" if call.is_cut else "")
    return str(index), row["caller"], row["model"], row["tokens"], row["money"], f"{call.seconds:.1f}", remark


def _row(tag: str, cells: Iterable[str]) -> str:
    return "<tr>" + "".join(f'<{tag} style="text-align:left">{escape(cell)}</{tag}>' for cell in cells) + "</tr>"
