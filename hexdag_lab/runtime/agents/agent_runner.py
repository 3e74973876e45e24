"""The desk calls agents for ballots, answers and reactions to events, and turns their answers into commands.

Agents are plain functions. They run in threads, each with a timeout. An agent that fails or exceeds its timeout counts
as absent: this is recorded with its error, and nobody waits for it any longer. An agent that was added in another
process is called there, by a desk that follows the journal. When that process has ended, the leader's desk calls the
function that was shipped. An agent's `on_event` gets the events in order, one at a time. The proposal for an event has
an id made of agent and seq, so that a hook that is called again after a crash proposes the same change only once.
"""

from __future__ import annotations

import asyncio
import inspect
import logging
import time
from collections import deque
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from concurrent.futures import Future
from contextlib import closing, suppress
from dataclasses import replace
from fractions import Fraction
from functools import partial
from math import inf
from typing import Any, NamedTuple

from hexdag_lab.blobs import WriteGate
from hexdag_lab.core.base.errors import HexdagError, InvalidAnswer, Refused, StoreUnavailable
from hexdag_lab.core.base.field_types import builtin, checked, checked_as, encodable
from hexdag_lab.core.base.limits import MOST_REASON, long_reason
from hexdag_lab.core.base.titles import as_title
from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.dag.catalog import Catalog
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.case_tests import review as case_review
from hexdag_lab.core.machine.events import AnyEvent, HoldRenewed, RunFinished, SeatTaken
from hexdag_lab.core.machine.evolve import is_hooked
from hexdag_lab.core.machine.explain import story as story_text
from hexdag_lab.core.machine.messages import Message
from hexdag_lab.core.machine.proposals import advice as proposal_advice
from hexdag_lab.core.machine.proposals import proposals as proposal_rules
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, Request
from hexdag_lab.core.proposals.turn import AgentTurn
from hexdag_lab.core.runs.agent_calls import Call
from hexdag_lab.core.runs.model_calls import CallIntent
from hexdag_lab.core.runs.surroundings import RunNotice
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.votes.agent import ANSWER_SECONDS, CHECKING_SECONDS, Seat
from hexdag_lab.core.votes.ballot import Ballot, Choice, ceiling, choice_of
from hexdag_lab.pickling.ship import parameters_of
from hexdag_lab.ports import StoreAway
from hexdag_lab.runtime.artifacts.shipping import Shipping
from hexdag_lab.runtime.publish import question_view, tested_cases
from hexdag_lab.runtime.publish.run_view import ProposalView, RunView, reader_of
from hexdag_lab.runtime.thread import on_thread, started
from hexdag_lab.worker.context import check_printable
from hexdag_lab.worker.failures import message_of
from hexdag_lab.worker.reporter.agent_link import AgentLink

from . import check_runner
from . import prompts as agent_prompts
from . import watcher as watching
from .first_plans import until_plan_is_due
from .places import Places
from .refused_calls import RefusedCalls
from .stored_catalog import with_reloads

VOTE_SECONDS = HOOK_SECONDS = ANSWER_SECONDS
POLL_INTERVAL = 0.5  #: seconds between two checks whether another desk is alive, or a store answers again
MAX_FULL_ANSWERS = 3  #: calls of a model that keeps filling its form, unless it has more results to answer
AT_ONCE = 8  #: agents that are called at the same time; one that exceeds its timeout no longer counts
_log = logging.getLogger(__name__)


class AgentFunctions(NamedTuple):
    """The functions of an agent; None for those that it lacks. `seconds`: its timeout; None: the default."""

    vote: Callable[..., Any] | None = None
    on_event: Callable[..., Any] | None = None
    seconds: float | None = None
    answer: Callable[..., Any] | None = None
    reply: Callable[..., Any] | None = None


