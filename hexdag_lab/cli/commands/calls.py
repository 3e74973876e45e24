"""The command `calls`: lists the calls of language models in a run or a study, shows one, or exports them."""

from __future__ import annotations

import argparse
import json
import textwrap
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from hexdag_lab.cli.csv_export import add_excel_flag, check_excel_flag, export_csv
from hexdag_lab.cli.parser import Commands, screen, watched
from hexdag_lab.core.base.safe_text import quoted, safe_line
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import counted, dollars
from hexdag_lab.core.studies.terms import is_study, parent_of
from hexdag_lab.lab import Lab
from hexdag_lab.runtime.publish.call_list import FIGURES, LAST_COLUMNS, CallList, ModelCall

from .studies import chosen_study

TEXTS = ("error", "messages", "answer", "tool_calls", "why_no_text")
EXPORTED = ("number", *FIGURES, *TEXTS)


def add(commands: Commands) -> None:
    """Add it to the parser."""
    calls = commands.add("calls", _calls, "list the calls of language models with their prices; show or export them")
    calls.add_argument("run", help="the id of a run or a study, such as run-1 or run-1~s1")
    calls.add_argument(
        "--show", dest="number", metavar="NUMBER", type=int, help="show this call, with its prompt and its answer"
    )
    calls.add_argument("--node", help="only the calls of this node or agent")
    calls.add_argument("--item", help="only those of this item of a map: its position, or its key")
    calls.add_argument("--failed", action="store_true", help="only those without an answer")
    output = calls.add_mutually_exclusive_group()
    output.add_argument("--json", action="store_true", help="print the figures as JSON, without any text")
    output.add_argument("--export", metavar="FILE", help="write them with their text to a new .jsonl or .csv file")
    add_excel_flag(calls)


def _calls(options: argparse.Namespace) -> None:
    check_excel_flag(options)
    with watched(options.store) as lab:
        calls = _calls_of(lab, options)
        numbers = [number for number, call in enumerate(calls) if _is_wanted(call, options)]
        if options.number is not None:
            numbers = [_checked_number(calls, options)]
        if options.export is not None:
            is_dry_run = any(row.id == options.run and row.dry_run for row in lab.runs())
            _export(calls, numbers, Path(options.export), for_excel=options.excel, is_dry_run=is_dry_run)
        elif options.json:
            print(json.dumps([{"number": number, **calls[number].figures()} for number in numbers], default=repr))
        elif options.number is not None:
            _print_call(calls[options.number])
        else:
            _print_list(calls, numbers, options.run)
            _name_studies(lab, options.run)


def _calls_of(lab: Lab, options: argparse.Namespace) -> CallList:
    run = lab.open_run(parent_of(options.run) if is_study(options.run) else options.run)
    calls = chosen_study(run, options.run).calls if is_study(options.run) else run.calls
    if options.node is None or any(options.node in (call.node, call.agent) for call in calls):
        return calls
    if options.node not in run.agents:
        run.node(options.node)  # refuses a mistyped name
    return calls


def _is_wanted(call: ModelCall, options: argparse.Namespace) -> bool:
    if options.node is not None and options.node not in (call.node, call.agent):
        return False
    if options.item is not None and (call.item is None or str(call.item) != options.item):
        return False
    return bool(call.fault) or not options.failed


def _checked_number(calls: CallList, options: argparse.Namespace) -> int:
    number: int = options.number
    if not 0 <= number < len(calls):
        has = f"{options.run} has {counted(len(calls), 'call')}"
        raise ValueError(f"{has}, and none with the number {number}; `hexdag-lab calls {options.run}` lists them")
    return number


