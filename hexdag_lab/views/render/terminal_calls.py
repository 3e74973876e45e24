"""Calls of tools that wait for a vote, in a terminal. Arguments are wrapped, and never cut."""

from __future__ import annotations

import time
from collections.abc import Sequence

from rich.console import Group, RenderableType
from rich.panel import Panel
from rich.table import Table
from rich.text import Text

from ...core.base.wording import duration
from ...core.machine.state import RunState
from ...core.proposals.proposal import Proposal
from ..model.tool_calls import argument_lines, call_of, call_row, heading_of, trust_line
from ..model.tool_data import ToolCallRow

MAX_ROWS = 8  #: with a vote each, they fit into 25 lines
_STYLES = {"approve": "green", "reject": "red", "request_changes": "red"}
_VERBS = {"approve": "approves", "reject": "rejects", "request_changes": "asks for changes", "abstain": "abstains"}


def calls_card(
    state: RunState, proposals: Sequence[Proposal], width: int, viewer: str, *, is_full: bool = False
) -> Panel:
    """Return one card for a node's calls of a tool."""
    shown = proposals if is_full else proposals[:MAX_ROWS]
    table = Table.grid(padding=(0, 2, 0, 0))
    table.add_column(overflow="fold", max_width=width // 2)
    table.add_column(overflow="fold")
    for proposal in shown:
        row = call_row(state, proposal, viewer)
        name = Text.assemble((proposal.id, "dim"), row["item"] and f" item {row['item']}")
        arguments = Text(", ".join(argument_lines(call_of(proposal))) or "no arguments", "bold")
        table.add_row(name, Group(arguments, *remarks_on(row)))
    parts: list[RenderableType] = [table]
    if more := len(proposals) - len(shown):
        parts.append(Text(f"and {more:,} more: hexdag-lab inbox --full", "dim"))
    if trust := trust_line(state, proposals):
        parts.append(Text(trust, "dim"))
    title = Text(heading_of(proposals), "bold")
    return Panel(Group(*parts), title=title, title_align="left", width=width, border_style="yellow")


def remarks_on(row: ToolCallRow) -> list[Text]:
    """Return what stands below the arguments of a call."""
    lines = [Text(row["why_person"], "yellow")]
    lines += [Text(f"done before: {line}", "yellow") for line in row["done_before"]]
    for vote in row["votes"]:
        said = f"{vote['voter']} {_VERBS.get(vote['choice'], 'is ' + vote['choice'])}"
        lines.append(
            Text.assemble((said, _STYLES.get(vote["choice"], "dim")), vote["reason"] and f": {vote['reason']}")
        )
    lines.append(Text(row["status"], "dim"))
    if row["deadline"] is not None:
        lines.append(Text(f"The vote ends in {duration(max(0, row['deadline'] - time.time()))}", "yellow"))
    return [line for line in lines if line]


def vote_command(proposals: Sequence[Proposal]) -> str:
    """Return the command that decides some calls."""
    ids = proposals[0].id if len(proposals) == 1 else "ID[,ID…]"
    return f"hexdag-lab vote {ids} approve|reject|request_changes --reason TEXT"
