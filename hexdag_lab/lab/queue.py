"""`Queue`: a run in which cases keep arriving, and each is handled once."""

from __future__ import annotations

import asyncio
import sys
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import Any, Literal

from hexdag_lab.agents import Agent, name_of
from hexdag_lab.core.base.errors import RunFailed, SchemaError
from hexdag_lab.core.base.field_types import brief
from hexdag_lab.core.base.safe_text import safe, safe_line
from hexdag_lab.core.base.wording import counted, first_lines
from hexdag_lab.core.dag.catalog import Catalog
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.node import NodeRef
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.queues.table import graph_of, is_stage, queue_of
from hexdag_lab.core.machine.queues.troubles import (
    describe_failed_poll,
    describe_held_groups,
    describe_load_failures,
    describe_outage,
    describe_unhandled_messages,
    failed_shared_nodes,
    troubles,
)
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.ratings import Rating
from hexdag_lab.core.runs.run import RunStatus
from hexdag_lab.core.votes.policies.presets import Preset
from hexdag_lab.core.votes.policy import Policy
from hexdag_lab.runtime.publish.cases import CaseList
from hexdag_lab.runtime.publish.health import health_frame
from hexdag_lab.serialization.case_keys import key_fields, keyed_cases

from .kernel import in_cell
from .lazy_results import LazyResults
from .proposal import ProposalHandle
from .question import QuestionHandle
from .queues.adding import add_cases
from .queues.cell import CellStatus
from .queues.rating import rate
from .queues.refusals import ALWAYS_REFUSED
from .queues.rules import ship_rules, warn_of_idle_names
from .queues.sending import send
from .queues.waits import KnownCases
from .results import MAX_EAGER, results_of, warn_user
from .run import Run
from .waiting import awaited, wait

MAX_NAMED = 3  #: failed cases in a warning
MAX_WARNED = 10  #: cancelled cases whose messages a warning names


