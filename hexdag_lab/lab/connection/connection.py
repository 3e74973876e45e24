"""`Connection`: a process's connection to a lab. It opens the store, leads or follows, and sends commands.

`Lab` offers the same whether this process leads or not; the difference is handled here. A follower becomes the leader
when it gets a task that needs one, and there is no other leader; a notebook with runs of its own does so by itself.
Runs, proposals and drafts hold their lab's connection, not the `Lab`.
"""

from __future__ import annotations

import asyncio
import threading
import time
from collections.abc import Callable, Container, Coroutine, Iterable, Iterator
from concurrent.futures import Future, wait
from contextlib import ExitStack, contextmanager, suppress
from itertools import count
from pathlib import Path
from typing import Any, NamedTuple, TypeVar

from hexdag_lab.agents import Agent
from hexdag_lab.core.base.errors import HexdagError, LabInUse, Refused, error_with_fix
from hexdag_lab.core.base.limits import long_reason
from hexdag_lab.core.dag.catalog import Catalog
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.messages import DECISIONS, Message, Propose, StartRun
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.model_calls import Models
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.core.votes.signed import LIFETIME
from hexdag_lab.lab.kernel import current_shell
from hexdag_lab.lab.lazy_results import UnreadResults
from hexdag_lab.lab.run_index import summary_of
from hexdag_lab.lab.waiting import answer
from hexdag_lab.ports import Store, StoreAway
from hexdag_lab.runtime.agents.agent_runner import AgentFunctions
from hexdag_lab.runtime.artifacts.results import Tell, being_stored
from hexdag_lab.runtime.follower import Remote, Unanswered, sent
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.journal import Journal
from hexdag_lab.runtime.leader.brief_leads import MAX_WAIT
from hexdag_lab.runtime.leader.controller import Controller
from hexdag_lab.runtime.leader.leader_lease import led
from hexdag_lab.runtime.leader.regions import Outlook
from hexdag_lab.runtime.leader.saved_commands import QUEUE_COMMANDS, decide_unled
from hexdag_lab.runtime.leader.store_retry import Asked, StoreRetry
from hexdag_lab.runtime.publish.feed import Feed
from hexdag_lab.runtime.thread import LoopThread, cancelled
from hexdag_lab.worker.sandbox import confine

from .client import LabClient
from .connect import LeaderOptions, refuse_unled
from .held_runs import HeldRuns
from .owner_names import OwnerNames
from .paths import remove
from .registry import Announcement
from .shared_surroundings import SharedSurroundings
from .succession import Succession

T = TypeVar("T")

LEADER_CHECK = 0.25  #: seconds between two checks that the leader who should answer a command is still there
SIGNINGS = 5  #: times a message is signed before it counts as refused, if other processes sign for the same agent


class BallotSaved(NamedTuple):
    """The answer to a ballot that is saved in the store until its run continues."""

    run: str

    def __str__(self) -> str:
        return (
            f"run {self.run} has no leader now: this vote is saved, and counts if the run continues within "
            f"{LIFETIME // 60} minutes (hexdag-lab attach {self.run})"
        )


