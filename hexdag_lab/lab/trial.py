"""`TrialHandle`: the results of a proposal's nodes when a person tried them before the vote."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from ..core.base.errors import RunFailed
from ..core.base.safe_text import safe_line
from ..core.machine.state import RunState
from ..core.runs.run import NodeState, Trial, Tried
from ..runtime.publish.run_view import preview
from ..worker.results.preview import Preview
from .connection.connection import Connection
from .tracebacks import caused_by
from .waiting import await_preview, wait


class TrialHandle(Mapping[str, Any]):
    """The results of a trial, by node. Reading one waits until the trial is over.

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

    def __repr__(self) -> str:
        states = ", ".join(f"{name} {tried.state.value}" for name, tried in self.nodes.items())
        return f"<Trial of {self._proposal} by {safe_line(self.by)}: {states}>"
