"""The last screen of a file's study in a terminal. A long diff scrolls off; title and verdict stay in sight."""

from __future__ import annotations

from rich.console import Console
from rich.text import Text

from ...core.base.wording import shortened
from ...core.machine.explain import checklist
from ...core.machine.explain.title import title_of
from ...core.machine.state import RunState
from ...core.machine.studies.opening import evidence_now
from ...core.votes.proposal import Proposal
from ..model import card_model
from ..model.shown_diff import review
from .terminal import print_diff, rows_of, say

QUESTION_ROWS = 4  #: of the question below, and of the line that counts the warnings above
MAX_ADVICE, MAX_ADVICE_LENGTH = 5, 150  #: that stay in sight with the verdict
_VERDICT_STYLES = {"better": "bold green", "worse": "bold red"}


def print_verdict(console: Console, state: RunState, proposal: Proposal, viewer: str = "") -> None:
    """Print the checks that passed, the diff, the title, the verdict, the advice and the warnings."""
    evidence = evidence_now(state, proposal)
    assert evidence is not None
    checks = checklist.checks_of(evidence)
    passed = [Text(str(check), "dim") for check in checks if check.mark == checklist.PASSED]
    warnings = [Text(str(check), "yellow") for check in checks if check.mark != checklist.PASSED]
    warnings += [Text(text, "bold red") for text in review(state, proposal).diff.unseen]
    warnings += [Text(note) for note in card_model.review_so_far(state, proposal, viewer)]
    headline = [
        Text(title_of(state, proposal), "bold"),
        Text(checklist.verdict_line(evidence), _VERDICT_STYLES.get(evidence.verdict, "bold yellow")),
        Text(checklist.score_line(evidence) or checklist.validation_line(evidence), "dim"),
    ]
    advice = [_advice_text(line) for line in checklist.advice_lines(proposal)]
    headline += advice[:MAX_ADVICE]
    warnings += advice[MAX_ADVICE:]
    fitting = _count_fitting(console, headline, warnings)
    console.print()
    for line in (Text(checklist.validation_line(evidence), "dim"), *passed, *warnings[fitting:]):
        say(console, line)
    console.print()
    print_diff(console, state, proposal)
    console.print()
    for line in (*headline, *warnings[:fitting]):
        say(console, line)
    if fitting < len(warnings):
        say(console, Text(f"{checklist.WARNING} {len(warnings) - fitting} more above the diff", "yellow"))


def _advice_text(line: checklist.CheckLine) -> Text:
    return Text(shortened(str(line), MAX_ADVICE_LENGTH), "green" if line.mark == checklist.PASSED else "yellow")


def _count_fitting(console: Console, headline: list[Text], warnings: list[Text]) -> int:
    """Return how many warnings fit on the screen with the headline and the question."""
    if not console.is_terminal:
        return len(warnings)
    room = console.height - QUESTION_ROWS - sum(len(rows_of(line.plain, console.width)) for line in headline)
    for count, warning in enumerate(warnings):
        room -= len(rows_of(warning.plain, console.width))
        if room < 0:
            return count
    return len(warnings)
