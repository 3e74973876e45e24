"""Commands about results: those that propose to change them, such as `rerun` or `steer`, `compare`, and `finish`."""

from __future__ import annotations

import argparse
import json
import sys
from collections.abc import Callable
from functools import partial
from typing import Any

from hexdag_lab.cli.parser import POOL, WORDS, Commands, must_exist, screen, version, watched
from hexdag_lab.core.machine.explain.dry_runs import status_text
from hexdag_lab.core.machine.explain.goal import is_success
from hexdag_lab.core.machine.explain.needed import needed_for
from hexdag_lab.lab import Lab, Queue, Run
from hexdag_lab.lab.notes import wait_for_agents
from hexdag_lab.lab.proposal import ProposalHandle
from hexdag_lab.support.typed_values import json_or_text

from .queues import print_outcome, print_summary

KEY_ADVICE = """This command runs the stored code, with the keys in its own environment.
If you have corrected a key in your file, use: hexdag-lab run FILE --run-id {run} --retry
If a notebook or a script has started the run, call lab.attach("{run}").retry() there."""
MEANING = {
    "node?": "the name of a node; default: all failed nodes",
    "node": WORDS["node"],
    "value": "the result: JSON, or text",
    "version": "the number of the version",
}


def add(commands: Commands) -> None:
    """Add them to the parser."""
    for name, change, text, words in (
        ("retry", _retry, "retry a failed node, or all failed nodes", ("node?",)),
        (
            "rerun",
            lambda run, o: run.rerun(o.node, o.by, o.reason, items=o.items, actions=o.actions, title=o.title),
            "rerun a finished node, and the nodes below it",
            ("node",),
        ),
        (
            "run-stale",
            lambda run, o: run.run_stale(o.by, o.reason, title=o.title),
            "rerun the nodes whose results are older than their code or inputs",
            (),
        ),
        (
            "set-result",
            _set_result,
            "set the result of a node by hand; the nodes below it run again",
            ("node", "value"),
        ),
        (
            "revert",
            lambda run, o: run.revert(o.version, o.by, o.reason, title=o.title),
            "go back to the graph and the results of a version",
            ("version",),
        ),
    ):
        command = commands.add(name, partial(_propose, change), text, "run")
        for word in words:
            kind: Any = version if word == "version" else str
            command.add_argument(
                word.rstrip("?"), nargs="?" if word.endswith("?") else None, type=kind, help=MEANING[word]
            )
        if name == "rerun":
            command.add_argument("--items", nargs="+", metavar="ITEM", help="only these positions or keys of a map")
            command.add_argument("--actions", action="store_true", help="also repeat the actions that have finished")
        command.add_argument("--reason", default="", help="why")
        command.add_argument("--title", default="", help="the heading of its card")
        command.add_argument("--by", default=None, help="the agent who proposes it; default: your login name")
        command.add_argument("--pool", default="dask", help='where it runs if no process leads the lab; "inline": here')
    steer = commands.add("steer", partial(_propose, _steer), "send a node a note, also while it runs", "run", "node")
    steer.add_argument("text", help="what its agent should do differently")
    steer.add_argument("--by", default=None, help="the person who says it; default: your login name")
    steer.add_argument("--pool", **POOL)
    remove = commands.add("remove-notes", partial(_propose, _remove_notes), "take a node's notes back", "run", "node")
    remove.add_argument("--text", default=None, help="only the note with this text; default: all")
    remove.add_argument("--by", default=None, help="the person who removes them; default: your login name")
    remove.add_argument("--pool", **POOL)
    compare = commands.add("compare", _compare, "show what differs between two versions, two nodes or two runs", "run")
    compare.add_argument("a", help="a version, a node, or another run")
    compare.add_argument("b", nargs="?", default=None, help="the other version or node")
    compare.add_argument("--json", action="store_true", help="print it as JSON")
    finish = commands.add("finish", _finish, "end a resting run permanently, so that it accepts no more changes", "run")
    finish.add_argument("--by", default=None, help="who ends it; default: your login name")


