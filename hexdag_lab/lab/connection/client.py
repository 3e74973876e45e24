"""`LabClient`: a lab's leader, whether that is this process (`Controller`) or another one (`Remote`)."""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import Future
from typing import Any, Protocol

from hexdag_lab.core.machine.messages import Message
from hexdag_lab.core.runs.region import Region
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.runs.worker import Worker
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.runtime.agents.agent_runner import AgentFunctions, AgentRunner
from hexdag_lab.runtime.artifacts.results import Tell
from hexdag_lab.runtime.journal.store_schema import LeaderRequest
from hexdag_lab.runtime.publish.feed import Feed


class LabClient(Protocol):
    """`leads`: whether this process leads. `broken`: why it can no longer be used, or None."""

    leads: bool
    broken: Exception | None
    desk: AgentRunner
    desk_id: str

    def command(self, run: str, message: Message | LeaderRequest) -> Future[Any]:
        """Ask the leader for something. The future gets the answer: a value or a `Refused`."""

    def feed(self, run: str) -> Feed:
        """The published states of a run."""

    def has(self, run: str) -> bool:
        """Whether this process leads a run, or has loaded it at rest."""

    def runs(self) -> tuple[str, ...]:
        """The runs that this process leads and that do not rest."""

    def seqs(self) -> dict[str, int]:
        """The number of events seen here, for each active run."""

    def reader(self, run: str) -> Callable[[str, int, ValueRef], Any]:
        """A function that reads results of a run."""

    def workers(self) -> list[Worker]:
        """The leader's workers."""

    def regions(self) -> list[Region]:
        """The regions as the leader sees them."""

    def drain(self, worker: str) -> Future[Any]:
        """Stop a worker after its running nodes."""

    async def register(self, agent: str, functions: AgentFunctions) -> None:
        """Call an agent's functions in this process."""

    async def presence(self) -> str:
        """Return the name of a lease that this process holds until it closes the lab."""

    async def adopt(self, run: str, by: str, seats: tuple[Seat, ...] = ()) -> None:
        """Continue a run of the store, if this process leads. `seats` join it before any of its nodes starts."""

    async def look(self, run: str) -> None:
        """Show a run of the store as its journal has it now."""

    def writes_results(self) -> bool:
        """Whether large results get stored without being asked for."""

    async def keep_results(self, tell: Tell) -> None:
        """Wait until no result would be lost if this process ended."""

    def fail(self, why: Exception) -> None:
        """Stop, and give the reason to everybody who waits."""

    async def close(self) -> None:
        """Stop leading or following."""
