"""Starts the two processes that come before a study: the file's first run, and the preparation of the folds."""

from __future__ import annotations

import ast
import socket
import sys
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from ..core.base.safe_text import safe_line
from ..core.runs.files import Files, Site
from ..core.runs.sandbox import Sandbox
from ..core.votes.caveat import caveats_of
from ..worker.files.stamps import Disk, status
from ..worker.files.watch import stamps_of
from ..worker.sandbox.confine import obstacle
from .child import CellProcess, CellProgress, cell_process
from .isolation import isolate, seen_from
from .planning import run_first
from .preparation import FirstRun, PreparedFile, prepare
from .private_copy import enter_private_copy, project_folders
from .request import FileRequest

Reporter = Callable[[str], None]


def run_file(
    request: FileRequest, sandbox: Sandbox | None, *, in_place: bool = False, report: Reporter | None = None
) -> FirstRun:
    """Run a file in a private copy of its project, and plan its study. Raises `Refused` if it does not fit.

    `sandbox` is that of the later runs. `report` gets the progress, in place of a bar."""
    folders = () if in_place else project_folders(Path(request.path), Path(request.directory), request.file.text())
    began = time.time_ns()
    with cell_process(partial(enter_private_copy, folders, request.directory), run_first, request) as process:
        first: FirstRun = _receive(process, f"Running {request.file.name}", report)
        has_stopped_write = first.copy.has_stopped(process.output())
    notes = caveats_of("note", _access_notes(sandbox, has_stopped_write=has_stopped_write))
    plan = replace(first.plan, caveats=first.plan.caveats + notes, sources=_stamp_sources(first, began))
    return first._replace(plan=plan, program=first.program._replace(sandbox=seen_from(plan.directory, sandbox)))


def prepare_folds(first: FirstRun, *, report: Reporter | None = None) -> PreparedFile:
    """Return the inputs of a file's study. Raises `Refused` if its cells do not run as experiments will."""
    code = "\n".join(ast.unparse(statement.node) for statement in first.statements)
    enter = partial(isolate, first.program.sandbox, first.plan.directory, code, not obstacle())
    with cell_process(enter, prepare, first) as process:
        prepared: PreparedFile = _receive(process, "Preparing the folds", report)
    return prepared


def _access_notes(sandbox: Sandbox | None, *, has_stopped_write: bool) -> Iterator[str]:
    if has_stopped_write:
        yield "its output tells of a write outside the private copy that failed; if the score needs it, pass --in-place"
    if sandbox is None:
        yield "without a sandbox, experiments have your files and the network, and a compiled library can replace files"
    elif sandbox.network:
        yield "experiments have the network, and their labels are shuffled, so scores that your cells send are not real"


def _stamp_sources(first: FirstRun, began: int) -> Files:
    """Hash the originals of what the run has read. One that has changed meanwhile equals no later version."""
    reads = {}
    for path, kind in first.reads:
        found = status(path) if kind == "file" and first.copy.kind != "none" else None
        reads[path, kind] = found is not None and began <= found.st_mtime_ns <= time.time_ns()
    directory = first.plan.directory
    return Files(stamps_of(reads, directory, Disk(Site())), directory, socket.gethostname())


def _receive(process: CellProcess, title: str, report: Reporter | None) -> Any:
    if report is not None:
        report(title)
        return process.receive(lambda progress: report(f"{title}: {progress.now}"))
    from rich.console import Console
    from rich.progress import BarColumn, Progress, TextColumn, TimeElapsedColumn

    # The command line filters escape codes out of its streams, and the bar needs its own to redraw its line.
    stream = getattr(sys.stderr, "unfiltered", None)
    console = Console(file=stream, stderr=True)
    columns = TextColumn("{task.description}", markup=False), BarColumn(), TimeElapsedColumn()
    is_seen = console.is_terminal or console.is_jupyter
    with Progress(*columns, console=console, transient=True, disable=not is_seen) as bar:
        task = bar.add_task(safe_line(title), total=None)

        def show(progress: CellProgress) -> None:
            description = safe_line(f"{title}: {progress.now}")
            bar.update(task, completed=progress.done, total=progress.total, description=description)

        return process.receive(show)
