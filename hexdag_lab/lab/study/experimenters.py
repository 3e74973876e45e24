"""Calls the `experiment` functions of agents, each on a thread of its own.

An agent is called in the process that added it. When that process has ended, the leader calls its stored function.
"""

from __future__ import annotations

import asyncio
import inspect
import logging
import sys
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any
from weakref import WeakKeyDictionary

from hexdag_lab.core.base.errors import HexdagError, Refused, StoreUnavailable
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.evolve_studies import study_of
from hexdag_lab.core.machine.studies.experiments import halted
from hexdag_lab.core.machine.studies.opening import extended_terms, opened
from hexdag_lab.core.machine.studies.state import CONTROL_WAIT, StudyState
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.worker.failures import message_of

from .built_in_function import BuiltInFunction
from .study import Study
from .turns import built_in_teammates, gives_way, slots_for_each

POLL_INTERVAL = 0.5  #: seconds between two checks for new studies, and whether the lab is still open
MOST_FAILURES = 5  #: in a row, after which an agent is not asked until it is added again
_ARGUMENTS = ("code", "cells", "files", "params", "remove", "base", "reason")
_log = logging.getLogger(__name__)
_running: WeakKeyDictionary[Connection, Experimenters] = WeakKeyDictionary()
_held_back: list[Connection] = []
_lock = threading.Lock()

Experimenter = Callable[[Study], Any]


def keep_experimenting(connection: Connection, *, stands_in: bool = False) -> None:
    """Ask the agents that have an `experiment` function, in the present and future studies of the runs held here.

    `stands_in`: call stored functions although this connection does not lead, because its process does."""
    if connection.hands_over:
        return
    here = any(agent.experiment for agent in connection.agents.values())
    if (
        here
        or stands_in
        or any(seat.experiments for s in connection.held.states().values() for seat in s.seats.values())
    ):
        with _lock:
            if connection not in _running:
                _running[connection] = Experimenters(connection, stands_in)
            _running[connection].check()


@contextmanager
def agents_held_back(connection: Connection) -> Iterator[None]:
    """Start no further agent in this process meanwhile, so that the owner can submit first."""
    _held_back.append(connection)
    try:
        yield
    finally:
        _held_back.remove(connection)
    keep_experimenting(connection)


