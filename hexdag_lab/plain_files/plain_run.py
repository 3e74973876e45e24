"""Runs a file from top to bottom with pinned seeds, and records its splits, its scores and its failures."""

from __future__ import annotations

import ast
import re
import sys
import time
import traceback
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

from ..core.base.errors import Refused
from ..core.dag.code.own_code import is_library_file
from ..core.dag.code.syntax import ImportStatement, name_nodes
from ..pickling.module_files import NEVER_OWN
from ..worker.failures import message_of
from .copied_files import IN_PLACE
from .file_accesses import FileAccesses, FileRecorder
from .generators import PINNED, generator_states, seed_unseeded, watch_seeding
from .labels import length
from .namespace import FrozenNames, frozen, is_import, reached
from .private_copy import PrivateCopy
from .running import Leniency, Names, attempt, draws, enter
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
        files: What it has read and written.
        splitters: The names of the splitters by groups or by time that it has used.
        error: What it has raised.
        lacks: The variable that it has missed, if a failed statement above should have made it.
        is_excused: Whether the cells below can do without it.
        is_stopped: Whether it has failed at a write outside the private copy, which the cells below may read.
    """

    reads: set[str] = field(default_factory=set)
    variables: set[str] = field(default_factory=set)
    models: set[str] = field(default_factory=set)
    trains: bool = False
    files: FileAccesses = field(default_factory=FileAccesses)
    splitters: set[str] = field(default_factory=set)
    seconds: float = 0.0
    error: BaseException | None = None
    lacks: set[str] = field(default_factory=set)
    is_excused: bool = False
    is_stopped: bool = False


class PlainRun:
    """One run of a file, as its owner would make it.

    Attributes:
        facts: Those of each statement.
        used: The names of the reports, cross-validations and packaged data sets that it has used.
    """

    def __init__(self, file: PlainFile, names: Names, copy: PrivateCopy) -> None:
        self.file, self._names, self.copy = file, names, copy
        self._recorder = FileRecorder(copy)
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
        watch_seeding()
        seed_unseeded(PINNED)
        enter(self._names, check_output=self._check_output)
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
                facts.is_excused = self._is_excused(statement, facts, leniency)
                if facts.is_excused or _may_be_aside(facts):
                    continue
                if not self._scores:
                    break
                broken = statement.cell
        self.used = set(calls.seen)
        self._names.clear()

    def _run_one(self, statement: CellStatement) -> StatementFacts:
        names, facts = self._names, self.facts[self._index]
        facts.reads = reached(read_by([statement.node]), names)
        facts.variables = {name for name in facts.reads if not is_import(names[name])}
        training = {len(split.call.rows[TRAIN]) for split in self.splits}
        facts.trains = any(length(names[name]) in training for name in facts.reads)
        self._generators = generator_states()
        watcher().splitters = facts.splitters
        with self._recorder.recording(statement, names, facts.files, keeps_contents=bool(self.splits)):
            began = time.perf_counter()
            facts.error = attempt(statement, names)
            facts.seconds = time.perf_counter() - began
        if facts.error is not None and not draws(statement.node, facts.error, names):
            facts.is_stopped = self.copy.has_stopped(message_of(facts.error))
        facts.models = {name for name in bound_by(statement.node) if _is_model(names.get(name))}
        if isinstance(facts.error, NameError):
            unmade = (name for index in self.failures(self._index) for name in bound_by(self.statements[index].node))
            facts.lacks = {name for name in unmade if name == facts.error.name}
        return facts

    def _check_output(self, output: str) -> None:
        """Jupyter goes on after a failed shell line. If we have stopped its write, the cells would read an old file."""
        if self.copy.has_stopped(output):
            raise PermissionError(output.strip().rpartition("\n")[2])

    def _is_excused(self, statement: CellStatement, facts: StatementFacts, leniency: Leniency) -> bool:
        assert facts.error is not None
        if facts.is_stopped:
            return False
        return leniency.excuses(statement, facts.error, self._names) or self._is_unused_import(statement)

    def module_trees(self) -> Iterator[ast.Module]:
        """Yield the syntax trees of the owner's modules that the file has imported."""
        for _, file in own_modules():
            with suppress(SyntaxError, ValueError):  # it was changed since its import
                yield ast.parse(Path(file).read_bytes())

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
        self.splits.append(SeenSplit(kept, self._index, before, self.copy.original(str(Path.cwd())), is_seeded))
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
        if self.facts[index].is_stopped:
            text = (
                f"{where} fails in the private copy of the project, outside which it cannot write: {error_text(error)}"
            )
            return Refused(text, rule="private-copy", fix=IN_PLACE)
        if self.copy.kind != "none" and re.search(r"\bgit\b|GitRepository", error_text(error)):
            text = f"{where} fails in the private copy of the project, which has no .git: {error_text(error)}"
            return Refused(text, rule="private-copy", fix=IN_PLACE)
        fix = "fix it, so that the file runs from top to bottom"
        if isinstance(error, ModuleNotFoundError) and error.name and "." not in error.name:
            fix = f"install {error.name} in this environment, or remove the import"
        elif isinstance(error, FileNotFoundError):
            fix = "put the file there, or correct its path, which is relative to the folder of " + self.file.name
        return Refused(f"{where} fails: {error_text(error)}", rule="cell-fails", fix=fix)


def _may_be_aside(facts: StatementFacts) -> bool:
    """Whether a statement has failed at some variables, which the score may do without."""
    is_fatal = facts.is_stopped or isinstance(facts.error, NameError | OSError | ImportError | EOFError | SystemExit)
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


def own_modules() -> list[tuple[str, str]]:
    """Return the owner's imported modules: the relative path under which each is imported, and its file."""
    modules, installed = [], _installed_elsewhere()
    for name, module in list(sys.modules.items()):
        file = getattr(module, "__dict__", {}).get("__file__") or ""
        is_own = not is_library_file(file) and name.partition(".")[0] not in NEVER_OWN
        if file.endswith(".py") and is_own and Path(file) not in installed and Path(file).is_file():
            ending = "/__init__.py" if file.endswith("__init__.py") else ".py"
            modules.append((name.replace(".", "/") + ending, file))
    return modules


def _installed_elsewhere() -> set[Path]:
    """The files of packages outside site-packages, as by `pip install --target`. Their text alone would not run."""
    folders = (Path(entry).absolute() for entry in sys.path if not is_library_file(f"{entry}/"))
    records = (record for folder in folders for record in folder.glob("*.dist-info/RECORD"))
    return {
        record.parents[1] / line.rsplit(",", 2)[0]
        for record in records
        for line in record.read_text("utf-8", "replace").splitlines()
    }


def _own(part: Any) -> Any:
    """A frame that keeps its columns, whatever the cells drop from theirs."""
    return part.copy(deep=False) if hasattr(part, "iloc") else part


def _is_model(value: Any) -> bool:
    kind = type(value)
    is_network = hasattr(kind, "forward") and not kind.__name__.endswith("Loss")
    return is_network or hasattr(kind, "predict")
