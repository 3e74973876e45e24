"""A lab that another process leads: this one reads the journal, and sends commands through the store.

Agents that were added in this process are called here, by its own desk. A lease shows that the process is alive. The
leader only calls these agents when that lease has ended.
"""

from __future__ import annotations

import asyncio
import secrets
import time
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from contextlib import AbstractContextManager, AsyncExitStack, suppress
from typing import Any

from hexdag_lab.blobs import FileBlobs
from hexdag_lab.core.base.errors import HexdagError, NotFinished, Refused, StoreUnavailable, error_with_fix
from hexdag_lab.core.machine.decide import unasked
from hexdag_lab.core.machine.events import AnyEvent
from hexdag_lab.core.machine.messages import DECISIONS, Message
from hexdag_lab.core.machine.proposals.signatures import Signable
from hexdag_lab.core.machine.questions.questions import unanswered
from hexdag_lab.core.machine.queues.listing import is_listing
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.region import Region
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.runs.worker import Worker
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.ports import CommitRefused, Store, StoreAway

from .agents.agent_runner import AgentFunctions, AgentRunner, Door
from .artifacts.poll_results import FOLLOWER_LAG, read_poll
from .artifacts.results import Tell, kept_by_now
from .artifacts.shipping import Shipping
from .journal import store_schema
from .journal.agent_keys import Keys
from .journal.hmac_key import HmacKey
from .journal.journal import EventHistory
from .journal.run_list import Deletion
from .journal.store_schema import LeaderRequest
from .leader.leader_lease import LEASE_SECONDS, health, holding, lasting_leader, led, said_by_leader
from .publish import followed_runs
from .publish.feed import Feed
from .publish.run_view import RunView
from .thread import submitted

TIMEOUT = 20.0  #: seconds for the leader to answer a command
PATIENCE = 1.0  #: seconds until a vote asks whether there is a leader at all
SOONEST, POLL_INTERVAL = 0.003, 0.05  #: seconds between looks for an answer, at first and then
LONGEST_PAUSE = 0.5  #: seconds between two attempts to reach the store or a leader


class Unanswered(StoreUnavailable):
    """There was no answer to a command in time. The command is in the inbox, and counts when its run continues."""


async def sent(store: Store, run: str, message: Message | LeaderRequest, hmac_key: HmacKey) -> str:
    """The id of a command, once it is in the store's inbox."""
    id_, data = store_schema.pack_command(run, message, hmac_key)
    outcome = await store.commit(append={store_schema.INBOX: [data]})
    assert not isinstance(outcome, CommitRefused)
    return id_