class Experimenters:
    """The threads of one connection: one for each agent in each open study, and one that looks for new studies."""

    def __init__(self, connection: Connection, stands_in: bool) -> None:
        self._connection, self._stands_in = connection, stands_in
        self._threads: dict[tuple[str, str], threading.Thread] = {}
        self._given_up: dict[tuple[str, str], Experimenter] = {}
        self._stored: dict[str, Experimenter] = {}
        self._rested: set[tuple[str, str]] = set()
        self._halted: set[tuple[str, str]] = set()
        self._over: dict[str, tuple[Study, int]] = {}  # each with the number of its extensions when it was over
        threading.Thread(target=self._watch, name="hexdag-studies", daemon=True).start()

    def _watch(self) -> None:
        while self._connection.open:
            time.sleep(POLL_INTERVAL)
            with _lock, suppress(HexdagError, OSError, RuntimeError):  # the store is down, or the lab is closed
                self.check()
        with _lock:
            del _running[self._connection]

    def check(self) -> None:
        """Start a thread for each agent that can be called here and has none."""
        if self._connection in _held_back:
            return
        for state in self._connection.held.states().values():
            for id_ in [id_ for id_ in opened(state) if not self._is_over(id_)]:
                for name in extended_terms(state, id_).agents:
                    if (id_, name) in self._halted:
                        continue
                    thread = self._threads.get((id_, name))
                    if not (thread and thread.is_alive()) and self._function(id_, state.seats.get(name)) is not None:
                        work = threading.Thread(target=self._work, args=(id_, name), name=f"hexdag-{name}", daemon=True)
                        self._threads[id_, name] = work
                        work.start()

    def _is_over(self, id_: str) -> bool:
        if id_ not in self._over:
            return False
        study, extensions = self._over[id_]
        return study.state is None or len(study.state.extensions) == extensions

    def _function(self, study: str, seat: Seat | None) -> Experimenter | None:
        """An agent's function, if it is to be called in this process."""
        if seat is None:
            return None
        agent = self._connection.agents.get(seat.id)
        found = agent.experiment if agent is not None else self._stored_function(seat)
        return None if found is None or self._given_up.get((study, seat.id)) is found else found

    def _stored_function(self, seat: Seat) -> Experimenter | None:
        """Load an agent's stored `experiment` function, if this process has to run it in that agent's place."""
        connection, reference = self._connection, seat.experiments
        if reference in (None, "here") or not (connection.leads or self._stands_in):
            return None
        if seat.desk and connection.in_store(lambda store: store.holder(store_schema.desk(seat.desk))) is not None:
            return None
        if reference not in self._stored:
            try:
                self._stored[str(reference)] = connection.shipping.load_function(str(reference))
            except HexdagError:  # it needs a package that this process lacks
                return None
        return self._stored[str(reference)]

    def _work(self, id_: str, name: str) -> None:
        """Ask the agent `name` for experiments in its turn, until the study ends or it fails too often."""
        study, idle, failures = Study(self._connection, id_, by=name), self._connection.idle_agents, 0
        idle.pop((id_, name), None)
        with suppress(HexdagError, OSError, RuntimeError, TimeoutError):  # as above; `check` starts it again
            while (state := self._turn(study, name)) is not None:
                if (function := self._function(id_, state.seats.get(name))) is None:
                    return
                ended = _ended(state)
                if name in study_of(state).finished:
                    self._rest(study, ended, "")
                    continue
                idle.pop((id_, name), None)
                try:
                    submitted, failures = _asked(function, study), 0
                except StoreUnavailable:
                    raise
                except Exception as error:  # an agent's own code
                    if not (self._connection.open and study.open) or getattr(error, "rule", "") in (
                        "study-over",
                        "left",
                        "control-failed",
                    ):
                        continue
                    failures += 1
                    why = message_of(error)
                    why = why if isinstance(error, Refused) else f"{type(error).__name__}: {why}"
                    study.report_error(why)
                    if failures == MOST_FAILURES:
                        _log.warning("%s is no longer asked for experiments: %s", safe_line(name), safe_line(why))
                        self._given_up[id_, name] = function
                        self._rest(study, sys.maxsize, why)
                        return
                else:
                    if not submitted:
                        self._rest(study, ended, study.errors.get(name, "it has no more ideas"))

    def _rest(self, study: Study, until: int, why: str) -> None:
        """Mark an agent as idle. The study may end now if another agent has finished, or its owner has left."""
        self._connection.idle_agents[study.id, study.agent] = until
        self._rested.add((study.id, study.agent))
        if study_of(study.feed.state).finished or self._stands_in:
            study.end_if_done()
        state = study_of(study.feed.state)
        has_news = state.queue or _ended(study.feed.state) > until
        if not state.ended and study.agent not in state.finished and (until == sys.maxsize or not has_news):
            study.report_idle(why)

    def _turn(self, study: Study, name: str) -> RunState | None:
        """Wait until an agent is to be asked. None if it never will be."""
        idle = self._connection.idle_agents
        seats = study.feed.state.seats
        goes_second = _goes_second(self._function(study.id, seats.get(name)))
        teammates = built_in_teammates(study.feed.state, name)
        functions = {other: self._function(study.id, seats.get(other)) for other in teammates}
        partners = [other for other in teammates if functions[other] and _goes_second(functions[other]) != goes_second]
        modest = {other for other in teammates if _works_one_at_a_time(functions[other])}
        is_built_in = name in seats and seats[name].no_foreign_code
        costs_money = name in seats and "llm" in seats[name].capabilities

        def due(state: RunState) -> bool:
            """Whether to ask this agent now: it has a free share of the slots, or it has to stop."""
            found = study_of(state)
            if _needs_no_agents(found) or halted(state, name):
                return True
            if costs_money and found.control is None and time.time() < found.opened_at + CONTROL_WAIT:
                return False  # a quick control may still fail
            ended, slots = _ended(state), max(1, state.slots)
            # Or its experiment would get between the control's nodes, and run while the limit does not count.
            awaits_control = is_built_in and found.control is None and found.terms.counts_from_first_experiment
            if len(found.queue) + awaits_control >= slots or idle.get((study.id, name), -1) >= ended:
                return False
            resting = {other for other in partners if (study.id, other) in self._rested}
            resting -= {found.experiments[id_].by for id_ in found.queue}  # these only wait for their result
            starting = [other for other in partners if other in state.seats and other not in resting]
            if gives_way(state, name, starting, goes_second=goes_second):
                return False
            eager = [a for a in found.terms.agents if (study.id, a) in self._threads and (study.id, a) not in idle]
            eager = [a for a in eager if not halted(state, a)]
            share = slots_for_each(slots, len(eager), with_one_slot=len(modest.intersection(eager)))
            return sum(found.experiments[id_].by == name for id_ in found.queue) < share

        while self._connection.open:
            with suppress(TimeoutError):
                state = study.feed.wait(due, POLL_INTERVAL)
                if _needs_no_agents(study_of(state)):
                    self._over[study.id] = study, len(study_of(state).extensions)
                elif halted(state, name):
                    self._halted.add((study.id, name))
                else:
                    return state
                break
        return None


def _needs_no_agents(study: StudyState) -> bool:
    return bool(study.ended) or study.full


def _goes_second(function: Experimenter | None) -> bool:
    return isinstance(function, BuiltInFunction) and function.goes_second


def _works_one_at_a_time(function: Experimenter | None) -> bool:
    return isinstance(function, BuiltInFunction) and function.works_one_at_a_time


def _ended(state: RunState) -> int:
    """The number of experiments that have ended, extensions and flags. Each may give an agent a new idea."""
    study = study_of(state)
    return study.news_count - sum(not study.experiments[id_].look for id_ in study.queue)


def _asked(function: Experimenter, study: Study) -> bool:
    """Ask an agent, and submit its answer. Returns whether it had one."""
    if isinstance(function, BuiltInFunction) and (why := function.why_unfit(study.plan)):  # it was invited
        study.report_done(why)
        return False
    answer = function(study)
    if inspect.isawaitable(answer):
        answer = asyncio.run(_awaited(answer))
    if answer is None:
        return False
    if not isinstance(answer, Mapping) or answer.keys() - {*_ARGUMENTS, "summary", "by"}:
        raise TypeError(
            f"experiment must return None or a dict with some of {', '.join(_ARGUMENTS)}, not {answer!r:.80}"
        )
    study.submit(**{key: value for key, value in answer.items() if key != "by"})  # nobody submits in another's name
    return True


async def _awaited(value: Any) -> Any:
    return await value
