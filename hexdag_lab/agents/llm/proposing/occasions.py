"""When an `LLMAgent` proposes: after an event (`Proposes`), or in a turn (`Replies`)."""

from __future__ import annotations

import re
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import ClassVar

from hexdag_lab.agents.assistants.tools.case_text import tested_text
from hexdag_lab.agents.llm.asking import GRACE
from hexdag_lab.agents.llm.reading import (
    RESULT_EVENTS,
    matching_names,
    planned_pattern,
    stages_read,
    watched_nodes,
)
from hexdag_lab.agents.models.config import (
    Mind,
)
from hexdag_lab.agents.models.recordings import MOVED_ON, REVISION, NotRecorded
from hexdag_lab.agents.prompts.context import (
    framed,
    with_shared_dependents,
)
from hexdag_lab.agents.prompts.discussion import own_proposal_text, words_of
from hexdag_lab.agents.prompts.forms import (
    count_steps,
    fills_form,
    most_new,
)
from hexdag_lab.core.base.secrets import masked_text
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.tasks import taker_of
from hexdag_lab.core.machine.events import AnyEvent, BallotCast, CaseEnded, ProposalRejected
from hexdag_lab.core.machine.explain.story import sentence
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.goal_check import MAX_GOAL_REASON
from hexdag_lab.core.proposals.turn import AgentTurn
from hexdag_lab.core.votes.agent import event_patterns
from hexdag_lab.runtime.agents.agent_runner import Context
from hexdag_lab.runtime.agents.watcher import Watcher

from .drafting import DraftOccasion, draft_change, has_takers, most_steps, steps_in_form
from .prompts import (
    PLAN,
    PROPOSE,
)

WORD = re.compile(r"[\w\u0900-\u0963\u0970-\u0eff-]+")  #: `\w` misses the vowel signs of South Asia's scripts


@dataclass(frozen=True)
class Proposes(Watcher):
    """The `on_event` function of an `LLMAgent`: proposes changes after certain events."""

    mind: Mind
    at: frozenset[str]  #: kinds of events, optionally with a pattern for the node: "NodeSucceeded:fit_*"
    edits: bool = True

    takes_past: ClassVar[bool] = True  #: what happened before it joined comes as one list, for one call of the model

    async def __call__(self, event: AnyEvent | list[AnyEvent], context: Context) -> Changeset | None:
        given = event if isinstance(event, list) else [event]
        events = [each for each in given if self.wants(each, context.agent, context.run.state)]
        if not events:
            return None
        if getattr(context, "past", False):
            events = events[-1:]
        last = events[-1]
        nodes = [each.stage if isinstance(each, CaseEnded) else each.node for each in events]
        focus = with_shared_dependents(context.run.state.dag, filter(None, nodes))
        line = "What has just happened: " + "\n".join(framed(sentence(each), "the lab") for each in events)
        occasion = DraftOccasion(PROPOSE, str(nodes[-1] or last.kind), context.agent, sentence(last), line, focus)
        change = await draft_change(self.mind, context, occasion, self.edits)
        return None if change.empty else change.because(change.reason, _revised(context, last, change))

    def piles_up(self, event: AnyEvent, state: RunState) -> bool:
        # Which results come together depends on timing, so a recording would not replay.
        has_recording = self.mind.record is not None or self.mind.rehearse is not None
        return not has_recording and self._is_watched(event, state)

    def _is_watched(self, event: AnyEvent, state: RunState) -> bool:
        if event.kind not in RESULT_EVENTS or event.node is None:
            return False
        if event.node in state.dag and taker_of(state.dag.nodes[event.node]) in self.mind.watches:
            return True
        # Each watcher asks this for each result, so a large graph is searched only for a likely one.
        likely = [name for name in self.mind.watches if matching_names([name, planned_pattern(name)], [event.node])]
        return bool(likely) and event.node in watched_nodes(likely, state.dag)

    def is_full(self, change: Changeset, agent: str, state: RunState) -> bool:
        room = most_new(self.mind.plans, has_takers=has_takers(state))
        return agent in state.seats and fills_form(change, most_steps(state, agent, self.mind), room)

    def is_at_limit(self, change: Changeset, state: RunState) -> bool:
        room = most_new(self.mind.plans, has_takers=has_takers(state))
        return len(change.added) >= room or count_steps(change) >= steps_in_form(state, self.mind)

    def wants(self, event: AnyEvent, agent: str, state: RunState) -> bool:
        # `Replies` is asked for these.
        if isinstance(event, ProposalRejected | BallotCast):
            is_own = state.proposals[event.proposal].by == agent
            if is_own and state.discussion.was_asked_to_revise(event.proposal):
                return False
        if self.mind.plans and event.kind in ("RunStarted", "NodeFailed"):
            return False
        if self._is_watched(event, state):
            return True
        names = [f"{event.kind}:{event.node or ''}"]
        if isinstance(event, CaseEnded) and _needs_fix(event, state, agent):
            names.append(f"NodeFailed:{event.stage}")
        return any(fnmatchcase(name, each) for name in names for each in event_patterns(self.at))


