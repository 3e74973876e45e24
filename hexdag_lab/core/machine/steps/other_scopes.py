"""Asks people once before a node acts whose work may be on record under another name.

A refund changes a ticket's `updated_at`, so the reloaded ticket is a new item. A renamed node is a new node, and a
call that has moved is a new call.
"""

from __future__ import annotations

import json
from collections.abc import Iterable
from typing import NamedTuple

from hexdag_lab.core.base.wording import counted, first_few
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.question import Ask, Question
from hexdag_lab.core.runs.steps import StepGrant, StepIntent, is_keyed_scope

from .announced import AnnouncedStep
from .moved_actions import actions_in, former_nodes
from .same_cases import adopt_action

YES, NO, SAME_CASES = "yes", "no", "same cases"
MAX_NAMED = 5  #: items or nodes in a question
REPLAYED = "equal calls are replayed, and those that differ need a vote"


class OtherScopes(NamedTuple):
    """Where the work of a node may be on record.

    Attributes:
        items: Its own gone items.
        nodes: Those that it may have been before it was renamed.
        moves: The nodes from which one call may have moved here, by the cause under which an answer is kept.
    """

    items: list[str]
    nodes: list[str]
    moves: dict[str, str]

    @property
    def causes(self) -> tuple[str, ...]:
        return *self.items, *self.nodes, *self.moves


def ask_about_other_scopes(announced: AnnouncedStep) -> StepGrant | None:
    """Return the grant for a new action that waits for that question, or has run elsewhere; else None."""
    step, node = announced.step, announced.node
    others = _unanswered_scopes(announced)
    if others.causes:
        question = answer_to(announced, _ask_about(announced, others))
        if isinstance(question, StepGrant):
            return question
        about = {"node": node, "version": step.state.version, "by": question.by}
        if question.value == json.dumps(YES):
            step.emit(ev.ActionsReleased, **about, released=others.causes)
        else:
            step.emit(ev.CasesMatched, **about, causes=others.causes, actions=_actions_of(announced, others))
        announced.current = announced.current._replace(state=step.state)
    match = step.state.steps.of_node(node).match
    return None if match is None else adopt_action(announced, match)


def answer_to(announced: AnnouncedStep, ask: Ask) -> Question | StepGrant:
    """Return the question if its answer lets the step go on. Else return the grant that holds or refuses it."""
    question = _find_question(announced.step.state, announced.node, ask)
    if question is None:
        return announced.hold_back(is_in_doubt=False) or announced.wait_for(announced.open_question(ask))
    if not question.by:
        return announced.hold_back(is_in_doubt=False, keeps=question.id) or announced.wait_for(question.id)
    if question.value == json.dumps(NO):
        return StepGrant("refuse", why=f"{question.by} has said no to this question: {ask.text}")
    return question


def _unanswered_scopes(announced: AnnouncedStep) -> OtherScopes:
    """The removed items, earlier node names and moved calls that may hold this work, unless people have answered."""
    state, node, intent = announced.step.state, announced.node, announced.intent
    own = state.steps.of_node(node)
    matched = frozenset[str]() if own.match is None else own.match.causes

    def is_open(cause: str) -> bool:
        return cause not in own.released and cause not in matched

    items = list(filter(is_open, _gone_items(state, node, intent)))
    nodes = list(filter(is_open, _earlier_names(state, node, intent)))
    moves = {}
    for other in former_nodes(announced.current, intent):
        cause = f"{intent.name} from {other} to {announced.current.scope.stamp.code}"
        if is_open(other) and is_open(cause) and other not in nodes:
            moves[cause] = other
    return OtherScopes(items, nodes, moves)


def _actions_of(announced: AnnouncedStep, others: OtherScopes) -> tuple[str, ...]:
    state = announced.step.state
    actions = [entry for item in others.items for entry in actions_in(state, announced.node, item)]
    for node in (*others.nodes, *others.moves.values()):
        entries = (entry for root in state.steps.of_node(node).acted for entry in actions_in(state, node, root))
        actions += (entry for entry in entries if node in others.nodes or entry.intent.name == announced.intent.name)
    return tuple(entry.id for entry in sorted(actions, key=lambda entry: entry.seq))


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
    """All items share one question. A no holds until the node starts again.

    A stored question is found by its text, so rewording one would ask people again after an upgrade."""
    awaited = state.steps.awaited
    began = state.nodes[node].began
    same = (each for each in state.questions.values() if each.node == node and each.ask == ask)
    return next((each for each in same if each.id in awaited or (each.answered_at or 0.0) > began), None)


def _ask_about(announced: AnnouncedStep, others: OtherScopes) -> Ask:
    """Builds the question whether the node's work is new, or is what `others` have already done."""
    node, intent = announced.node, announced.intent
    count = counted(len(others.items), "item")
    if others.items == [""]:
        fact = f"{node} has become a map, and had acted before"
    elif others.items and intent.place.root:
        names = item_names(announced.step.state, [node], others.items)
        fact = f"{node} has new items, and has lost {count} that had acted{names}"
        if not intent.is_keyed:
            fact += ". To avoid this, give the map a dict, whose keys name the items"
        return ask_whether_new(fact, "the new items", REPLAYED)
    elif others.items:
        fact = f"{node} is no longer a map, and {count} had acted"
    elif others.nodes:
        fact = f"{node} is new, and {first_few(others.nodes, MAX_NAMED)} had acted before"
    elif elsewhere := [other for other in others.moves.values() if other != node]:
        fact = f"{node} now calls {intent.name}, which has already run in {first_few(elsewhere, MAX_NAMED)}"
    else:
        fact = f"{intent.name} has already run in {node}, and its call has moved into or out of another tool"
    return ask_whether_new(fact, node, REPLAYED)


def ask_whether_new(fact: str, who: str, if_same: str) -> Ask:
    answers = f'"{YES}": this is new work, so the actions run. "{SAME_CASES}": {if_same}. "{NO}": stop with an error.'
    return Ask(f"{fact}. May {who} act? {answers}", (YES, NO, SAME_CASES), needs_person=True)


def item_names(state: RunState, nodes: list[str], items: Iterable[str]) -> str:
    """Return the keys of some items in brackets; nothing for those of a list, whose positions may have changed."""
    keys = (state.steps.scope(node, item).item for item in items if is_keyed_scope(item) for node in nodes)
    names = sorted({repr(key) for key in keys if key is not None})
    return f" ({first_few(names, MAX_NAMED)})" if names else ""