class Context(NamedTuple):
    """What an agent gets when it is called: its id, the run at this moment, and the proposal or question, if any.

    catalog   the operations of the lab;  called(call)  records the agent's call of a model
    past      the event is from before the agent joined;  link  how an `LLMAgent` reserves money for a call
    """

    agent: str
    run: RunView
    proposal: ProposalView | None = None
    catalog: Catalog = Catalog()
    called: Callable[[Call], None] = lambda call: None
    past: bool = False
    question: question_view.QuestionView | None = None
    link: AgentLink | None = None
    shipping: Shipping | None = None
    checks: check_runner.CheckRunner | None = None  #: for the vote of an `LLMAgent` with `verifies=True` on an answer

    @property
    def dag(self) -> Any:
        """The head version's graph."""
        return self.run.dag

    def change(self) -> Changeset:
        """An empty changeset on the head version."""
        return Changeset.on(self.run.dag)

    @property
    def test(self) -> tested_cases.CasesResult | None:
        """What the proposal's test on past cases has found: `fixed`, `broken`, `varies`, `not_checked`, `verdict`.

        None if it has no test, or that is running or outdated."""
        summary = None if self.proposal is None else case_review.ended_test(self.run.state, self.proposal.id)
        return None if summary is None else tested_cases.CasesResult.of(summary)

    @property
    def bad_cases(self) -> list[agent_prompts.BadCase]:
        """The cases that make a queue's newest version "worse", and those that are rated bad, the newest first.

        There are none unless the agent has a stage in `reads=`."""
        return agent_prompts.read_bad_cases(self.run, self.agent)

    @property
    def prompts(self) -> dict[str, str]:
        """The strings that a queue's stages send to models, by name."""
        return agent_prompts.find_prompts(self.run, list(self.dag))

    def set_prompts(self, texts: Mapping[str, str]) -> Changeset:
        """Return the change that gives some of `prompts` new texts, by name. It needs a person's approval."""
        assert self.shipping is not None
        return agent_prompts.change_prompts(self.run, self.shipping, self.prompts, texts)

    @property
    def feedback(self) -> dict[str, tuple[Request, ...]]:
        """Requests of voters for changes, by the id of this agent's own proposal, the latest last. To replace that
        proposal, return a change with `.because(reason, in_reply_to=id)`."""
        own = (p for p in self.run.proposals.values() if p.by == self.agent and p.requests)
        return {p.id: p.requests for p in own}


class Door(NamedTuple):
    """The parts of the controller that the desk uses. `lives`: whether another desk is alive."""

    put: Callable[[str, Message], None]
    command: Callable[[str, Message], Future[Any]]
    view: Callable[[str], RunView]
    lives: Callable[[str], Awaitable[bool]]
    events: Callable[[str], Sequence[AnyEvent]] = lambda run: ()
    stored_catalog: Callable[[], Awaitable[Catalog]] | None = None
    #: Only the leader keeps a run's notices, so another process logs them.
    notify: Callable[[str, RunNotice], None] = lambda run, notice: _log.warning("run %s: %s", run, notice.text)


class _Earlier(NamedTuple):
    """In place of an event: all events of the run up to this one, for an agent that has joined late."""

    seq: int


class _Answered(NamedTuple):
    """In place of an event that an agent has answered already, together with an earlier one."""

    seq: int
    failure: str  #: why that call has brought no answer; empty if it has


