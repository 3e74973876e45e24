"""`briefing_for`: what a task is told besides the goal, if a person's message or an unmet goal is why it runs.

A task replays only while its prompt stays the same. So a briefing changes only with a change that starts the task
again, and turns of earlier releases give none.
"""

from __future__ import annotations

from collections.abc import Iterator

from hexdag_lab.core.dag.tasks import is_task
from hexdag_lab.core.machine.proposals.lineage import forerunners
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.turn import AgentTurn
from hexdag_lab.core.runs.attempt import Briefing
from hexdag_lab.core.runs.value import DATA_CODECS, ValueRef


def briefing_for(state: RunState, name: str) -> Briefing | None:
    """Return the briefing of a task; None if it has none, and for any other node."""
    if not is_task(state.dag.nodes[name]) or not any(turn.briefs_tasks for turn in state.discussion.turns):
        return None
    briefing = Briefing()
    for version, turn in _causes(state, name, state.version):
        if turn.occasion == "message" and turn.briefs_tasks:
            return briefing._replace(question=turn.text)
        if turn.occasion == "unmet" and turn.briefs_tasks and not briefing.unmet:
            briefing = Briefing(unmet=turn.text or "it gives no reason", draft=_result_before(state, name, version))
    return briefing if briefing.unmet else None


def _causes(state: RunState, name: str, latest: int) -> Iterator[tuple[int, AgentTurn]]:
    """Yield the turns whose changes have started a node, each with its version, from version `latest` backwards.

    A node that a repair has added stands in for the failed one, and so has its causes as well."""
    turns = {turn.proposed: turn for turn in state.discussion.turns if turn.proposed}
    for version in reversed(state.versions[:latest]):
        proposal = state.proposals.get(version.proposal or "")
        if proposal is None or proposal.effect is None:
            continue
        is_new = name in proposal.changeset.added
        if not is_new and name not in proposal.effect.verbs():
            continue
        thread = [turns[draft.id] for draft in (proposal, *forerunners(state, proposal)) if draft.id in turns]
        yield from ((version.number, turn) for turn in thread)
        if is_new:
            if thread and thread[-1].occasion == "repair":
                yield from _causes(state, thread[-1].node, version.number - 1)
            return


def _result_before(state: RunState, name: str, version: int) -> ValueRef | None:
    """Return the result that a version has replaced, if it is plain data that the journal has."""
    record = state.versions[version - 2].nodes.get(name)
    result = None if record is None else record.result
    if result is None or result.inline is None or result.codec not in DATA_CODECS:
        return None
    return result
