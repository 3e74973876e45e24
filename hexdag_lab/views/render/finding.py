"""A finding as HTML without a script, and as plain text: for saved notebooks, terminals and reports.

The markup is ours, and every text is escaped. An untrusted notebook drops style sheets, so styles are inline."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from html import escape, unescape

from hexdag_lab.core.base.wording import counted, listed
from hexdag_lab.core.base.written_numbers import NOT_IN_RESULT, places_of_numbers
from hexdag_lab.core.dag.answer import steer_call
from hexdag_lab.serialization.preview_html import html_of
from hexdag_lab.views.model.finding_data import FindingNote, FindingReview, NodeFinding, ResultPart, ResultTable
from hexdag_lab.views.model.readable import is_preformatted

from .assumptions import assumption_lines, assumptions_html
from .pictures import listing

_DIM = 'style="opacity:0.75;font-size:12px"'
_BANNER = 'style="border-left:3px solid #d99a00;padding:2px 10px;margin:6px 0"'
_BESIDE = 'style="display:inline-block;vertical-align:top;max-width:100%;margin-right:24px"'
MAX_UNBROKEN = 24  #: characters of a cell that stays on one line
_CODE = 'style="white-space:pre-wrap;overflow-wrap:anywhere"'
_MARK = f'title="{NOT_IN_RESULT}" style="background:#f0c36d55;color:inherit;border-bottom:2px solid #d99a00"'
_TAG = re.compile(r"(<[^>]*>)")


def finding_html(finding: NodeFinding) -> str:
    """Return words, result, provenance and folded code. The caller adds a title or the question."""
    stale = finding["stale_words"]
    blocks = [f'<p dir="auto" {_CODE}><i>{escape(note)}</i></p>' for note in _notes(finding)]
    if not stale:
        blocks.append(_with_marks(words_html(finding["words"]), finding["unsupported"]))
    if status := _status(finding):
        blocks.append(f'<p dir="auto">{escape(status)}</p>')
    memo_numbers = () if finding["words"] else finding["unsupported"]  # a memo's words are its result
    blocks.append(_with_marks(result_html(finding["result"]), memo_numbers))
    if stale:
        label = f"<b>Old words.</b> {escape(stale['headline'])} {escape(stale['change'])}"
        blocks.append(f"<div {_BANNER}>{_fold(label, words_html(finding['words']))}</div>")
    if box := finding["assumptions"]:
        blocks.append(assumptions_html(box))
    blocks += [f"<p {_BANNER}>{escape(remark)}</p>" for remark in (*finding["remarks"], *finding["cautions"])]
    pieces = [escape(piece) for piece in finding["byline"]]
    if byline := "".join(f"<b>{piece}</b>" if place % 2 else piece for place, piece in enumerate(pieces)):
        cost = f" · {finding['cost']}" if finding["cost"] else ""
        blocks.append(f"<p {_DIM}>{byline}{cost}</p>")
    if code := finding["code"]:
        label = f"Code, {counted(len(code.splitlines()), 'line')}"
        blocks.append(_fold(label, f"<pre {_CODE}>{escape(code)}</pre>"))
    if reviews := finding["reviews"]:
        entries = list(map(_review_html, reviews))
        if revision := finding["revision"]:
            entries.append(f"<p><b>Since {revision['since']}:</b> {escape(revision['summary'])}</p>")
            entries.append(listing(revision["code"][1:], ()) if revision["code"] else "<p>The code is the same.</p>")
        label = counted(len(reviews), "review")
        if finding["is_checked"]:  # a live view has a tick for that
            label += f", approved by {listed(pieces[3::2])}"
        blocks.append(_fold(label, "".join(entries)))
    if earlier := finding["earlier"]:
        headline = f"<p><b>{escape(earlier['headline'])}</b></p>"
        blocks.append(f"<div {_BANNER}>{headline}{finding_html(earlier['finding'])}</div>")
    return f'<div class="hx-finding">{"".join(blocks)}</div>'


def _review_html(review: FindingReview) -> str:
    """A saved page goes to other people, so it has the code of a check, and not the rows that this has printed."""
    verdict = " · ".join(filter(None, [review["verdict"], review["basis"]]))
    html = f"<p><b>{escape(review['voter'])}</b> {verdict}</p>{words_html(review['reason'])}"
    if checks := [f"<pre {_CODE}>{escape(check['code'])}</pre>" for check in review["checks"]]:
        html += _fold(counted(len(checks), "check"), "".join(checks))
    return html


def _with_marks(html: str, numbers: Collection[str]) -> str:
    """Mark the numbers that are in no result. The markup is ours, so each "<" in it begins a tag."""
    if not numbers:
        return html
    pieces = _TAG.split(html)
    for place in range(0, len(pieces), 2):
        text, marked, end = unescape(pieces[place]), "", 0
        for number in places_of_numbers(text, numbers):
            marked += f"{escape(text[end : number.start])}<mark {_MARK}>{escape(number.text)}</mark>"
            end = number.end
        pieces[place] = marked + escape(text[end:])
    return "".join(pieces)


def words_html(markdown: str) -> str:
    return f'<div dir="auto">{html_of("markdown", markdown, None)}</div>' if markdown else ""


def result_html(parts: Sequence[ResultPart]) -> str:
    return "".join(map(_part_html, parts))


def _fold(label: str, body: str) -> str:
    return f"<details><summary>{label}</summary>{body}</details>"


def _notes(finding: NodeFinding) -> list[str]:
    return [f"Note from {note['by']}{_age(note)}: {note['text']}" for note in finding["notes"]]


def _age(note: FindingNote) -> str:
    return ", before the question was rewritten" if note.get("is_older") else ""


def _status(finding: NodeFinding) -> str:
    if finding["state"] in ("done", "proposed"):
        return ""
    if finding["repair"]:
        call = steer_call(finding["run"], finding["node"], finding["repair"])
        return f"Failed: {finding['error']}; to ask for a repair, call {call}"
    if finding["error"]:
        return f"Failed: {finding['error']}"
    return f"No result{'' if finding['state'] == 'skipped' else ' yet'}: {finding['text']}"


def _part_html(part: ResultPart) -> str:
    name = f'<p><b dir="auto">{escape(part["name"])}</b></p>' if part["name"] and part.get("has_heading", True) else ""
    text = escape(part["text"])
    if "table" in part:
        return f"<div {_BESIDE}>{name}{_table_html(part['table'])}<p {_DIM}>{text}</p></div>"
    if "picture" in part:
        image = f'<img alt="{escape(part["name"]) or text}" style="max-width:100%" src="{escape(part["picture"])}">'
        return f"<div {_BESIDE}>{name}{image}</div>"
    if part["kind"] == "markdown":
        return name + words_html(part["text"])
    if part["kind"] == "text":
        tag = "pre" if is_preformatted(part["text"]) else "p"
        return f'{name}<{tag} dir="auto" {_CODE}>{text}</{tag}>'
    return f"{name}<p>{text}</p>"


def _table_html(table: ResultTable) -> str:
    def row_html(cells: Sequence[str], heads: int) -> str:
        html = ""
        for place, (cell, is_number) in enumerate(zip(cells, table["numeric"], strict=False)):
            tag = "th" if place < heads else "td"
            style = f"padding:2px 8px;text-align:{'right' if is_number else 'left'}"
            if len(cell) <= MAX_UNBROKEN:
                style += ";white-space:nowrap"
            direction = "" if cell.isascii() or is_number else ' dir="auto"'
            html += f'<{tag}{direction} style="{style}">{escape(cell)}</{tag}>'
        return f"<tr>{html}</tr>"

    head = row_html(table["heads"], len(table["heads"])) if any(table["heads"]) else ""
    body = "".join(row_html(row, table["labels"]) for row in table["rows"])
    box = 'tabindex="0" style="overflow:auto;max-height:480px"'
    return f'<div {box}><table style="margin:0"><thead>{head}</thead><tbody>{body}</tbody></table></div>'


def finding_text(finding: NodeFinding) -> str:
    """Return the same as plain text, with the code at its end.

    It has no cost, no user name, no version for a new answer, and no readings, which arrive later. So nbval finds
    the same text after each run."""
    stale = finding["stale_words"]
    blocks = [f"Note{_age(note)}: {note['text']}" for note in finding["notes"]]
    if not stale:
        blocks.append(finding["words"])
    blocks += [_status(finding), result_text(finding["result"])]
    if stale:
        label = f"Old words. {stale['headline']} {stale['change']}".strip()
        blocks.append(f"{label}\n{finding['words']}".strip())
    if assumptions := list(assumption_lines(finding["assumptions"], with_readings=False)):
        blocks.append("\n".join(["It assumes:", *assumptions]))
    blocks += [*finding["remarks"], *finding["cautions"]]
    byline = re.sub(r" · v\d+\b", "", "".join(finding["byline"]))
    blocks += [byline, finding["code"].rstrip()]
    if earlier := finding["earlier"]:
        blocks += [earlier["headline"], finding_text(earlier["finding"])]
    return "\n\n".join(filter(None, blocks))


def result_text(parts: Sequence[ResultPart]) -> str:
    blocks = []
    for part in parts:
        text = f"{_table_text(part['table'])}\n{part['text']}" if "table" in part else part["text"]
        separator = "\n" if "\n" in text else " "
        blocks.append(f"{part['name']}:{separator}{text}" if part["name"] else text)
    return "\n\n".join(blocks)


def _table_text(table: ResultTable) -> str:
    rows = [table["heads"], *table["rows"]] if any(table["heads"]) else table["rows"]
    columns = []
    for cells, is_number in zip(zip(*rows, strict=False), table["numeric"], strict=False):
        width = max(map(len, cells))
        columns.append([cell.rjust(width) if is_number else cell.ljust(width) for cell in cells])
    return "\n".join("  ".join(row).rstrip() for row in zip(*columns, strict=True))