class AgentRunner:
    """Asks agents on behalf of one controller; with an `id`, those of one process that does not lead."""

    def __init__(self, door: Door, shipping: Shipping, id_: str = "") -> None:
        self._door, self._shipping, self.id = door, shipping, id_
        self._functions: dict[str, AgentFunctions] = {}
        self.catalog = Catalog()
        self._shipped: dict[tuple[Any, ...], AgentFunctions] = {}
        self._places = Places(AT_ONCE, door.put)
        self._unbegun_votes: set[tuple[str, str, str]] = set()
        self._failed_at: dict[tuple[str, str], float] = {}  # by run and agent: its last failure that counts
        self._queues: dict[tuple[str, str], deque[Any]] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        self._writes = WriteGate()

    def register(self, agent: str, functions: AgentFunctions) -> None:
        """Stores the functions of an agent that lives in this process."""
        self._functions[agent] = functions

    def recall(self, state: RunState) -> tuple[str, ...]:
        """Load the functions of a run's agents that are not registered here. Returns the agents whose hooks cannot be
        loaded."""
        own = [seat for seat in state.seats.values() if seat.desk == self.id]
        return tuple(seat.id for seat in own if seat.hooks is not None and self._of(seat).on_event is None)

    def _of(self, seat: Seat | None) -> AgentFunctions:
        """The functions of a seat: those that were registered in this process, or else the shipped ones."""
        if seat is None:
            return AgentFunctions()
        if seat.desk == self.id and seat.id in self._functions:
            return self._functions[seat.id]
        key = (seat.votes, seat.hooks, seat.seconds, seat.answers, seat.replies)
        if key not in self._shipped:
            loaded = [self._loaded(reference) for reference in (seat.votes, seat.hooks, seat.answers, seat.replies)]
            self._shipped[key] = AgentFunctions(loaded[0], loaded[1], seat.seconds, loaded[2], loaded[3])
        return self._shipped[key]

    def _seat(self, run: str, agent: str) -> Seat | None:
        state = self._door.view(run).state
        return state.seats.get(agent) or proposal_advice.reviewer_seats(state).get(agent)

    async def _ours(self, run: str, agent: str, answered: Callable[[RunState], bool]) -> AgentFunctions | None:
        """An agent's functions, if they have to be called here. None: another desk has, while this one waited."""
        while (seat := self._seat(run, agent)) is not None and seat.desk != self.id:
            if answered(self._door.view(run).state):
                return None
            if not await _once_there(partial(self._door.lives, seat.desk)):
                break
            await asyncio.sleep(POLL_INTERVAL)
        if seat is None or (seat.desk == self.id and seat.id in self._functions):
            return self._of(seat)
        return await asyncio.to_thread(self._of, seat)  # its code may have to be read

    def _loaded(self, reference: str | None) -> Callable[..., Any] | None:
        if reference is None or reference == "here":
            return None
        try:
            return self._shipping.load_function(reference)
        except HexdagError:
            return None

    def close(self) -> None:
        """Call no more agents."""
        for task in self._tasks:
            task.cancel()
        self._writes.close()

    # -- votes

    def ask(self, run: str, proposal: str, agent: str) -> None:
        """Ask an agent for its ballot; the answer comes as a command."""
        if (run, proposal, agent) not in self._unbegun_votes:  # a call that still waits will show the new question
            self._unbegun_votes.add((run, proposal, agent))
            started(self._ask(run, proposal, agent), self._tasks)

    async def _ask(self, run: str, proposal: str, agent: str) -> None:
        """Waits for a place, and asks an agent for its ballot unless the vote has been decided meanwhile."""
        try:
            own = await self._ours(run, agent, lambda state: _has_voted(state, proposal, agent))
            if own is None:
                return
            await self._places.free.acquire()
        finally:
            self._unbegun_votes.discard((run, proposal, agent))
        try:
            view = self._door.view(run).seen_by(agent)
            if not _has_voted(view.state, proposal, agent):
                await self._call_vote(own, view, proposal, agent)
        finally:
            self._places.free.release()

    async def _call_vote(self, own: AgentFunctions, view: RunView, proposal: str, agent: str) -> None:
        """Calls an agent's vote function and submits its ballot. An error or a timeout makes the agent absent."""
        run, began = view.id, time.monotonic()
        if agent in view.state.suspended:
            return self._absent(run, proposal, agent, f"suspended: {view.state.suspended[agent]}")
        if own.vote is None:
            return self._absent(run, proposal, agent, NOT_HERE)
        refused_calls = RefusedCalls(self._link(run, agent))
        try:
            shown = ProposalView(view.state.proposals[proposal], view.state, agent, read=reader_of(view))
            context = self.context(run, agent, view, shown)._replace(link=refused_calls.link)
            answer = await self._call_for_ballot(own.vote, own.seconds or VOTE_SECONDS, context, proposal)
            said = _cast(answer if isinstance(answer, Ballot) else Ballot(answer), proposal, agent)
        except Exception as error:  # an agent's own code: its error makes it absent
            state = self._door.view(run).state
            if self._is_asked_again(view, proposal) or _has_voted(state, proposal, agent):
                return None
            if money := refused_calls.needed_money(error, state):  # no fault of the agent, so it is not counted
                return self._absent(run, proposal, agent, _text(error), overlaps=True, needed_money=money)
            return self._absent(run, proposal, agent, _text(error), overlaps=self._overlaps(run, agent, began))
        if self._is_asked_again(view, proposal):
            return None
        if self._is_reviewer(run, agent):
            return self._door.put(run, ms.Reviewed(said.at, proposal, agent, said.choice, said.reason))
        if self.id:  # another process leads, and may be away for long
            return self._door.put(run, said)
        # The place stays taken until the ballot is counted, because it may spare the next voter its call.
        with suppress(HexdagError):
            await asyncio.wrap_future(self._door.command(run, said))
        return None

    async def _call_for_ballot(self, vote: Callable[..., Any], seconds: float, context: Context, proposal: str) -> Any:
        """Call a vote function. One that verifies an answer can run code, and has more time."""
        run, state = context.run.id, context.run.state
        if getattr(vote, "verifies", False) is not True or not state.proposals[proposal].is_answer:
            return await _call(vote, seconds, context)
        command = partial(self._door.command, run)
        checks = check_runner.CheckRunner(lambda: self._door.view(run).state, command, proposal, context.agent)
        with closing(checks):
            return await _call(vote, seconds + CHECKING_SECONDS, context._replace(checks=checks))

    def _is_asked_again(self, view: RunView, proposal: str) -> bool:
        """Whether a test has ended, or a new vote has begun, since `view`. The agent's first answer is then void."""
        # A slow first answer must neither replace the second, nor spare the agent that call.
        now = self._door.view(view.id).state.proposals.get(proposal)
        return now is not None and _round_of(now) > _round_of(view.state.proposals[proposal])

    def _is_reviewer(self, run: str, agent: str) -> bool:
        state = self._door.view(run).state
        return agent not in state.seats and agent in proposal_advice.reviewer_seats(state)

    def context(self, run: str, agent: str, view: RunView, proposal: ProposalView | None = None) -> Context:
        """What an agent gets when it is called. Its calls of models are recorded."""

        def called(call: Call) -> None:
            self._door.put(run, ms.Called(time.time(), agent, checked_as(Call, call, "a call of a model")))

        catalog = with_reloads(self.catalog, view.state, self._shipping)
        return Context(agent, view, proposal, catalog, called, link=self._link(run, agent), shipping=self._shipping)

    def _link(self, run: str, agent: str) -> AgentLink:
        def reserve(intent: CallIntent) -> Future[Any]:
            return self._door.command(run, ms.ReserveCall(time.time(), intent))

        def store(texts: bytes) -> ValueRef:
            return ValueRef("json", len(texts), self._writes.put(self._shipping.blobs, texts), where="blob")

        return AgentLink(agent, reserve, store)

    def _overlaps(self, run: str, agent: str, began: float) -> bool:
        """Note that a call has failed. Returns whether it ran at the same time as one whose failure counts."""
        if began < self._failed_at.get((run, agent), -inf):
            return True
        self._failed_at[run, agent] = time.monotonic()
        return False

    def _absent(
        self,
        run: str,
        proposal: str,
        agent: str,
        why: str,
        *,
        overlaps: bool = False,
        needed_money: Fraction | None = None,
    ) -> None:
        if self._is_reviewer(run, agent):
            self._door.put(run, ms.Reviewed(time.time(), proposal, agent, Choice.ABSENT, encodable(why)))
        else:
            absence = ms.VoterAbsent(time.time(), proposal, agent, why, overlaps=overlaps, needed_money=needed_money)
            self._door.put(run, absence)

    # -- questions

    def ask_answer(self, run: str, question: str, agent: str) -> None:
        """Ask an agent for its answer to a question of a node; it comes as a command."""
        started(self._ask_answer(run, question, agent), self._tasks)

    async def _ask_answer(self, run: str, question: str, agent: str) -> None:
        """Calls an agent to answer a node's question, and submits its answer or reports that it has none."""
        own = await self._ours(run, agent, lambda state: bool(state.questions[question].by))
        if own is None:
            return
        view = self._door.view(run).seen_by(agent)
        asked = question_view.QuestionView(view.state.questions[question], view.state)
        try:
            if own.answer is None:
                raise _Silent(NOT_HERE)
            context = self.context(run, agent, view)._replace(question=asked)
            async with self._places.free:
                value = await _call(own.answer, own.seconds or VOTE_SECONDS, *_wanted(own.answer, asked, context))
            if value is None:
                raise _Silent("it has none")
            message = ms.AnswerQuestion(time.time(), question, agent, asked.written(value), "rule", asked.number)
            said = await asyncio.wrap_future(self._door.command(run, message))
            if isinstance(said, InvalidAnswer):
                raise said
        except Exception as error:  # an agent's own code
            self._door.put(run, ms.AnswererAbsent(time.time(), question, agent, _text(error)))

    # -- turns

    def ask_reply(self, run: str, turn: int, agent: str) -> None:
        """Give an agent its turn; the answer comes as a proposal, or as a message."""
        started(self._ask_reply(run, turn, agent), self._tasks)

    async def _ask_reply(self, run: str, id_: int, agent: str) -> None:
        """Runs an agent's turn, and submits what comes of it: words, a proposal or a failure."""
        await until_plan_is_due(run, id_, agent, lambda: self._door.view(run).state)
        own = await self._ours(run, agent, lambda state: state.discussion.open_turn(id_, agent) is None)
        if own is None:
            return
        words = failure = ""
        try:
            async with self._places.for_holder(self._door.view(run).state, agent):
                view = self._door.view(run).seen_by(agent)
                turn = view.state.discussion.open_turn(id_, agent)
                if turn is None:
                    return
                answer = await self._call_reply(own, turn, view)
            if isinstance(answer, str):
                words = encodable(shortened(answer, MOST_REASON))
            else:
                failure = await self._send_proposal(run, agent, id_, answer, turn.node, turn=id_)
        except Exception as error:  # an agent's own code
            failure = encodable(_text(error))
        self._door.put(run, ms.Replied(time.time(), agent, id_, words, failure))  # ignored after its proposal

    async def _call_reply(self, own: AgentFunctions, turn: AgentTurn, view: RunView) -> Changeset | str:
        """Calls an agent's reply function. Returns the change that it proposes, or its answer in words."""
        if own.reply is None:
            raise _Silent(NOT_HERE)
        replaced = view.state.proposals.get(turn.proposal)
        if replaced is not None and replaced.version is not None:  # it was applied while the message waited
            replaced = None
            turn = turn._replace(proposal="", requests=())
        shown = None if replaced is None else ProposalView(replaced, view.state, turn.agent, read=reader_of(view))
        context = self.context(view.id, turn.agent, view, shown)
        if view.state.operations and not self.catalog and self._door.stored_catalog is not None:
            # A service or a terminal leads, and the process that had the catalog has ended.
            stored = await _once_there(self._door.stored_catalog)
            context = context._replace(catalog=with_reloads(stored, view.state, self._shipping))
        # A model's plan may take longer than its vote, for which the agent's `seconds` are.
        seconds = getattr(own.reply, "turn_seconds", None) or own.seconds or HOOK_SECONDS
        answer = await _call(own.reply, seconds, turn, context)
        if answer is None or isinstance(answer, str):
            return str(answer or "")
        if not isinstance(answer, Changeset):
            raise _Silent(f"reply returned {type(answer).__name__}; it must return a Changeset, a text or None")
        if answer.empty:
            return str(answer.reason or "")
        return answer.because(answer.reason, answer.in_reply_to or turn.proposal)

    # -- hooks

    def saw(self, run: str, agents: Mapping[str, int], events: Iterable[AnyEvent]) -> None:
        """Show events of a run to the agents that watch it; `agents`: the seq up to which each has seen them."""
        if not agents:
            return
        events = list(events)
        state = self._door.view(run).state
        self._places.pause_holds(state)
        shown = [event for event in events if is_hooked(state, event)]
        late = {e.seat.id: _Earlier(e.seq) for e in events if isinstance(e, SeatTaken) and e.past}
        for agent, seen in agents.items():
            news: list[AnyEvent | _Earlier] = [event for event in shown if event.seq > seen]
            if agent in late:
                news = [late[agent], *(event for event in news if event.seq > late[agent].seq)]
            seat = self._seat(run, agent)
            if not news or seat is None or (seat.desk == self.id and self._of(seat).on_event is None):
                continue
            pending = self._queues.get((run, agent))
            if pending is not None:
                pending.extend(news)
            else:
                self._queues[run, agent] = deque(news)
                started(self._show(run, agent), self._tasks)

    async def _show(self, run: str, agent: str) -> None:
        """Passes the queued events to an agent's hooks in order, and journals how far it has got."""
        pending = self._queues[run, agent]
        while pending:
            own = await self._ours(run, agent, lambda state: _has_seen(state, agent, pending[-1].seq))
            if own is None:
                pending.clear()
                continue
            seen, before = _Seen(), self._door.view(run).state.hooks.get(agent, 0)
            last = pending[-1].seq
            while pending:
                event = pending.popleft()
                if event.seq <= before:  # another desk has shown it, before it went
                    continue
                if isinstance(event, _Earlier):
                    seen = seen.then(await self._show_past(run, agent, own, event.seq))._replace(upto=event.seq)
                    continue
                if isinstance(event, _Answered):  # the nodes that are held after this event were not checked either
                    seen = seen._replace(failure=seen.failure or event.failure)
                elif isinstance(event, HoldRenewed) and event.agent == agent:
                    event = await _once_there(partial(asyncio.to_thread, self._event_to_repeat, run, event))
                if self._needs_call(run, agent, own, event):
                    seen = seen.then(await self._show_news(run, agent, own, event))
                seen = seen._replace(upto=event.seq)
                if not pending or not self._needs_call(run, agent, own, pending[0]):
                    continue
                if seen.broke or event.seq >= last:  # a failure is recorded first: it may be the last call
                    break
                if any(hold.agent == agent for hold in self._door.view(run).state.holds):
                    break  # nodes wait for this answer, and the agent's time for the next event begins with it
            if seen.upto:
                self._door.put(run, seen.message(agent))
        del self._queues[run, agent]

    def _event_to_repeat(self, run: str, renewal: HoldRenewed) -> AnyEvent:
        """Return the event that began a hold. It gets the seq of the renewal, by which the agent's answer is known."""
        events = self._door.events(run)
        event: AnyEvent = renewal
        while isinstance(event, HoldRenewed):
            event = events[event.event - 1]
        return replace(event, seq=renewal.seq)

    def _needs_call(self, run: str, agent: str, own: AgentFunctions, event: AnyEvent | _Earlier | _Answered) -> bool:
        if isinstance(event, HoldRenewed):
            return event.agent == agent
        if isinstance(event, _Earlier) or not isinstance(own.on_event, watching.Watcher):
            return True
        return not isinstance(event, _Answered) and own.on_event.wants(event, agent, self._door.view(run).state)

    async def _show_news(self, run: str, agent: str, own: AgentFunctions, event: AnyEvent) -> _Seen:
        """Show an agent its next event, together with those of the same kind that come until its call begins."""
        watcher = own.on_event
        if not isinstance(watcher, watching.Watcher) or not watcher.piles_up(event, self._door.view(run).state):
            return await self._show_one(run, agent, own, event)
        pending = self._queues[run, agent]
        calls, previous_work = 0, None
        while True:
            async with self._places.for_holder(self._door.view(run).state, agent):
                state = self._door.view(run).state
                later = [each for each in pending if not isinstance(each, _Earlier | _Answered)]
                pile = [event, *(each for each in later if watcher.piles_up(each, state))]
                answer = await self._call_hook(run, agent, own, pile)
            if isinstance(answer, _Seen):
                seen = answer
                break
            work = watching.work_in(answer)
            if work == previous_work:  # asked for more, it has only repeated itself
                seen = _Seen()
                break
            previous_work = work
            # Each proposal is named after one of the events. An earlier answer, also before a crash, has used some.
            unused = (each for each in pile if _proposal_id(run, agent, each.seq) not in state.proposals)
            calls += 1
            suffix = f".{calls}" if calls > len(pile) else ""
            seen = await self._propose_answer(run, agent, next(unused, event), answer, pile, suffix)
            if calls < len(pile):
                has_more = watcher.is_full(answer, agent, state)
            else:
                has_more = watcher.is_at_limit(answer, state)
            if seen.failure or not has_more:
                break
            if calls >= max(len(pile), MAX_FULL_ANSWERS):  # so a model that always fills its form comes to rest
                self._door.notify(run, _cut_off_notice(agent, calls, event))
                break
            self._places.restart_holds(run, agent)
        _mark_answered(pending, pile, seen.failure)
        return seen

    async def _show_past(self, run: str, agent: str, own: AgentFunctions, upto: int) -> _Seen:
        """Show an agent the events before it joined: one by one, or as one list if its function takes that."""

        state = self._door.view(run).state

        def read() -> list[AnyEvent]:
            events = self._door.events(run)[:upto]
            return [event for event in events if is_hooked(state, event) and not isinstance(event, HoldRenewed)]

        past = await _once_there(lambda: asyncio.to_thread(read))
        if getattr(own.on_event, "takes_past", False):
            return await self._show_one(run, agent, own, past[-1], past) if past else _Seen()
        seen = _Seen()
        for event in past:
            seen = seen.then(await self._show_one(run, agent, own, event, past))
        return seen

    async def _show_one(
        self, run: str, agent: str, own: AgentFunctions, event: AnyEvent, past: Sequence[AnyEvent] = ()
    ) -> _Seen:
        """Show an event to an agent, and propose its answer. `past`: the event is from before the agent joined."""
        is_list = bool(past) and getattr(own.on_event, "takes_past", False)
        async with self._places.for_holder(self._door.view(run).state, agent):
            answer = await self._call_hook(run, agent, own, list(past) if is_list else event, is_past=bool(past))
        return answer if isinstance(answer, _Seen) else await self._propose_answer(run, agent, event, answer)

    async def _call_hook(
        self, run: str, agent: str, own: AgentFunctions, news: AnyEvent | list[AnyEvent], *, is_past: bool = False
    ) -> Changeset | _Seen:
        """Calls an agent's `on_event`. Returns the change that it proposes, or else how the call has ended."""
        view, began = self._door.view(run).seen_by(agent), time.monotonic()
        if agent in view.state.suspended:
            return _Seen()
        if own.on_event is None:
            return _Seen(NOT_HERE)
        try:
            visible = partial(story_text.seen_by, viewer=agent, state=view.state)
            shown = list(map(visible, news)) if isinstance(news, list) else visible(news)
            context = self.context(run, agent, view)._replace(past=is_past)
            answer = await _call(own.on_event, own.seconds or HOOK_SECONDS, shown, context)
            if answer is not None and not isinstance(answer, Changeset):
                raise _Silent(f"on_event returned {type(answer).__name__}; it must return a Changeset or None")
        except StoreUnavailable as error:  # no fault of the agent
            return _Seen(_text(error))
        except Exception as error:  # an agent's own code: its error is recorded
            overlaps = self._overlaps(run, agent, began)
            return _Seen(_text(error), True, overlaps=overlaps)
        if answer is None or answer.empty:
            # A plain function gets every event, so its None may only mean that it has ignored this one.
            return _Seen(answered=isinstance(own.on_event, watching.Watcher))
        return answer

    async def _propose_answer(
        self, run: str, agent: str, event: AnyEvent, answer: Changeset, pile: Sequence[AnyEvent] = (), suffix: str = ""
    ) -> _Seen:
        """Propose the change that `on_event` has returned.

        `pile` has all the events that the change answers. `suffix` tells apart several proposals for one event."""
        try:
            return _Seen(await self._propose(run, agent, event, answer, pile, suffix))
        except StoreUnavailable as error:  # no fault of the agent: its proposal is saved, or nobody can save it
            return _Seen(_text(error))
        except Exception as error:  # its change cannot be shipped
            return _Seen(_text(error), True)

    async def _propose(
        self, run: str, agent: str, event: AnyEvent, answer: Changeset, pile: Sequence[AnyEvent] = (), suffix: str = ""
    ) -> str:
        about = event.proposal
        cause = event.node or (about.id if isinstance(about, Proposal) else about) or ""
        cause = proposal_rules.REST if isinstance(event, RunFinished) else cause
        answers = tuple(each.seq for each in pile)
        return await self._send_proposal(run, agent, event.seq, answer, cause, answers=answers, suffix=suffix)

    async def _send_proposal(
        self,
        run: str,
        agent: str,
        seq: int,
        answer: Changeset,
        cause: str,
        turn: int = 0,
        answers: tuple[int, ...] = (),
        suffix: str = "",
    ) -> str:
        """Propose an agent's answer to the event `seq`. Returns why that was refused, if it was."""
        await asyncio.to_thread(check_printable, answer)
        changeset = await asyncio.to_thread(self._shipping.changeset, answer)
        replaces = answer.in_reply_to or ""
        id_ = _proposal_id(run, agent, seq) + suffix
        reason = encodable(checked_as(str, answer.reason or "", "the reason"))
        message = ms.Propose(time.time(), id_, changeset, agent, reason, in_reply_to=replaces, cause=cause, turn=turn)
        message = checked(replace(message, title=as_title(answer.title), answers=answers))
        said = await _once_there(lambda: asyncio.wrap_future(self._door.command(run, message)))
        if not isinstance(said, Refused) or said.rule == "id-taken":  # it was sent before, perhaps with another change
            return ""
        return f"its proposal was refused: {said}"