def _needs_fix(event: CaseEnded, state: RunState, agent: str) -> bool:
    """One bug fails many cases, and each must not bring a proposal of its own."""
    has_proposed = any(proposal.by == agent for proposal in state.open_proposals())
    return event.state == "failed" and event.version == state.version and not has_proposed


@dataclass(frozen=True)
class Replies:
    """The `reply` function of an `LLMAgent`: a plan, a repair, a revision, or the answer to a message."""

    mind: Mind
    edits: bool = True

    @property
    def turn_seconds(self) -> float:
        """How long the lab waits for one turn."""
        return self.mind.total_seconds + GRACE

    async def __call__(self, turn: AgentTurn, context: Context) -> Changeset | None:
        state = context.run.state
        text, line = _task(turn, state)
        focus = [turn.node, *WORD.findall(turn.text)]
        if (own := state.proposals.get(turn.proposal)) is not None:
            again = "New steps replace that proposal, so repeat all of its steps that should stay."
            tested = tested_text(context.run, own.id, stages_read(self.mind, context.run))
            line = "\n\n".join([own_proposal_text(state, own), *tested, f"{line}\n{again}"])
            focus += [*own.changeset.touches, *(up for up, _ in own.changeset.edges)]
        instructions = PLAN if self.mind.plans else PROPOSE
        nodes = tuple(name for name in dict.fromkeys(focus) if name in state.nodes)
        occasion = DraftOccasion(instructions, turn.node or turn.occasion, context.agent, text, line, nodes, turn)
        try:
            return await draft_change(self.mind, context, occasion, self.edits)
        except NotRecorded:
            if turn.occasion == "revision":  # earlier releases did not ask for one
                return None
            raise


def _task(turn: AgentTurn, state: RunState) -> tuple[str, str]:
    """What a turn asks for: as it stands in a recording, and in the prompt."""
    match turn.occasion:
        case "plan":
            return "a plan", "Your task: propose all the nodes that the goal still needs."
        case "revision" if turn.text:
            cause = framed(masked_text(turn.text), "the lab", len(turn.text))
            task = "Your task: revise it for the graph as it is now. If it is no longer needed, answer with no steps."
            return MOVED_ON, f"The run has moved on: {cause}\n{task}"
        case "revision":
            return REVISION, "Your task: revise your proposal. If you cannot, answer with no steps and say why."
        case "unmet":
            reason = framed(masked_text(turn.text or "it gives no reason"), "the check", MAX_GOAL_REASON)
            task = "Your task: repair the graph, so that it meets the goal. If you cannot, answer with no steps."
            return "the goal is not met", f"The goal is not met: {reason}\n{task}"
        case "repair":
            rec = state.nodes.get(turn.node)
            failure = None if rec is None else rec.failure
            error = framed(masked_text(str(failure or turn.text)), f"error of {turn.node}")
            task = "Your task: repair the graph, so that it meets the goal and no failed node remains."
            return f"{turn.node} has failed", f"{turn.node} has failed for good: {error}\n{task}"
    task = "Your task: make the change that it asks for. If it needs none, give no steps, and answer it in the reason."
    return f"a message: {turn.text}", f"A message from {words_of(state, turn.by, turn.text)}\n{task}"


def _revised(context: Context, event: AnyEvent, change: Changeset) -> str:
    """The agent's proposal whose requests for changes a new change answers; empty if it is about something else."""
    proposals = context.run.state.proposals
    answered = {proposal.in_reply_to for proposal in proposals.values()}
    waiting = [proposals[id_] for id_ in context.feedback if id_ not in answered]
    waiting = [old for old in waiting if old.version is None and old.evidence is None]
    named = [old for old in waiting if old.id == getattr(event, "proposal", None)]
    alike = [old for old in waiting if _subjects(old.changeset) & _subjects(change)]
    return next((old.id for old in reversed(named or alike)), "")


def _subjects(change: Changeset) -> set[str | bytes]:
    """The nodes that a change is about, and the operations that it adds."""
    return {*change.touches, *(node.new.code.digest for node in change.nodes.values() if node.new is not None)}
