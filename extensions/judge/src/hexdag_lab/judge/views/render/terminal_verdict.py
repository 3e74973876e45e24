"""The last screen of a file's study in a terminal. A long diff scrolls off; title and verdict stay in sight."""

from __future__ import annotations

from collections.abc import Iterator

from rich.console import Console
from rich.text import Text

from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.evidence.cost_text import trade_off
from hexdag_lab.core.evidence.text import advice_on_price, cost_of_pass, score_line, validation_line, verdict_line
from hexdag_lab.core.machine.explain import checklist
from hexdag_lab.core.machine.explain.standing import review_so_far
from hexdag_lab.core.machine.explain.title import title_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.opening import evidence_now
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.votes.ballot import Choice
from hexdag_lab.views.model import card_model
from hexdag_lab.views.model.shown_diff import review
from hexdag_lab.views.render.terminal import VERDICT_STYLES, print_diff, rows_of, say
from hexdag_lab.views.render.terminal_rows import row_heading, row_table

QUESTION_ROWS = 4  #: of the question below, and of the line that counts the warnings above
ROW_TABLE_HEIGHT = 9  #: lines for the changed rows of a prompt
MAX_ADVICE, MAX_ADVICE_LENGTH = 5, 150  #: that stay in sight with the verdict


def print_verdict(console: Console, state: RunState, proposal: Proposal, viewer: str = "") -> None:
    """Print the checks that passed, the diff, the title, the verdict, the votes, the advice and the warnings."""
    evidence = evidence_now(state, proposal)
    assert evidence is not None
    findings = evidence.findings
    passed = [Text(finding.marked("terminal"), "dim") for finding in findings if finding.state == "passed"]
    warnings = [Text(finding.marked("terminal"), "yellow") for finding in findings if finding.state != "passed"]
    warnings += [Text(text, "bold red") for text in review(state, proposal).diff.unseen]
    warnings += [Text(note) for note in review_so_far(state, proposal, viewer)]
    headline = [
        Text(title_of(state, proposal), "bold"),
        Text(verdict_line(evidence), VERDICT_STYLES.get(evidence.verdict, "bold yellow")),
        Text(score_line(evidence) or validation_line(evidence), "dim"),
    ]
    headline += [Text(line) for line in (cost_of_pass(evidence), trade_off(evidence)) if line]
    if (changes := evidence.row_changes) is not None and changes.compared:
        headline += [Text(row_heading(changes)), *row_table(changes, console.width, ROW_TABLE_HEIGHT)]
    if price_advice := advice_on_price(evidence):
        passed.append(Text(price_advice, "dim"))
    advice = [*_vote_texts(state, proposal, viewer), *map(_advice_text, checklist.advice_lines(proposal))]
    headline += advice[:MAX_ADVICE]
    warnings += advice[MAX_ADVICE:]
    fitting = _count_fitting(console, headline, warnings)
    console.print()
    parts = proposal.parts
    listed_parts = [Text(f"Part {number}. {part}") for number, part in enumerate(parts, 1) if len(parts) > 1]
    for line in (Text(validation_line(evidence), "dim"), *passed, *listed_parts, *warnings[fitting:]):
        say(console, line)
    console.print()
    print_diff(console, state, proposal)
    console.print()
    for line in (*headline, *warnings[:fitting]):
        say(console, line)
    if fitting < len(warnings):
        say(console, Text(f"{checklist.WARNING} {len(warnings) - fitting} more above the diff", "yellow"))


def _vote_texts(state: RunState, proposal: Proposal, viewer: str) -> Iterator[Text]:
    for ballot in proposal.seen_by(viewer, state.policy_for(proposal)):
        text = shortened(card_model.vote_text(ballot, proposal, state.policy_for(proposal)), MAX_ADVICE_LENGTH)
        yield Text(text, "green" if ballot.choice is Choice.APPROVE else "yellow")


def _advice_text(line: checklist.AdviceLine) -> Text:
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
