"""`WorkerServices`: what a process offers to its attempts."""

from __future__ import annotations

from collections.abc import Callable
from contextvars import ContextVar
from typing import Any, NamedTuple

from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.messages import CallsReported
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.model_calls import Grants
from hexdag_lab.core.runs.surroundings import EngineSocket, Surroundings
from hexdag_lab.model_calls.recorder import Recorder
from hexdag_lab.serialization.original import Original, UncopiedValue, original
from hexdag_lab.worker.results.recent import Recent

from .files.watch import Watch
from .process.running_actions import RunningActions
from .process.slots import SlotClaim
from .process.thread_limits import ThreadLimits
from .process.timeout import Helper, plain_thread
from .process.withdrawal import Withdrawal
from .reporter.attempt_calls import LabLink
from .safepoint import Answers


class WorkerServices(NamedTuple):
    """The services of a process for its attempts.

    fetch    read a blob by its SHA-256;  keep  write a blob; None if this process cannot
    dag      get the graph of a version of a task's run;  later  run a function in the background
    answers  the lab's answers to attempts at safe points; None: they always continue
    stray    called when a thread does not stop after its timeout; returns a sentence on what happens with it
    hold     takes the value that a node has returned into the pool
    recent   keeps large stored results in memory; None: they are fetched for each reader
    threads  limits BLAS and OpenMP; None if the process is not the lab's own
    helper   makes the thread of a node with a timeout
    seat     the place of this one attempt on its worker; None outside of a pool
    withdrawal  stops this one attempt; None if nothing can
    broker   takes the calls of models in a sandbox
    """

    worker: str
    fetch: Callable[[str], bytes]
    keep: Callable[[bytes], str] | None
    dag: Callable[[Task, str, int], Dag]
    later: Callable[[Callable[[], None]], None]
    answers: Answers | None = None
    stray: Callable[[], str] = lambda: "it continues until it ends"
    hold: Callable[[Any], Original | UncopiedValue] = original
    recent: Recent | None = None
    threads: ThreadLimits | None = None
    helper: Helper = plain_thread
    seat: SlotClaim | None = None
    withdrawal: Withdrawal | None = None
    broker: Recorder | None = None
    watch: Watch | None = None  #: of the files of this one attempt, if that needs another than the usual
    is_outdated: Callable[[], bool] = lambda: False  #: whether the settings of its process have changed under it
    is_paused: Callable[[], bool] = lambda: False  #: whether its pool gives it no tasks now, as for lack of memory
    actions: RunningActions | None = None  #: None if this process cannot leave before its lab
    has_peers: bool = False  #: whether its pool may have other processes
    ask_directly: Callable[[str, CallsReported], Grants | None] | None = None  #: see `DirectLine.ask`
    wrap_link: Callable[[LabLink], LabLink] = lambda link: link  #: see `DryJob`
    surroundings: Surroundings | None = None  #: those of the user's program, if this worker has taken them
    #: Those of the attempt's run. None in a sandbox, and on a cluster that is not the lab's own.
    engine_sockets: tuple[EngineSocket, ...] | None = None


#: Those of the running attempt, if its node computes. It starts sandboxes with them.
current_services: ContextVar[WorkerServices] = ContextVar("hexdag_lab_services")

#: That of this process, once it has been given an engine.
own_engine_socket: list[EngineSocket] = []
#: Those of all runs that this process has worked for, by path.
known_engine_sockets: dict[str, EngineSocket] = {}