def _print_list(calls: CallList, numbers: list[int], run: str) -> None:
    from hexdag_lab.views.model.calls import remarks_on
    from hexdag_lab.views.render import terminal
    from hexdag_lab.views.render.calls import HEADS, cells_of

    if not numbers:
        print(f"none of the {counted(len(calls), 'call')} matches" if calls else f"{run} has made no calls of models")
        return
    rows = [HEADS, *(cells_of(number, calls[number]) for number in numbers)]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    console = screen()
    for *figures, remark in rows:
        line = "  ".join(cell.ljust(width) for cell, width in zip(figures, widths, strict=False))
        is_too_wide = console.is_terminal and len(line) + 2 + len(remark) > console.width
        gap = "\n" + " " * widths[0] if is_too_wide else ""
        print(f"{line}{gap}  {remark}".rstrip())
    ids = {calls[number].id for number in numbers}
    listed = calls.where(lambda entry: entry.receipt.id in ids)
    terminal.say(console, " · ".join([str(listed.totals), *remarks_on(listed.totals)]))
    if listed.price_advice:
        terminal.say(console, safe_line(listed.price_advice))
    terminal.say(console, f"`hexdag-lab calls {run} --show {numbers[-1]}` shows a prompt and its answer")


def _name_studies(lab: Lab, run: str) -> None:
    """Print what each study of the run has spent. That counts in the run's budget, but is listed with the study."""
    if is_study(run):
        return
    ledger = lab.open_run(run).state.ledger
    for study, (paid, _) in ledger.studies.items():
        if paid:
            bound = " at most" if study in ledger.estimated_studies else ""
            print(f"a study has spent another {dollars(paid)}{bound}: `hexdag-lab calls {study}`")


def _print_call(call: ModelCall) -> None:
    from hexdag_lab.views.model.calls import arguments_of

    print(repr(call).removeprefix("<ModelCall ").removesuffix(">"))
    if call.why_no_text:
        print(f"Its text is not shown: {call.why_no_text}")
        return
    sections = [(message["role"], message["content"]) for message in call.messages or ()]
    sections.append(("answer, cut off at its token limit" if call.is_cut else "answer", call.answer or ""))
    sections += [(f"calls the tool {tool['name']}", arguments_of(tool)) for tool in call.tool_calls]
    sections.append(("error", call.error or ""))
    for title, text in sections:
        if text:
            print(f"\n{safe_line(title)}\n{quoted(wrapped(masked_words(text)))}")


def wrapped(text: str) -> str:
    """Break long lines at spaces, because a terminal would break them in a word, and without their margin."""
    console = screen()
    if not console.is_terminal:
        return text
    width = max(console.width - len(quoted("x")), 1)
    return "\n".join(textwrap.fill(line, width, break_on_hyphens=False) for line in text.split("\n"))


def _export(calls: CallList, numbers: list[int], path: Path, *, for_excel: bool, is_dry_run: bool) -> None:
    if path.suffix not in (".jsonl", ".csv"):
        raise ValueError(f"--export writes .jsonl or .csv, not {path.name}; for example, use --export calls.jsonl")
    if path.exists():
        raise ValueError(f"{path} exists already; delete it, or choose another name")
    mark = {"dry_run": True} if is_dry_run else {}  # the calls were real, but the results of their tools were not
    records = (_record(number, calls[number]) | mark for number in numbers)
    escaped = 0
    if path.suffix == ".csv":
        escaped = export_csv(path, _csv_rows([*EXPORTED, *mark, *LAST_COLUMNS], records), for_excel=for_excel)
    else:
        # A prompt may have half of a character, which becomes the escape that JSON has for it.
        with path.open("x", encoding="utf-8", errors="backslashreplace", newline="") as file:
            file.writelines(f"{_as_json(record)}\n" for record in records)
    print(f"wrote {counted(len(numbers), 'call')} to {path}, with prompts and answers")
    if escaped:
        print(f"put ' before {counted(escaped, 'text')} that a spreadsheet would run; a .jsonl file has exact texts")


def _record(number: int, call: ModelCall) -> dict[str, Any]:
    return {"number": number} | {name: getattr(call, name) for name in (*FIGURES, *TEXTS, *LAST_COLUMNS)}


def _csv_rows(heads: list[str], records: Iterable[dict[str, Any]]) -> Iterable[Iterable[Any]]:
    yield heads
    for record in records:
        yield [_as_json(value) if isinstance(value, list) else value for value in record.values()]


def _as_json(value: Any) -> str:
    return json.dumps(value, ensure_ascii=False, default=repr)