async def _call(function: Callable[..., Any], seconds: float, *arguments: Any) -> Any:
    """Runs an agent's function, sync or async, on a thread. Raises `_Silent` after `seconds`."""

    def call() -> Any:
        try:
            answer = function(*arguments)
        except StopIteration as error:  # a future cannot hold it, so the call would seem to hang
            raise RuntimeError("the function raised StopIteration") from error
        return asyncio.run(_awaited(answer)) if inspect.isawaitable(answer) else answer

    calling = asyncio.ensure_future(on_thread(call, "hexdag-agent"))
    try:
        await asyncio.wait([calling], timeout=seconds)
        if not calling.done():
            raise _Silent(f"no answer within {seconds:g} s")
        return calling.result()
    finally:
        calling.cancel()


class _Seen(NamedTuple):
    """The outcome of showing events: the error, whether it is the agent's own, and the seq of the last event."""

    failure: str = ""
    broke: bool = False
    upto: int = 0
    overlaps: bool = False
    answered: bool = False

    def then(self, later: _Seen) -> _Seen:
        return self if self.failure and not later.failure else later

    def message(self, agent: str) -> ms.HooksReturned:
        return ms.HooksReturned(
            time.time(),
            agent,
            self.upto,
            self.failure,
            self.broke,
            overlaps=self.overlaps,
            answered=self.answered,
        )


