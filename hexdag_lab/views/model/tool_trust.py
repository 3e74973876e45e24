"""What agents have earned by their votes on calls of tools, as a table of the page *Agents*."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.votes.credit import ToolCredit

from .page_data import TableCell, TableData
from .tables import table, toned
from .tool_calls import MAX_NAME, MAX_REASON, shown_to
from .wording import clean

HEADS = ("tool", "reviewers", "trust", "people agreed", "questions saved", "overruled")


def trust_table(tool_credits: Sequence[ToolCredit], describe: Callable[[str], str]) -> TableData:
    """Return a row for each entry of `lab.tool_trust()`. `describe` gives the line of an overruled call."""
    rows: list[list[str | TableCell]] = []
    listed = set[str]()
    for credit in tool_credits:
        name = toned(clean(credit.tool, MAX_NAME))
        if credit.tool in listed:
            name["note"] = {"text": "with earlier code or reviewers", "tone": "dim"}
        listed.add(credit.tool)
        reviewers = clean(", ".join(credit.reviewers), MAX_REASON)
        trust = toned("trusted", "ok") if credit.is_trusted else f"{credit.missing:,} more to confirm"
        rows.append([name, reviewers, trust, _agreed(credit), f"{credit.saved:,}", _overruled(credit, describe)])
    return table(HEADS, rows, numbers=("people agreed", "questions saved"))


def _agreed(credit: ToolCredit) -> str:
    if credit.agreement is None:
        return "none checked yet"
    return f"{credit.confirmed:,} of {credit.confirmed + credit.overruled:,}"


def _overruled(credit: ToolCredit, describe: Callable[[str], str]) -> TableCell:
    if not credit.overruled:
        return toned("none", "dim")
    cell = toned(f"{credit.overruled:,}", "bad")
    cell["details"] = [{"text": describe(id_), "tone": ""} for id_ in reversed(credit.overruled_calls)]
    return cell


def overruled_line(state: RunState, id_: str, viewer: str) -> str:
    """Return a call with the reasons of the people who said no, or corrected it."""
    proposal = shown_to(state, state.proposals[id_], viewer)
    against = (ballot for ballot in proposal.ballots_of_people if ballot.overrules)
    reasons = [
        f"{ballot.voter}: {ballot.reason or ('corrected it' if ballot.arguments else 'no')}" for ballot in against
    ]
    return clean(" · ".join([id_, proposal.summary, *reasons]), MAX_REASON)
