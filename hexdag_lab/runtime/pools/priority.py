"""The order in which a pool starts attempts when it has more of them than slots."""

from __future__ import annotations

from hexdag_lab.core.runs.attempt import Task

LATEST = 60.0  #: seconds; an attempt that has waited this long starts before all newer ones

Priority = tuple[float, float]
"""The minute of submission, and the place within it; the lowest starts first."""

FIRST: Priority = (0.0, 0.0)


class Priorities:
    """The priorities of attempts across all runs of one pool."""

    def __init__(self) -> None:
        self._longest: dict[str, int] = {}  # run -> the length of its longest chain so far

    def place(self, task: Task) -> float:
        """The place of a task; the lowest starts first. It depends on the length of the chain below the task, relative
        to the longest chain of its run. With absolute lengths, a run with long chains would block all others."""
        longest = self._longest[task.run] = max(task.priority, self._longest.get(task.run, 1))
        return -task.priority / longest

    def of(self, task: Task, now: float) -> Priority:
        """The priority of a task that is submitted at `now`, in seconds of a monotonic clock."""
        return now // LATEST, self.place(task)

    def end(self, run: str) -> None:
        """Forget a run that is over."""
        self._longest.pop(run, None)
