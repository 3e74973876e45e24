"""Commands that run a graph in this process: `demo`, `run`, `attach`."""

from __future__ import annotations

import argparse
import contextlib
import os
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path
from typing import Any

from ...agents.model_config import Endpoint, check_extra
from ...core.base.errors import HexdagError, Refused
from ...core.dag.code_change import same_graph, with_current_code
from ...core.dag.dag import Dag
from ...core.votes.study import parent_of
from ...lab import Lab, Run
from ...lab.inputs import read_inputs
from ...lab.run_index import GOING_ON
from ...runtime.stores import where
from ..loading import load
from ..parser import Commands, must_exist, pair, screen, watched

INPUT = (
    "an input of the graph; repeatable; the value is read by the parameter's annotation; without one, as JSON or text"
)


def add(commands: Commands) -> None:
    """Add them to the parser."""
    pool: dict[str, Any] = {"default": "dask", "help": '"dask" (own workers), "inline" or a scheduler address'}
    demo = commands.add("demo", _demo, "run a model search on real data, which agents and you change while it runs")
    demo.add_argument("--yes", action="store_true", help="let a scripted person decide")
    demo.add_argument(
        "--seed", type=int, default=0, help="chooses the images that the models are tested on; default: %(default)s"
    )
    demo.add_argument("--pool", **pool)
    demo.add_argument("--run-id", default=None, help="the id of the run; default: the next free run-N")
    demo.add_argument(
        "--serve",
        action=argparse.BooleanOptionalAction,
        default=None,
        help="start a dashboard, until you press Ctrl-C; default: in a terminal, until the run ends",
    )
    demo.add_argument("--owner", default=None, help="your name; default: your login name")
    demo.add_argument(
        "--llm", default=None, metavar="URL", help="add agents with a language model at this OpenAI-compatible server"
    )
    demo.add_argument(
        "--llm-model", default="default", metavar="NAME", help="the name of the model; default: %(default)s"
    )
    demo.add_argument("--llm-key", default=None, metavar="VARIABLE", help="the environment variable with its key")
    run = commands.add("run", _run, "run a graph from a file")
    run.add_argument("target", metavar="FILE.py:NAME", help="a Python file and the name of the graph in it")
    run.add_argument("--pool", **pool)
    text = "the id of the run, which may contain {date}, {hour} and {minute}; an existing run is continued; "
    text += "default: the next free run-N"
    run.add_argument("--run-id", default=None, help=text)
    run.add_argument("--retry", action="store_true", help="if that run exists and has failed, retry its failed nodes")
    run.add_argument("--input", action="append", default=[], metavar="NAME=VALUE", help=INPUT)
    attach = commands.add("attach", _attach, "continue a run whose process has ended, or watch a run", "run")
    attach.add_argument("--pool", **pool)


def _demo(options: argparse.Namespace) -> int:
    from ...demo import first_graph, join, policy, show
    from ...demo.digits import BUDGET
    from ...demo.search import Scores
    from ..follow import follow

    console = screen()
    person_here = sys.stdin.isatty() and console.is_terminal and not options.yes
    began = time.monotonic()
    models = None if options.llm is None else _models(options)
    listed = None if models is None else models.catalog()
    with (
        Lab(pool=options.pool, store=options.store, leader=True, owner=options.owner, catalog=listed) as lab,
        contextlib.ExitStack() as stack,
    ):
        if options.serve or (options.serve is None and person_here):
            stack.enter_context(_dashboard(options.store, lab.owner.id))
        join(lab, scripted=options.yes or not (person_here or options.serve))
        if models is not None:
            models.join(lab, Endpoint(options.llm_model, options.llm, options.llm_key))
        inputs = {"seed": options.seed}
        run = lab.start(first_graph(), inputs=inputs, run_id=options.run_id, policy=policy(), budget=BUDGET)
        _started(options, run, console)
        follow(run, console, lab.owner.id if person_here else None, Scores())
        show.finish(run, console, options.seed, time.monotonic() - began)
        with contextlib.suppress(KeyboardInterrupt, EOFError):
            if options.serve:
                console.print("the dashboard keeps running until you press Ctrl-C")
                threading.Event().wait()
            elif options.serve is None and person_here:
                input("press Enter to end the dashboard ")
        return 0 if run.status == "SUCCEEDED" else 1


def _models(options: argparse.Namespace) -> Any:
    """The demo's agents with a language model. Checks their endpoint before anything is started."""
    check_extra()
    Endpoint(options.llm_model, options.llm, options.llm_key)
    from ...demo import llm

    return llm


@contextlib.contextmanager
def _dashboard(store: str, agent: str) -> Iterator[None]:
    """Run `hexdag-lab serve` in another process while the context is active."""
    command = [sys.executable, "-m", "hexdag_lab", "serve", "--port", "0", "--agent", agent]
    environment = {**os.environ, "HEXDAG_STORE": store}  # everybody can read the arguments of a process
    served = subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True)
    assert served.stdout is not None
    try:
        for line in served.stdout:
            print(line, end="", flush=True)
            if "token=" in line:
                break
        yield
    finally:
        served.terminate()
        served.wait(10)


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
        console.print(f"run {id_} has succeeded already", soft_wrap=True)
        return True


def _continued(lab: Lab, id_: str, dag: Dag, retry: bool) -> Run:
    """An existing run. This process continues it if its own one has ended."""
    run = lab.attach(id_)
    current = with_current_code(dag)
    if not (same_graph(run.versions[0].dag, current) or same_graph(run.dag, current)):  # the latter after a pull
        print(f"hexdag-lab: run {id_} was started with another graph, and keeps it", file=sys.stderr)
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
