"""Estimates the remaining time of a run, and how much a change adds to it, as P50 and P90.

1. The durations of nodes of the same function are modelled as log-normal, from those that finished in this run.
   Empirical Bayes pulls the mean of each function towards that of all, so that few measurements count little.
2. A Monte Carlo simulation runs a list schedule (Graham 1966) of the remaining nodes on the run's slots.
3. The impact of a change is the difference between the simulations with and without it, with the same random numbers.

A plan with mean durations would be too optimistic: for parallel work, the mean of the maximum is larger than the
maximum of the means. `seconds_left`, for screens, is such a plan, because it is computed again for each state.

An approval covers the work and the cost of what the proposal starts, not how much later the run ends, because that
depends on everything else that runs (`core.proposals.proposal.Estimate`).
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from hashlib import sha256
from heapq import heappop, heappush, heapreplace
from math import exp, log, sqrt
from statistics import NormalDist
from typing import NamedTuple

from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec

from .plan import RecordOf
from .run import SETTLED, NodeRecord, NodeState

UNKNOWN_SECONDS = 1.0  #: assumed duration if nothing has been measured


# -- Reproducible random bytes for the core: they depend on a seed and a name only.
#
# Counter-based (Salmon et al., "Parallel random numbers: as easy as 1, 2, 3", 2011), with SHA-256 as the function.
# There is no state, so the same name gives the same bytes in any order and in any process. Seeds arrive in messages.
# For simulation only, never for secrets.

WIDTH = 32  #: bytes that one name gives


def chance(seed: str, name: str) -> bytes:
    """`WIDTH` bytes, each uniform over 0..255, for a name under a seed."""
    return sha256(f"{len(seed)}:{seed}/{name}".encode("utf-8", "surrogatepass")).digest()


DRAWS = WIDTH  #: simulations; each uses one random byte of a node
FEWEST, MOST_STEPS = 8, 20_000  #: fewer draws for large graphs, so that an estimate takes a fraction of a second
KNOWN = 3  #: measurements that a kind needs to count as known
SHRINK = 5  #: the weight of the average over all kinds, as a number of measurements

Sample = tuple[float, ...]

_Z = tuple(NormalDist().inv_cdf((k + 0.5) / 256) for k in range(256))  #: the normal quantile for a random byte


class Usual(NamedTuple):
    """Log seconds over all kinds: their mean, the variance between kinds, and that within one."""

    mean: float = log(UNKNOWN_SECONDS)
    between: float = 1.0
    within: float = 0.5


class KindSeconds(NamedTuple):
    """Log seconds of one kind of node: mean, variance of the mean, variance of an attempt; the share that fails."""

    mean: float
    error: float
    spread: float
    fails: float = 0.0


class Spread(NamedTuple):
    """An uncertain quantity: half of the draws are at most `p50`, nine in ten at most `p90`."""

    p50: float = 0.0
    p90: float = 0.0


def kind_of(spec: NodeSpec) -> str:
    """The kind of a node: its function, including older versions of the code. Such nodes take about as long."""
    return f"{spec.code.module}:{spec.code.name}"


def _kind_of_work(spec: NodeSpec) -> str:
    """All tasks have one function, but those of another agent, or with another answer's code, say nothing of a task."""
    return f"{kind_of(spec)}:{spec.agent}:{'' if spec.answer is None else spec.name}"


class Pace:
    """The durations of nodes, learned from those that finished in a run.

    `usual`: an earlier average over all kinds. With it, nodes of other kinds do not change an estimate."""

    def __init__(
        self,
        dag: Dag,
        records: Iterable[tuple[str, NodeRecord]],
        usual: Usual | None = None,
        *,
        kind_of: Callable[[NodeSpec], str] = kind_of,
    ) -> None:
        self.kind_of = kind_of
        logs: dict[str, list[float]] = {}
        tries: dict[str, list[int]] = {}
        for name, rec in records:
            entry = dag.entries.get(name)
            if entry is None or not rec.started:
                continue
            kind = kind_of(entry.spec)
            if rec.state is NodeState.SUCCEEDED and rec.seconds > 0:
                logs.setdefault(kind, []).append(log(rec.seconds))
            if rec.failures:
                tries.setdefault(kind, []).append(rec.failures)
        self.usual = _usual(logs) if usual is None else usual
        self._counts = {kind: len(found) for kind, found in logs.items()}
        self._kinds = {kind: _kind(found, self.usual) for kind, found in logs.items()}
        for kind, failures in tries.items():
            done = len(logs.get(kind, ()))
            made = self._kinds.get(kind) or _kind([], self.usual)
            self._kinds[kind] = made._replace(fails=sum(failures) / (sum(failures) + done + SHRINK))

    def kind(self, spec: NodeSpec) -> KindSeconds:
        """The durations of a node's kind."""
        return self._kinds.get(self.kind_of(spec)) or _kind([], self.usual)

    def timed(self, spec: NodeSpec) -> bool:
        """Whether a node of this kind has finished."""
        return self.kind_of(spec) in self._counts

    def known(self, spec: NodeSpec) -> bool:
        """Whether enough nodes of this kind have finished for a reliable estimate."""
        return self._counts.get(self.kind_of(spec), 0) >= KNOWN


