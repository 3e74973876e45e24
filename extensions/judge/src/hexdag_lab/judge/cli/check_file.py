"""`hexdag-lab check FILE` from start to end: the report, and with `--fix` the diff and one question."""

from __future__ import annotations

import argparse
import json
import os
import shlex
import sys
from contextlib import nullcontext, redirect_stdout
from functools import partial

from hexdag_lab.cli.parser import screen
from hexdag_lab.cli.questions import is_yes, typed_answer
from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.urls import without_password
from hexdag_lab.core.evidence.finding import Finding
from hexdag_lab.judge.cli.progress_line import ProgressLine
from hexdag_lab.judge.file_changes.histories import store_of_history
from hexdag_lab.judge.plain_files.check import CheckOptions, CheckScreen, check_request
from hexdag_lab.judge.plain_files.reporting.first_answer import FirstAnswer
from hexdag_lab.judge.plain_files.reporting.report import Report
from hexdag_lab.judge.plain_files.reporting.report_text import refusal_in_markdown
from hexdag_lab.judge.plain_files.source.reading import file_request
from hexdag_lab.judge.plain_files.source.request import with_options
from hexdag_lab.judge.plain_files.study.options import check_cost
from hexdag_lab.judge.views.model.report_cell import changes_of
from hexdag_lab.judge.views.render.terminal_report import (
    ReportCommands,
    first_answer_rows,
    print_changed_rows,
    print_report,
)
from hexdag_lab.lab import Lab
from hexdag_lab.lab.lab import DEFAULT_STORE

from .fix_file import NO_FIX, has_fix, offer_fix

_CODES_OF_VERDICTS = {"worse": 1, "unchecked": 3}


def check_file(options: argparse.Namespace) -> int:
    """Run the command. Return its exit code."""
    fix_command = "" if options.fix else _command(options, "--fix")
    history_command = shlex.join(["hexdag-lab", "history", options.file, *_store_option(options)])
    commands = ReportCommands(_command(options, "--markdown"), fix_command, history_command)
    try:
        report = _check(options)
    except (HexdagError, ValueError, OSError) as error:
        if options.markdown:  # a workflow publishes only the standard output
            reason = str(error).replace(options.store, without_password(options.store))
            print(refusal_in_markdown(options.file, reason), end="")
        raise
    if options.json:
        print(json.dumps(report.to_dict(), indent=2, allow_nan=False))
    elif options.markdown:
        print(report.text.to_markdown(fix_command, history_command), end="")
    else:
        if options.rows:
            print_changed_rows(screen(), report.text)
        changes = changes_of(report, is_screen_low=True)
        print_report(screen(), report.text, commands, cells=report.cells, changes=changes)
    removed: tuple[Finding, ...] = ()
    if options.fix:
        sys.stdout.flush()
        with redirect_stdout(sys.stderr) if options.json or options.markdown else nullcontext():
            removed = _fix(report, options)
    return _exit_code(report, removed)


def _check(options: argparse.Namespace) -> Report:
    request = with_options(file_request(options.file, options.score, None), options.script_args, None, ())
    options.store = store_of_history(options.store, request.path)  # a fix belongs to that history
    asked = CheckOptions(options.base, options.in_place, options.no_sandbox, options.store, finds_errors=options.json)
    check_cost(options.cost)
    asked = asked._replace(cost=options.cost)
    progress = ProgressLine()
    first_answer: FirstAnswer | None = None

    def show_answer(answer: FirstAnswer) -> None:
        nonlocal first_answer
        first_answer = answer
        progress.show_above(first_answer_rows(progress.console, answer))

    shown = CheckScreen(progress.show, show_answer)
    if not options.json:  # a program that reads the JSON cannot answer
        shown = shown._replace(agrees=partial(_agrees, progress))
    try:
        with progress:
            return check_request(request, None, asked, shown)
    except KeyboardInterrupt:
        if first_answer is not None:
            stream = sys.stderr if options.json or options.markdown else sys.stdout  # these two are whole or absent
            print("\n".join(first_answer.lines_after_interrupt("terminal")), file=stream, flush=True)
        raise


def _agrees(progress: ProgressLine, obstacle: str) -> bool:
    progress.hide()
    with redirect_stdout(sys.stderr):
        answer = typed_answer(f"There is no sandbox here: {obstacle}\nRun the earlier version without one? [y/N] ")
    progress.show("Finishing the checks")
    return is_yes(answer)


def _exit_code(report: Report, fixed: tuple[Finding, ...]) -> int:
    failed = {_identify(finding) for finding in report.findings if finding.state == "failed"}
    if failed - set(map(_identify, fixed)):
        return 1
    comparison = report.result.comparison
    if comparison is None or comparison.removed or fixed:  # to remove a mistake is right, whatever it costs
        return 0
    return _CODES_OF_VERDICTS.get(comparison.evidence.verdict, 0)


def _identify(finding: Finding) -> tuple[object, ...]:
    """Identify a finding by its check and place, because the run of its fix may have changed what it says."""
    return finding.check, finding.file, finding.cell, finding.line


def _command(options: argparse.Namespace, flag: str) -> str:
    """Return this command with another flag."""
    words = ["hexdag-lab", "check", options.file, flag]
    if options.base is not None:
        words += ["--base", options.base]
    if options.score:
        words += ["--score", options.score]
    if options.cost is not None:
        words += ["--cost", str(options.cost)]
    if options.in_place:
        words.append("--in-place")
    if options.no_sandbox:
        words.append("--no-sandbox")
    words += _store_option(options)
    if options.script_args:
        words += ["--", *options.script_args]
    return shlex.join(words)


def _store_option(options: argparse.Namespace) -> list[str]:
    if options.store == os.environ.get("HEXDAG_STORE", DEFAULT_STORE):
        return []
    return ["--store", without_password(options.store)]


def _fix(report: Report, options: argparse.Namespace) -> tuple[Finding, ...]:
    """Return the findings that the file has no longer."""
    if not has_fix(report):
        print(NO_FIX if report.problems else "There is nothing to fix.")
        return ()
    options.continues = ""  # from here on, an interrupt may come after the write
    with Lab(pool="inline", store=options.store) as lab:
        return offer_fix(report.in_lab(lab), options.file, options.store)
