"""Calls of tools that wait for a vote, in a terminal. Arguments are wrapped, and never cut."""

from __future__ import annotations

import json
import time
from collections.abc import Sequence

from rich.console import Group, RenderableType
from rich.panel import Panel
from rich.table import Table
from rich.text import Text

from hexdag_lab.core.base.safe_text import quoted, safe_line, visible
from hexdag_lab.core.base.word_diff import compare_words
from hexdag_lab.core.base.wording import duration, shortened
from hexdag_lab.core.machine.explain.outline import CaseLine, case_label
from hexdag_lab.core.machine.proposals.call_ballots import why_not_editable
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.steps.doubts import with_same_cause
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.question import KEEP_OR_REPEAT, WAS_DONE, Question
from hexdag_lab.core.runs.steps import MAX_ARGUMENTS, call_text
from hexdag_lab.runtime.publish.case_so_far import case_so_far
from hexdag_lab.runtime.publish.run_view import Read, RunView
from hexdag_lab.views.model.call_messages import message_line, message_notes, read_inline
from hexdag_lab.views.model.tool_calls import (
    argument_lines,
    call_of,
    call_row,
    heading_of,
    item_name,
    nodes_of,
    trust_line,
)
from hexdag_lab.views.model.tool_data import ToolCallRow

MAX_ROWS = 8  #: with a vote each, they fit into 25 lines
MAX_DIFFERING_ROWS = 3  #: which also have what was done
MAX_CASE_LINE = 200  #: characters, on a card with several calls
_STYLES = {"approve": "green", "reject": "red", "request_changes": "red"}
_VERBS = {
    "approve": "approves",
    "reject": "rejects",
    "request_changes": "asks for changes",
    "abstain": "abstains",
    WAS_DONE: "says that it was done",
}


