"""The command `tell`: a message to an agent of a run."""

from __future__ import annotations

import argparse
import sys

from hexdag_lab.cli.parser import POOL, Commands, screen, watched
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.safe_text import quoted
from hexdag_lab.core.machine.explain.dry_runs import status_text
from hexdag_lab.core.machine.explain.goal import is_success
from hexdag_lab.lab import Lab, Run


def add(commands: Commands) -> None:
    """Add it to the parser."""
    tell = commands.add("tell", _tell, "send an agent a message, and show its answer", "run", "agent")
    tell.add_argument("text", help="what it should change, or a question")
    tell.add_argument("--by", default=None, help="the person who says it; default: your login name")
    tell.add_argument("--pool", **POOL)


def _tell(options: argparse.Namespace) -> int:
    from hexdag_lab.cli.follow_study import follow_with_studies

    try:
        with watched(options.store) as lab:
            _ask(lab.open_run(options.run), options, options.by or lab.owner.id)
            return 0
    except Refused as refused:
        if refused.rule != "no-leader":
            raise
    with Lab(pool=options.pool, store=options.store) as lab:  # the run's own process has ended
        run = lab.attach(options.run)
        by = options.by or lab.owner.id
        if not _ask(run, options, by):
            return 0
        options.started = run.id
        if follow_with_studies(lab, run, screen(), by if sys.stdin.isatty() else None):
            return 0
        print(f"run {run.id} is {status_text(run.state)}")
        return 0 if is_success(run.state) else 1


def _ask(run: Run, options: argparse.Namespace, by: str) -> bool:
    """Print the agent's answer. Returns whether it is a proposal."""
    from hexdag_lab.lab.turn import FollowUpHandle
    from hexdag_lab.views.render import terminal

    told = run.tell(options.agent, options.text, by=by, via="key")
    if not isinstance(told, FollowUpHandle):
        print(f"{options.agent} is thinking …", file=sys.stderr)
    answer = told.wait()
    if isinstance(answer, str):
        print(quoted(answer) if answer else f"{options.agent} proposes no change")
        return False
    terminal.print_card(screen(), run.state, run.state.proposals[answer.id], by)
    if answer.state == "OPEN":
        print(f"to decide: hexdag-lab vote {answer.id} approve", flush=True)
    return True
