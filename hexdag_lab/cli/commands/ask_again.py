"""The command `ask-again`: another try for the agents that have failed to review an answer."""

from __future__ import annotations

import argparse
import sys

from hexdag_lab.cli.parser import POOL, Commands, must_exist, screen
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.machine.explain.dry_runs import status_text
from hexdag_lab.core.machine.proposals.apply_proposal import missing_votes
from hexdag_lab.core.proposals.proposal import run_of
from hexdag_lab.core.votes.ballot import Choice
from hexdag_lab.lab import Lab
from hexdag_lab.lab.waiting import wait


def add(commands: Commands) -> None:
    """Add it to the parser."""
    command = commands.add("ask-again", _ask_again, "ask the failed reviewers of an answer again", "proposal")
    command.add_argument("--by", default=None, help="the person who asks; default: your login name")
    command.add_argument("--pool", **POOL)


def _ask_again(options: argparse.Namespace) -> int:
    """Print how the vote stands afterwards. If the run's own process has ended, this one calls the agents."""
    from hexdag_lab.cli.follow import follow

    must_exist(options.store)
    with Lab(pool=options.pool, store=options.store) as lab:
        proposal = lab.proposal(options.proposal)
        run = lab.attach(run_of(proposal.id))
        seen = run.seq
        proposal.ask_again(options.by)
        wait(run.feed, lambda state: not missing_votes(state.proposals[proposal.id]), None, lambda _: "")
        print(f"{proposal.id}: {proposal.state}, {proposal.tally}")
        if proposal.state == "OPEN":
            failures = [ballot for ballot in proposal.tally.ballots if ballot.choice is Choice.ABSENT]
            for ballot in failures:
                print(safe_line(f"{ballot.voter} could not review it: {ballot.reason}"))
            return 1 if failures else 0
        if lab.leads:
            follow(run, screen(), lab.owner.id if sys.stdin.isatty() else None, after=seen)
            print(f"run {run.id} is {status_text(run.state)}")
        return 1 if run.status == "FAILED" else 0
