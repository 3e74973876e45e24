"""Asks people once before a node acts whose work may be on record under another name.

A refund changes a ticket's `updated_at`, so the reloaded ticket is a new item. And a renamed node is a new node.
"""

from __future__ import annotations

import json
from collections.abc import Iterable

from ...base.wording import counted, first_few
from ...runs.question import Ask, Question
from ...runs.steps import StepGrant, StepIntent
from .. import events as ev
from ..state import RunState
from .announced import AnnouncedStep

YES, NO = "yes", "no"
MAX_NAMED = 5  #: items or nodes in a question


def ask_about_other_scopes(announced: AnnouncedStep) -> StepGrant | None:
    """Return the grant for a new action that has to wait for that question; None if it need not."""
    step, node, intent = announced.step, announced.node, announced.intent
    released = step.state.steps.of_node(node).released
    items = [item for item in _gone_items(step.state, node, intent) if item not in released]
    nodes = [other for other in _earlier_names(step.state, node, intent) if other not in released]
    if not items and not nodes:
        return None
    if not items:
        ask = _about_nodes(node, nodes)
    elif intent.place.root:
        ask = _about_items(step.state, node, items)
    else:
        ask = _about_former_map(node, items)
    question = _find_question(step.state, node, ask)
    if question is None:
        return announced.hold_back(is_in_doubt=False) or announced.wait_for(announced.open_question(ask))
    if not question.by:
        return announced.wait_for(question.id)
    if question.value != json.dumps(YES):
        return StepGrant("refuse", why=f"{question.by} has said no to this question: {ask.text}")
    step.emit(ev.ActionsReleased, node=node, version=step.state.version, released=(*items, *nodes), by=question.by)
    return None


def _gone_items(state: RunState, node: str, intent: StepIntent) -> Iterable[str]:
    """A map that has become a loop in a plain node has lost all its items."""
    if intent.place.root:
        return intent.gone_items
    return sorted(filter(None, state.steps.of_node(node).acted))


def _earlier_names(state: RunState, node: str, intent: StepIntent) -> list[str]:
    """Return the nodes that have acted while this one did not exist, if they are gone or have done the same."""
    steps = state.steps
    is_new = node not in steps.actors and not steps.of_node(node).released

    def may_be_renamed(other: str, version: int) -> bool:
        if version and node in state.versions[version - 1].dag:
            return False
        is_gone = other not in state.dag
        has_done_it = intent.key in steps.scope(other, intent.place.scope).tools
        if is_new:
            return is_gone or has_done_it
        return is_gone and has_done_it  # the node may have its old name back

    return [other for other, version in steps.actors.items() if may_be_renamed(other, version)]


def _find_question(state: RunState, node: str, ask: Ask) -> Question | None:
    """All items share one question. A no holds until the node starts again."""
    awaited = set(state.steps.waits.values())
    began = state.nodes[node].began
    same = (each for each in state.questions.values() if each.node == node and each.ask == ask)
    return next((each for each in same if each.id in awaited or (each.answered_at or 0.0) > began), None)


def _about_items(state: RunState, node: str, items: list[str]) -> Ask:
    names = sorted(repr(state.steps.scope(node, item).item) for item in items)
    fact = f"{node} has new items, and has lost {counted(len(items), 'item')} that had acted"
    risk = "If they are the same cases with other content, their actions would run again"
    fix = "To avoid this, give the map a dict whose keys stay the same"
    text = f"{fact} ({first_few(names, MAX_NAMED)}). {risk}. {fix}. May the new items act?"
    return Ask(text, (YES, NO), needs_person=True)


def _about_former_map(node: str, items: list[str]) -> Ask:
    fact = f"{node} is no longer a map, and {counted(len(items), 'item')} had acted"
    risk = "If it does the same work, those actions would run again; in a map they are replayed"
    return Ask(f"{fact}. {risk}. May {node} act?", (YES, NO), needs_person=True)


def _about_nodes(node: str, nodes: list[str]) -> Ask:
    fact = f"{node} is new, and {first_few(nodes, MAX_NAMED)} had acted before"
    risk = "If it was renamed, those actions would run again; under its old name they are replayed"
    return Ask(f"{fact}. {risk}. May {node} act?", (YES, NO), needs_person=True)