class Queue(Run):
    """A run in which each case goes through the graph by itself, once, on the version that it began with.

    `Lab.queue` returns one. It has the versions, agents, votes and inbox of a `Run`, and refuses what has no meaning
    for it, such as `fork`.

    As a queue grows:

    - A search, an export, a sort by a value, `to_pandas()`, `actions`, `calls` and the result of a stage take longer,
      because they read all archived cases.
    - Failed cases stay whole in the leader's memory. So does a case with a step of unknown outcome, a lost answer of a
      model, or a vote on a reworded call. Decided requests stay too, compressed.
    - The steps of a source that acts or asks, and its model calls, stay in memory for every poll.
    - A screen's list of calls leaves out archived cases; open a case to see its calls. Beyond 10,000 events, *History*
      and *Story* list only the latest ones, and `events()` has all.
    - `report` lists the 20 newest cases and the 20 newest failed ones, each with the beginning of its value and of its
      last result.

    Example:
        >>> desk = lab.queue("desk", hx.Dag.of(triage, solve, reply))
        >>> desk.add({"T1": "My lamp arrived broken"})
        >>> desk.wait()
        >>> desk.cases["T1"].results["reply"]

    Notes:
        On its budget:

        - The budget compares the sum of the stages' `cost=` with that of their calls, over all cases, so it counts less
          if only some cases exceed `cost=`. An `LLMAgent`'s own `cost=` and `tokens=` hold for the queue's whole life.
        - Once a case is done, the queue begins only as many as its money is likely to finish, and always at least one.
          Its request for money stays open until it is decided, or until midnight renews a daily budget.

        For its agents:

        - An `LLMAgent` with `proposes={"NodeFailed"}` is asked when a case fails on the newest version, unless it has
          an open proposal.
        - `holds=` and `watches=` do not apply to stages, and give a warning. Over MCP, an assistant sees a stage's
          counts and errors, and can retry cases if it is an orchestrator.

        Further limits:

        - While the store is full or unreachable, cases wait and `add` raises. After five minutes, a tool call that
          cannot be recorded raises too. A case whose result finds no room fails. `retry` repeats no action of these
          cases.
        - `prune` and `hexdag-lab gc` never drop a key, a case's value or results, or a shared result that an open case
          needs.
        - A case keeps its place in `concurrency` while it waits for a retry, but not while it waits for money.
        - Up to 100 asking cases wait in place on each worker. Beyond that, or when the worker is needed, a case starts
          its stage again after the decision. Its steps are replayed, but unmarked code runs again.
    """

    cell_status: CellStatus | None = None  #: :meta private:

    @property
    def cases(self) -> CaseList:
        """All cases by key, as they are now."""
        return self.view.cases

    def add(
        self, cases: Any, key: str | Sequence[str] | None = None, done: bool = False, *, by: Agent | str | None = None
    ) -> list[str]:
        """Add cases. A known key never starts again, so it is safe to add the same ones twice.

        If a known key has another value, a case takes it if it has not begun, or has failed before any action. Any
        other is flagged, with a warning. A record that the queue has under another `key` is left out, with a warning.

        With `group=`:

        - If the field is None or empty, the case stands alone. Its `receive` needs `seconds`, and returns None after
          them.
        - If the field is missing, `add` refuses, and adds no case. A poll fails only that case. Once the source is
          mended, it gets its group; retry it. If another case of that group is under way, a retry may have to wait for
          its end.
        - A waiting case that comes again with another value takes that value, and stays in its group.
        - If the queue already has cases, `group=` holds for those that are added afterwards. It cannot be changed
          later.

        Args:
            cases: A dict by key; or with `key`, records or a table.
            key: The field of the key, or several. Keys are texts, so 17 is "17", and ("T1", 2) is "T1/2".
            done: Only record them, because they were handled before.
            by: Somebody who may steer the queue. Defaults to the lab's owner.

        Returns:
            The new keys, once they are journaled.

        Raises:
            SchemaError: If a key is missing, empty or doubled, or a value is above 10 MB. Then no case is added.

        Example:
            >>> desk.add(messages, key=("ticket", "message"))
        """
        if not isinstance(done, bool):
            raise TypeError(f"done must be True or False, not {done!r}")
        who = name_of(by or self._connection.owner)
        new = add_cases(self._connection, self.id, keyed_cases(cases, key), key_fields(key), done=done, by=who)
        status = self.cell_status
        if new and not done and in_cell() and status and status.proposal in self.state.open:
            print(f"New cases run v{self.state.version} until {status.proposal} is approved.")
        return new

    def rate(
        self,
        key: object,
        rating: Literal["good", "bad"] | None,
        note: str = "",
        expect: Mapping[str, Any] | None = None,
        *,
        by: Agent | str | None = None,
        via: str = "",
    ) -> None:
        """Say whether a case went well. This replaces its earlier rating, and proposals are tested against it.

        In the test of a proposal:

        - If the agent has no actions, "good" expects the same results. A summary that now names other numbers or
          addresses is not checked, and is yours to read.
        - The values in `expect` must match exactly, and numbers by their value: `45` and `Decimal("45")` match a call's
          `Decimal("45.00")`. A case is not checked if its tool or stage was renamed, and is wrong if a stage has
          stopped using its tools.

        Args:
            key: The key of the case.
            rating: "good" expects the same actions again, prose aside. None removes the rating.
            note: Why, for people and agents to read.
            expect: What a "bad" case should have done. A tool's name takes None for no call, some arguments of a
                call, or a list with those of all its calls. A stage's name takes its result, or some fields of that.
            by: A person. Defaults to the lab's owner.
            via: How it was submitted, for the audit.

        Raises:
            SchemaError: If the case is unknown, or a tool, a stage or a field in `expect`.
            Refused: If `by` is no person, or the case has not run.

        Example:
            >>> desk.rate("T2", "bad", note="used for months", expect={"refund": None})
        """
        who = name_of(by or self._connection.owner)
        rate(self._connection, self.view, key, rating, note=note, expect=expect, by=who, via=via)

    @property
    def ratings(self) -> dict[str, Rating]:
        """The ratings by key, the oldest first. Each has its `value`, `note`, `expect`, `by` and `at`."""
        return dict(sorted(queue_of(self.state).ratings.items(), key=lambda pair: pair[1].at))

    def propose_rules(
        self,
        *,
        policy: Policy | Preset | None = None,
        tool_policy: Policy | Preset | None = None,
        catalog: Catalog | None = None,
        by: Agent | str | None = None,
        reason: str = "",
        title: str = "",
    ) -> ProposalHandle:
        """Propose who decides from now on, or what agents may add. A rule that is left out stays as it is.

        The present `policy` decides this as if it touched every node. It also needs the yes of the owner, or of a
        person who decides calls now. Open requests then go to the new deciders, and those who lose a say get a notice.

        Open requests keep their ids. Earlier votes on them no longer count, a deadline starts again, and a call that is
        approved already runs. A `catalog` is stored with its code, and a model is offered only its operations, whatever
        the lab's catalog has.

        Args:
            policy: Whose votes decide a change.
            tool_policy: Whose votes decide the calls of tools that need approval.
            catalog: All operations from which agents may make nodes.
            by: The proposer. Defaults to the lab's owner.
            reason: Why, for the voters to read.
            title: The heading of its card.

        Raises:
            Refused: If the members could not satisfy a policy, or if it waits for nobody.

        Example:
            >>> desk.propose_rules(tool_policy=hx.Owners({"*": ["lena", "omar"]}), reason="Lena is away")
        """
        rules = ship_rules(self._connection.shipping, policy, tool_policy, catalog)
        proposal = self.proposed(by, Changeset.on(self.dag), reason, steers=rules, title=title)
        warn_of_idle_names(self.state, rules)
        return proposal

    def health(self, by: Literal["version", "day"] = "version") -> Any:
        """Return a DataFrame of how the cases have gone, by the version or the day on which each first began.

        It counts the `cases` that have run and ended, and those of them that have ever `failed`, have `failed_tests`,
        were `overruled` by a person's rejection or correction, are `rated_bad`, or were done without any person, as
        `automatic`. `tool_errors` counts those in which a marked tool has raised, even if the error was handled.
        `cost` is the mean, in dollars. `seconds` of work, and the seconds `waited` by those that have waited for
        people, are medians, to within 5 %.

        Args:
            by: "version", or "day" for the days in UTC.

        Example:
            >>> desk.health().loc[4, "failed"]
            >>> desk.health(by="day")["cases"].plot.bar()
        """
        return health_frame(self.state, by)

    def poll(self) -> None:
        """Read the source node again. This returns at once; `wait` covers the poll and its cases.

        Raises:
            Refused: If the source is an input.

        Notes:
            These rules hold for every poll:

            - Polls never overlap or pile up, because `every` counts from the end of the last one.
            - If the source calls tools or models, each poll calls them again. Only the actions of a failed poll are
              replayed.
            - The nodes above the source keep their results, unless they have failed. So fetch the cases in the source
              itself.
            - A source's result is that of its last poll, in every process. There is none during a poll, or after a
              failed one. The lab stores one copy, and deletes the one before. Without that copy, as for `desk.at(…)`,
              you get a warning and the listed cases' own values.
        """
        self._connection.command(self.id, ms.Poll(time.time(), self._connection.owner.id))

    def retry(  # type: ignore[override]
        self,
        node: NodeRef | None = None,
        by: Agent | str | None = None,
        reason: str = "",
        *,
        items: Iterable[Any] | None = None,
        in_reply_to: ProposalHandle | str = "",
        title: str = "",
    ) -> list[str] | ProposalHandle:
        """Move failed cases to the newest version, and run them again.

        A case that has not acted starts over. Any other replays its steps through its last action, and goes on there.

        It keeps the results of its stages through the last one that acted, by name. If that stage was renamed, a
        further call of the same tool needs a vote. If it was edited, and the one below it that failed was not, it runs
        again with its steps replayed, unless it has `effects=True`. If both were edited, that takes a second retry.

        Args:
            node: A stage, for the cases that have failed there. Any other node is retried as by `Run.retry`.
            by: Somebody who may steer the queue. Defaults to the lab's owner.
            reason: As in `Run.retry`.
            items: The keys of the cases, which may also be cancelled or listening. Defaults to all failed ones.
            in_reply_to: As in `Run.retry`.
            title: As in `Run.retry`.

        Returns:
            The keys of these cases; for a node that is not a stage, the proposal.

        Raises:
            Refused: If one of `items` is in another state, was cancelled before a later case of its group began, or has
                finished a stage with `effects=True` that seems renamed.
        """
        is_keys = isinstance(node, list | tuple | set | int)
        if is_keys or (node in self.cases and node not in self.dag):
            raise TypeError('name cases with a keyword, as in retry(items=["T1"])')
        keys = None if items is None else self._keys(items)
        if node is not None and keys is None:
            name = self._known(node)
            if not is_stage(self.state, name):
                return super().retry(name, by, reason, in_reply_to=in_reply_to, title=title)
            rows = queue_of(self.state).cases.values()
            keys = tuple(row.key for row in rows if row.state == "failed" and row.stage == name)
        self._connection.surroundings.update(self.id)  # a corrected key
        who = name_of(by or self._connection.owner)
        return send(self._connection, self.id, [ms.RetryCases(time.time(), who, keys)])

    def cancel(  # type: ignore[override]
        self,
        by: Agent | str | None = None,
        reason: str = "",
        *,
        items: Iterable[Any] | None = None,
        in_reply_to: ProposalHandle | str = "",
    ) -> list[str] | ProposalHandle:
        """End some cases, and withdraw their requests. Without `items`, propose to end the whole queue.

        The messages that such a case has received start no case. A warning names them.

        Args:
            by: Somebody who may steer the queue. Defaults to the lab's owner.
            reason: As in `Run.cancel`.
            items: The keys of the cases. An empty list cancels nothing.
            in_reply_to: As in `Run.cancel`.

        Returns:
            The keys of the cases that were cancelled; without `items`, the proposal.
        """
        is_keys = not isinstance(by, Agent | str | None)
        if is_keys or (by in self.cases and by not in self.agents):
            raise TypeError('name cases with a keyword, as in cancel(items=["T1"])')
        if items is None:
            return super().cancel(by, reason, in_reply_to=in_reply_to)
        who = name_of(by or self._connection.owner)
        cancelled = self._cancel_cases(who, items)
        rows = filter(None, map(queue_of(self.state).case, cancelled))
        if texts := list(filter(None, map(describe_unhandled_messages, rows))):
            warn_user(safe("\n".join(first_lines(texts, MAX_WARNED))), UserWarning)
        return cancelled

    def _cancel_cases(self, by: str, items: Iterable[Any]) -> list[str]:
        return send(self._connection, self.id, [ms.CancelCases(time.time(), by, self._keys(items))])

    def _keys(self, items: Any) -> tuple[str, ...]:
        if isinstance(items, str | bytes) or not isinstance(items, Iterable):
            raise SchemaError(f"items must be a list of keys, as in items=[{brief(items)}]")
        cases = self.cases
        return tuple(cases.find(item).key for item in items)

    def results(self) -> dict[str, Any]:
        """Return the results so far, by node. That of a stage is a dict by key."""
        view = self.view
        stages = graph_of(view.state).stages
        shared = results_of(self._connection, view, readable=True)
        if len(view.cases) <= MAX_EAGER:
            return {**shared, **{stage: view.result(stage) for stage in stages}}
        promise = partial(self._connection.unread.promise, run=self.id, version=view.state.version)
        unread = dict(dict.items(shared))  # any other copy would load the source's cases
        return LazyResults(unread | {stage: promise(partial(view.result, stage)) for stage in stages})

    def wait(self, timeout: float | None = None) -> dict[str, Any]:
        """Wait for a poll under way, and until the cases known by then have ended. `await desk` does the same.

        It waits for their tests too, but for no case that listens or is behind one. Failed cases give a warning.

        Args:
            timeout: The maximum number of seconds to wait.

        Returns:
            The `results`.

        Raises:
            RunFailed: If the queue was cancelled, or a node has failed that every case needs.
            TimeoutError: After `timeout` seconds.
            WouldBlock: In a cell, if only a click could let these cases end.
        """
        known = KnownCases(self.state)
        try:
            wait(self.feed, _telling_of_delay(known.have_ended), timeout, known.people_needed)
        except TimeoutError as error:
            reasons = troubles(self.state)
            if unloadable := describe_load_failures(self.state):
                reasons.append(unloadable)
            if not known.has_polled(self.state):
                reasons.append("a poll is still under way")
            raise TimeoutError("; ".join([str(error), f"it has {self.cases}", *reasons])) from None
        return self._outcome()

    async def _awaited(self) -> dict[str, Any]:
        known = KnownCases(self.state)
        await awaited(self.feed, _telling_of_delay(known.have_ended), known.people_needed)
        return await asyncio.to_thread(self._outcome)

    def wait_for_inbox(self, timeout: float | None = None) -> list[ProposalHandle | QuestionHandle]:
        """Wait until each case that `wait` covers has ended or needs a person, and return the `inbox`.

        Args:
            timeout: The maximum number of seconds to wait.

        Raises:
            TimeoutError: After `timeout` seconds.
        """
        stand_still = _telling_of_delay(KnownCases(self.state).stand_still)
        wait(self.feed, stand_still, timeout, lambda _: "", mentions_rejections=False)
        self._connection.surroundings.warn(self.id)
        self._warn_of_failed_poll()
        return self.inbox()

    def _warn_of_failed_poll(self) -> None:
        if text := describe_failed_poll(self.state):
            warn_user(safe(text), UserWarning)

    def _outcome(self) -> dict[str, Any]:
        """What `wait()` returns: the results so far, with a warning for failed cases and polls."""
        self._connection.surroundings.warn(self.id)
        view = self.view
        if view.status is RunStatus.CANCELLED:
            raise RunFailed(f"queue {self.id} is CANCELLED, with {view.cases}", {})
        for name in failed_shared_nodes(view.state):
            text = f"no case of queue {self.id} can begin, because {name} has failed: {view.node(name).failure}"
            raise RunFailed(f"{text}; retry({name!r}) runs it again", {})
        self._warn_of_failed_poll()
        if view.cases.counts.get("failed"):
            failed = view.cases.page(only="failed", size=MAX_NAMED)
            errors = "; ".join(f"{case.key} in {case.stage}: {case.error}" for case in failed.cases)
            text = f"queue {self.id} has {counted(failed.total, 'failed case')} ({errors})"
            text += ". retry() runs them again, on the newest version"
            if queue_of(view.state).holding:
                held = describe_held_groups(view.state)
                text += f". {held or 'A failed case holds its group until it is retried or cancelled'}"
            warn_user(safe(text), UserWarning)
        return self.results()

    def __dir__(self) -> list[str]:
        # Completion leaves these out. They stay callable, because their errors say what to do instead.
        return [name for name in super().__dir__() if name not in ALWAYS_REFUSED]

    def __repr__(self) -> str:
        if self._connection.feed(self.id).deleted:
            return f"<Queue {self.id}: deleted>"
        return safe_line(f"<Queue {self.id}: {self.status}, v{self.state.version}, {self.cases}>")


def _telling_of_delay(is_over: Callable[[RunState], bool]) -> Callable[[RunState], bool]:
    """Wrap `is_over` to tell the user once of an outage or an unloadable version, which can last for hours."""
    has_told = False

    def check(state: RunState) -> bool:
        nonlocal has_told
        text = describe_outage(state) or describe_load_failures(state)
        if text and not has_told and queue_of(state).ready:
            has_told = True
            print(safe(f"{text}. The queue keeps trying, even if you interrupt this wait."), file=sys.stderr)
        return is_over(state)

    return check
