"""Votes in the demos: the agents' ballots, and that of the user, which is scripted if nobody is asked."""

from __future__ import annotations

import select
import sys
import termios
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass

from rich.console import Console
from rich.text import Text

from hexdag_lab.core.base.errors import AlreadyDecided
from hexdag_lab.core.votes.ballot import Ballot
from hexdag_lab.lab import ProposalHandle
from hexdag_lab.views.model.wording import clean
from hexdag_lab.views.render.terminal import say

from .demo_pager import DemoPager
from .follow import FRAME, WORDS


@dataclass(frozen=True)
class UserVote:
    """Gets the user's ballot in a run that cannot go on without it.

    Attributes:
        address: That of the run in the dashboard; empty if there is none.
        asks: Whether the user votes at the terminal.
        waits_for_browser: Whether the user votes in the dashboard, even without a terminal.
    """

    person: str
    pager: DemoPager
    address: str
    asks: bool
    waits_for_browser: bool

    def print_address(self) -> None:
        """Say where else the user can vote."""
        if self.address and (self.asks or self.waits_for_browser):
            self.pager.console.print(f"You can vote in the dashboard: {self.address}", soft_wrap=True)

    def decide(self, proposal: ProposalHandle, seen: str, question: str) -> None:
        """Return once the proposal is decided. If nobody is asked, it is approved."""
        if proposal.terminal:
            return  # the voters have rejected it, or the user was quicker in the dashboard
        if self.asks:
            ask_for_vote(self.person, proposal, seen, question)
            self.pager.mark_as_read()
        elif self.waits_for_browser:
            proposal.wait()
        else:
            approve_for(self.person, proposal, self.pager.console)
        if not proposal.terminal:  # Ctrl-D, and the run would wait forever
            raise KeyboardInterrupt


def print_ballots(console: Console, trust: Mapping[str, float], ballots: Mapping[str, Ballot]) -> float:
    """Print the ballot of each voter in `trust`, and return the sum of the trust of those who approve."""
    approving = 0.0
    for voter, weight in trust.items():
        if (ballot := ballots.get(voter)) is None:
            continue
        line = Text(f"{voter:<14}{weight:<5}{ballot.choice:<8} {clean(ballot.reason, 200)}", "yellow")
        if ballot.choice == "approve":
            line.style = "green"
            approving += weight
        say(console, line)
    return approving


def approve_for(person: str, proposal: ProposalHandle, console: Console) -> None:
    """Approve in a person's place, and say so. Only for code that this package has written."""
    console.print("You are not asked this time, so the demo approves for you.")
    proposal.vote(person, "approve", "scripted by the demo", "rule")
    proposal.wait()


def ask_for_vote(person: str, proposal: ProposalHandle, seen: str, question: str) -> None:
    """Ask until the proposal is decided, here or in the browser, or the input ends."""
    question = f"{question} [y/n] "
    termios.tcflush(sys.stdin, termios.TCIFLUSH)  # text from before the question is not an answer
    print(question, end="", flush=True)
    while not proposal.terminal:
        if not select.select([sys.stdin], [], [], FRAME)[0]:
            continue
        if not (line := sys.stdin.readline()):
            break
        word, _, reason = line.strip().partition(" ")
        if (choice := WORDS.get(word.lower().rstrip(".,:;!"))) in ("approve", "reject"):
            with suppress(AlreadyDecided):
                proposal.vote(person, choice, reason.strip(), "terminal", seen=seen)
            proposal.wait()
            return
        print(question, end="", flush=True)
    print()