def _usual(logs: Mapping[str, list[float]]) -> Usual:
    """Pools the log durations of all kinds of node: their mean, and the variances between and within kinds."""
    if not logs:
        return Usual()
    means = [sum(logs[kind]) / len(logs[kind]) for kind in sorted(logs)]
    mean, none = sum(means) / len(means), Usual()
    between = (none.between + sum((m - mean) ** 2 for m in means)) / len(means)
    within = (none.within + sum(_squares(logs[kind]) for kind in sorted(logs))) / (
        1 + sum(len(found) - 1 for found in logs.values())
    )
    return Usual(mean, between, within)


def _squares(values: list[float]) -> float:
    mean = sum(values) / len(values)
    return sum((x - mean) ** 2 for x in values)


def _kind(logs: list[float], usual: Usual) -> KindSeconds:
    n = len(logs)
    if not n:
        return KindSeconds(usual.mean, usual.between, usual.within)
    spread = (SHRINK * usual.within + _squares(logs)) / (SHRINK + n - 1)
    error = 1 / (n / spread + 1 / usual.between)
    return KindSeconds(error * (sum(logs) / spread + usual.mean / usual.between), error, spread)


class Draws:
    """Simulated durations and attempts of nodes: a row of `count` draws for each.

    The same seed and name give the same random numbers, so that two graphs can be compared."""

    def __init__(self, pace: Pace, seed: str, count: int = DRAWS) -> None:
        self._pace, self._seed, self.count = pace, seed, count
        self._tables: dict[str, tuple[Sample, Sample]] = {}
        self._rows: dict[tuple[NodeSpec, float | None], Sample] = {}

    def seconds(self, spec: NodeSpec, elapsed: float | None = None) -> Sample:
        """Seconds that a node takes, with failed attempts; with `elapsed`, the remaining time of a running attempt."""
        row = self._rows.get((spec, elapsed))
        if row is None:
            row = self._rows[spec, elapsed] = self._drawn(spec, elapsed)
        return row

    def _drawn(self, spec: NodeSpec, elapsed: float | None) -> Sample:
        factors, table = self._table(spec)
        luck = self._luck(spec.name)
        if elapsed is None:
            row = tuple([f * table[b] for f, b in zip(factors, luck, strict=False)])
            return self._with_retries(spec, row)
        return tuple([_rest(f, table, b, elapsed) for f, b in zip(factors, luck, strict=False)])

    def attempts(self, spec: NodeSpec) -> Sample:
        """The number of attempts of a node, 1 or more."""
        fails = self._pace.kind(spec).fails
        if not fails or not spec.retries:
            return (1.0,) * self.count
        luck, most = self._luck(f"{spec.name}/attempts"), spec.retries + 1
        tries = [min(most, 1 + int(log(1 - (b + 0.5) / 256) / log(fails))) for b in luck[: self.count]]
        return tuple(map(float, tries))

    def _luck(self, name: str) -> bytes:
        return chance(self._seed, name)

    def _with_retries(self, spec: NodeSpec, row: Sample) -> Sample:
        if not spec.retries or not self._pace.kind(spec).fails:
            return row
        return tuple([x * n for x, n in zip(row, self.attempts(spec), strict=True)])

    def _table(self, spec: NodeSpec) -> tuple[Sample, Sample]:
        """For a node's kind: a factor for each draw, which all its nodes share, and the seconds for each byte."""
        label = self._pace.kind_of(spec)
        found = self._tables.get(label)
        if found is None:
            kind = self._pace.kind(spec)
            error, spread = sqrt(kind.error), sqrt(kind.spread)
            luck = self._luck(f"{label}/kind")[: self.count]
            found = tuple([exp(error * _Z[b]) for b in luck]), tuple([exp(kind.mean + spread * z) for z in _Z])
            self._tables[label] = found
        return found


