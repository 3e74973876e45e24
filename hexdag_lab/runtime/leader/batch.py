"""`Batch`: the decisions of one step of the controller: events to journal, effects to perform, answers to give.

It is filled message by message. Each message is decided completely or not at all.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from typing import Any

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.serial import dumps
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.decide import apply
from hexdag_lab.core.machine.events import AnyEvent
from hexdag_lab.core.machine.messages import Message
from hexdag_lab.core.machine.proposals.outcomes import lessons
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Sign, TakesParams, unsigned, without_catalog
from hexdag_lab.core.votes.credit import ToolCredit
from hexdag_lab.runtime.artifacts import cache
from hexdag_lab.runtime.journal import hash_chain, store_schema
from hexdag_lab.runtime.journal.hmac_key import HmacKey
from hexdag_lab.runtime.journal.journal import summary
from hexdag_lab.worker.failures import message_of

from .inbox import InboxItem

#: after these events, the outcomes of a run are saved, because the next run starts with them
ENDS = (ev.RunFinished, ev.ProposalJudged)
MOST_LESSONS = 256  #: for one run; forgetting leaves less than a twelfth of earlier outcomes
MOST_BYTES = 60_000  #: that every store takes under one key


class Batch:
    """The decisions of one step, for all runs. `states` has the runs before the step, and is not changed.

    The other arguments give the pure core what it cannot know. `earliest_time` returns the earliest time for a run's
    next event, `sign` signs a value with the lab's key, and `takes_params` says whether an operation of the catalog
    accepts a node's parameters.
    """

    def __init__(
        self,
        states: dict[str, RunState],
        earliest_time: Callable[[str, RunState], float] = lambda run, state: 0.0,
        sign: Sign = unsigned,
        takes_params: TakesParams = without_catalog,
    ) -> None:
        self._before = states
        self._earliest_time, self._sign, self._takes_params = earliest_time, sign, takes_params
        self.sent: list[InboxItem] = []  #: messages from one run to another, which are not decided yet
        self.states: dict[str, RunState] = {}  #: run -> its state after the batch, if it has events
        self.touched: dict[str, None] = {}  #: ordered set of the runs that still need a `Dispatch` of ready nodes
        self.started: list[str] = []  #: the runs that this batch starts
        self.events: dict[str, list[AnyEvent]] = {}  #: run -> its new events
        self.rows: dict[str, list[bytes]] = {}  #: `events`, encoded for the journal
        self.links: dict[str, hash_chain.Link] = {}  #: run -> the new end of its hash chain
        self._effects: dict[str, list[ef.Effect]] = {}  # run -> what is to be done after the commit
        self._forget: dict[str, list[tuple[str, int]]] = {}  # run -> the attempts whose results the pool may drop
        self.replies: list[tuple[InboxItem, Any]] = []  #: commands with their answers
        self.cache_entries: dict[str, bytes | None] = {}  #: new entries of the cache of results
        self.offset = 0  #: how far the store's stream of commands has been decided

    def state(self, run: str) -> RunState:
        """A run as it would be after the decisions so far."""
        return self.states.get(run) or self._before.get(run) or RunState()

    def apply(self, run: str, message: Message, item: InboxItem | None) -> None:
        """Decide a message, and add its events and effects to the batch. `item` gets the reply after the commit."""
        old_state = self.state(run)
        earliest_time = self._earliest_time(run, old_state)
        state, events, effects = apply(old_state, message, earliest_time, self._sign, self._takes_params)
        rows = [dumps(event) for event in events]  # first, so that the batch is unchanged if this raises
        if not old_state.started and state.started:
            self.started.append(run)
        if events:
            self.states[run] = state
            self.events.setdefault(run, []).extend(events)
            self.rows.setdefault(run, []).extend(rows)
        if state.started:  # the run may have nodes to submit now, so add it to the set
            self.touched[run] = None
        # Replies, messages to other runs and new entries of the cache (`Index`) become part of the commit.
        # The other effects are carried out after it, with all of a run's `Forget`s as one.
        for effect in effects:
            if isinstance(effect, ef.Reply):
                if item is not None:
                    self.replies.append((item, effect.value))
            elif isinstance(effect, ef.Send):
                self.sent.append(InboxItem(effect.run, effect.message))
            elif isinstance(effect, ef.Index):
                run_start_time = state.versions[0].at
                self.cache_entries |= cache.entries(run, run_start_time, effect)
            elif isinstance(effect, ef.Forget):
                self._forget.setdefault(run, []).extend(effect.attempts)
            else:
                self._effects.setdefault(run, []).append(effect)

    def effects(self) -> dict[str, list[ef.Effect]]:
        """The effects of each run, in order. The results that the pool may delete come last, in one effect."""
        last = {run: [ef.Forget(tuple(attempts))] for run, attempts in self._forget.items()}
        return {run: [*self._effects.get(run, ()), *last.get(run, ())] for run in {**self._effects, **last}}

    def writes(
        self, leader: str, links: Mapping[str, hash_chain.Link], hmac_key: HmacKey
    ) -> tuple[dict[str, bytes | None], dict[str, list[bytes]]]:
        """Return what the batch's commit writes: the values to put by key, and the rows to append by stream.

        A run's journal has a hash chain, which shows if somebody changes it. `links` has the last link of each chain.
        The new last links are recorded in `self.links`, which the controller takes over once the commit has succeeded.
        """
        appends, puts = dict[str, list[bytes]](), dict[str, bytes | None]()
        for run, rows in self.rows.items():
            state = self.states[run]
            last_link = links.get(run) or hash_chain.begin(run)
            new_link = self.links[run] = hash_chain.linked(last_link, rows)
            appends[store_schema.journal(run)] = rows
            appends[store_schema.chain(run)] = [hash_chain.pack(new_link)]
            # The run's summary has the signed end of its chain.
            head = hash_chain.signed_head(run, new_link, state.at, hmac_key)
            summary_row = {**summary(state), "leader": leader, "head": hash_chain.packed_head(head)}
            puts[store_schema.summary(run)] = json.dumps(summary_row).encode()
        for run in self.events:
            puts |= self._records_for_later_runs(run)
        puts |= self.cache_entries
        if self.started:
            appends[store_schema.RUNS] = [run.encode() for run in self.started]
        for item, value in self.replies:
            if item.command:  # it came from another process, which reads the answer from the store
                puts[store_schema.reply_key(item.command)] = store_schema.pack_reply(_plain(value))
        return puts, appends

    def _records_for_later_runs(self, run: str) -> dict[str, bytes]:
        """Return, by key, what later runs are to learn from this one, if the batch has changed any of it."""
        state, events, records = self.states[run], self.events[run], {}
        # Lessons: how the run's proposals turned out, from which voters earn their trust.
        if any(isinstance(event, ENDS) for event in events) and state.resting:
            records[store_schema.lessons(run)] = _lessons(state)
        # Credits: the trust that was earned on calls of tools.
        tool_credits = _credits(state)
        old_state = self._before.get(run) or RunState()
        if tool_credits and tool_credits != _credits(old_state):
            records[store_schema.tool_credits(run)] = _latest_that_fit(tool_credits)
        # The latest actions, so that a later run can warn if it repeats one.
        if (actions := state.steps.latest_actions) and _saves_actions(state, events):
            records[store_schema.actions(run)] = _latest_that_fit(actions)
        return records


def _saves_actions(state: RunState, events: list[AnyEvent]) -> bool:
    """To write their list after each action would slow a node down. One that had a vote is likely to get another."""
    if state.resting or any(isinstance(event, ev.NodeParked) for event in events):
        return True
    return any(state.steps.entries[event.step].approved_by for event in events if isinstance(event, ev.StepEnded))


def _lessons(state: RunState) -> bytes:
    """The latest outcomes of a run, as many as there is room for."""
    return _latest_that_fit(lessons(state)[-MOST_LESSONS:])


def _credits(state: RunState) -> tuple[tuple[str, ToolCredit], ...]:
    """The credits that a run has changed, by their keys, the latest last."""
    changed = []
    for key, account in state.tools.accounts.items():
        if account.counted.at >= state.versions[0].at:
            changed.append((key, account.final if state.resting else account.current))
    return tuple(sorted(changed, key=lambda entry: entry[1].at))


def _latest_that_fit(kept: tuple[object, ...]) -> bytes:
    while len(text := dumps(kept)) > MOST_BYTES:
        kept = kept[(len(kept) + 1) // 2 :]
    return text


def _plain(value: Any) -> Any:
    """An answer that another process can read."""
    return value if isinstance(value, Refused) or not isinstance(value, Exception) else Refused(message_of(value))
