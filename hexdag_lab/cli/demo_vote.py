"""Gets the person's ballot in the demo: from her at the terminal, or in her place if nobody is asked."""

from __future__ import annotations

import select
import sys
import termios
from contextlib import suppress

from rich.console import Console

from ..core.base.errors import AlreadyDecided
from ..lab import ProposalHandle
from .follow import FRAME, WORDS


def approve_for(person: str, proposal: ProposalHandle, console: Console) -> None:
    """Approve in a person's place, and say so. Only for code that this package has written."""
    console.print("There is no prompt this time, so the demo approves for you.")
    proposal.vote(person, "approve", "scripted by the demo", "rule")
    proposal.wait()


def ask_for_vote(person: str, proposal: ProposalHandle, seen: str, file_name: str) -> None:
    """Ask until the proposal is decided, here or in the browser, or the input ends."""
    question = f"Approve and write it into {file_name}? [y/n] "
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