class Connection:
    """An open lab: its store, its leader, and its members. Raises the errors of `LeaderOptions.enter`.

    Attributes:
        client: The controller, or the client of the process that leads.
        address: The store as other processes open it, from any directory; "" for a lab in memory.
        agents: The agents that were added in this process, by name.
        guests: The invited agents by name, as they were last read from the store.
        site: Where the lab is, for watching the files of its nodes.
        held: The runs that this process has started or attached.
        started_runs: Of these, the runs that it has started.
        surroundings: Shares this process's directory, variables and settings with the workers of those runs.
        names: The owner's functions, imports and constants, for code that is proposed as text.
        given: By run, the graph that `lab.start` got, if its code had changed by then.
        idle_agents: By study and agent, how many experiments had ended when the agent last had no idea.
        hands_over: Whether `experiment` functions are left to the service, because this process is about to end.
        closes: What ends with the lab, such as the dashboards of reviewers.
    """

    client: LabClient

    def __init__(
        self,
        entrance: LeaderOptions,
        *,
        leader: bool | None,
        announced: Announcement,
        address: str,
        owner: Agent,
        catalog: Catalog,
    ) -> None:
        self._entrance, self._announced = entrance, announced
        self.store, self.shipping, self.keys = entrance.store, entrance.shipping, entrance.keys
        self.journal = Journal(entrance.store, entrance.blobs, entrance.shipping.key)
        self.address, self.owner, self.catalog = address, owner, catalog
        self.models: Models | None = None  #: None: each run keeps its own
        self.agents: dict[str, Agent] = {}
        self.guests: dict[str, Agent] = {}
        self.held = HeldRuns(self.feed)
        self.started_runs: set[str] = set()
        self.only_follows = leader is False
        self.rules_path: Path | None = None  #: of the file with the team's rules
        self.rule_writers: dict[str, threading.Lock] = {}  #: a lock for each run whose lines this lab writes there
        self.unread = UnreadResults()
        self.given: dict[str, Dag] = {}
        self.idle_agents: dict[tuple[str, str], int] = {}
        self.warnings_given: set[str] = set()  #: those that `wait()` gives only once
        self.hands_over = False
        self.proposal_ids = ProposalIds()
        self.open = True
        self.closes = ExitStack()
        self._functions: dict[str, AgentFunctions] = {}
        self._left: list[LabClient] = []
        self._changing = asyncio.Lock()  # held while the client is replaced or closed
        self._writing = threading.Lock()  # threads that write while nobody leads take turns
        self._succession = Succession(self.store, owner.id, client=lambda: self.client, take_lead=self._take_lead)
        self._entering: list[asyncio.Task[Any]] = []
        self.thread = LoopThread("hexdag-controller")
        self.thread.start()
        try:
            self.thread.run(self._enter(leader))
        except BaseException:
            self.thread.run(self._give_up())
            self._end()
            raise
        self.site, self.place, self.check_key = entrance.site, entrance.place, entrance.check_key
        announced.made(self.leads)
        if not self.leads:
            self.thread.submit(entrance.place.follow(lambda: self.leads))
        self.outlook = Outlook(entrance.store, entrance.region) if entrance.region else None
        self._later: StoreRetry | Outlook = self.outlook or StoreRetry(entrance.store)
        self.surroundings = SharedSurroundings(self.in_store, lambda: self.client, entrance.shipping.key, self.held)
        self.names = OwnerNames(self.in_store, self.in_store_apart if address else None)
        self.thread.submit(self.surroundings.keep_warning(entrance.store))
        if entrance.launch is not None and not self.leads:  # start the leader again if it ends while runs are active
            self.thread.submit(entrance.look_after(lambda: bool(self.held.active()), self.client.fail))
        if self.outlook is not None:  # check whether this region is cut off, and publish the events seen here
            self.thread.submit(self.outlook.keep(lambda: self.client.seqs()))

    async def _enter(self, leader: bool | None) -> None:
        self._entering += filter(None, [asyncio.current_task()])
        self.client = await self._entrance.enter(leader)

    async def _give_up(self) -> None:
        """Undo `_enter`. After a KeyboardInterrupt, it may still be under way, or have just succeeded."""
        await cancelled(self._entering)
        if hasattr(self, "client"):
            await self.client.close()
        await self._entrance.store.close()

    def check_open(self) -> None:
        """Raise `HexdagError` if the lab was closed."""
        if not self.open:
            fix = "hx.Lab(…) opens it again, and lab.attach(run_id) resumes a run"
            raise error_with_fix(HexdagError, "this lab is closed", rule="closed", fix=fix)

    def feed(self, run: str) -> Feed:
        """Return the published states of a run."""
        return self.client.feed(run)

    def forget(self, run: str) -> None:
        """Forget what this process knows of a deleted run, whose id may be used again."""
        self.held.remove(run)
        self.names.forget(run)
        self.given.pop(run, None)
        self.rule_writers.pop(run, None)
        self._succession.discard(run)

    def run(self, work: Coroutine[Any, Any, T], timeout: float | None = None) -> T:
        """The result of something that is done on the connection's own loop."""
        return self.thread.run(work, timeout)

    def in_store(self, work: Callable[[Store], Coroutine[Any, Any, T]]) -> T:
        """The store's answer to a request that can be repeated later. Raises `StoreAway`, and immediately if the store
        has not answered before."""
        self.check_open()
        return self.run(self._later.asked(work))

    def in_store_apart(self, work: Callable[[Asked], Coroutine[Any, Any, None]]) -> None:
        """Start such a request in the background. `work` gets the function that asks the store."""
        self.check_open()
        self.thread.submit(work(self._later.asked))

    # -- leading and following

    @property
    def leads(self) -> bool:
        """Whether this process leads the lab."""
        return self.client.leads

    @property
    def led(self) -> bool:
        """Whether any process leads the lab now, or will in a moment, because it stands by."""
        return self.leads or self.run(self._entrance.led())

    def has_leader(self, run: str) -> bool:
        """Whether a leader can answer for a run, as far as is known here. A run that was only looked at has none."""
        if self.leads:
            return self.client.has(run) or not self.client.feed(run).state.started
        return self.led

    def lead_if_free(self) -> None:
        """Lead if there is no leader, or start the process that has to lead."""
        if self._entrance.launch is not None:
            self.run(self._entrance.summon())
        if not self.leads and self._entrance.may_lead:
            self.run(self._take_lead())

    async def _take_lead(self) -> None:
        """Lead if nobody does. Readers keep their feeds, and the runs that are held here continue."""
        async with self._changing:
            remote = self.client
            if not self.open or not isinstance(remote, Remote) or (controller := await self._entrance.lead()) is None:
                return
            self._left.append(controller)  # so that it is closed, whatever happens next
            controller.desk.catalog = self.catalog
            for agent, functions in list(self._functions.items()):
                await controller.register(agent, functions)
            held = self.held.ids()
            with remote.handed_over() as feeds:
                await controller.inherit(feeds, lambda run: run in held or run in self._succession, self.owner.id)
                self.client, self._left[-1] = controller, remote  # the remote still calls the agents that name its desk
            self._announced.made(self.leads)

    @property
    def shares(self) -> bool:
        """Whether this is a notebook that uses the workers of another leader, and can take its place."""
        return not self.leads and self._entrance.may_lead and current_shell() is not None

    def keep_going(self, run: str) -> None:
        """Keep a run of this notebook going, whichever process leads."""
        if self.shares:
            self.run(self._succession.add(run))

    def resume(self, run: str, seats: tuple[Seat, ...] = ()) -> None:
        """In a notebook, ask the leader to continue a run that an earlier one has left. `seats` join it first."""
        if self.shares:
            self.run(self._succession.resume(run, seats))

    def _decide_if_leaderless(self, queue: str, command: Message | None) -> Any:
        """Journal a command for a queue that nobody leads, and return its answer. Returns None if it has a leader.

        To lead it for that would start real cases, even on a version that the command is about to revert."""
        give_up = time.monotonic() + MAX_WAIT
        while self._may_lead_briefly and not self.run(led(self.store, queue)):
            self.run(self.check_key())
            value = None
            with self._writing, suppress(LabInUse):  # if the lead is lost, the command is decided again
                value = self.run(decide_unled(self.store, self.shipping, self.keys, self.feed(queue), queue, command))
            if value is not None:
                self.read(queue)
                return value
            if time.monotonic() > give_up:
                raise _in_use(f"change queue {queue}")
            self.run(self._succession.resume(queue))  # it returns when that leader has the queue, or has left
            if self.led:  # it may have loaded the queue without a trace in the summary, if the queue has ended
                break
        return None

    @property
    def _may_lead_briefly(self) -> bool:
        return not self.leads and self._entrance.launch is None

    def must_lead(self, what: str) -> None:
        """Lead, or raise `LabInUse`: this cannot be done from another process."""
        self.check_open()
        self.lead_if_free()
        if not self.leads:
            raise _in_use(what)

    def must_be_led(self, what: str) -> None:
        """Raise `LabInUse` unless work that starts here has a leader until it ends: this process, a service, or
        another process whose place this notebook can take."""
        self.check_open()
        self.lead_if_free()
        if not (self.leads or self.shares or self.run(self._entrance.served())):
            raise _in_use(what)

    # -- communication

    @property
    def cut_off(self) -> str | None:
        """Why nothing can be decided here, if this region is cut off from the store."""
        return None if self.outlook is None else self.outlook.why

    def register(self, agent: str, functions: AgentFunctions) -> None:
        """Call an agent's functions in this process while it is alive, whether it leads or not."""
        self._functions[agent] = functions
        if functions.vote or functions.on_event or functions.answer or functions.reply:
            self.run(self.client.register(agent, functions))

    def command(self, run: str, message: Message) -> Any:
        """Send a command to the run's leader, and return the leader's answer.

        If the run has no leader, this process starts one if it can. If it cannot, it saves a vote or an answer for the
        next leader, and returns `BallotSaved`. A queue is different, because a new leader would start its cases. So
        this process may handle a queue's command, such as a pause, in the leader's place.

        Raises `Refused` if the command is rejected, and `StoreAway` if the store is known to be unreachable from here.
        """
        self._check_sendable(message)
        # `_succession` has the runs that this notebook keeps going. If the leader of such a run has just left, `check`
        # takes the lead, or asks the new leader to continue the run.
        if run in self._succession and not self.has_leader(run):
            self.run(self._succession.check())
        is_for_queue = isinstance(message, (Propose, *QUEUE_COMMANDS)) and self.feed(run).state.queue is not None
        if is_for_queue:
            own_answer = self._decide_if_leaderless(run, message)
            if own_answer is not None:  # the queue had no leader, so this process has decided
                return own_answer
        # The queue's leader may leave just now. No new one is needed for a command that this process can decide,
        # because `_sign_and_send` then decides it.
        if not self._can_decide_here(run, message) and not self.has_leader(run):
            can_start_leader = self._entrance.launch is not None
            if not can_start_leader:
                return self._save_for_next_leader(run, message)
            self.lead_if_free()
        return self._ask_leader(run, message)

    def _check_sendable(self, message: Message) -> None:
        """Raise if the lab is closed or cut off from its store, or if the message's reason is too long."""
        self.check_open()
        if (refusal := long_reason(getattr(message, "reason", ""))) is not None:
            raise refusal
        if (why_cut_off := self.cut_off) is not None:
            raise StoreAway(f"{why_cut_off}: votes and changes are not possible until it is back; drafts can be edited")

    def _save_for_next_leader(self, run: str, message: Message) -> BallotSaved:
        """Leave a vote or an answer in the store's inbox. Raise `Refused` for an invalid one, or any other command."""
        state = self.client.feed(run).state
        signed_message = self._entrance.keys.signed(state, message)
        refuse_unled(state, run, signed_message)
        self.run(sent(self._entrance.store, run, signed_message, self._entrance.shipping.key))
        return BallotSaved(run)

    def _ask_leader(self, run: str, message: Message) -> Any:
        """Return the leader's answer to a command, or `BallotSaved` for a vote or an answer that gets none in time."""
        try:
            leader_answer = self._sign_and_send(run, message)
        except Unanswered:  # the command stays in the store's inbox
            if not isinstance(message, DECISIONS):
                raise
            state = self._catch_up(run)
            # Try the command on the latest state, and raise the refusal that a leader would give, as for a vote that
            # is over. This check needs a signature, like the real command, but nothing is sent again.
            signed_message = self._entrance.keys.signed(state, message)
            refuse_unled(state, run, signed_message)
            return BallotSaved(run)
        if not self.leads:  # the answer may come before its events, and the caller must see what the command has done
            self._catch_up(run)
        if isinstance(message, StartRun):
            self.keep_going(run)  # if the leader leaves, this notebook continues the run
        return leader_answer

    def _sign_and_send(self, run: str, message: Message) -> Any:
        """Sign and send a command, and return the leader's answer.

        Each signature of a member needs a higher counter than the last. If another process signs for the same member
        meanwhile, the leader refuses this command, which is then signed again.
        """
        for _ in range(SIGNINGS):
            signed_message = self._signed(run, message)
            try:
                reply = self.client.command(run, signed_message)
                if self._can_decide_here(run, message):
                    # If the leader leaves before it answers, this process decides the queue's command itself.
                    self._wait_or_decide_here(run, reply)
                return answer(reply)  # waits for the reply, and raises it if it is a `Refused`
            except TimeoutError:
                text = f"the lab has not confirmed a command for {run} in time, and may still carry it out"
                raise TimeoutError(f"{text}; check that its store is running") from None
            except Refused as refused:
                is_counter_used = refused.rule == "replayed"
                was_signed_here = signed_message is not message
                if not (is_counter_used and was_signed_here):
                    raise
                last_refusal = refused
        raise last_refusal

    def _can_decide_here(self, run: str, message: Message) -> bool:
        """Whether this is a command for a queue that this process can decide itself, if the queue has no leader."""
        if not isinstance(message, QUEUE_COMMANDS) or not self._may_lead_briefly:
            return False
        return self.feed(run).state.queue is not None

    def _wait_or_decide_here(self, queue: str, reply: Future[Any]) -> None:
        """Wait for the reply to a command in the inbox. If the leader leaves first, decide the command here."""
        while not reply.done() and not wait([reply], LEADER_CHECK).done:
            with suppress(StoreAway):  # the command is saved, and its reply may still come
                self._decide_if_leaderless(queue, None)

    def read(self, run: str) -> RunState:
        """Return a run as the store has it now, and keep its feed up to date. The run is not continued."""
        seq, client = self.run(summary_of(self.store, run))["seq"], self.client
        self.run(client.look(run), 60)
        return client.feed(run).wait(lambda state: state.started and state.seq >= seq, 30)

    def _catch_up(self, run: str) -> RunState:
        """A run as the store has it now, for who follows it."""
        seq = self.run(summary_of(self._entrance.store, run))["seq"]
        return self.client.feed(run).wait(lambda state: state.seq >= seq, 10)

    def drain(self, worker: str, timeout: float | None) -> None:
        """Let a worker of the leader's leave. Raises the `Refused` that it may be; TimeoutError after some seconds."""
        self.check_open()
        self.lead_if_free()
        if not self.led:
            raise Refused(
                "no process leads this lab now, so it has no workers", rule="no-leader", fix="open it as the leader"
            )
        answer(self.client.drain(worker), timeout)

    def check_packages(self, run: str, names: Iterable[str]) -> None:
        """Raise `Refused` if no worker can import one of some packages."""
        if (asked := tuple(sorted(names))) and self.has_leader(run):
            answer(self.client.command(run, store_schema.NeedPackages(asked)))

    @property
    def cluster(self) -> Any:
        """The scheduler's address or the Dask client that the lab was given; None for any other pool."""
        pool = self._entrance.pool
        is_address = isinstance(pool, str) and "://" in pool
        return pool if is_address or hasattr(pool, "scheduler") else None

    def other_versions(self, modules: Iterable[str]) -> str:
        """Name the workers that have other versions of some modules, with the fix; empty if there is none."""
        try:
            answer(self.client.command("", store_schema.NeedVersions(tuple(modules))))
        except Refused as refused:
            return str(refused)
        return ""

    def cannot_confine(self) -> str:
        """Return why the lab's workers cannot confine code, with the fix; empty if they can.

        Without a leader or workers, this machine answers for them."""
        if not self.led:
            return confine.obstacle()
        try:
            answer(self.client.command("", store_schema.NeedSandbox()))
        except Refused as refused:
            return str(refused)
        return ""

    def _signed(self, run: str, message: Message) -> Message:
        """The message as another process has to send it. The leader itself signs messages of its own process."""
        return message if self.leads else self._entrance.keys.signed(self.client.feed(run).state, message)

    # -- the end

    def finish_actions(self, tell: Callable[[str], None]) -> None:
        """Begin a planned stop, if this process leads, and wait for the running actions."""
        client = self.client
        if isinstance(client, Controller):
            self.run(client.finish_actions(tell))

    def keep_results(self, tell: Tell) -> None:
        """Wait until the current large results are saved, if this process leads and their place outlives it."""
        if self._entrance.keeps:
            self.run(self.client.keep_results(tell))

    def keep_results_of(self, run: str) -> None:
        """Wait until the large results of a run are saved, if they would be lost with this process."""
        client = self.client
        if not (self.open and self._entrance.keeps and isinstance(client, Controller)) or self.thread.here:
            return
        if being_stored(client.feed(run).state):
            self.run(client.keep_results_of(run))

    def close(self) -> None:
        """Close everything that was opened here, and let another process lead."""
        self._announced.taken_back()
        self.closes.close()
        self.surroundings.close()
        try:
            self.run(self._shut(), 30)
        finally:
            self._end()

    async def _shut(self) -> None:
        async with self._changing:
            self._announced.taken_back()  # again, if this process has just taken the lead
            for client in (self.client, *self._left):
                await client.close()
        await self._entrance.store.close()

    def _end(self) -> None:
        self.thread.stop()
        self._entrance.place.release()
        if self._entrance.temporary is not None:
            remove(self._entrance.temporary)


def _in_use(what: str) -> LabInUse:
    text = f"another process leads this lab, so this one cannot {what}; it can watch, propose and vote"
    return LabInUse(f"{text}. In a lab that `hexdag-lab up` leads, this works")


# -- The ids of new proposals.


class ProposalIds:
    """Numbers the proposals of each run. Those that this process makes at the same time get different ids."""

    def __init__(self) -> None:
        self._in_use: set[str] = set()
        self._lock = threading.Lock()

    @contextmanager
    def reserve(self, run: str, known: Container[str], after: int) -> Iterator[str]:
        """Yield a free id, such as "fit/p3", and keep other threads from taking it until the `with` block ends.

        It has the first number above `after` whose id is neither `known` nor reserved.
        """
        with self._lock:
            ids = (f"{run}/p{number}" for number in count(after + 1))
            free_id = next(id_ for id_ in ids if id_ not in known and id_ not in self._in_use)
            self._in_use.add(free_id)
        try:
            yield free_id
        finally:
            self._in_use.remove(free_id)
