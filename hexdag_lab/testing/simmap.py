"""Maps in the simulated world: the reports of an attempt, and the audit of what the journal has made of them.

An item is a number. A batch of outcomes is a note that lists the items which are done, and those which have failed.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import replace
from random import Random
from typing import Any

from hexdag_lab.core.dag.code.identity.function_code import Param
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.items import FailedItem, ItemReport
from hexdag_lab.core.runs.shards import ItemLease, ShardPlan, ShardReport
from hexdag_lab.core.runs.value import ValueRef

SOURCE = "items"
AT_ONCE = 3
FAILING = 0.02  #: the share of items that fail

BatchNotes = Mapping[Any, Mapping[str, Any]]


def with_maps(dag: Dag, rng: Random, *, spreads: bool = False) -> Dag:
    """Return a graph in which about half of the nodes are maps."""
    specs = [_as_map(spec, rng.randrange(25)) if rng.random() < 0.5 else spec for spec in dag.nodes.values()]
    if spreads:
        limits = None, 2, 5
        specs = [spec.but(workers="all", concurrency=rng.choice(limits)) if spec.each else spec for spec in specs]
    return Dag.from_entries((spec, dag.wires(spec.name)) for spec in specs)


def _as_map(spec: NodeSpec, count: int) -> NodeSpec:
    if spec.cache or spec.code.name == "ask":  # other nodes may take its result; an item cannot wait for a vote
        return spec
    code = replace(spec.code, params=(Param(SOURCE, True), *spec.code.params))
    return spec.but(code=code, each=SOURCE, params={SOURCE: list(range(count))})


class SimMap:
    """One execution of a map, which does what `worker.maps` does. `keep` stores a note."""

    def __init__(self, task: Task, notes: BatchNotes, keep: Callable[[dict[str, Any]], ValueRef]) -> None:
        assert task.each is not None
        self._keep = keep
        self.shard: ShardReport | None = None
        self._total = len(task.params[SOURCE])
        self._scope = task.each.code
        self.done = set[int]()
        self.failed = set[int]()
        for number, batch in enumerate(task.each.saved if task.each.scope == self._scope else ()):
            self.done.update(notes[batch.sha256]["done"])
            if number >= task.each.reopened_at:
                self.failed.update(notes[batch.sha256]["failed"])
        self.report = replace(self._report(self.done, self.failed), total=self._total, scope=self._scope, outcomes=None)

    @property
    def _todo(self) -> list[int]:
        return [item for item in range(self._total) if item not in self.done and item not in self.failed]

    def next_items(self, allowed: int | ItemLease) -> list[int]:
        assert isinstance(allowed, int)
        return self._todo[: min(allowed, self.report.starts)]

    def go_on(self, allowed: int | ItemLease, rng: Random) -> bool:
        """Run the items that the answer to `report` allows, and make the next one. Return False if there is none."""
        if not self.report.starts:
            return False
        started = self.next_items(allowed)
        failed = {item for item in started if rng.random() < FAILING}
        done = set(started) - failed
        self.done |= done
        self.failed |= failed
        is_cut_short = len(started) < self.report.starts
        self.report = self._report(done, failed)
        if is_cut_short:
            self.report = replace(self.report, starts=0, stops=True)
        return True

    def _report(self, done: set[int], failed: set[int]) -> ItemReport:
        return ItemReport(
            done=len(done),
            failed=tuple(FailedItem(item, "ValueError") for item in sorted(failed)),
            outcomes=self._keep({"done": sorted(done), "failed": sorted(failed)}) if done or failed else None,
            starts=min(AT_ONCE, len(self._todo)),
            unstarted=len(self._todo),
        )


class SimShard(SimMap):
    """A shard, which runs all its items before it reports again."""

    def __init__(self, task: Task, notes: BatchNotes, keep: Callable[[dict[str, Any]], ValueRef]) -> None:
        super().__init__(task, notes, keep)
        assert task.each is not None
        assert task.each.shard is not None
        if (listed := task.each.shard.plan) is None:
            self._planned = self._todo
            self.report = replace(self.report, starts=0)
            self.shard = ShardReport(plan=ShardPlan(len(self._planned), AT_ONCE, keep({"todo": self._planned})))
        else:
            self._planned = notes[listed.sha256]["todo"]
            self.report, self.shard = ItemReport(), ShardReport()

    def next_items(self, allowed: int | ItemLease) -> list[int]:
        return [] if isinstance(allowed, int) else [self._planned[index] for index, _ in allowed.items]

    def go_on(self, allowed: int | ItemLease, rng: Random) -> bool:
        if isinstance(allowed, int):
            self.report = ItemReport(stops=True)
            return False
        started = self.next_items(allowed)
        failed = {item for item in started if rng.random() < FAILING}
        self.report = replace(self._report(set(started) - failed, failed), starts=0)
        self.shard = ShardReport(ended=tuple(index for index, _ in allowed.items), places=allowed.places)
        return True


def audit_items(events: Iterable[ev.AnyEvent], notes: BatchNotes) -> Iterator[str]:
    """Yield a sentence for each finished item that was lost or counted twice."""
    done: dict[str, set[int]] = {}
    may_forget: set[str] = set()  # the nodes for which a change has said so
    for event in events:
        match event:
            case ev.VersionCommitted():
                change = event.changeset
                may_forget.update(event.restarted, event.rerun, change.nodes, change.results, change.notes)
            case ev.NodeMoved(afresh=True):
                may_forget.add(event.node)
            case ev.ItemsReported(report=ItemReport(total=int()) as first):
                known = done.setdefault(event.node, set())
                if event.node in may_forget and first.done != len(known):
                    known.clear()
                    known.update(range(-first.done, 0))  # those of an earlier version
                if first.done != len(known):
                    yield f"{event.node} goes on with {first.done} finished items, and {len(known)} were journaled"
                may_forget.discard(event.node)
            case ev.ItemsReported(report=ItemReport(outcomes=ValueRef() as batch)):
                new = set(notes[batch.sha256]["done"])
                if twice := sorted(new & done[event.node]):
                    yield f"{event.node} has finished the items {twice} twice"
                done[event.node] |= new
