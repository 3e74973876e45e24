"""Commands that run a graph in this process: `run` and `attach`."""

from __future__ import annotations

import argparse
import sys
from datetime import datetime
from pathlib import Path
from typing import Any

from ...core.base.errors import HexdagError, Refused
from ...core.dag.code_change import same_graph, with_current_code
from ...core.dag.dag import Dag
from ...core.votes.study import parent_of
from ...lab import Lab, Run
from ...lab.inputs import read_inputs
from ...lab.run_index import GOING_ON
from ...runtime.stores import where
from ..loading import load
from ..parser import POOL, Commands, must_exist, pair, screen, watched

INPUT = "an input of the graph; repeatable; parsed by the parameter's annotation, or else as JSON or text"


def add(commands: Commands) -> None:
    """Add them to the parser."""
    run = commands.add("run", _run, "run a graph from a file")
    run.add_argument("target", metavar="FILE.py:NAME", help="a Python file and the name of the graph in it")
    run.add_argument("--pool", **POOL)
    text = "the id of the run, which may contain {date}, {hour} and {minute}; an existing run is continued; "
    text += "default: the next free run-N"
    run.add_argument("--run-id", default=None, help=text)
    run.add_argument("--retry", action="store_true", help="if that run exists and has failed, retry its failed nodes")
    run.add_argument("--input", action="append", default=[], metavar="NAME=VALUE", help=INPUT)
    attach = commands.add("attach", _attach, "continue a run whose process has ended, or watch a run", "run")
    attach.add_argument("--pool", **POOL)


def _run(options: argparse.Namespace) -> int:
    from ...core.dag.dag import Dag
    from ...runtime.publish.receipts import VersionScores
    from ...views.render import terminal
    from ..follow_study import follow_with_studies

    dag = load(options.target, Dag, "dag")
    inputs = read_inputs(dag, dict(map(pair, options.input)))
    console, id_ = screen(), None if options.run_id is None else dated(options.run_id)
    if id_ is not None and _has_ended(options, id_, console):
        return 0
    with Lab(
        pool=options.pool, store=options.store
    ) as lab:  # if a service leads the lab, the run continues after this process
        try:
            run = lab.start(dag, inputs=inputs, run_id=id_)
        except Refused as refused:
            if refused.rule != "run-exists" or id_ is None:
                raise
            run = _continued(lab, id_, dag, options.retry)
        _started(options, run, console)
        if follow_with_studies(lab, run, console, lab.owner.id):
            return 0
        console.print(terminal.versions(run.view.state, console.width, VersionScores().of(run.view)))
        _traces(run)
        for name, value in run.wait().items():
            console.print(f"{name} = {value!r}"[:200], soft_wrap=True)
    return 0


def dated(run_id: str) -> str:
    """A run id with the current date and time in place of {date}, {hour} and {minute}."""
    now = datetime.now().astimezone()
    parts = {"date": f"{now:%Y-%m-%d}", "hour": f"{now:%H}", "minute": f"{now:%M}"}
    for name, text in parts.items():
        run_id = run_id.replace(f"{{{name}}}", text)
    if "{" in run_id or "}" in run_id:
        known = ", ".join(f"{{{name}}}" for name in parts)
        raise ValueError(f"--run-id can have {known}, and no other braces: {run_id}")
    return run_id


def _has_ended(options: argparse.Namespace, id_: str, console: Any) -> bool:
    """Whether the run exists and has succeeded. Raises `RunFailed` if it has failed and should not be retried.

    This needs no workers, so a schedule can call it often."""
    if options.store.startswith("sqlite:///") and not Path(options.store.removeprefix("sqlite:///")).exists():
        return False
    with watched(options.store) as lab:
        row = next((row for row in lab.runs() if row.id == id_), None)
        if row is None or row.status in GOING_ON or (row.status != "SUCCEEDED" and options.retry):
            return False
        if any(parent_of(study.id) == id_ and not study.led for study in lab.open_studies()):
            return False
        run = lab.open_run(id_)
        _traces(run)
        run.wait()
        console.print(f"run {id_} has already succeeded", soft_wrap=True)
        return True


def _continued(lab: Lab, id_: str, dag: Dag, retry: bool) -> Run:
    """An existing run. This process continues it if its own one has ended."""
    run = lab.attach(id_)
    current = with_current_code(dag)
    if not (same_graph(run.versions[0].dag, current) or same_graph(run.dag, current)):  # the latter after a pull
        print(f"hexdag-lab: run {id_} was started with a different graph, and keeps it", file=sys.stderr)
    if retry and run.resting and run.status != "SUCCEEDED":
        run.retry()
    return run


def _started(options: argparse.Namespace, run: Run, console: Any) -> None:
    options.started = run.id
    text = f"run {run.id} in {where(options.store)}; to continue it after a crash: hexdag-lab attach {run.id}"
    console.print(text, soft_wrap=True)


def _traces(run: Run) -> None:
    """Print the errors of failed nodes."""
    for name, node in run.nodes.items():
        if node.state == "FAILED":
            print(f"{name} failed: {node.failure}\n{node.trace}".rstrip(), file=sys.stderr)


def _attach(options: argparse.Namespace) -> int:
    from ...runtime.publish.receipts import VersionScores
    from ...views.render import terminal
    from ..follow_study import follow_with_studies

    console = screen()
    must_exist(options.store)
    with Lab(pool=options.pool, store=options.store) as lab:
        # Asked first, because a short run may end while it is attached.
        over = any(row.id == options.run and row.status not in GOING_ON for row in lab.runs())
        over = over and not any(parent_of(study.id) == options.run for study in lab.open_studies())
        run = lab.attach(options.run)
        what = "showing" if over else "continuing" if lab.leads else "watching"
        console.print(f"{what} {run.id}")
        options.started = run.id
        if follow_with_studies(lab, run, console, lab.owner.id if sys.stdin.isatty() else None):
            return 0
        console.print(terminal.versions(run.view.state, console.width, VersionScores().of(run.view)))
        _traces(run)
        if run.status in GOING_ON:
            raise HexdagError(f"the process that led {run.id} has ended; continue with hexdag-lab attach {run.id}")
        console.print(f"run {run.id} is {run.status}")
        return 0 if run.status == "SUCCEEDED" else 1
