"""Commands that run a graph in this process: `run` and `attach`."""

from __future__ import annotations

import argparse
import sys
from datetime import datetime
from pathlib import Path
from types import ModuleType
from typing import Any

from hexdag_lab.cli.loading import load_with_module
from hexdag_lab.cli.one_line import one_line
from hexdag_lab.cli.parser import POOL, Commands, must_exist, pair, screen, watched
from hexdag_lab.core.base.encoding import composed
from hexdag_lab.core.base.errors import HexdagError, Refused, UnboundParameter
from hexdag_lab.core.base.safe_text import safe_line, visible
from hexdag_lab.core.base.secrets import HIDDEN
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.display.export import HOW_TO_RUN
from hexdag_lab.core.dag.code_change import same_graph, same_node, with_current_code
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.explain.dry_runs import dry_run_note, marked, status_text
from hexdag_lab.core.machine.explain.goal import is_success
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.dry_run import dry_run_of
from hexdag_lab.core.studies.terms import parent_of
from hexdag_lab.lab import Lab, Run
from hexdag_lab.lab.dry_runs import check_same_kind
from hexdag_lab.lab.file_check import checked_state
from hexdag_lab.lab.inputs import check_input_names, missing_inputs, read_inputs
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.lab.results import listed
from hexdag_lab.lab.run_index import GOING_ON
from hexdag_lab.lab.runs import hide_results
from hexdag_lab.runtime.stores import where
from hexdag_lab.serialization import values
from hexdag_lab.worker.steps.dry_guards import loading_for

MAX_PLANNED = 10  #: actions that are printed after a dry run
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
    text = "list the actions of marked tools, and run none; model calls are real and paid"
    run.add_argument("--dry-run", action="store_true", help=text)
    text = "with --dry-run, a host or path that may get POST, PUT, PATCH and DELETE requests; repeatable"
    run.add_argument("--allow", action="append", default=[], metavar="HOST", help=text)
    attach = commands.add("attach", _attach, "continue a run whose process has ended, or watch a run", "run")
    attach.add_argument("--pool", **POOL)


def _run(options: argparse.Namespace) -> int:
    from hexdag_lab.cli.follow_study import follow_with_studies
    from hexdag_lab.core.dag.dag import Dag
    from hexdag_lab.runtime.publish.receipts import VersionScores
    from hexdag_lab.views.render import terminal

    if options.allow and not options.dry_run:
        raise ValueError("--allow is for a dry run, and a real run may reach any host; add --dry-run, or leave it out")
    with loading_for(dry_run_of(options.dry_run, options.allow)):
        dag, module = load_with_module(options.target, Dag, "dag")
    inputs = read_inputs(dag, dict(map(pair, options.input)))
    inputs = _inputs_in_file(module, dag, inputs) | inputs
    console, id_ = screen(), None if options.run_id is None else dated(options.run_id)
    if id_ is not None and _has_ended(options, id_, dag, inputs, console):
        return 0
    _check_inputs(dag, inputs)
    with Lab(
        pool=options.pool, store=options.store
    ) as lab:  # if a service leads the lab, the run continues after this process
        try:
            run = lab.start(dag, inputs=inputs, run_id=id_, dry_run=options.dry_run, allow=options.allow)
        except Refused as refused:
            if refused.rule != "run-exists" or id_ is None:
                raise
            run = _continued(lab, id_, dag, inputs, options)
        _started(options, run, console)
        if follow_with_studies(lab, run, console, lab.owner.id):
            return 0
        console.print(terminal.versions(run.view.state, console.width, VersionScores().of(run.view)))
        _traces(run)
        _print_planned(run, console)
        results = run.wait()
        for name in sorted(results, key=run.dag.level):  # the score is at the end of a graph
            console.print(f"{name} = {one_line(results[name])}", soft_wrap=True)
    return 0


def _inputs_in_file(module: ModuleType, dag: Dag, given: dict[str, Any]) -> dict[str, Any]:
    """The values of a file's dict `inputs`, without those that an export has left out."""
    written = getattr(module, "inputs", None)
    if not isinstance(written, dict):
        return {}
    names = set(written)
    if HOW_TO_RUN not in (module.__doc__ or ""):  # in a file of the user's, that dict must not override defaults
        names &= {name for _node, name in missing_inputs(dag, given)}
    return {name: written[name] for name in sorted(names) if not _is_left_out(written[name])}


def _is_left_out(value: Any) -> bool:
    return value is ... or (isinstance(value, str) and value == HIDDEN)


def _check_inputs(dag: Dag, inputs: dict[str, Any]) -> None:
    """Raise the error of `lab.start` for a missing input, with advice for a terminal."""
    if missing := missing_inputs(dag, inputs):
        check_input_names(dag, inputs)  # a misspelt name is the likelier cause
        node, name = missing[0]
        raise UnboundParameter(f"input {name!r} is missing: {node} needs it; pass --input {name}=VALUE")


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


def _has_ended(options: argparse.Namespace, id_: str, dag: Dag, inputs: dict[str, Any], console: Any) -> bool:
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
        _check_kind(lab, id_, options)
        run = lab.open_run(id_)
        differs = _warn_if_different(lab, run, dag, inputs, options.target)
        _traces(run)
        run.wait()
        text = "succeeded earlier, as it was then; nothing ran now" if differs else "has already succeeded"
        console.print(f"run {marked(id_, run.dry_run)} {text}", soft_wrap=True)
        return True


