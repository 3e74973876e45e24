"""`hexdag-lab history FILE`: the table of its versions, the diff of one, a restore, or the copies from before one."""

from __future__ import annotations

import argparse
import json
import os
import shlex
import shutil
import sys
from pathlib import Path
from typing import Any

from hexdag_lab.cli.parser import must_exist
from hexdag_lab.core.base.safe_text import safe_line, visible
from hexdag_lab.core.base.urls import without_password
from hexdag_lab.core.evidence.digits import rounded_as_printed
from hexdag_lab.judge.file_changes.history.history import FileHistory
from hexdag_lab.judge.file_changes.history.text import PLOT_HEIGHT, answer_lines, history_lines
from hexdag_lab.judge.plain_files.history import history_of
from hexdag_lab.lab.lab import DEFAULT_STORE

OTHER_LINES = PLOT_HEIGHT + 12  #: of a screen: the command, headings, the axis, the advice and the next prompt
MIN_ROWS = 5
PIPE_WIDTH = 160  #: a program that reads the table wants whole titles

_LinesAndData = tuple[list[str], dict[str, Any]]


def run_command(options: argparse.Namespace) -> None:
    """Run the command."""
    if options.store != DEFAULT_STORE:  # that one is missing before the first check
        must_exist(options.store)
    history = history_of(Path(options.file).expanduser(), options.store)
    if options.diff is not None:
        lines, data = _diff(history, options.diff)
    elif options.accept is not None:
        lines, data = _accept(history, options)
    elif options.restore is not None:
        lines, data = _restore(history, options)
    elif options.recover is not None:
        lines, data = _recover(history, options.recover)
    else:
        lines = _table(history, options)
        data = history.to_dict()
    print(json.dumps(data, indent=1) if options.json else "\n".join(lines))


def _command(options: argparse.Namespace, name: str = "history") -> list[str]:
    is_usual = options.store == os.environ.get("HEXDAG_STORE", DEFAULT_STORE)
    return ["hexdag-lab", name, options.file, *([] if is_usual else ["--store", without_password(options.store)])]


def _table(history: FileHistory, options: argparse.Namespace) -> list[str]:
    if not history:
        check = shlex.join(_command(options, "check"))
        return [safe_line(f"{options.file} has no versions in this lab yet. To record the first: {check}")]
    width, most = PIPE_WIDTH, 0
    if sys.stdout.isatty():
        width, height = shutil.get_terminal_size()
        most = 0 if options.lists_all else max(MIN_ROWS, height - OTHER_LINES)
    lines = history_lines(options.file, list(history), width=width, most=most)
    lines += answer_lines(history.answers)
    return [*lines, "", "--diff N shows a change, --restore N goes back to it, --accept N keeps it."]


def _diff(history: FileHistory, number: int) -> _LinesAndData:
    version = history.version(number)
    facts = [f"v{number} by {version.by}: {version.title}"]
    if version.value is not None:
        verdict = "" if version.verdict is None else f", {version.verdict}"
        facts.append(f"{version.score.metric} {rounded_as_printed(version.value)}{verdict}")
    if version.stored_code is None:
        facts.append("Its code is missing from the lab's blobs.")
    lines = [*map(safe_line, facts), "", *map(visible, version.diff.rstrip("\n").split("\n"))]
    return lines, version.to_dict() | {"diff": version.diff}


def _accept(history: FileHistory, options: argparse.Namespace) -> _LinesAndData:
    number = history.accept(options.accept).number
    latest = max(version.number for version in history if version.is_accepted)
    line = f"Accepted v{number}. Your next edit is compared with it."
    if latest > number:
        restore = shlex.join([*_command(options), "--restore", str(number)])
        line = safe_line(f"Accepted v{number}, but v{latest} is later, and stays the base. To go back: {restore}")
    return [line], {"accepted": number, "base": latest}


def _restore(history: FileHistory, options: argparse.Namespace) -> _LinesAndData:
    restored = history.restore(options.restore)
    lines = restored.lines(_command(options))
    if restored.files:
        lines.insert(1, "If it is open in an editor, reload it there.")
    data = {"restored": restored.number, "version": restored.version.number, "previous": restored.previous}
    return lines, data | {"files": restored.files, "notes": restored.notes}


def _recover(history: FileHistory, number: int) -> _LinesAndData:
    copies = [os.path.relpath(path) for path in history.recover(number)]
    return [f"Wrote {safe_line(copy)}" for copy in copies], {"files": copies}
