"""`TrialHandle`: the results of nodes that a person has tried without changing the run."""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping
from typing import Any

from hexdag_lab.core.base.errors import RunFailed, SchemaError
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.screens import bundle
from hexdag_lab.core.dag.node import NodeRef, name_of
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.trials.record import TrialPlan
from hexdag_lab.core.runs.run import NodeState, Trial, Tried
from hexdag_lab.runtime.publish.conversations.conversation import RecordedConversation
from hexdag_lab.runtime.publish.conversations.reader import ConversationReader
from hexdag_lab.runtime.publish.conversations.rewinds import rewound_in
from hexdag_lab.runtime.publish.run_view import RunView, preview
from hexdag_lab.runtime.publish.step_list import RecordedStep
from hexdag_lab.runtime.publish.trial_reader import TrialReader
from hexdag_lab.serialization.preview import Preview

from .connection.connection import Connection
from .tracebacks import caused_by
from .waiting import await_preview, wait


class TrialHandle(Mapping[str, Any]):
    """The results of a trial, by node. Reading one waits until the trial is over.

    If an item fails, `changed_items` has its error, and `wait` raises. A rewind fails if the code does not repeat a
    recorded step. An answer that a rewind has given to another prompt is never replayed.

    Example:
        >>> p.try_out()["fit"]
    """

    def __init__(self, connection: Connection, run: str, proposal: str) -> None:
        self._connection, self._run, self._proposal = connection, run, proposal
        self._pin = connection.feed(run).pin()  # keeps the run in memory

    @property
    def _trial(self) -> Trial:
        return self._connection.feed(self._run).state.trials[self._proposal]

    @property
    def by(self) -> str:
        """The person who started the trial."""
        return self._trial.by

    @property
    def at(self) -> float:
        """When it started, in unix seconds."""
        return self._trial.at

    @property
    def over(self) -> bool:
        """Whether the trial has ended."""
        return self._trial.over

    @property
    def nodes(self) -> Mapping[str, Tried]:
        """The current state of each node, with `state`, `seconds`, `why`, `failure`, `sampled` and `used_dry_run`."""
        return self._trial.nodes

    def wait(self, timeout: float | None = None) -> dict[str, Any]:
        """Wait until all nodes have ended.

        Args:
            timeout: The maximum number of seconds to wait.

        Returns:
            The results by node.

        Raises:
            RunFailed: If a node has failed.
            TimeoutError: After `timeout` seconds.
        """
        self._wait(timeout)
        bad = [f"{name}: {tried.why}" for name, tried in self.nodes.items() if tried.state is NodeState.FAILED]
        if bad:
            error = RunFailed(f"the trial of {self._proposal} has failed ({'; '.join(bad)})", dict(self))
            failure = next((tried.failure for tried in self.nodes.values() if tried.failure), None)
            raise error if failure is None else caused_by(error, failure)
        return dict(self)

    def changed_items(self, node: NodeRef | None = None, *, timeout: float | None = None) -> Any:
        """Wait, and return a pandas DataFrame of the items that have ended otherwise than in the run.

        It has `item`, `before` and `after`. An error stands as text, and `before` is None if the run had no result.

        Args:
            node: The map, if the trial has several.
            timeout: The maximum number of seconds to wait.

        Raises:
            RunFailed: If the trial has ended before all its items have.
            SchemaError: If the trial has no such map.
        """
        self._wait(timeout)
        reader = self.reader
        name = _one_of(reader.maps, node, "map")
        tried, items = self.nodes[name], reader.state.nodes[name].items
        has_failed_items = items.failed and items.done + len(items.failed) == items.total
        if tried.result is None and not has_failed_items:
            self.wait()
            raise RunFailed(f"{name} is {tried.state} in the trial of {self._proposal}: {tried.why}", dict(self))
        return reader.changes(name).to_pandas()

    def steps(self, node: NodeRef | None = None, item: Any = None) -> list[RecordedStep]:
        """Wait, and return the steps that the trial has taken, as `Run.steps` does.

        Args:
            node: The node, if the trial has several.
            item: In a map, the item's position or key. Defaults to all that were tried.

        Raises:
            SchemaError: If the trial has no such node or item.
        """
        self._wait()
        return self.reader.steps(_one_of(list(self.nodes), node, "node"), item)

    def conversation(self, node: NodeRef | None = None, item: Any = None) -> RecordedConversation:
        """Wait, and return the `steps` as one conversation, as `Run.conversation` does.

        Args:
            node: The node, if the trial has several.
            item: In a map, the item's position or key. A rewind needs none.

        Raises:
            SchemaError: If the trial has no such node or item.
        """
        self._wait()
        name = _one_of(list(self.nodes), node, "node")
        if item is None and self.rewound is not None:
            item = self.rewound[1]
        elif item is not None:
            self.reader.steps(name, item, previews=True)  # it says which items were tried
        return ConversationReader(name, trial=self.id).read(self._view, item)

    @property
    def id(self) -> str:
        """That of its proposal, or one such as "run-1/trial2"."""
        return self._proposal

    @property
    def rewound(self) -> tuple[str, str | None] | None:
        """The node that it rewinds, with the key of its item.

        :meta private:"""
        return rewound_in(self._connection.feed(self._run).state.trial_records[self.id].plan)

    @property
    def has_maps(self) -> bool:
        """Whether it runs items.

        :meta private:"""
        return self.id in self._view.state.trial_records and bool(self.reader.maps)

    @property
    def _view(self) -> RunView:
        read = self._connection.client.reader(self._run)
        return RunView(self._connection.feed(self._run).state, read, self._connection.owner.id)

    @property
    def reader(self) -> TrialReader:
        """Reads its items and steps so far.

        :meta private:"""
        return TrialReader(self._view, self._proposal, self._connection.client.reader(self._run))

    def _wait(self, timeout: float | None = None) -> None:
        def over(state: RunState) -> bool:
            return state.trials[self._proposal].over

        wait(self._connection.feed(self._run), over, timeout, lambda state: "")

    def preview(self, node: str) -> Preview:
        """Return the preview of a node's result, as `Run.result_preview` does."""
        await_preview(self._connection.feed(self._run), lambda _: self.nodes[node].preview)
        return preview(self._read, node, self.nodes[node])

    def _read(self, node: str, fence: int, kept: Any) -> Any:
        return self._connection.shipping.read(kept, f"the result of {node} in the trial")

    def __getitem__(self, node: str) -> Any:
        self._wait()
        tried = self.nodes[node]
        if tried.result is None:
            raise KeyError(f"{node} has no result in this trial: it is {tried.state}, {tried.why}")
        return self._read(node, tried.fence, tried.result)

    def __iter__(self) -> Iterator[str]:
        self._wait()
        return iter([name for name, tried in self.nodes.items() if tried.result is not None])

    def __len__(self) -> int:
        return sum(1 for _ in self)

    def __bool__(self) -> bool:
        return True

    def _repr_mimebundle_(self, **_: Any) -> dict[str, Any]:
        return bundle(self, str(self))

    def __str__(self) -> str:
        if not (self.over and self.has_maps):
            return repr(self)
        reader = self.reader
        return "\n".join([repr(self), *(safe_line(line) for name in reader.maps for line in reader.lines(name))])

    def __repr__(self) -> str:
        states = ", ".join(f"{name} {tried.state.value}" for name, tried in self.nodes.items())
        return f"<Trial of {self._proposal} by {safe_line(self.by)}: {states}>"


def _one_of(names: list[str], node: NodeRef | None, kind: str) -> str:
    if node is None and len(names) == 1:
        return names[0]
    if node is not None and name_of(node) in names:
        return name_of(node)
    if not names:
        raise SchemaError(f"this trial has no {kind}; .wait() returns its results")
    raise SchemaError(f"name a {kind} of this trial: {', '.join(names)}")


def start_trial(
    connection: Connection, run: str, plan: TrialPlan, *, by: str = "", via: str = "notebook"
) -> TrialHandle:
    """Start a trial without a proposal, by default in the name of the lab's owner."""
    feed = connection.feed(run)
    id_ = f"{run}/trial{len(feed.state.trials) + 1}"  # "t1" is a call of a tool
    connection.surroundings.update(run)
    connection.command(run, ms.TryOut(time.time(), id_, by or connection.owner.id, via, sample=False, plan=plan))
    feed.wait(lambda state: id_ in state.trials, 30)
    return TrialHandle(connection, run, id_)
