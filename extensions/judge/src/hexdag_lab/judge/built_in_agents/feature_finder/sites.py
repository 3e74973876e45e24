"""Watches one run of the user's code, to see which frames it has above each statement."""

from __future__ import annotations

import ast
import builtins
import sys
import traceback
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np
import pandas as pd

from hexdag_lab.core.dag.code.slicing import read_by
from hexdag_lab.core.dag.code.syntax import name_nodes
from hexdag_lab.core.dag.regions import RegionKey
from hexdag_lab.judge.built_in_agents.tuner.writing import edited

from .dialect import Dialect
from .pipeline import FitInput, OwnerPipeline
from .placing import insert_above
from .reading import keyed_statements, quotation_mark, whole_uses
from .recipe import FeatureSite

MIN_ROWS = 40
_HOOK = "_hexdag_note_frames"


class SeenSite(NamedTuple):
    """A site, and what the code has there.

    Attributes:
        frames: The values of its variables.
        callers: The functions that it is in.
        shown: The variables with which the file has shown a frame above, as in `df[FEATURES].describe()`.
    """

    site: FeatureSite
    statement: ast.stmt
    frames: list[pd.DataFrame]
    dialect: Dialect
    callers: frozenset[str]
    shown: frozenset[str]


class StackSite(NamedTuple):
    """A statement before the fit. The variables of its site are the file's matrices, with the training rows first.

    Attributes:
        labels: For each matrix, the variable of its labels.
        index: That of the training labels.
    """

    site: FeatureSite
    labels: tuple[str, ...]
    index: pd.Index
    has_numpy: bool


class _PassedStatement(NamedTuple):
    region: RegionKey
    key: str
    variables: Mapping[str, Any]
    has_numpy: bool


