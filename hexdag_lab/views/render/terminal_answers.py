"""The answer of an agent that computes, in a terminal."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Mapping
from textwrap import indent

from rich.console import Console, RenderableType
from rich.padding import Padding
from rich.table import Table
from rich.text import Text

from hexdag_lab.core.base.safe_text import safe, safe_line
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.dag.answer import NEW_WORDS
from hexdag_lab.core.machine.explain.answers import ShownAnswer, describe_stale
from hexdag_lab.serialization.answer_output import AnswerOutput
from hexdag_lab.serialization.preview import Preview, parts_of
from hexdag_lab.views.model.finding_data import NodeFinding

from .assumptions import assumption_lines

MAX_ROWS, MAX_COLUMNS = 12, 6  #: of a table
_IN_DASHBOARD = "which the dashboard shows: hexdag-lab serve"


def answer_parts(run: str, answer: ShownAnswer, result: Preview, output: AnswerOutput) -> Iterator[RenderableType]:
    """Yield its question, result and words. They are indented, so that none can pass for a line of the lab's."""
    yield from section("Question", answer.question)
    yield from result_parts(result)
    if output.figures:
        yield from section("Figures", f"{counted(len(output.figures), 'picture')}, {_IN_DASHBOARD}")
    yield from section("Old words" if answer.stale else "Words", answer.words)
    yield from section("Warnings", "\n".join(output.warnings), "yellow")
    yield from (Text(f"! {remark}", "yellow") for remark in answer.remarks)
    if answer.stale:
        command = shlex.join(["hexdag-lab", "steer", run, answer.node, NEW_WORDS])
        yield Text(f"! {describe_stale(answer)} To ask for new ones:\n  {command}", "bold yellow")


def evidence_parts(finding: NodeFinding) -> Iterator[RenderableType]:
    """Yield what it assumes, with the readings that the lab has kept, what is in doubt, and who has checked it."""
    yield from section("It assumes", "\n".join(assumption_lines(finding["assumptions"])))
    yield from (Text(f"! {caution}", "yellow") for caution in finding["cautions"])
    if finding["is_checked"]:
        yield Text(safe_line("".join(finding["byline"])), "dim")


def print_code(console: Console, code: str) -> None:
    """Print an answer's code with its own line breaks, so that it can be copied."""
    if code:
        console.print(Text("Code", "dim"))
        console.print(Text(indent(safe(code).rstrip(), "  ")), soft_wrap=True)


def section(heading: str, text: str, style: str = "") -> Iterator[RenderableType]:
    if text:
        yield Text(heading, "dim")
        yield _indented(Text(safe(text).rstrip(), style, overflow="fold"))


def result_parts(result: Preview) -> Iterator[RenderableType]:
    if result.text or result.data is not None:
        yield Text("Result", "dim")
        yield from map(_indented, _value(result))


def _indented(part: RenderableType) -> Padding:
    return Padding(part, (0, 0, 0, 2), expand=False)


def _value(result: Preview) -> Iterator[RenderableType]:
    if parts := parts_of(result):
        for name, part in parts:
            if part.kind == "number":
                yield Text(safe_line(f"{name}: {part.text}"))
                continue
            yield Text(safe_line(f"{name}:"))
            yield from map(_indented, _value(part))
        if result.data["more"]:
            yield Text(f"… and {result.data['more']:,} more", "dim")
    elif result.kind == "table" and isinstance(result.data, Mapping):
        yield Text(safe_line(result.text), "dim")
        yield from _table(result)
    elif result.kind in ("image", "chart"):
        yield Text(f"a picture, {_IN_DASHBOARD}", "dim")
    else:
        yield Text(safe(result.text), overflow="fold")


def _table(result: Preview) -> Iterator[RenderableType]:
    names = [column["name"] for column in result.data["columns"]]
    rows = result.data["rows"]
    if index := result.data.get("index"):
        names = [*(name or "" for name in index["names"]), *names]
        rows = [[*labels, *row] for labels, row in zip(index["rows"], rows, strict=True)]
    table = Table(box=None, pad_edge=False)
    for name in names[:MAX_COLUMNS]:
        table.add_column(Text(safe_line(str(name))), overflow="fold")
    for row in rows[:MAX_ROWS]:
        table.add_row(*(Text(safe_line(str(value))) for value in row[:MAX_COLUMNS]))
    yield table
    if len(rows) > MAX_ROWS or len(names) > MAX_COLUMNS:
        yield Text("… only its first rows and columns are shown", "dim")
