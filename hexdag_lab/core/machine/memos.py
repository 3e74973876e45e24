"""A *memo* is the text with which a language model that does not compute does a task below an answer.

Its numbers are looked up in all results above it. If the team has a reviewer, the memo is also proposed as an answer
without code, and from then on its node is like any other answered one; see `core.dag.answer`.
"""

from __future__ import annotations

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.code.display.exported_answers import unmasked_question_of
from hexdag_lab.core.dag.deciding import assumptions_of
from hexdag_lab.core.dag.tasks import is_task
from hexdag_lab.core.runs.computation import NumberSources
from hexdag_lab.core.runs.run import is_set_by_hand
from hexdag_lab.core.votes.policies.for_answers import is_pure_reviewer

from .discussion.briefings import briefing_for
from .state import RunState

MAX_SOURCE = 50_000_000  #: bytes of a result further above that is read only for its numbers


def is_memo(state: RunState, name: str) -> bool:
    spec = state.dag.nodes[name]
    if spec.answer is not None:
        return spec.answer.is_memo and not spec.answer.source
    seat = state.seats.get(spec.agent) if spec.agent else None
    if seat is None or seat.computes or "llm" not in seat.capabilities or not is_task(spec) or spec.each is not None:
        return False
    return any(state.dag.nodes[up].answer is not None for up in state.dag.above(name))


def may_review_memo(state: RunState, name: str) -> bool:
    """Whether a node is a memo that goes to a vote, unless its agent has tools that act.

    One that has had a vote always does, or the node would keep words that are no longer its result."""
    if not is_memo(state, name):
        return False
    spec = state.dag.nodes[name]
    other_seats = (seat for seat in state.seats.values() if seat.id != spec.agent)
    return spec.answer is not None or any(map(is_pure_reviewer, other_seats))


def number_sources(state: RunState, name: str) -> NumberSources:
    """Return the sources for a node's words: its own result if it has code, and for a memo all results above it."""
    dag = state.dag
    above = sorted(dag.above(name)) if is_memo(state, name) else []
    memos = frozenset(node for node in above if is_memo(state, node) and not is_set_by_hand(state.nodes[node]))
    read_whole = frozenset(up for node in (name, *memos) for up in dag.dependencies(node) if up in above)
    results = {}
    for node in [name] if dag.nodes[name].answer_code else above:
        result = state.nodes[node].result
        if result is not None and (node == name or node in read_whole or result.size <= MAX_SOURCE):
            results[node] = result
    briefing = briefing_for(state, name)
    asked = [state.discussion.goal, state.rulebook.text, "" if briefing is None else briefing.question]
    descriptions = []
    for node in (name, *above):
        spec = dag.nodes[node]
        if spec.agent is not None:
            asked += [unmasked_question_of(spec), *state.nodes[node].notes.texts]
        if (seat := state.seats.get(spec.agent or "")) is not None:
            asked.append(seat.instructions or "")
        if spec.answer is not None:
            descriptions.append(spec.answer.inputs_text)
            asked += (each.option for each in assumptions_of(spec.answer, node).values())
    return NumberSources(FrozenDict(results), tuple(asked), "\n".join(descriptions), memos, read_whole)