class SiteWatcher:
    """Runs the user's code with a call above each statement.

    Attributes:
        text_columns: The columns that have had texts, although the user may number them further down.
    """

    def __init__(self, pipeline: OwnerPipeline) -> None:
        self._pipeline = pipeline
        self._statements = {region: keyed_statements(text) for region, text in pipeline.regions.items()}
        self._seen: dict[FeatureSite, SeenSite] = {}
        self._column_sites: dict[str, SeenSite] = {}
        self._names = frozenset(name.id for name in name_nodes(*pipeline.statements, *pipeline.later))
        self._shown: set[str] = set()
        self._last: dict[frozenset[str], _PassedStatement] = {}
        self._identities: dict[tuple[RegionKey, str], dict[str, int]] = {}
        self._fit: FitInput | None = None
        self.text_columns: set[object] = set()

    def sites(self) -> list[SeenSite]:
        """Return the sites in the order in which they are passed."""
        watched = {}
        for region, text in self._pipeline.regions.items():
            calls = {node: f"{_HOOK}({region!r}, {key!r})" for key, node in self._statements[region].items()}
            watched[region] = edited(text, [insert_above(text, node, [call]) for node, call in calls.items()])
        setattr(builtins, _HOOK, self._note)  # the user's modules see it too
        try:
            self._fit = self._pipeline.run_to_fit(watched)
        finally:
            delattr(builtins, _HOOK)
        return list(self._seen.values())

    def column_sites(self) -> list[SeenSite]:
        """Return for each frame the last statement that takes single columns of it. Call `sites` first."""
        return list(self._column_sites.values())

    def stack_sites(self, callers: frozenset[str]) -> list[StackSite]:
        """Return where the matrices can get further columns, within some functions. Call `sites` first.

        The first is right below the lines that make them, so that the model's cell can still be run twice."""
        last = self._last_stack_site(callers)
        if last is None:
            return []
        variables = self._last[callers].variables
        wanted = {name: id(variables[name]) for name in (*last.site.frames, *last.labels)}
        region, key = next(place for place, ids in self._identities.items() if wanted.items() <= ids.items())
        first = last._replace(site=FeatureSite(region, key, last.site.frames))
        return [last] if first.site == last.site else [first, last]

    def _last_stack_site(self, callers: frozenset[str]) -> StackSite | None:
        """Return the last place where columns can be stacked onto the training and test matrices, if any."""
        if self._fit is None or callers not in self._last:
            return None
        given = self._fit.given
        region, key, variables, has_numpy = self._last[callers]
        statement = self._statements[region][key]
        training = [name for name, value in variables.items() if value is given and self._is_used(name, statement)]
        series = {name: value for name, value in variables.items() if isinstance(value, pd.Series)}
        labels = [name for name, value in series.items() if np.array_equal(value, self._fit.labels)]
        if not training or not labels or len(getattr(given, "shape", ())) != 2:
            return None
        first = series[labels[0]]
        pairs = {training[0]: labels[0]}
        for name, value in variables.items():
            is_alike = type(value) is type(given) and value.shape[1:] == given.shape[1:]
            if not is_alike or value.shape[0] == len(first) or not self._is_scored(name, statement):
                continue
            name_and_rows = first.name, value.shape[0]
            own = [other for other, column in series.items() if (column.name, len(column)) == name_and_rows]
            if len(own) != 1:  # a validation set may be as large as the test set
                return None
            pairs[name] = own[0]
        return StackSite(FeatureSite(region, key, tuple(pairs)), tuple(pairs.values()), first.index, has_numpy)

    def _is_scored(self, variable: str, start: ast.stmt) -> bool:
        return _is_read_from(start, variable, self._pipeline.statements)

    def _note(self, region: RegionKey, key: str) -> None:
        """Record the frames that the user's code has just above a statement, as places for new columns."""
        stack = [frame for frame, _ in traceback.walk_stack(sys._getframe(1))]
        variables = dict(stack[0].f_locals)
        statement = self._statements[region][key]
        callers = frozenset(frame.f_code.co_name for frame in stack)
        self._last[callers] = _PassedStatement(region, key, variables, stack[0].f_globals.get("np") is np)
        frames = {name: value for name, value in variables.items() if _is_frame(value)}
        self._identities[region, key] = {name: id(value) for name, value in variables.items()}
        for frame in frames.values():
            self.text_columns.update(name for name, dtype in frame.dtypes.items() if dtype.kind not in "biufmM")
        used = [name for name in whole_uses(statement) if name in frames]
        for name in used:
            twins = dict(self._twins(name, frames, statement))
            site = FeatureSite(region, key, (name, *twins))
            fewest = len(self._seen[site].frames[0]) + 1 if site in self._seen else MIN_ROWS
            if len(frames[name]) < fewest:  # of two calls of a function, the larger has the training rows
                continue
            # A function would count anew for each batch of rows, and in a forecast, counts know the future.
            fitted = name if stack[0].f_code.co_name == "<module>" else ""
            dialect = self._dialect(stack[0].f_globals | variables, fitted)
            copies = [frames[variable].copy(deep=False) for variable in site.frames]
            self._seen[site] = SeenSite(site, statement, copies, dialect, callers, frozenset(self._shown))
        for name in sorted(read_by([statement]).intersection(frames).difference(used)):
            site = FeatureSite(region, key, (name,))
            copies = [frames[name].copy(deep=False)]
            self._column_sites[name] = SeenSite(site, statement, copies, Dialect(fitted=name), callers, frozenset())
        if used and not isinstance(statement, ast.Assign | ast.Return):
            self._shown.update(name.id for name in name_nodes(statement))

    def _dialect(self, variables: Mapping[str, Any], fitted: str) -> Dialect:
        aliases = {id(value): name for name, value in variables.items()}
        mark = quotation_mark(self._pipeline.regions)
        counted = "" if self._pipeline.is_ordered else fitted
        return Dialect(mark, aliases.get(id(pd), ""), aliases.get(id(np), ""), counted, self._names, fitted)

    def _twins(
        self, name: str, frames: Mapping[str, pd.DataFrame], statement: ast.stmt
    ) -> Iterator[tuple[str, pd.DataFrame]]:
        """Yield the frames with other rows of the same kind, such as the test rows, if the code below uses them."""
        frame = frames[name]
        for other_name, other in frames.items():
            shared = frame.columns.intersection(other.columns)
            is_alike = len(shared) >= 0.6 * frame.shape[1]
            if is_alike and not _has_same_rows(frame[shared], other[shared]) and self._is_used(other_name, statement):
                yield other_name, other

    def _is_used(self, variable: str, start: ast.stmt) -> bool:
        return _is_read_from(start, variable, [*self._pipeline.statements, *self._pipeline.later])


def _is_read_from(start: ast.stmt, variable: str, statements: Sequence[ast.stmt]) -> bool:
    """Whether one of some statements reads a variable, counting from `start`."""
    dumps = list(map(ast.dump, statements))
    if ast.dump(start) not in dumps:  # it is in a function, which has few variables
        return True
    return variable in read_by(statements[dumps.index(ast.dump(start)) :])


def _is_frame(value: object) -> bool:
    return isinstance(value, pd.DataFrame) and value.columns.is_unique and value.columns.nlevels == 1


def _has_same_rows(frame: pd.DataFrame, other: pd.DataFrame) -> bool:
    """Whether one is a part or an earlier form of the other, or a summary such as `describe()`."""
    if frame.index.dtype.kind != other.index.dtype.kind:
        return True
    if not (frame.index.is_unique and other.index.is_unique):
        return len(frame) == len(other)
    shared = frame.index.intersection(other.index)[:MIN_ROWS]
    # From pandas 3, a gap stays one as a text, and equals nothing.
    equal = frame.loc[shared].astype(str).fillna("") == other.loc[shared].astype(str).fillna("")
    return len(shared) > 0 and bool(equal.all().mean() > 0.5)