def _cut_off_notice(agent: str, calls: int, event: AnyEvent) -> RunNotice:
    problem = f"{agent} has filled {calls} answers in a row and was not asked again, so it may have more to propose"
    fix = f"To ask for the rest, call run.tell({agent!r}, 'Propose what is still missing')"
    return RunNotice(f"{agent} was cut off at {event.seq}", f"{problem}. {fix}")


def _mark_answered(pending: deque[Any], pile: Sequence[AnyEvent], failure: str) -> None:
    """The events keep their places, because an agent's progress is journaled in the order of the events."""
    answered = {event.seq for event in pile}
    marked = [_Answered(event.seq, failure) if event.seq in answered else event for event in pending]
    pending.clear()
    pending.extend(marked)


NOT_HERE = "the process that added it has ended, and its function could not be shipped"


def _proposal_id(run: str, agent: str, seq: int) -> str:
    return f"{run}/{agent}-{seq}"


def _round_of(proposal: Proposal) -> tuple[int, int]:
    """What grows each time that a proposal's agents are asked to vote again."""
    return proposal.tests_ended, 0 if proposal.effect is None else proposal.effect.asked


def _has_voted(state: RunState, proposal: str, agent: str) -> bool:
    asked = state.proposals.get(proposal)
    if asked is None or not proposal_rules.takes_ballot(state, asked, agent) or agent in asked.cast():
        return True
    return agent not in state.seats and agent not in asked.awaited_reviewers


