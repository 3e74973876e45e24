"""Runs a file from top to bottom with pinned seeds, and records its splits, its scores and its failures."""

from __future__ import annotations

import ast
import time
import traceback
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

from ..core.base.errors import Refused
from ..core.dag.code.own_code import is_library_file
from ..core.dag.code.syntax import ImportStatement, name_nodes
from ..worker.failures import message_of
from .generators import PINNED, generator_states, seed_unseeded, watch_seeding
from .labels import length
from .namespace import FrozenNames, frozen, is_import, reached
from .private_files import private_files
from .running import Leniency, Names, attempt, enter
from .source import CellStatement, PlainFile, bound_by, read_by
from .watching import TRAIN, MetricCall, SplitCall, watcher

LONGEST_ERROR = 300  #: characters
_SUMMARIES = {"abs", "corr", "corrwith", "cov", "describe", "groupby", "mean", "median", "skew", "sort_values", "std"}


class SeenSplit(NamedTuple):
    """A split, the index of its statement, and the namespace before that statement."""

    call: SplitCall
    statement: int
    before: FrozenNames
    directory: str
    is_seeded: bool


class SeenScore(NamedTuple):
    """The last call of a metric on some labels by one statement, and the number of splits before it."""

    call: MetricCall
    statement: int
    splits: int
    is_repeated: bool


@dataclass
class StatementFacts:
    """What is known of a statement that has run.

    Attributes:
        reads: The variables that it reads, also through the cells' functions.
        variables: Those of them that are no imports.
        models: The variables that it binds to a model.
        trains: Whether it reads a value with the length of a split's training rows.
        files: The files that it has read.
        written: Those that it has written.
        error: What it has raised.
        lacks: The variable that it has missed, if a failed statement above should have made it.
        is_excused: Whether the cells below can do without it.
    """

    reads: set[str] = field(default_factory=set)
    variables: set[str] = field(default_factory=set)
    models: set[str] = field(default_factory=set)
    trains: bool = False
    files: list[str] = field(default_factory=list)
    written: list[str] = field(default_factory=list)
    seconds: float = 0.0
    error: BaseException | None = None
    lacks: set[str] = field(default_factory=set)
    is_excused: bool = False


