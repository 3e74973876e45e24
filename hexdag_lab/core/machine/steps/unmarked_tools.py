"""Notices tools without `hx.tool`: a model has asked for one, and was called again before any such step came."""

from __future__ import annotations

from collections.abc import Iterable

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import first_few

from .record import PassProgress, StepRecord

MAX_NAMED = 5  #: tools in a sentence
MAX_KEPT = 100  #: names for a node, because a model can make up any number
#: With these, frameworks take an answer or hand over to another agent. No code of the user's runs.
_OF_FRAMEWORKS = ("final_answer", "final_result", "transfer_to_", "transfer_back_to_", "Handoff-")


def after_announcement(progress: PassProgress, tool: str) -> PassProgress:
    """A tool that the model has not asked for may be any of the others, under the name that a framework gave it."""
    if not progress.asked_tools or tool in progress.asked_tools:
        return progress
    return progress._replace(asked_tools=())


def after_receive(progress: PassProgress) -> PassProgress:
    """A tool that calls `receive` has to stay unmarked. If the model has asked for several, any of them may act."""
    return progress._replace(asked_tools=()) if len(set(progress.asked_tools)) == 1 else progress


def note_marked(steps: StepRecord, node: str, tool: str) -> StepRecord:
    own = steps.of_node(node)
    if tool in own.marked:
        return steps
    return steps.with_node(node, marked=own.marked | {tool}, unmarked=own.unmarked.without({tool}))


def note_sub_agents(steps: StepRecord, node: str, tools: Iterable[str]) -> StepRecord:
    """Their calls of models are recorded, and their own tools are noticed like any other."""
    own = steps.of_node(node)
    new = set(tools) - own.sub_agents
    if not new or len(own.sub_agents) >= MAX_KEPT:
        return steps
    return steps.with_node(node, sub_agents=own.sub_agents | new, unmarked=own.unmarked.without(new))


def note_unmarked(steps: StepRecord, node: str, asked: Iterable[str], seq: int) -> StepRecord:
    own = steps.of_node(node)
    unknown = (name for name in asked if not (name in own.marked or name in own.unmarked or name in own.sub_agents))
    new = [name for name in unknown if not name.startswith(_OF_FRAMEWORKS)]
    if not new or len(own.unmarked) >= MAX_KEPT:
        return steps
    return steps.with_node(node, unmarked=own.unmarked.updated(dict.fromkeys(new, seq)))


def describe_unmarked(steps: StepRecord, node: str, *, may_listen: bool = False) -> str:
    """Return the warning about a node's unmarked tools; empty if none was seen."""
    names = sorted(steps.of_node(node).unmarked)
    if not names:
        return ""
    fact = f"{node} has used {first_few(names, MAX_NAMED)} without @hx.tool"
    text = f"{fact}. Unless you mark them, tools run again after a crash or an edit, and in a trial"
    if may_listen:
        text += ". Of one that calls receive, mark only the sending"
    return safe_line(text)