def _continued(lab: Lab, id_: str, dag: Dag, inputs: dict[str, Any], options: argparse.Namespace) -> Run:
    """An existing run. This process continues it if its own one has ended."""
    _check_kind(lab, id_, options)
    run = lab.attach(id_)
    hide_results(connection_of(lab), run.id, dag.nodes.values())
    _warn_if_different(lab, run, dag, inputs, options.target)
    if options.retry and run.resting and run.status != "SUCCEEDED":
        run.retry()
    return run


def _check_kind(lab: Lab, id_: str, options: argparse.Namespace) -> None:
    wanted = dry_run_of(options.dry_run, options.allow)
    check_same_kind(connection_of(lab).read(id_), wanted, flag="--dry-run", new_run="pass another --run-id, or none")


def _warn_if_different(lab: Lab, run: Run, dag: Dag, inputs: dict[str, Any], target: str) -> bool:
    """Say how the graph, the inputs or the data files differ from those of an existing run. Returns whether they do."""
    connection, current = connection_of(lab), with_current_code(dag)
    state = checked_state(connection, run.id)
    differences = []
    if not any(same_graph(version.dag, current) for version in state.versions):  # a later one after a pull
        nodes = listed(_different_nodes(state.dag, current))
        differences.append(f"was started with a different graph, and keeps it: {target} differs in {nodes}")
    if names := [name for name, value in sorted(inputs.items()) if not _had_input(state, name, value)]:
        differences.append(f"was started with different inputs, and keeps them: {listed(names)}")
    if changes := sorted({rec.changed_file for rec in state.nodes.values() if rec.changed_file}):
        differences.append(f"has outdated results: {listed(changes)}")
    for difference in differences:
        print(f"hexdag-lab: run {run.id} {visible(difference)}", file=sys.stderr)
    if differences:
        print("hexdag-lab: to run it as it is now, pass another --run-id, or none", file=sys.stderr)
    return bool(differences)


def _different_nodes(stored: Dag, current: Dag) -> list[str]:
    change = Changeset.between(stored, current)
    changed = [name for name in change.changed if not same_node(stored.nodes[name], current.nodes[name])]
    return sorted({*change.added, *change.removed, *changed, *(down for _, down in change.edges)})


def _had_input(state: RunState, name: str, value: Any) -> bool:
    """Whether any version of a run has this value for an input."""
    digest = values.encode(value).sha256
    given = (version.inputs.get(composed(name)) for version in state.versions)
    return any(kept is not None and kept.sha256 == digest for kept in given)


def _started(options: argparse.Namespace, run: Run, console: Any) -> None:
    options.started = run.id
    text = f"run {run.id} in {where(options.store)}; to continue it after a crash: hexdag-lab attach {run.id}"
    console.print(text, soft_wrap=True)


def _print_planned(run: Run, console: Any) -> None:
    if not run.dry_run:
        return
    if not console.is_terminal:  # the live screen has it
        console.print(dry_run_note(run.state), markup=False, soft_wrap=True)
    actions = run.planned_actions
    console.print(f"{counted(len(actions), 'action')} planned")
    for action in actions[:MAX_PLANNED]:
        console.print(f"  {safe_line(action.caller)}: {action}", markup=False, soft_wrap=True)
    if rest := actions[MAX_PLANNED:]:
        console.print(f"  and {len(rest):,} more: hexdag-lab steps {run.id} {rest[0].node}", soft_wrap=True)


def _traces(run: Run) -> None:
    """Print the errors of failed nodes."""
    for name, node in run.nodes.items():
        if node.state == "FAILED":
            print(f"{name} failed: {node.failure}\n{node.trace}".rstrip(), file=sys.stderr)


def _attach(options: argparse.Namespace) -> int:
    from hexdag_lab.cli.follow_study import follow_with_studies
    from hexdag_lab.runtime.publish.receipts import VersionScores
    from hexdag_lab.views.render import terminal

    console = screen()
    must_exist(options.store)
    with Lab(pool=options.pool, store=options.store) as lab:
        # Asked first, because a short run may end while it is attached.
        over = any(row.id == options.run and row.status not in GOING_ON for row in lab.runs())
        over = over and not any(parent_of(study.id) == options.run for study in lab.open_studies())
        run = lab.attach(options.run)
        what = "showing" if over else "continuing" if lab.leads else "watching"
        console.print(f"{what} {run.id}")
        if run.state.queue is not None and not over:
            console.print("a queue does not end by itself; Ctrl-C leaves it")
        options.started = run.id
        if follow_with_studies(lab, run, console, lab.owner.id if sys.stdin.isatty() else None):
            return 0
        console.print(terminal.versions(run.view.state, console.width, VersionScores().of(run.view)))
        _traces(run)
        if run.status in GOING_ON:
            raise HexdagError(f"the process that led {run.id} has ended; continue with hexdag-lab attach {run.id}")
        console.print(f"run {run.id} is {status_text(run.state)}")
        return 0 if is_success(run.state) else 1