class Medians(Draws):
    """A single draw, in which every node takes the median time of its kind. It is cheap enough for each new state."""

    def __init__(self, pace: Pace) -> None:
        super().__init__(pace, "", 1)

    def _luck(self, name: str) -> bytes:
        return b"\x80"


def _rest(factor: float, table: Sample, luck: int, elapsed: float) -> float:
    """The remaining seconds of a running attempt: drawn from the longer durations, else as long as it has run."""
    first = next((i for i, x in enumerate(table) if factor * x > elapsed), 256)
    return elapsed if first == 256 else factor * table[first + luck * (256 - first) // 256] - elapsed


def spread(values: Iterable[float]) -> Spread:
    """P50 and P90 of some draws."""
    ordered = sorted(values)
    return Spread(ordered[len(ordered) // 2], ordered[len(ordered) * 9 // 10]) if ordered else Spread()


def load(specs: Collection[NodeSpec], draws: Draws) -> tuple[list[float], list[float]]:
    """Seconds of work and cost of some nodes, for each draw."""
    seconds, cost = [0.0] * draws.count, [0.0] * draws.count
    for spec in specs:
        seconds = [a + b for a, b in zip(seconds, draws.seconds(spec), strict=True)]
        price = float(spec.cost)
        if price:
            cost = [a + price * n for a, n in zip(cost, draws.attempts(spec), strict=True)]
    return seconds, cost


def draws_for(nodes: int) -> int:
    """The number of draws for a graph with so many nodes: fewer for a large one."""
    return max(FEWEST, min(DRAWS, MOST_STEPS // max(1, nodes)))


def makespans(
    dag: Dag, look: RecordOf, again: Collection[str], slots: int, at: float, draws: Draws,
    told: Mapping[str, float] = {},
) -> list[float]:  # fmt: skip
    """Seconds until the remaining nodes are done, for each draw.

    `again`: settled nodes that will run again;  `told`: the remaining seconds of nodes that report their progress"""
    left = {}
    for name, entry in dag.entries.items():
        rec = look(name)
        if name in again or rec is None or rec.state not in SETTLED:
            left[name] = (entry, None if name in again else rec)
    running = {n for n, (_, rec) in left.items() if rec is not None and rec.state is NodeState.RUNNING}
    order = sorted(left, key=lambda name: (name not in running, dag.level(name), name))
    place = {name: i for i, name in enumerate(order)}
    downs: list[list[int]] = [[] for _ in order]
    waits, rows = [0] * len(order), []
    for name in order:
        entry, rec = left[name]
        for wire in entry.wires:
            if wire.up in place:
                downs[place[wire.up]].append(place[name])
                waits[place[name]] += 1
        elapsed = at - rec.began if rec is not None and name in running else None
        rows.append((told[name],) * draws.count if name in told else draws.seconds(entry.spec, elapsed))
    return [_list_schedule(slots, waits, downs, seconds) for seconds in zip(*rows, strict=True)] or [0.0] * draws.count


def _list_schedule(slots: int, waits: list[int], downs: list[list[int]], seconds: Sample) -> float:
    """The time at which the last node ends if each free slot takes the first ready node of the list."""
    waits = waits.copy()
    ready = [i for i, n in enumerate(waits) if not n]
    busy: list[tuple[float, int]] = []
    free, now = slots, 0.0
    while True:
        while ready and free:
            i = heappop(ready)
            heappush(busy, (now + seconds[i], i))
            free -= 1
        if not busy:
            return now
        now, i = busy[0]
        for down in downs[i]:
            waits[down] -= 1
            if not waits[down]:
                heappush(ready, down)
        if ready:  # the next node takes over the slot
            i = heappop(ready)
            heapreplace(busy, (now + seconds[i], i))
        else:
            heappop(busy)
            free += 1


def seconds_left(
    dag: Dag, records: Mapping[str, NodeRecord], slots: int, at: float, told: Mapping[str, float]
) -> float | None:
    """Seconds until the remaining nodes are done if each takes the median time of its kind.

    Returns None if one of them waits for somebody, or if no node of its kind has finished.
    `told`: the remaining seconds of nodes that report their progress."""
    pace = Pace(dag, records.items(), kind_of=_kind_of_work)
    for name, rec in records.items():
        if rec.state in SETTLED or name in told:
            continue
        if rec.state is NodeState.SUSPENDED or not pace.timed(dag.nodes[name]):
            return None
    return makespans(dag, records.get, (), max(1, slots), at, Medians(pace), told)[0]
