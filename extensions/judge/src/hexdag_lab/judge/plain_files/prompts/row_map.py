"""`RowMap`: which row each call and each iteration of a replay is about."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Hashable, Iterable, Iterator
from statistics import median
from typing import NamedTuple

from .inputs import RowSource, find_inputs, find_sources
from .tracer import Iteration, RunPoint, ValueTracer
from .values import MIN_ROWS, Scalar
from .words import PromptIndex, is_part, mentions, words_of

Order = tuple[str, ...]
"""The inputs of some rows, one after the other."""


class RowTurn(NamedTuple):
    """The outermost iteration that is about one row. Those with the same `sweep` go over the rows once."""

    input: str
    iteration: Iteration
    sweep: Hashable


class CallSweep(NamedTuple):
    """One kind of call, made once for each row: that with one of several prompts, or that of a judge.

    Attributes:
        calls: By input, the numbers of its calls, with those that have failed.
        answers: By input, its last answer; "" if there was none.
    """

    clock: int
    calls: dict[str, list[int]]
    answers: dict[str, str]


class RowMap:
    """Calls are given by their number in the trace.

    Attributes:
        inputs: Each with the number of rows that have it.
        named: For each call, the inputs that its prompt has.
        owners: For each call, the inputs that it asks about. The other `named` ones are examples.
        turns: By sweep, in their order.
    """

    def __init__(self, tracer: ValueTracer) -> None:
        self.tracer = tracer
        self.prompts = PromptIndex([seen.call.prompt() for seen in tracer.calls])
        self.answers = [seen.call.answer() for seen in tracer.calls]
        self.sources = find_sources(tracer)
        self.inputs = find_inputs(tracer, self.sources, self.prompts)
        self.named = self._find_named()
        self._usual_count = median([len(self.prompts.find(text)) for text in self.inputs] or [1])
        self.owners = [self._owners_of(number) for number in range(len(tracer.calls))]
        self._rows = self._find_rows_of_iterations()
        self._turns: dict[Iteration, RowTurn] = {}
        self.turns = self._find_turns()
        self._add_unnamed_owners()
        self.sweeps = self._find_sweeps()

    def inputs_in(self, values: Iterable[Scalar]) -> set[str]:
        """Return those of some values that are inputs."""
        return {value for value in values if isinstance(value, str) and value in self.inputs}

    def _subjects_of(self, iteration: Iteration) -> set[str]:
        """Return the inputs among an iteration's item or arguments. A blank one counts only alone, in a loop.

        One row's input may be blank, but so may any field or argument beside the real input.
        """
        subjects = self.inputs_in(iteration.subject.values())
        return {text for text in subjects if text.strip()} or (set() if iteration.loop is None else subjects)

    def input_column(self, source: RowSource) -> list[Scalar] | None:
        """Return the column of a source that has the inputs; None if it has none."""
        column = max(source.columns.values(), key=lambda values: len(self.inputs_in(values)), default=[])
        return column if len(self.inputs_in(column)) >= MIN_ROWS else None

    # -- calls

    def _find_named(self) -> list[list[str]]:
        named: list[list[str]] = [[] for _ in self.tracer.calls]
        for text in self.inputs:
            for number in self.prompts.find(text):
                named[number].append(text)
        return named

    def _owners_of(self, number: int) -> list[str]:
        """Return the inputs of the rows that a call is about, without those that it only quotes as examples."""
        named = self.named[number]
        iteration = self.tracer.calls[number].point.iteration
        for outer in iteration.chain() if iteration else ():
            subjects = self._subjects_of(outer)
            if len(subjects) == 1:
                return list(subjects)
            if subjects:  # a batch
                return [text for text in named if text in subjects] or named
        if len(named) < 2:
            return named
        rare = [text for text in named if len(self.prompts.find(text)) <= 2 * self._usual_count]
        if rare:
            return _without_parts(rare)
        return _without_parts([text for text in named if self._is_repeated(text, number)])

    def _is_repeated(self, text: str, number: int) -> bool:
        """Whether a request has an input more often than others do, as for a row that is also an example."""
        if not words_of(text):
            return False
        counts = [self.prompts.prompts[other].count(words_of(text)[:-1]) for other in self.prompts.find(text)]
        return self.prompts.prompts[number].count(words_of(text)[:-1]) > min(counts)

    def _add_unnamed_owners(self) -> None:
        """Give a call that names no row to the row of its turn. In a chain, it may have only the earlier answer."""
        asked: set[str] = set()
        for seen, owners, answer in zip(self.tracer.calls, self.owners, self.answers, strict=True):
            if not owners and (turn := self.turn_at(seen.point)) is not None:
                is_asked_later = turn.input not in asked and bool(self.prompts.find(turn.input))
                if not (is_asked_later and mentions(answer, turn.input)):  # else this call has written the row
                    owners.append(turn.input)
            asked.update(owners)

    def _find_sweeps(self) -> list[CallSweep]:
        """Group the chat calls into sweeps, in each of which one place in the code answers the rows once."""
        sweeps: dict[Hashable, CallSweep] = {}
        answered = Counter[Hashable]()
        for number, seen in enumerate(self.tracer.calls):
            turn = self.turn_at(seen.point)
            kind = seen.point.statement, seen.stack, None if turn is None else turn.sweep
            for text in self.owners[number] if seen.call.is_chat else ():
                key = kind, answered[kind, text] // self.inputs[text]
                answered[kind, text] += not seen.call.has_failed  # else a retry may follow
                sweep = sweeps.setdefault(key, CallSweep(seen.point.clock, {}, {}))
                sweep.calls.setdefault(text, []).append(number)
                sweep.answers[text] = self.answers[number]
        return list(sweeps.values())

    # -- iterations

    def _find_rows_of_iterations(self) -> dict[Iteration, set[str]]:
        """Return each iteration's rows: those in its subject, or else those that it asks about or looks at."""
        tracer = self.tracer
        asked: dict[Iteration | None, set[str]] = defaultdict(set)
        seen: dict[Iteration | None, set[str]] = defaultdict(set)
        for call, owners in zip(tracer.calls, self.owners, strict=True):
            for outer in call.point.iteration.chain() if call.point.iteration else ():
                asked[outer].update(owners)
        for scalars in tracer.scalars.values():
            for value, point in scalars:
                if isinstance(value, str) and value in self.inputs:
                    seen[point.iteration].add(value)
        for records in tracer.records.values():
            for record, point in records:
                if len(inputs := self.inputs_in(record.values())) == 1:
                    seen[point.iteration] |= inputs
        for score in tracer.declared:  # its `row` may be a name that no request has
            if isinstance(name := score.keywords.get("row"), str) and name in self.inputs:
                seen[score.point.iteration].add(name)
        rows: dict[Iteration, set[str]] = {}
        for iteration in reversed(tracer.iterations):
            of_jobs = set().union(*(asked[job] for job in iteration.jobs))
            subjects = self._subjects_of(iteration)
            rows[iteration] = subjects or asked[iteration] or of_jobs or seen[iteration]
            seen[iteration.parent] |= rows[iteration]
        return rows

    def _find_turns(self) -> dict[Hashable, list[RowTurn]]:
        """Return the iterations that are about exactly one row, grouped by their sweep over the rows."""
        turns: dict[Hashable, list[RowTurn]] = defaultdict(list)
        visits = Counter[Hashable]()
        for iteration in self.tracer.iterations:
            rows = self._rows[iteration]
            if iteration.parent in self._turns:
                self._turns[iteration] = self._turns[iteration.parent]
            elif len(rows) == 1:
                (text,) = rows
                place = iteration.statement, iteration.site
                turn = RowTurn(text, iteration, (place, visits[place, text] // self.inputs[text]))
                visits[place, text] += 1
                self._turns[iteration] = turn
                turns[turn.sweep].append(turn)
        return dict(turns)

    def turn_at(self, point: RunPoint) -> RowTurn | None:
        """Return the row's turn in which something has happened; None if that was about no row, or about several."""
        return None if point.iteration is None else self._turns.get(point.iteration)

    def orders(self) -> dict[Order, int]:
        """Return the orders in which the run has had its rows, each with the clock at which it first had it."""
        orders: dict[Order, int] = {}
        for order, clock in sorted(self._all_orders(), key=lambda found: found[1]):
            orders.setdefault(order, clock)
        return orders

    def _all_orders(self) -> Iterator[tuple[Order, int]]:
        """Yield each order in which the file has had its rows, in a table or a loop, with its clock."""
        for source in self.sources:
            if (column := self.input_column(source)) is not None:
                yield tuple("" if value is None else str(value) for value in column), source.clocks[0]
        for turns in self.turns.values():
            # asyncio's `as_completed` gives the results in the order of their ends.
            for ordered in (turns, sorted(turns, key=lambda turn: turn.iteration.end)):
                yield tuple(turn.input for turn in ordered), turns[0].iteration.clock
        # A loop may skip rows, and then its list has only those in whose turn it has grown.
        for site, details in enumerate(self.tracer.code.sites):
            if details.is_item:
                points = [
                    point for _, point in (*self.tracer.scalars.get(site, ()), *self.tracer.records.get(site, ()))
                ]
                yield from self._orders_at(sorted(points, key=lambda point: point.clock))

    def _orders_at(self, points: list[RunPoint]) -> Iterator[tuple[Order, int]]:
        sweeps: dict[Hashable, list[RowTurn]] = defaultdict(list)
        for turn in filter(None, map(self.turn_at, points)):
            sweeps[turn.sweep].append(turn)
        for turns in sweeps.values():
            yield tuple(turn.input for turn in turns), turns[0].iteration.clock


def _without_parts(texts: list[str]) -> list[str]:
    """Drop the texts that are within another. The prompt for "my new card" also has the input "card"."""
    return [text for text in texts if not any(_is_within(text, other) for other in texts)]


def _is_within(text: str, other: str) -> bool:
    return len(other) > len(text) and (mentions(other, text) or is_part(text, other))
