"""`KnownCases`: when a wait for a queue is over. A queue never ends, so a wait covers only the cases known so far."""

from __future__ import annotations

from hexdag_lab.core.machine.budget.case_costs import works_without_money
from hexdag_lab.core.machine.proposals.apply_proposal import missing_votes
from hexdag_lab.core.machine.questions.questions import unanswered
from hexdag_lab.core.machine.queues.table import graph_of, queue_of
from hexdag_lab.core.machine.queues.troubles import failed_shared_nodes
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import ProposalState
from hexdag_lab.core.runs.cases import CaseRecord, CaseState
from hexdag_lab.core.runs.run import SETTLED, RunStatus
from hexdag_lab.lab.waiting import has_busy_agents, needed, to_answer


class KnownCases:
    """The cases at the start of a wait, with those of a poll under way. Its tests run for each new state."""

    def __init__(self, state: RunState) -> None:
        self._start = state
        self._total: int | None = None
        self._witness = ""
        self._done: int | None = None
        self.has_polled(state)

    def has_polled(self, state: RunState) -> bool:
        if self._total is None and not _is_polling(state, self._start):
            self._total = queue_of(state).total
        return self._total is not None

    def have_ended(self, state: RunState) -> bool:
        """Whether they have ended or listen, or none can begin because a node above the stages has failed."""
        if state.resting:
            return True
        if not self.has_polled(state) or self._is_any(state, "running") or _has_shared_work(state):
            return False
        if self._is_any(state, "waiting", "asking") and not failed_shared_nodes(state):
            return False
        return self._are_tested(state) and not _are_agents_busy(state)

    def _are_tested(self, state: RunState) -> bool:
        queue = queue_of(state)
        if self._done is None:  # later cases must not keep the wait from ending
            self._done = queue.count("done")
        return all(column.tested >= self._done for column in queue.tests)

    def stand_still(self, state: RunState) -> bool:
        """Whether all that is left of them waits for a person."""
        # Agents come last, because that test reads each open request.
        return state.resting or (self._need_no_worker(state) and not _are_agents_busy(state))

    def _need_no_worker(self, state: RunState) -> bool:
        has_polled = self.has_polled(state)
        if self._is_any(state, "running") and state.short is None:
            return False
        if works_without_money(state):
            return False
        if state.status is RunStatus.PAUSED or failed_shared_nodes(state) or _has_asking_shared_node(state):
            return True
        return has_polled and not self._is_any(state, "waiting")

    def people_needed(self, state: RunState) -> str:
        """Name the people without whom the wait cannot end; empty while anything else can go on."""
        if self.have_ended(state) or self._done is not None or not self.stand_still(state):
            return ""
        if state.status is RunStatus.PAUSED:
            return f"{state.owner}, since the queue is paused"
        people = [needed(state, proposal) for proposal in state.open_proposals() if proposal.call is not None]
        people += [to_answer(state, question) for question in state.open_questions()]
        return "; ".join(dict.fromkeys(people)) if all(people) else ""

    def _is_any(self, state: RunState, *states: CaseState) -> bool:
        """Whether a case that was known when the wait began is in one of `states`."""
        queue = queue_of(state)
        # A case behind another counts as that one does, and that one is known too.
        if not any(queue.ready if each == "waiting" else queue.count(each) for each in states):
            return False
        if self._total is None or self._total == queue.total:
            return True
        witness = queue.cases.get(self._witness)
        if witness is None or not _is_in(witness, states):  # the newest one ends last, so the table is rarely scanned
            known = (case for case in queue.cases.values() if _is_in(case, states) and case.number < self._total)
            witness = max(known, key=lambda case: case.number, default=None)
        self._witness = "" if witness is None else witness.key
        return witness is not None


def _is_in(case: CaseRecord, states: tuple[CaseState, ...]) -> bool:
    return case.state in states and not case.is_behind


def _has_shared_work(state: RunState) -> bool:
    return any(state.nodes[name].state not in SETTLED for name in graph_of(state).shared)


def _has_asking_shared_node(state: RunState) -> bool:
    graph = graph_of(state)
    asking = {question.node for question in state.open_questions()}
    return bool(state.steps.node_waits) or not asking.isdisjoint((graph.source, *graph.shared))


def _is_polling(state: RunState, start: RunState) -> bool:
    """Whether a poll that was under way or requested at `start` has yet to end."""
    # Later polls do not count, or a short `every=` would keep a wait from ending.
    then, now = queue_of(start).polls, queue_of(state).polls
    is_behind = now.ended < then.ended + then.is_under_way + then.is_requested
    return is_behind and (now.is_under_way or now.is_requested)


def _are_agents_busy(state: RunState) -> bool:
    if has_busy_agents(state) or unanswered(state):
        return True
    return any(
        proposal.state is ProposalState.CHECKING or missing_votes(proposal) for proposal in state.open_proposals()
    )
