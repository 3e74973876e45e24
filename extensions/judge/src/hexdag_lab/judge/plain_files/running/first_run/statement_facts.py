"""What a statement has done in the first run, as far as its variables show it."""

from __future__ import annotations

import ast
import inspect
import random
import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import PurePath
from typing import Any

import numpy as np

from hexdag_lab.core.dag.code.own_code import is_own
from hexdag_lab.core.dag.code.slicing import bound_by, changed_by, read_by
from hexdag_lab.core.dag.code.syntax import Function, ImportStatement
from hexdag_lab.judge.plain_files.rows.labels import length, take
from hexdag_lab.judge.plain_files.rows.tables import digest_tables, has_table, tables_in
from hexdag_lab.judge.plain_files.running.execution.generators import (
    GeneratorStates,
    generator_states,
    have_moved,
    moved_generators,
)
from hexdag_lab.judge.plain_files.running.execution.namespace import is_import, reached
from hexdag_lab.judge.plain_files.running.execution.running import Names, shows
from hexdag_lab.judge.plain_files.running.replay.program import SideStatement

from .file_accesses import FileAccesses

SAMPLE_ROWS = 100
MIN_DATA_ROWS = 20
_GENERATORS = (np.random.Generator, np.random.RandomState, random.Random)
_MAKES_BLANK_ARRAY = re.compile(r"\.(zeros|empty|full)\w*\(")


@dataclass
class StatementFacts:
    """What is known of a statement that has run.

    Attributes:
        reads: The variables that it reads, also through the cells' functions.
        variables: Those of them that are no imports.
        lengths: The numbers of rows of those.
        models: The variables that it binds to a model.
        shows: Whether it only draws or prints.
        makes_data: Whether it binds or changes a table.
        has_run: False if it was left out.
        draws: Whether it draws random numbers from a global generator, or from one in a variable.
        drawn_from: The states before it, if it draws from a global generator that the file has not seeded.
        side: None unless later runs may skip it.
        files: What it has read and written.
    """

    reads: set[str] = field(default_factory=set)
    variables: set[str] = field(default_factory=set)
    lengths: set[int] = field(default_factory=set)
    models: set[str] = field(default_factory=set)
    shows: bool = False
    makes_data: bool = False
    has_run: bool = False
    draws: bool = False
    drawn_from: GeneratorStates | None = None
    side: SideStatement | None = None
    files: FileAccesses = field(default_factory=FileAccesses)

    @property
    def draws_unseeded(self) -> bool:
        """Whether it draws from a global generator that the file has not seeded."""
        return self.drawn_from is not None


@contextmanager
def observing(node: ast.stmt, names: Names, facts: StatementFacts) -> Iterator[None]:
    """Fill `facts` with what a statement does in this block."""
    facts.reads = reached(read_by([node]), names)
    facts.variables = {name for name in facts.reads if not is_import(names[name])}
    values = {name: names[name] for name in facts.variables}
    facts.lengths = set(map(length, values.values()))
    facts.shows = shows(node, names)
    tables = {name: value for name, value in values.items() if has_table(value)}
    # What the user's own functions do to their arguments cannot be read from this statement.
    runs_user_code = any(map(_is_user_code, values.values()))
    sample = _sample(tables) if runs_user_code else None
    identities = {name: id(value) for name, value in names.items()}
    generators = generator_states()
    yield
    bound = {name for name, value in names.items() if identities.get(name) != id(value)} | bound_by(node)
    changed = changed_by(node)
    changes_table = not changed.isdisjoint(tables) or (runs_user_code and sample != _sample(tables))
    binds_data = any(length(table) >= MIN_DATA_ROWS for name in bound for _, table in tables_in(names.get(name)))
    facts.models = {name for name in bound if _holds_model(names.get(name))}
    facts.makes_data = changes_table or (binds_data and not _MAKES_BLANK_ARRAY.search(ast.unparse(node)))

    after = generator_states()
    facts.has_run = True
    moved = moved_generators(generators, after)
    facts.draws = bool(moved) or any(isinstance(value, _GENERATORS) for value in values.values())
    facts.drawn_from = generators if moved - after.seeded else None
    sets_something = bool(changed - facts.variables - bound) or after.seeded != generators.seeded
    works_on_variables = facts.shows or bool(bound or changed or tables) or any(map(_holds_model, values.values()))
    is_definition = isinstance(node, ImportStatement | Function | ast.ClassDef)
    if works_on_variables and not (changes_table or sets_something or is_definition):
        stateful = {name for name in values.keys() - tables if _may_change(values[name], runs_user_code)}
        uses_files = bool(facts.files.inputs or facts.files.written)
        drawn = after if have_moved(generators, after) else None
        facts.side = SideStatement(frozenset(bound | stateful), drawn, not facts.shows and not uses_files)


def _sample(values: dict[str, Any]) -> list[object]:
    samples: list[object] = []
    for _, table in tables_in(values):
        rows = np.linspace(0, length(table) - 1, SAMPLE_ROWS).astype(int)
        with suppress(Exception):  # the user's objects
            samples.append((length(table), digest_tables(take(table, rows))))
    return samples


def _is_user_code(value: Any) -> bool:
    if inspect.ismodule(value):
        return True  # imports of libraries are no variables
    owner = value if inspect.isfunction(value) or inspect.isclass(value) else type(value)
    return is_own(owner.__module__ or "")


def _may_change(value: Any, runs_user_code: bool) -> bool:
    """Whether a value may change without a visible assignment, as a generator does when it is used."""
    if value is None or isinstance(value, str | int | float | np.generic | PurePath) or inspect.isroutine(value):
        return False
    is_passive = isinstance(value, list | tuple | dict | set) or hasattr(value, "get_params") or length(value) > 0
    return runs_user_code or not (is_passive or hasattr(value, "get_n_splits"))


def _holds_model(value: Any) -> bool:
    if isinstance(value, dict | list | tuple) and len(value) < MIN_DATA_ROWS:
        members = value.values() if isinstance(value, dict) else value
        return any(_is_model(member[-1] if isinstance(member, tuple) and member else member) for member in members)
    return _is_model(value)


def _is_model(value: Any) -> bool:
    kind = type(value)
    is_network = hasattr(kind, "forward") and not kind.__name__.endswith("Loss")
    return is_network or hasattr(kind, "predict")
