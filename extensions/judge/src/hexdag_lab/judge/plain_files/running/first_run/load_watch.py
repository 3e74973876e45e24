"""`LoadWatch`: tells whether a statement is a slow load. In any doubt it is not, and later runs execute it."""

from __future__ import annotations

import ast
import os
import re
import sys
import time
from collections.abc import Sized
from pathlib import Path
from typing import Any

from hexdag_lab.core.dag.code.own_code import is_own
from hexdag_lab.core.dag.code.slicing import bound_by, read_by
from hexdag_lab.core.dag.code.syntax import ImportStatement
from hexdag_lab.judge.plain_files.rows.labels import length
from hexdag_lab.judge.plain_files.rows.tables import is_table, tables_in
from hexdag_lab.judge.plain_files.running.execution.generators import generator_states, have_moved
from hexdag_lab.judge.plain_files.running.execution.namespace import PickledValue
from hexdag_lab.judge.plain_files.running.execution.running import Names
from hexdag_lab.judge.plain_files.running.tracing.loads import SlowLoad
from hexdag_lab.judge.plain_files.running.tracing.trace import SeenResult, Trace

from .reachable_state import ReachableState
from .statement_facts import MIN_DATA_ROWS, StatementFacts

MIN_LOAD_SECONDS = 1.0  #: outside of the readers, whose results are recorded anyway
#: What changes a database or the options of a library, where no comparison of variables would show it.
_HIDDEN_EFFECT = re.compile(
    r"\b(create|alter|drop)\s[\w\s]*\b(table|view)\b|\binsert\s+into\b|\bupdate\s+\S+\s+set\b|\bdelete\s+from\b"
    r"|\b(set_(?!index|axis)\w+|register\w*|options|to_sql|write_database|Thread)\b",
    re.IGNORECASE,
)


class LoadWatch:
    """Is made just before a statement runs. `start` returns one only for a statement that may be a load."""

    def __init__(self, node: ast.stmt, names: Names, trace: Trace) -> None:
        self._node = node
        self._names = names
        self._trace = trace
        self._inputs = [names[name] for name in sorted(read_by([node]) & names.keys())]
        self._state = ReachableState(self._inputs)
        self._identities = {name: id(value) for name, value in names.items()}
        self._surroundings = _surroundings(trace)
        self._modules = set(sys.modules)
        self._generators = generator_states()
        self._results = len(trace.results)
        self._printed = _printed_bytes()
        self._began = time.perf_counter() - trace.reading_seconds

    @classmethod
    def start(cls, node: ast.stmt, names: Names, trace: Trace) -> LoadWatch | None:
        """Return None below the split, and for a statement that gets a table: false labels have to pass through it."""
        if trace.divisions or trace.scores or isinstance(node, ImportStatement):
            return None
        try:
            watch = cls(node, names, trace)
        except Exception:  # the user's values can be anything
            return None
        return None if watch._state.has_data else watch

    def load(self, facts: StatementFacts) -> SlowLoad | None:
        """Return the record of the statement, which has just run without an error; None if it is no slow load."""
        if time.perf_counter() - self._trace.reading_seconds - self._began < MIN_LOAD_SECONDS:
            return None
        try:
            return None if self._has_other_effect(facts) else self._record()
        except Exception:  # the user's values can be anything, and may not be pickled
            return None

    def _has_other_effect(self, facts: StatementFacts) -> bool:
        """Whether the statement may have done more than load data, such as write a file or draw random numbers."""
        generators = generator_states()
        state = ReachableState(self._inputs)
        reads = (result for result in self._trace.results[self._results :] if not result.is_own)
        return (
            bool(facts.files.written)
            or facts.draws
            or have_moved(self._generators, generators)
            or generators.seeded != self._generators.seeded
            or not self._identities.keys() <= self._names.keys()
            or _surroundings(self._trace) != self._surroundings
            or state.has_data
            or state.parts != self._state.parts
            or any(map(_HIDDEN_EFFECT.search, [ast.unparse(self._node), *self._state.words]))
            or any(_is_own_file(name) for name in sys.modules.keys() - self._modules)
            # Later runs make these again, so their results are not on record.
            or any(read.written_by is not None or read.key.function.startswith("make_") for read in reads)
        )

    def _record(self) -> SlowLoad | None:
        """Return the data that the statement has loaded, for later runs to reuse, or None if it has no rows."""
        names = self._names
        bound = {name for name, value in names.items() if self._identities.get(name) != id(value)}
        bound = (bound | bound_by(self._node)) & names.keys() - {"__builtins__"}
        values = {name: names[name] for name in sorted(bound) if self._is_new_data(names[name])}
        if not any(map(_has_rows, values.values())):
            return None
        touches = bound - values.keys()
        if self._state.has_opaque:  # a cursor and its connection share their state
            touches |= {name for name in names.keys() - bound if name[:2] != "__" and _is_opaque(names[name])}
        results = tuple(self._trace.results[self._results :])
        began = self._trace.clocks[-1]
        functions = frozenset(name for name, clocks in self._trace.functions.items() if max(clocks) >= began)
        printed = os.pread(1, _printed_bytes() - self._printed, self._printed).decode(errors="replace")
        load = SlowLoad("", None, None, frozenset(touches), results, functions, printed)
        name, value = next(iter(values.items()))
        source = next((result for result in results if _is_result_of(result, value)), None)
        if len(values) == 1 and source is not None:
            return load._replace(name=name, read=source.key)
        return load._replace(values=PickledValue.of(values))

    def _is_new_data(self, value: Any) -> bool:
        """Whether a value is a scalar or new data. A copy could not replace a second name of an older object."""
        if value is None or isinstance(value, str | int | float):
            return True
        is_data = is_table(value) or isinstance(value, list | tuple | dict)
        return is_data and id(value) not in self._identities.values()


def _surroundings(trace: Trace) -> list[object]:
    """The state of the process, and the number of events that the checks need to see in each run."""
    flow = trace.flow
    of_rows: list[Sized] = [
        trace.divisions,
        trace.selections,
        trace.keys,
        trace.resamplings,
        trace.samples,
        flow.filters,
    ]
    of_models: list[Sized] = [trace.scores, trace.evaluators, flow.fits, flow.uses]
    return [Path.cwd(), dict(os.environ), list(sys.path), *map(len, of_rows), *map(len, of_models)]


def _printed_bytes() -> int:
    sys.stdout.flush()
    return os.fstat(1).st_size


def _is_own_file(module: str) -> bool:
    return bool(getattr(sys.modules[module], "__file__", None)) and is_own(module)


def _is_opaque(value: Any) -> bool:
    state = ReachableState([value])
    return state.has_opaque or (state.has_data and not is_table(value))


def _has_rows(value: Any) -> bool:
    tables = [value, *(table for _, table in tables_in(value))]
    return any(length(table) >= MIN_DATA_ROWS for table in tables)


def _is_result_of(result: SeenResult, value: Any) -> bool:
    if result.is_own or not hasattr(type(value), "equals"):
        return False
    table = result.value.view()
    has_same_index = not hasattr(value, "iloc") or (hasattr(table, "iloc") and value.index.identical(table.index))
    return type(table) is type(value) and has_same_index and bool(value.equals(table))