def calls_card(
    state: RunState,
    proposals: Sequence[Proposal],
    width: int,
    viewer: str,
    *,
    is_full: bool = False,
    read: Read = read_inline,
) -> Panel:
    """Return one card for the calls of a tool."""
    most = MAX_DIFFERING_ROWS if any(call_of(request).earlier for request in proposals) else MAX_ROWS
    listed = sorted(proposals, key=_is_reworded)  # those that one answer cannot settle come first
    shown = listed if is_full else listed[:most]
    table = Table.grid(padding=(0, 2, 0, 0))
    table.add_column(overflow="fold", max_width=width // 2)
    table.add_column(overflow="fold")
    has_several_askers = len({call_of(proposal).speaker for proposal in proposals}) > 1  # else the title says who
    has_several_nodes = len(nodes_of(proposals)) > 1
    for proposal in shown:
        row = call_row(state, proposal, viewer, read)
        name = Text.assemble((proposal.id, "dim"), row["item"] and f" item {row['item']}")
        if row["speaker"] and has_several_askers:
            name.append(f" agent {row['speaker']}")
        if has_several_nodes:
            name.append(f" in {row['node']}")
        call = proposal.decided_call or call_of(proposal)
        arguments = Text(", ".join(argument_lines(call)) or "no arguments", "bold")
        if _is_reworded(proposal):  # the difference says it all
            row["why_person"] = ""
            row["done_before"] = []
        so_far = case_so_far(RunView(state, read), proposal)
        above = [*other_values(proposal), *_case_lines(so_far, is_whole=is_full or len(shown) == 1)]
        table.add_row(name, Group(arguments, *above, *group_lines(row), *remarks_on(row)))
    parts: list[RenderableType] = [table]
    if more := len(proposals) - len(shown):
        parts.append(Text(f"and {more:,} more: hexdag-lab inbox --full", "dim"))
    if reworded := sum(map(_is_reworded, proposals)):
        verb = "differs" if reworded == 1 else "differ"
        parts.append(Text(f"{reworded:,} {verb} from what was done only in wording. Approving acts again.", "yellow"))
    if trust := trust_line(state, proposals):
        parts.append(Text(trust, "dim"))
    title = Text(heading_of(proposals), "bold")
    return Panel(Group(*parts), title=title, title_align="left", width=width, border_style="yellow")


def _is_reworded(proposal: Proposal) -> bool:
    earlier = call_of(proposal).earlier
    return not proposal.terminal and earlier is not None and earlier.is_reworded


def _fields(arguments: str) -> dict[str, str]:
    values = json.loads(arguments or "{}")
    return {name: visible(f"{name}={json.dumps(value, ensure_ascii=False)}") for name, value in values.items()}


def other_values(proposal: Proposal) -> list[Text]:
    """Return a call's injected data, and how it differs from what was done, or was proposed."""
    call = call_of(proposal)
    lines = [Text(f"with {field}") for field in _fields(call.injected).values()]
    if proposal.correction is not None:
        lines += _differing("proposed", call.arguments, proposal.correction.applied_to(call.arguments))
    elif call.earlier is not None:
        lines += _differing("was done", call.earlier.arguments, call.arguments)
    return lines


def _differing(label: str, before: str, after: str) -> list[Text]:
    lines = []
    new = _fields(after)
    for name, old in _fields(before).items():
        if old != new.get(name):
            stretches = compare_words(old, new.get(name, ""))[0]
            words = ((each.text, "underline" if each.is_changed else "") for each in stretches)
            lines.append(Text.assemble(f"{label}: ", *words, style="yellow"))
    return lines


def _case_lines(so_far: Sequence[CaseLine], *, is_whole: bool) -> list[Text]:
    """Each text is one line behind its label, so that it cannot pass for the lab's."""
    lines = []
    for line in so_far:
        text = " ".join(line["text"].split())
        lines.append(
            Text.assemble((f"{case_label(line)}: ", "dim"), text if is_whole else shortened(text, MAX_CASE_LINE))
        )
    return lines


def group_lines(row: ToolCallRow) -> list[Text]:
    """Return the messages of a call's group. A bar marks each line of one, so that it cannot pass for the lab's."""
    group = row["group"]
    if group is None:
        return []
    lines = [Text(f"earlier: {safe_line(message_line(message))}", "dim") for message in group["earlier"]]
    if group["polled_at"] is not None:
        lines.append(Text(f"last looked for messages {duration(max(0, time.time() - group['polled_at']))} ago", "dim"))
    if group["count"]:
        which = f"; the last {len(group['unread'])}" if group["count"] > len(group["unread"]) else ""
        lines.append(Text(f"⚠ {group['headline']}{which}:", "bold yellow"))
    return lines + [Text(quoted(message_line(message)), "yellow") for message in group["unread"]]


def remarks_on(row: ToolCallRow) -> list[Text]:
    """Return what stands below the arguments of a call."""
    lines = [Text(row["why_person"], "yellow")]
    lines += [Text(f"done before: {line}", "yellow") for line in row["done_before"]]
    for vote in row["votes"]:
        said = f"{vote['voter']} {_VERBS.get(vote['choice'], 'is ' + vote['choice'])}"
        lines.append(
            Text.assemble((said, _STYLES.get(vote["choice"], "dim")), vote["reason"] and f": {vote['reason']}")
        )
    lines.append(Text(row["status"], "red" if row["has_failed"] else "dim"))
    if row["deadline"] is not None:
        lines.append(Text(f"The vote ends in {duration(max(0, row['deadline'] - time.time()))}", "yellow"))
    return [line for line in lines if line]


def vote_commands(state: RunState, proposals: Sequence[Proposal]) -> str:
    """Return the commands that decide some calls, a line for each."""
    ids = proposals[0].id if len(proposals) == 1 else "ID[,ID…]"
    lines = []
    if reworded := next(filter(_is_reworded, proposals), None):
        lines.append(f"hexdag-lab vote {reworded.id} '{WAS_DONE}' --all")
    if any(call_of(request).earlier and not _is_reworded(request) for request in proposals):
        lines.append(f"hexdag-lab vote {ids} '{WAS_DONE}'")
    lines.append(f"hexdag-lab vote {ids} approve|reject|request_changes --reason TEXT")
    refusals = [why_not_editable(state, proposals[0], voter) for voter in state.seats]  # any may vote here, with --by
    if None in refusals:
        lines.append(f"hexdag-lab vote {ids.removesuffix('[,ID…]')} approve --set NAME=VALUE | --edit NAME")
    elif any(refused and refused.rule == "needs-edited" for refused in refusals):
        lines.append("To correct such a call, its tool needs hx.tool(edited=…).")
    return "\n".join(lines)


def doubts_card(
    state: RunState, question: Question, width: int, *, is_full: bool, read: Read = read_inline
) -> Group | None:
    """Return one card for all calls that are in doubt for one cause; None unless there are several."""
    requests = {each.id for each in (question, *with_same_cause(question, state.open_questions()))}
    steps = [entry for entry in state.steps.waiting_in(question.node) if entry.request in requests]
    if len(steps) < 2 or not question.ask.cause:
        return None
    table = Table.grid(padding=(0, 2, 0, 0))
    table.add_column(overflow="fold", max_width=width // 2)
    table.add_column(overflow="fold")
    for step in steps if is_full else steps[:MAX_ROWS]:
        item = item_name(step.intent.place.item)
        call = Text(call_text(step.intent.name, step.arguments, MAX_ARGUMENTS), "bold")
        injected = (Text(f"with {field}") for field in _fields(step.intent.injected).values())
        messages = (Text(line, "yellow") for line in message_notes(state, state.questions[step.request], read))
        table.add_row(Text.assemble((step.request, "dim"), item and f" item {item}"), Group(call, *injected, *messages))
    parts: list[RenderableType] = [Text(visible(f"{question.ask.doubt}."), "yellow"), table]
    if more := len(steps) - table.row_count:
        parts.append(Text(f"and {more:,} more: hexdag-lab inbox --full", "dim"))
    calls = f"{len(steps):,} calls of {question.node}"
    title = Text(f"Were these {calls} done?", "bold")
    if question.ask.is_about_done:
        title = Text(f"{calls} are already done. {KEEP_OR_REPEAT}", "bold")
    card = Panel(Group(*parts), title=title, title_align="left", width=width, border_style="yellow")
    commands = [f"hexdag-lab answer {question.id} '{option}'" for option in question.ask.options]
    if len(requests) > 1:
        commands.append("That answers one call, and can have --result JSON. Add --all to answer all.")
    return Group(card, Text("\n".join(commands), "dim"))
