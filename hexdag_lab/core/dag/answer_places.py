"""Where an agent that computes cannot work: in a map, and in a queue. One answer is one function, with one result."""

from __future__ import annotations

from collections.abc import Container, Iterable

from hexdag_lab.core.base.errors import Refused

from .node import NodeSpec

RULE = "computes"


def misplaced_node(specs: Iterable[NodeSpec], analysts: Container[str], *, is_queue: bool) -> Refused | None:
    """Return the refusal of the first node that is misplaced, if any. `analysts` are the agents that compute."""
    for spec in specs:
        if spec.agent is None or not (spec.agent in analysts or spec.answer is not None):
            continue
        if is_queue or spec.each is not None:
            return refusal_of_place(spec.name, spec.agent, is_queue=is_queue)
    return None


def refusal_of_place(node: str, agent: str, *, is_queue: bool) -> Refused:
    text = f"{node} is for {agent}, which has python=True, and a {'queue' if is_queue else 'map'} takes no such task"
    if is_queue:
        fix = "ask the question in a run and put its code into the queue, or use an agent without python=True"
    else:
        fix = "leave out each=, so that its function gets all items at once, or use an agent without python=True"
    return Refused(text, rule=RULE, fix=fix)