def _has_seen(state: RunState, agent: str, upto: int) -> bool:
    return state.resting or state.hooks.get(agent, upto) >= upto


class _Silent(Exception):
    """An agent has no answer, for a reason that is not its own error."""


def _text(error: Exception) -> str:
    text = message_of(error)
    return text if isinstance(error, _Silent | Refused) else f"{type(error).__name__}: {text}"


def _cast(ballot: Ballot, proposal: str, agent: str) -> ms.CastBallot:
    """The message for the ballot that an agent's function has returned. Raises an error if the lab would refuse it."""
    choice = choice_of(builtin(ballot.choice))
    reason = encodable(str(ballot.reason))
    if (refused := long_reason(reason)) is not None:
        raise refused
    given: Iterable[str] = ballot.nodes or ()
    named = [given] if isinstance(given, str) else given
    nodes = tuple(encodable(checked_as(str, name, "each of Ballot.nodes")) for name in named)
    lost, cost = (
        ceiling(builtin(getattr(ballot, limit)), limit, choice) if choice is Choice.APPROVE else None
        for limit in ("most_lost", "most_cost")
    )
    message = ms.CastBallot(time.time(), proposal, agent, choice, reason, "rule", nodes, most_lost=lost, most_cost=cost)
    return checked(replace(message, checks=ballot.checks, missed_pictures=ballot.missed_pictures))


def _wanted(function: Callable[..., Any], question: question_view.QuestionView, context: Context) -> list[Any]:
    """The arguments for an agent's `answer`: the question, the context, or both."""
    takes = list(parameters_of(function).values())
    if any(p.kind is p.VAR_POSITIONAL for p in takes):
        return [question, context]
    named = [p.name for p in takes if p.kind in (p.POSITIONAL_ONLY, p.POSITIONAL_OR_KEYWORD)]
    return [context] if named[:1] == ["context"] else [question, context][: len(named)]


async def _once_there[T](ask: Callable[[], Awaitable[T]]) -> T:
    """The answer to a question that can be asked again, as soon as the store is reachable."""
    while True:
        with suppress(StoreAway):
            return await ask()
        await asyncio.sleep(POLL_INTERVAL)


async def _awaited(value: Any) -> Any:
    return await value