def _retry(run: Run, options: argparse.Namespace) -> ProposalHandle:
    return run.retry(options.node, options.by, options.reason, title=options.title)


def _steer(run: Run, options: argparse.Namespace) -> ProposalHandle:
    note = run.steer(options.node, options.text, by=options.by)
    wait_for_agents(run.feed, note.id)
    return note


def _remove_notes(run: Run, options: argparse.Namespace) -> ProposalHandle:
    removal = run.remove_notes(options.node, text=options.text, by=options.by)
    wait_for_agents(run.feed, removal.id)
    return removal


def _set_result(run: Run, options: argparse.Namespace) -> ProposalHandle:
    value = json_or_text(options.value)
    return run.set_result(options.node, value, options.reason, options.by, title=options.title)


def _propose(change: Callable[[Run, argparse.Namespace], ProposalHandle], options: argparse.Namespace) -> int:
    """Propose it. The outcome is shown if this process has to run it."""
    from hexdag_lab.cli.follow import follow
    from hexdag_lab.runtime.publish.receipts import VersionScores
    from hexdag_lab.views.render import terminal

    must_exist(options.store)
    with watched(options.store) as lab:
        if any(row.id == options.run and row.cases is not None for row in lab.runs()):
            return _change_queue(lab, change, options)
    with Lab(pool=options.pool, store=options.store) as lab:
        run = lab.attach(options.run)
        seen = run.seq
        proposal = change(run, options)
        print(_state_line(proposal))
        if proposal.effect is not None and proposal.effect.not_undone:
            print(f"It {proposal.effect.warning}.")
        if not lab.leads or proposal.state != "APPLIED":
            return 0 if proposal.state in ("OPEN", "APPROVED", "APPLIED") else 1
        console = screen()
        follow(run, console, lab.owner.id if sys.stdin.isatty() else None, after=seen)
        console.print(terminal.versions(run.view.state, console.width, VersionScores().of(run.view)))
        console.print(f"run {run.id} is {status_text(run.state)}", highlight=False)
        if run.status == "FAILED" and _has_wrong_key(run):
            console.print(KEY_ADVICE.format(run=run.id), highlight=False, markup=False, soft_wrap=True)
        return 0 if is_success(run.state) else 1


def _state_line(proposal: ProposalHandle) -> str:
    """Return "r/p1: OPEN, a note for party; waits for marie"."""
    line = f"{proposal.id}: {proposal.state}, {proposal.summary}"
    if proposal.why:
        return f"{line}; {proposal.why}"
    state = proposal.run_state
    voters = needed_for(state, state.proposals[proposal.id]).words()
    return f"{line}; waits for {voters}" if voters else line


def _change_queue(lab: Lab, change: Callable[[Run, argparse.Namespace], object], options: argparse.Namespace) -> int:
    """Apply `change` to a queue, and print the outcome. A queue has no end to wait for, so its own process goes on."""
    queue = lab.open_run(options.run)
    assert isinstance(queue, Queue)
    outcome = change(queue, options)
    if isinstance(outcome, ProposalHandle):
        print(_state_line(outcome))
        return 0 if outcome.state in ("OPEN", "APPROVED", "APPLIED") else 1
    print_outcome("retried", outcome)
    print_summary(lab, queue)
    return 0


def _has_wrong_key(run: Run) -> bool:
    if any(rec.items.denied for rec in run.state.nodes.values()):
        return True
    return any(call.fault in ("HTTP 401", "HTTP 403") for call in run.calls[-1:])


def _compare(options: argparse.Namespace) -> None:
    with watched(options.store) as lab:
        run = lab.open_run(options.run)
        names = [int(name) if name.isdecimal() else name for name in (options.a, options.b) if name is not None]
        found = run.compare(*names) if len(names) == 2 else run.compare(lab.open_run(options.a))
        print(json.dumps(found.as_data(), default=repr) if options.json else found)


def _finish(options: argparse.Namespace) -> None:
    must_exist(options.store)
    with Lab(pool="inline", store=options.store) as lab:
        lab.attach(options.run).finish(options.by)
        print(f"run {options.run} is finished")
