"""Waiting for a run or a proposal: from a script, from a cell, and with `await`.

A cell that blocks the kernel's main thread also blocks the cells that could decide, so a wait that only people could
end refuses there, and says what to do instead. The same holds for `await` in a cell of ipykernel 6, which hears no
click before the cell has ended.
"""

from __future__ import annotations

import asyncio
import sys
import time
from collections.abc import Callable, Iterable
from concurrent.futures import Future
from contextlib import suppress
from functools import partial
from math import inf
from typing import Any

from hexdag_lab.core.base.errors import HexdagError, Refused, WouldBlock
from hexdag_lab.core.machine.execution.concurrency import MAIN, at_work, lane_of, limit_of
from hexdag_lab.core.machine.execution.holds import HeldNodes
from hexdag_lab.core.machine.execution.readiness import current_wave
from hexdag_lab.core.machine.explain.needed import describe_wait, needed_for, rejected_by
from hexdag_lab.core.machine.explain.why import why
from hexdag_lab.core.machine.model_calls.cost_guard import open_holds, why_held
from hexdag_lab.core.machine.proposals import answer_reviews, apply_proposal
from hexdag_lab.core.machine.questions.questions import awaited_servers, may_answer, unanswered
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.runs.question import Question
from hexdag_lab.core.runs.run import NodeState, RunStatus
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.votes.policy import Verdict
from hexdag_lab.runtime.agents.first_plans import hasten_plan
from hexdag_lab.runtime.artifacts.results import Tell
from hexdag_lab.runtime.publish.feed import Feed
from hexdag_lab.runtime.thread import result
from hexdag_lab.serialization import preview as previewing
lazy from hexdag_lab.worker.databases.given_engines import given_engines

from .kernel import deaf_in_cells, in_cell, in_main_thread

POLL_INTERVAL = 0.2  #: seconds between looks whether only people are missing
MAX_PROPOSALS_NAMED = 3
MAX_TIMER = 60.0  #: seconds for which a cell waits for the default of a question
LOOK_TO_PLAN = 1.0  #: seconds from a cell's look at a run until its deferred plan is asked for
FIRST_WORD, NEXT_WORD = 1.0, 5.0  #: seconds until a message shows how many are left, and between two such messages


def answer(future: Future[Any], timeout: float | None = 30.0) -> Any:
    """The answer to a command; a `Refused` is raised."""
    value = result(future, timeout)
    if isinstance(value, Refused):
        raise value
    return value


def notice_look(run_id: str) -> None:
    """Call this when a run is read. A cell that does so may be polling it, which is a way to wait."""
    if in_cell():
        hasten_plan(run_id, within=LOOK_TO_PLAN)


def wait(
    feed: Feed,
    condition: Callable[[RunState], bool],
    timeout: float | None,
    awaited_people: Callable[[RunState], str],
    *,
    is_enough: Callable[[RunState], bool] = lambda _: False,
    proposal: str = "",
    mentions_rejections: bool = True,
) -> RunState:
    """Wait for the first state of a run for which `condition` holds, and return that state.

    While a notebook's cell waits, its user cannot run the cell that would vote. So a cell stops waiting as soon as only
    people can move the run on: it returns the state if that `is_enough`, and raises `WouldBlock` otherwise.

    Args:
        timeout: After so many seconds, a `TimeoutError` says whose votes are missing.
        awaited_people: Names those people. It returns "" while the run can still move on without them.
        proposal: The id of the proposal whose missing votes to name; "" for all open proposals.
        mentions_rejections: Whether to print why the wait goes on after a proposal's rejection or a watcher's failure.
    """
    hasten_plan(feed.state.run)
    future = feed.until(condition)
    deadline = inf if timeout is None else time.monotonic() + timeout
    is_in_cell = in_main_thread()  # of a notebook's kernel
    votes = _MissingVotes(feed, proposal)
    try:
        while True:
            seconds_left = max(0.0, deadline - time.monotonic())
            with suppress(TimeoutError):
                return future.result(min(seconds_left, POLL_INTERVAL))
            if time.monotonic() >= deadline:
                parts = (f"still waiting after {timeout:g} s", f"run {feed.state.run} continues", *votes.describe())
                raise TimeoutError("; ".join(parts))
            if mentions_rejections:
                votes.mention_rejections()
                votes.mention_failed_holds()
            state = feed.state
            if is_in_cell and (people := awaited_people(state)):
                if is_enough(state):
                    return state
                raise _would_block(state, people)
    finally:
        future.cancel()