class Remote:
    """Watches and commands a lab through its store. It has the same methods as `Controller`."""

    leads = False

    def __init__(
        self, store: Store, shipping: Shipping, keys: Keys, owner_id: str, loop: asyncio.AbstractEventLoop
    ) -> None:
        self._store, self._shipping, self._keys, self._loop = store, shipping, keys, loop
        self.desk_id = secrets.token_hex(8)
        self._owner = f"{owner_id}:{self.desk_id}"
        self.desk = AgentRunner(
            Door(self.put, self.command, self.view, self._lives, lambda run: self.feed(run).events),
            shipping,
            self.desk_id,
        )
        self._presence = AsyncExitStack()
        self._present = False
        self._asked: dict[str, set[tuple[str, str, str]]] = {}  # by run
        self._runs = followed_runs.FollowedRuns(
            store, shipping, loop, self._ask, lambda state: bool(self._seats(state))
        )
        self.broken: Exception | None = None

    def command(self, run: str, message: Message | LeaderRequest) -> Future[Any]:
        """Ask the leader for something; the future gets its answer."""
        if self.broken is not None:
            refused: Future[Any] = Future()
            refused.set_exception(self.broken)
            return refused
        return submitted(self._command(run, message), self._loop)

    def put(self, run: str, message: Message) -> None:
        """Send the leader an agent's answer. Call it from any thread; it returns immediately."""
        with suppress(HexdagError):  # the lab is closed, so nobody needs the answer
            submitted(self._put(run, message), self._loop)

    async def _put(self, run: str, message: Message) -> None:
        _, data = store_schema.pack_command(run, self._signed(run, message), self._shipping.key)
        while self.broken is None:
            with suppress(StoreAway):  # the same answer twice counts once
                await self._store.commit(append={store_schema.INBOX: [data]})
                return
            await asyncio.sleep(LONGEST_PAUSE)

    def _signed(self, run: str, message: Message | LeaderRequest) -> Message | LeaderRequest:
        if isinstance(message, Signable) and message.proof is None:  # an agent of this process has sent it
            return self._keys.signed(self.feed(run).state, message)
        return message

    async def _command(self, run: str, message: Message | LeaderRequest) -> Any:
        try:
            return await self._asked_leader(run, message)
        except HexdagError, asyncio.CancelledError:
            if self.broken is not None:  # closed meanwhile, and the store with it
                raise self.broken from None
            raise

    async def _asked_leader(self, run: str, message: Message | LeaderRequest) -> Any:
        """Puts a command into the store's inbox and polls for the leader's answer. Raises `Unanswered` without one."""
        id_ = await self._sent(run, message)
        began, pause = time.monotonic(), SOONEST
        while (waited := time.monotonic() - began) < TIMEOUT:
            with suppress(StoreAway):  # the command is in the inbox, and the answer there when the store is back
                # A decision counts later, too, so nobody waits for a leader that is gone; its last words count.
                gone = waited > PATIENCE and isinstance(message, DECISIONS) and not await led(self._store, run)
                if (answer := await self._answer(id_)) is not None:
                    return answer
                if gone:
                    break
            await asyncio.sleep(pause)
            pause = min(2 * pause, max(POLL_INTERVAL, waited / 10))  # many that wait must not add to the store's load
        cause = f"the leader of this lab has ended or hangs, or does not lead run {run}"
        text = f"no answer within {TIMEOUT:.0f} s: {cause}"
        fix = f"the command is saved, and counts when the run is continued (hexdag-lab attach {run})"
        raise error_with_fix(Unanswered, text, rule="unanswered", fix=fix)

    async def _sent(self, run: str, message: Message | LeaderRequest) -> str:
        return await sent(self._store, run, self._signed(run, message), self._shipping.key)

    async def _answer(self, command: str) -> Any:
        """The answer to a command; None if there is none yet."""
        answer = await self._store.get(store_schema.reply_key(command))
        return None if answer is None else store_schema.unpack_reply(answer.data)

    def feed(self, run: str) -> Feed:
        """The published states of a run, read from its journal."""
        return self._runs.feed(run)

    def has(self, run: str) -> bool:
        """Always False, because a follower leads no run."""
        return False

    async def adopt(self, run: str, by: str, seats: tuple[Seat, ...] = ()) -> None:
        """Does nothing, because the leader continues the run."""

    async def keep_results(self, tell: Tell) -> None:
        """Does nothing, because the leader keeps the results."""

    async def look(self, run: str) -> None:
        """Read a run again if its journal was damaged, because it may have been repaired."""
        await self._runs.look(run)

    async def deleted(self, deletion: Deletion) -> None:
        """Stop reading a deleted run now, without waiting for the news from the store."""
        await self._runs.deleted(deletion)

    def handed_over(self) -> AbstractContextManager[dict[str, Feed]]:
        """Give the feeds to a controller of this process. The agents of this process are still called here."""
        return self._runs.handed_over()

    # -- agents of this process

    async def register(self, agent: str, functions: AgentFunctions) -> None:
        """Stores the functions of an agent that lives here, and makes this desk known to other processes."""
        self.desk.register(agent, functions)
        await self.presence()

    async def presence(self) -> str:
        """Return the name of a lease that this process holds until it closes the lab."""
        if not self._present:
            self._present = True
            here = holding(self._store, store_schema.desk(self.desk_id), self._owner, LEASE_SECONDS)
            await self._presence.enter_async_context(here)
        return store_schema.desk(self.desk_id)

    async def _lives(self, desk: str) -> bool:
        return desk == self.desk_id

    def _seats(self, state: RunState) -> set[str]:
        """The agents of this process that can still be asked something in a run."""
        reviewers = [reviewer.seat for proposal in state.open_proposals() for reviewer in proposal.reviewing]
        seats = [*state.seats.values(), *filter(None, reviewers)]
        return set() if state.finished else {seat.id for seat in seats if seat.desk == self.desk_id}

    async def _ask(self, run: str, state: RunState, events: Sequence[AnyEvent]) -> None:
        """Call the agents of this process that the journal asks."""
        if not (names := self._seats(state)):
            self._asked.pop(run, None)
            return
        known = self._asked.setdefault(run, set())
        for ask in unasked(state):
            proposal = state.proposals[ask.proposal]  # revised or tested, it is another question
            asked = (ask.proposal, ask.agent, f"{proposal.seen} {proposal.tests_ended} {proposal.asked_again}")
            if ask.agent in names and asked not in known:
                if await self._runs.is_within_step(run, state, events):  # the same step may decide it without a vote
                    break
                known.add(asked)
                self.desk.ask(run, ask.proposal, ask.agent)
        for wanted in unanswered(state):
            number = str(state.questions[wanted.question].number)  # asked once more, it is another question
            if wanted.agent in names and (wanted.question, wanted.agent, number) not in known:
                known.add((wanted.question, wanted.agent, number))
                self.desk.ask_answer(run, wanted.question, wanted.agent)
        for turn in state.discussion.current:
            if turn.agent in names and ("", turn.agent, str(turn.id)) not in known:
                known.add(("", turn.agent, str(turn.id)))
                self.desk.ask_reply(run, turn.id, turn.agent)
        hooks = {name: seen for name, seen in state.hooks.items() if name in names}
        if isinstance(events, EventHistory):  # the events that they have not seen; older ones may have to be read first
            past = events
            events = await asyncio.to_thread(lambda: past[min(hooks.values(), default=state.seq) :])
        self.desk.saw(run, hooks, events)

    def view(self, run: str) -> RunView:
        """A run as it was at the last event that was seen."""
        feed = self.feed(run)
        return RunView(feed.state, self.reader(run), measured=feed.measured)

    def reader(self, run: str) -> Callable[[str, int, ValueRef], Any]:
        """How results of a run are read."""

        def read(node: str, fence: int, kept: ValueRef) -> Any:
            if kept.where == "pool":
                kept = self._fetched(run, node, fence)
            if is_listing(kept):
                return read_poll(kept, self._shipping, self.feed(run), lag=FOLLOWER_LAG)
            return self._shipping.read(kept, f"the result of {node}")

        return read

    def _fetched(self, run: str, node: str, fence: int) -> ValueRef:
        """Where a result is that was in the workers' memory only, once the leader has kept it; not on our own loop."""
        if (now := kept_by_now(self.feed(run).state, node, fence)) is not None:
            return now
        gone = f"the result of {node} was only in the memory of workers whose leader is gone"
        if submitted(lasting_leader(self._store), self._loop).result(TIMEOUT) is None:
            raise NotFinished(gone)
        try:
            answer = self.command(run, store_schema.Fetch(node, fence)).result(2 * TIMEOUT)
        except StoreUnavailable as error:
            raise NotFinished(gone) from error
        if isinstance(answer, Refused):
            raise NotFinished(str(answer))
        state = self.feed(run).wait(lambda state: kept_by_now(state, node, fence) is not None, TIMEOUT)
        found = kept_by_now(state, node, fence)
        assert found is not None
        return found

    def writes_results(self) -> bool:
        """Whether large results get stored without being asked for, as far as this process can tell."""
        return isinstance(self._shipping.blobs, FileBlobs)

    def workers(self) -> list[Worker]:
        """The leader's workers, as it has last written them down; not on our own loop."""
        return submitted(health(self._store), self._loop).result(TIMEOUT)

    def regions(self) -> list[Region]:
        """The regions, as the leader has last written them down; not on our own loop."""
        return submitted(said_by_leader(self._store, store_schema.REGIONS), self._loop).result(TIMEOUT)

    def drain(self, worker: str) -> Future[Any]:
        """Ask the leader to let a worker leave; the future ends when it has, or with a `Refused` as its result."""
        return submitted(self._drain(worker), self._loop)

    async def _drain(self, worker: str) -> Any:
        """Asks the leader to drain a worker, and waits for as long as it leads, since a node may take hours."""
        id_, leader = await self._sent("", store_schema.Drain(worker)), None
        give_up, pause = time.monotonic() + TIMEOUT, SOONEST
        while True:
            with suppress(StoreAway):
                now = await self._store.holder(store_schema.LEADER)  # asked first: a leader's last words count
                leader = leader or now
                if (answer := await self._answer(id_)) is not None:
                    return answer
                if now != leader or (now is None and time.monotonic() > give_up):
                    break
            await asyncio.sleep(pause)
            pause = min(2 * pause, LONGEST_PAUSE)
        text = f"the leader changed before worker {worker} was drained"
        return Refused(text, rule="not-left", fix="if lab.workers() still has it, drain it again")

    def runs(self) -> tuple[str, ...]:
        """Always empty, because a follower leads no run."""
        return ()

    def seqs(self) -> dict[str, int]:
        """The number of events seen here, for each active run that somebody looks at."""
        return self._runs.seqs()

    def fail(self, why: Exception) -> None:
        """Raises `why` in everybody who waits, because there is no leader and there will be none."""
        self.broken = self.broken or why
        self._runs.end(self.broken)

    async def close(self) -> None:
        """Stop following. Everybody who waits gets the reason."""
        self.fail(error_with_fix(HexdagError, "the lab is closed", rule="closed", fix="hx.Lab(...) opens it again"))
        self.desk.close()
        await self._presence.aclose()
        self._runs.close()
