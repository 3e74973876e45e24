"""An audit report as text for a terminal, and as JSON."""

from __future__ import annotations

import json
from collections.abc import Iterable
from dataclasses import asdict
from datetime import UTC, datetime
from typing import Any

from rich.cells import cell_len, set_cell_size
from rich.console import Group
from rich.text import Text

from hexdag_lab.core.base.safe_text import visible
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.machine.explain.dry_runs import marked
from hexdag_lab.views.model.wording import clean

from .terminal import diff

WIDEST = 40  #: characters of names and other untrusted text in a column


def as_text(report: Any) -> Group:
    """The changes of a file with their verdicts, the votes with their proofs, the findings, and a summary."""
    lines: list[Any] = []
    for change in report.file_changes:
        lines += [Text(clean(change.title, 2 * WIDEST), "bold"), Text(change.verdict, "bold")]
        lines += [diff(change.diff.removesuffix("\n").split("\n"), None), Text()]
    for id_ in dict.fromkeys(vote.proposal for vote in report.votes):
        lines += [Text(_outcome(report, id_), "bold"), _votes(vote for vote in report.votes if vote.proposal == id_)]
        lines += [_correction_text(argument) for argument in report.corrections if argument.proposal == id_]
        lines += [Text(f"  {outcome}") for outcome in report.verdicts if outcome.proposal == id_]
    lines += [Text(f"row {seq}: {clean(text, 500)}", "bold red") for seq, text in report.findings]
    lines += [Text(f"note: {clean(text, 500)}", "dim") for text in report.notes]
    return Group(*lines, Text(_verdict(report), "bold"))


def _correction_text(argument: Any) -> Text:
    text = f"{argument.by} corrected {argument.name}"
    if not argument.is_private:
        text = f"{text}: {argument.proposed!r} → {argument.approved!r}"
    return Text(f"  {visible(text)}", "yellow")


def _votes(votes: Iterable[Any]) -> Text:
    """A table without borders or trailing spaces."""
    rows = []
    for vote in votes:
        via = f"via {clean(vote.via, WIDEST)}" if vote.via else ""
        rows.append((clean(vote.who, WIDEST), vote.said.replace("_", " "), _time(vote.at), via, vote.proof))
    widths = [max(map(cell_len, column)) for column in zip(*rows, strict=True)]
    lines = ["  ".join(map(set_cell_size, row, widths, strict=False)).rstrip() for row in rows]
    return Text("\n".join(f"  {line}" for line in lines))


def as_json(report: Any) -> str:
    """The whole report."""
    head = report.head and {"text": report.head.text, "signature": report.head.signature, "key": report.head.key}
    data = {
        "run": report.run, "rows": report.rows, "commits": report.links, "chained_from": report.chained, "head": head,
        "votes": [vote._asdict() for vote in report.votes],
        "outcomes": {id_: outcome._asdict() for id_, outcome in report.outcomes.items()},
        "findings": [finding._asdict() for finding in report.findings], "notes": list(report.notes),
    }  # fmt: skip
    if report.dry_run:
        data["dry_run"] = True
    if report.file_changes:
        data["file_changes"] = [change._asdict() for change in report.file_changes]
    if report.corrections:
        data["corrections"] = [argument._asdict() for argument in report.corrections]
    if report.verdicts:
        data["verdicts"] = [asdict(outcome) for outcome in report.verdicts]
    if report.studies:
        data["studies"] = {study.run: {"rows": study.rows, "commits": study.links} for study in report.studies}
    return json.dumps(data, indent=1)


def _outcome(report: Any, proposal: str) -> str:
    made = report.outcomes.get(proposal)
    if made is None:  # the journal could not be replayed up to its outcome
        return clean(proposal, WIDEST)
    became = f" as v{made.version}" if made.version else ""
    by = f" by {clean(made.by, 2 * WIDEST)}" if made.by else ""
    return f"{clean(proposal, WIDEST)}, {clean(made.change, 2 * WIDEST)}: {made.state}{became}{by}"


def _verdict(report: Any) -> str:
    count = len(report.findings)
    size = f"{marked(report.run, report.dry_run)}: {counted(report.rows, 'row')} in {counted(report.links, 'commit')}"
    size += "".join(f", study {study.run}: {counted(study.rows, 'row')}" for study in report.studies)
    if count:
        return f"{size}; {counted(count, 'finding')}"
    complete = report.chained == 1 and not report.notes
    return f"{size}; {'nothing was changed' if complete else 'no findings'}"


def _time(at: float) -> str:
    return datetime.fromtimestamp(at, UTC).strftime("%Y-%m-%d %H:%M:%SZ")