class _MissingVotes:
    """Says whom the open proposals of a run wait for, or only the one with the id `only`."""

    def __init__(self, feed: Feed, only: str) -> None:
        self._feed = feed
        self._only = only
        self._mentioned: set[str] = set()

    def describe(self) -> list[str]:
        state = self._feed.state
        texts = [describe_wait(state, proposal) for proposal in self._proposals(state)]
        if not self._only:
            texts += [f"{name} {why(state, name)}" for name in awaited_servers(state).values()]
        texts += map(_describe_failed_hold, self._failed_holds(state))
        return [text for text in texts if text][:MAX_PROPOSALS_NAMED]

    def mention_failed_holds(self) -> None:
        """Explain once why the wait goes on after a watcher has failed. The program has not asked for that question."""
        for question in self._failed_holds(self._feed.state):
            if question.id not in self._mentioned:
                self._mentioned.add(question.id)
                print(_describe_failed_hold(question), file=sys.stderr)

    def mention_rejections(self) -> None:
        """Explain once why the wait goes on after a rejection, which a program may expect to end it."""
        state = self._feed.state
        for proposal in self._proposals(state):
            if proposal.id not in self._mentioned and rejected_by(state, proposal) and needed(state, proposal):
                self._mentioned.add(proposal.id)
                print(describe_wait(state, proposal), file=sys.stderr)

    def _proposals(self, state: RunState) -> list[Proposal]:
        return [proposal for proposal in state.open_proposals() if self._only in ("", proposal.id)]

    def _failed_holds(self, state: RunState) -> list[Question]:
        return [] if self._only else [question for question in state.open_questions() if question.ask.watcher]


def _describe_failed_hold(question: Question) -> str:
    options = " or ".join(map(repr, question.ask.options))
    ways = f"on the Decide page, in lab.inbox(), or with: hexdag-lab answer {question.id} OPTION"
    return f"{question.ask.text} Answer {options} {ways}. The error: {question.ask.error}"


def await_previews(feed: Feed, names: Iterable[str] | None = None) -> None:
    """Wait for the slow previews of some nodes, or of all, which follow their results."""
    nodes = feed.state.nodes
    for name in nodes if names is None else names:
        if (rec := nodes.get(name)) is not None and previewing.awaited_for(rec.preview):
            await_preview(feed, partial(_preview_of, name))


def await_preview(feed: Feed, find: Callable[[RunState], ValueRef | None]) -> None:
    """Wait until the preview that `find` returns is no placeholder."""
    if seconds := previewing.awaited_for(find(feed.state)):
        with suppress(TimeoutError, HexdagError):  # its worker is gone, or the lab is closed
            feed.wait(lambda state: not previewing.awaited_for(find(state)), seconds)


def _preview_of(name: str, state: RunState) -> ValueRef | None:
    return state.nodes[name].preview if name in state.nodes else None


async def awaited(
    feed: Feed,
    condition: Callable[[RunState], bool],
    awaited_people: Callable[[RunState], str],
    *,
    is_enough: Callable[[RunState], bool] = lambda _: False,
    proposal: str = "",
) -> RunState:
    """`wait` with `await`. It refuses only in a cell of a kernel that hears no click while a cell awaits.

    It looks now and then: in a kernel, an interrupt waits for a loop that turns, and ipykernel wakes none."""
    hasten_plan(feed.state.run)
    future = asyncio.wrap_future(feed.until(condition))
    deaf = in_main_thread() and in_deaf_cell()
    votes = _MissingVotes(feed, proposal)
    try:
        while not (await asyncio.wait([future], timeout=POLL_INTERVAL))[0]:
            votes.mention_rejections()
            if deaf and (people := awaited_people(state := feed.state)):
                if is_enough(state):
                    return state
                raise _would_block(state, people)
        return future.result()
    finally:
        future.cancel()


def told_left(say: Callable[[str], None], leave: str) -> Tell:
    """Prints how many large results are still to be written, if this takes a while, and how to `leave` without them."""
    due = time.monotonic() + FIRST_WORD

    def tell(count: int, size: int) -> None:
        nonlocal due
        if (now := time.monotonic()) >= due:
            due = now + NEXT_WORD
            results = "1 large result is" if count == 1 else f"{count} large results are"
            say(f"{results} still being written ({size / 1e6:,.1f} MB); {leave} exits without waiting")

    return tell


def _would_block(state: RunState, people: str) -> WouldBlock:
    text = f"only a person can decide now ({people}), and this cell would block the kernel until then"
    for proposal in state.open_answers():
        if agents := answer_reviews.failed_reviewers(state, proposal):
            retry = f"lab.proposal({proposal.id!r}).ask_again() asks again"
            text += f"; {', '.join(agents)} failed to review the answer to {proposal.node}, and {retry}"
    fix = "decide before the next cell (ipykernel 7 handles buttons at any time)" if deaf_in_cells() else "use `await`"
    return WouldBlock(
        text, rule="would-block", fix=f"end the cell and {fix}, or do it in code: p.vote(...), question.answer(...)"
    )