class PlainRun:
    """One run of a file, as its owner would make it.

    Attributes:
        facts: Those of each statement.
        used: The names of the reports, cross-validations and packaged data sets that it has used.
    """

    def __init__(self, file: PlainFile, names: Names) -> None:
        self.file, self._names = file, names
        self.statements = file.statements()
        self.facts = [StatementFacts() for _ in self.statements]
        self.splits: list[SeenSplit] = []
        self.used: set[str] = set()
        self._scores: dict[object, SeenScore] = {}
        self._index = 0

    @property
    def scores(self) -> list[SeenScore]:
        """The calls of metrics, in their order."""
        return list(self._scores.values())

    def run(self, report: Callable[[int, int, str], None]) -> None:
        """Run the statements. Before any score, a failure that surely matters ends the run; later, only its cell."""
        calls, leniency, broken = watcher(), Leniency(), None
        calls.on_split, calls.on_metric = self._split, self._score
        private_files().may_create = True
        watch_seeding()
        seed_unseeded(PINNED)
        enter(self._names, runs_commands=True)
        for index, statement in enumerate(self.statements):
            self._index = index
            if statement.cell == broken:
                continue
            report(self._index, len(self.statements), self.file.place(statement))
            facts = self._run_one(statement)
            if isinstance(facts.error, SystemExit) and not facts.error.code:
                facts.error = None
                del self.statements[self._index :]
            elif facts.error is not None:
                facts.is_excused = leniency.excuses(statement, facts.error, self._names) or self._is_unused_import(
                    statement
                )
                if facts.is_excused or _may_be_aside(facts):
                    continue
                if not self._scores:
                    break
                broken = statement.cell
        self.used = set(calls.seen)
        self._names.clear()

    def _run_one(self, statement: CellStatement) -> StatementFacts:
        names, facts, files = self._names, self.facts[self._index], private_files()
        facts.reads = reached(read_by([statement.node]), names)
        facts.variables = {name for name in facts.reads if not is_import(names[name])}
        training = {len(split.call.rows[TRAIN]) for split in self.splits}
        facts.trains = any(length(names[name]) in training for name in facts.reads)
        self._generators = generator_states()
        files.read, files.written = facts.files, facts.written
        began = time.perf_counter()
        facts.error = attempt(statement, names)
        facts.seconds = time.perf_counter() - began
        files.read, files.written = [], []
        facts.models = {name for name in bound_by(statement.node) if _is_model(names.get(name))}
        if isinstance(facts.error, NameError):
            unmade = (name for index in self.failures(self._index) for name in bound_by(self.statements[index].node))
            facts.lacks = {name for name in unmade if name == facts.error.name}
        return facts

    def _is_unused_import(self, statement: CellStatement) -> bool:
        """Whether a statement imports only names that the file never uses."""
        node = statement.node
        if not isinstance(node, ImportStatement) or node.names[0].name == "*":
            return False
        return bound_by(node).isdisjoint(name.id for name in name_nodes(*(other.node for other in self.statements)))

    def _split(self, call: SplitCall) -> SplitCall:
        if self.splits and self.splits[-1].statement == self._index:
            before = self.splits[-1].before
        else:
            wanted = read_by(statement.node for statement in self.statements[self._index :])
            before = frozen(self._names, wanted, self._generators)
        train, test = ([_own(part) for part in side] for side in call.sides)
        is_seeded = call.options.get("random_state") is not None or "numpy" in generator_states().seeded
        kept = call._replace(sides=(train, test))
        self.splits.append(SeenSplit(kept, self._index, before, str(Path.cwd()), is_seeded))
        return call

    def _score(self, call: MetricCall) -> None:
        key = self._index, call.metric, repr(call.keywords), call.text, len(call.arguments[0])
        is_repeated = self._scores.pop(key, None) is not None
        self._scores[key] = SeenScore(call, self._index, len(self.splits), is_repeated)

    def excuse_side_branches(self, score: int) -> None:
        """Excuse the failures above a statement that concern only variables which do not lead to it."""
        needed = set(self.facts[score].variables)
        for index in reversed(range(score)):
            facts, bound = self.facts[index], bound_by(self.statements[index].node)
            matters = not needed.isdisjoint(bound | facts.variables)  # what it reads, it may change
            if facts.error is not None:
                is_harmless = _only_looks(self.statements[index].node) and needed.isdisjoint(bound)
                facts.is_excused |= _may_be_aside(facts) and (is_harmless or not matters)
                needed |= set() if facts.is_excused else facts.lacks  # so that a refusal names the first failure
            elif matters:
                needed = needed - bound | facts.variables

    def failures(self, end: int | None = None, *, excused: bool = False) -> list[int]:
        """Return the indexes of the statements before `end` that have failed."""
        facts = self.facts[:end]
        return [index for index, one in enumerate(facts) if one.error is not None and one.is_excused == excused]

    def refusal(self, index: int) -> Refused:
        """Return why a failed statement stops the study, with the fix."""
        error, where = self.facts[index].error, f"{self.file.place(self.statements[index])} of {self.file.name}"
        assert error is not None
        if isinstance(error, EOFError) or type(error).__name__ == "StdinNotImplementedError":
            return Refused(f"{where} asks for input", rule="cell-fails", fix="write the answer into the code")
        fix = "fix it, so that the file runs from top to bottom"
        if isinstance(error, ModuleNotFoundError) and error.name and "." not in error.name:
            fix = f"install {error.name} in this environment, or remove the import"
        elif isinstance(error, FileNotFoundError):
            fix = "put the file there, or correct its path, which is relative to the folder of " + self.file.name
        return Refused(f"{where} fails: {error_text(error)}", rule="cell-fails", fix=fix)


def _may_be_aside(facts: StatementFacts) -> bool:
    """Whether a statement has failed at some variables, which the score may do without."""
    is_fatal = isinstance(facts.error, NameError | OSError | ImportError | EOFError | SystemExit)
    return bool(facts.lacks) or (bool(facts.variables) and not is_fatal)


def _only_looks(node: ast.stmt) -> bool:
    """Whether a statement names a part or a summary of some data, as `table = df.corr()`, and so cannot change it."""
    if not isinstance(node, ast.Assign) or not all(isinstance(target, ast.Name) for target in node.targets):
        return False
    calls = (part.func for part in ast.walk(node) if isinstance(part, ast.Call))
    return "inplace" not in ast.unparse(node) and all(getattr(call, "attr", "") in _SUMMARIES for call in calls)


def error_text(error: BaseException) -> str:
    """Return an error in one line, with the last line of the owner's code that led to it."""
    message = " ".join(message_of(error).split())[:LONGEST_ERROR]
    own = [frame for frame in traceback.extract_tb(error.__traceback__) if not is_library_file(frame.filename)]
    lines = [frame.line for frame in own if frame.line and not frame.filename.endswith((".pyx", ".pxi"))]
    return f"{type(error).__name__}: {message}" + (f" (at `{lines[-1][:100]}`)" if lines else "")


def _own(part: Any) -> Any:
    """A frame that keeps its columns, whatever the cells drop from theirs."""
    return part.copy(deep=False) if hasattr(part, "iloc") else part


def _is_model(value: Any) -> bool:
    kind = type(value)
    is_network = hasattr(kind, "forward") and not kind.__name__.endswith("Loss")
    return is_network or hasattr(kind, "predict")
