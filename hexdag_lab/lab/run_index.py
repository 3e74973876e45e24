"""Reads the list of runs of a store, and what they show about voters."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.serial import loads
from hexdag_lab.core.machine.proposals.outcomes import lessons
from hexdag_lab.core.machine.steps.record import MAX_EARLIER_ACTIONS
from hexdag_lab.core.studies.terms import is_study
from hexdag_lab.core.votes.credit import ToolCredit, latest_credits
from hexdag_lab.core.votes.trust import Lesson
from hexdag_lab.ports import Store
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.journal import Journal, values_of
from hexdag_lab.runtime.journal.run_list import deletions, listed_runs, no_such_run
from hexdag_lab.runtime.process_ids import same_process

GOING_ON = ("RUNNING", "PAUSED")
MAX_EARLIER_RUNS = 50  #: whose actions are read at each start


class RunRow(NamedTuple):
    """A run in a list of runs.

    Attributes:
        version: The number of its latest version.
        done: The number of nodes that are done.
        nodes: The total number of nodes.
        open: The number of open proposals.
        by: Who started it.
        started: When it started, in unix seconds.
        led: Whether a live process leads it.
    """

    id: str
    status: str
    version: int
    done: int
    nodes: int
    open: int
    by: str
    started: float
    led: bool

    @property
    def dry_run(self) -> bool:
        """Whether it only lists its actions."""
        return False

    @property
    def cases(self) -> Mapping[str, int] | None:
        """For a queue, the number of its cases in each state; None for any other run."""
        return None

    @property
    def goal(self) -> str:
        """The beginning of its goal; empty if it has none."""
        return str(self._asdict().get("goal", ""))

    @property
    def is_goal_unmet(self) -> bool:
        """Whether the latest answer of its `done_when` is no."""
        check = self._asdict().get("goal_check")
        return check is not None and check["met"] is False

    @property
    def is_goal_unchecked(self) -> bool:
        """Whether the latest check of its `done_when` has given neither yes nor no."""
        check = self._asdict().get("goal_check")
        return check is not None and check["met"] is None


class _ExtendedRow(RunRow):
    """The row of a queue, a dry run, or a run with a goal. A further field would break programs that unpack it."""

    extras: Mapping[str, Any] = FrozenDict()

    @property
    def dry_run(self) -> bool:
        return "dry_run" in self.extras

    @property
    def cases(self) -> Mapping[str, int] | None:
        return self.extras.get("cases")

    def __repr__(self) -> str:
        extras = "".join(f", {name}={value!r}" for name, value in self.extras.items())
        return f"{repr(RunRow(*self)).removesuffix(')')}{extras})"

    def _asdict(self) -> dict[str, Any]:
        return {**super()._asdict(), **self.extras}


async def run_ids(store: Store, *, studies: bool = False) -> list[str]:
    """The ids of all runs, the latest last."""
    return [id_ for id_ in await listed_runs(store) if studies or not is_study(id_)]


def is_led_by(holder: str | None, summary: Mapping[str, Any]) -> bool:
    if holder is None:
        return False
    writer: str = summary.get("leader", holder)
    if summary["status"] in GOING_ON:
        return writer == holder
    return same_process(writer, holder)  # to attach a resting run writes nothing, so it keeps an earlier lead's name


async def run_rows(store: Store, here: set[str] | None, *, studies: bool = False) -> list[RunRow]:
    """All runs, the latest last. `here`: the active runs of this process; None if it does not lead. `studies`: include
    the unlisted runs of studies."""
    return await run_rows_of(store, here, await run_ids(store, studies=studies))


async def run_rows_of(store: Store, here: set[str] | None, ids: list[str]) -> list[RunRow]:
    """The rows of some runs. `here` is as in `run_rows`."""
    holder = await store.holder(store_schema.LEADER)
    rows = []
    summaries = await values_of(store, [store_schema.summary(id_) for id_ in ids])
    for id_, found in zip(ids, summaries, strict=True):
        if found is not None:
            s = json.loads(found.data)
            led = id_ in here if here is not None else is_led_by(holder, s)
            what = (s["status"], s["version"], s["done"], s["nodes"], s["open"], s["by"], s["started"])
            row = RunRow(id_, *what, led=led)
            if extras := {name: s[name] for name in ("cases", "dry_run", "goal", "goal_check") if name in s}:
                row = _ExtendedRow(*row)
                row.extras = extras
            rows.append(row)
    return rows


async def lessons_of(store: Store, journal: Journal, here: Mapping[str, tuple[Lesson, ...]]) -> list[Lesson]:
    """The outcomes of proposals in all runs of a store, the first run first. `here`: those of active runs of this
    process.

    A finished run has them in the store; for others, the journal is folded."""
    found = list[Lesson]()
    runs = await run_ids(store)
    for run, written in zip(runs, await values_of(store, [store_schema.lessons(run) for run in runs]), strict=True):
        if run in here:
            found += here[run]
        elif written is not None:
            found += loads(written.data)
        else:
            found += lessons((await journal.state(run))[0])
    return found


async def credits_of(store: Store) -> FrozenDict[ToolCredit]:
    """What agents have earned under `EarnedTrust` in all runs of a store."""
    written = await values_of(store, [store_schema.tool_credits(run) for run in await run_ids(store)])
    return latest_credits(entry for of_run in written if of_run is not None for entry in loads(of_run.data))


async def actions_of(store: Store) -> FrozenDict[str]:
    """The digests of the latest actions in the latest runs of a store, each with its run."""
    runs = (await run_ids(store))[-MAX_EARLIER_RUNS:]
    written = await values_of(store, [store_schema.actions(run) for run in runs])
    found = [(digest, run) for run, value in zip(runs, written, strict=True) if value for digest in loads(value.data)]
    return FrozenDict(dict(found[-MAX_EARLIER_ACTIONS:]))


async def free_id(store: Store) -> str:
    """The next name "run-N" that no run has, or had."""
    deleted = await deletions(store)
    number = len({*await run_ids(store), *deleted}) + 1
    while f"run-{number}" in deleted or await store.get(store_schema.summary(f"run-{number}")) is not None:
        number += 1
    return f"run-{number}"


def checked_id(id_: Any, what: str = "a run id") -> str:
    """The id of a run, or another name, if it is valid."""
    if not isinstance(id_, str) or not 0 < len(id_) <= 100 or not all(c.isalnum() or c in "-_." for c in id_):
        raise ValueError(f"{what} must be at most 100 letters, digits, '-', '_' and '.', not {id_!r}")
    return id_


def unknown_id(kind: str, id_: str, run: str, known: Iterable[str]) -> Refused:
    """Return the error for a "proposal" or "question" that a run does not have."""
    last = ", ".join(list(known)[-3:])
    fix = f"use one of run.{kind}s, such as {last}" if last else f"it has no {kind}s"
    return Refused(f"there is no {kind} {id_!r} in run {run}", rule=f"unknown-{kind}", fix=fix)


async def summary_of(store: Store, run: str) -> dict[str, Any]:
    """A run's summary. Raises `Refused` where there is no such run."""
    found = await store.get(store_schema.summary(run))
    if found is None:
        raise await no_such_run(store, run)
    summary: dict[str, Any] = json.loads(found.data)
    return summary