def in_deaf_cell() -> bool:
    """Whether a cell awaits here, and its kernel handles no clicks before the cell has ended.

    This is not so for a task that a cell has started in the background."""
    if not deaf_in_cells():
        return False
    task = asyncio.current_task()
    return task is not None and getattr(task.get_coro(), "__name__", "") == "run_cell_async"


def people_only(state: RunState) -> str:
    """The people without whose ballots the run cannot continue; empty while anything else in it is active."""
    if state.resting or state.at_work or state.dues or has_busy_agents(state):
        return ""
    if state.short is None and _needs_worker(state):
        return ""  # or it waits for `resume`
    waiting = [needed(state, proposal) for proposal in state.open_proposals()]
    waiting += [to_answer(state, question) for question in state.open_questions()]
    waiting += [f"{state.owner}, for {name}: {why_held(hold)}" for name, hold in open_holds(state).items()]
    waiting += [f"{state.owner}, for {name}, which {why(state, name)}" for name in _without_login(state)]
    if state.short is not None and not waiting:
        return state.owner  # it stays paused until a person raises its budget
    return "; ".join(waiting) if waiting and all(waiting) else ""


def is_at_standstill(state: RunState) -> bool:
    """Whether the run has ended, or all that is left waits for a decision which the lab cannot get by itself."""
    if state.resting:
        return True
    if state.at_work or has_busy_agents(state) or unanswered(state):
        return False
    proposals = list(state.open_proposals())
    if any(
        proposal.state is ProposalState.CHECKING or apply_proposal.missing_votes(proposal) for proposal in proposals
    ):
        return False
    if state.status is RunStatus.PAUSED:
        return True
    if state.open_trials() or state.dues or _needs_worker(state):
        return False
    has_votes = any(proposal.state is ProposalState.OPEN for proposal in proposals)
    return has_votes or any(state.open_questions()) or bool(open_holds(state) or _without_login(state))


def _without_login(state: RunState) -> list[str]:
    """Return nodes that wait for a database's server, unless this process is about to serve them."""
    return [name for route, name in awaited_servers(state).items() if not given_engines.may_serve(state.run, route)]


def has_busy_agents(state: RunState) -> bool:
    """Whether an agent has a turn, or events that it has not seen yet."""
    return bool(state.discussion.open) or any(upto < state.hookable for upto in state.hooks.values())


def _needs_worker(state: RunState) -> bool:
    """Whether a node could run, without waiting for an agent's hold or for another node."""
    held = HeldNodes(state)
    active = (name for name, rec in state.nodes.items() if rec.state in (NodeState.READY, NodeState.RUNNING))
    return any(name not in held and not _waits_its_turn(state, name) for name in active)


def _waits_its_turn(state: RunState, name: str) -> bool:
    """Whether a node waits for an earlier wave, or for a place under its `concurrency`."""
    if state.schedule == "waves" and state.dag.level(name) > current_wave(state):
        return True
    spec = state.dag.entries[name].spec
    lane = lane_of(state, spec)
    return lane != MAIN and len(at_work(state, lane)) >= limit_of(state, spec)


def needed(state: RunState, proposal: Proposal) -> str:
    """The people that a proposal waits for; empty if it also waits for others, such as an agent."""
    if open_edits := [id_ for id_ in proposal.edited_by if id_ in state.open]:
        return needed(state, state.proposals[open_edits[0]])
    if proposal.state is not ProposalState.OPEN or apply_proposal.missing_votes(proposal):
        return ""
    needs = proposal.tally(state.policy_for(proposal), state.at).needs
    humans = {name for name, seat in state.seats.items() if seat.human and seat.votes is None}
    return needed_for(state, proposal).words() if set(needs) <= humans else ""


def to_answer(state: RunState, question: Question) -> str:
    """Names of the people that a question waits for; empty if an agent is asked as well, or its default comes soon."""
    if question.due is not None and question.due <= time.time() + MAX_TIMER:
        return ""
    if any(asked.question == question.id for asked in unanswered(state)):
        return ""
    return ", ".join(may_answer(state, question)) or "nobody in this run"


def undecided(state: RunState, proposal: Proposal, now: float) -> bool:
    """Whether a proposal is open to votes, and no deadline has passed since that decides it."""
    return (
        proposal.state is ProposalState.OPEN
        and not state.is_suspended(proposal)
        and proposal.tally(state.policy_for(proposal), now).opinion.verdict is Verdict.PENDING
    )
