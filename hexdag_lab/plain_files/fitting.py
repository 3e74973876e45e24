"""Runs the changeable cells on a frozen namespace, and takes the predictions that they give to the metric."""

from __future__ import annotations

import ast
import io
import sys
import tempfile
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager, nullcontext, redirect_stderr, redirect_stdout, suppress
from importlib import import_module
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from ..core.base.errors import SchemaError
from ..core.dag.cells import after_fixed, is_notebook, place, statements_of
from ..core.dag.code.own_code import is_library_file
from ..core.runs.sandbox import Sandbox
from .generators import seed_unseeded, watch_seeding
from .labels import Array, are_equal
from .namespace import FrozenNames
from .private_files import private_files
from .running import Leniency, Names, attempt, evaluate, execute
from .source import CellStatement, PlainFile, cell_statements, remember_lines
from .watching import MetricCall, is_data_set, watcher


class CellProgram(NamedTuple):
    """What does not change from one experiment to the next.

    Attributes:
        file: The code above, for tracebacks.
        fixed: The code at the start of the first cell that has already run.
        tail: The statements between the changeable cells and the end of the score's cell.
        excused: The plots and displays among the statements that fail anyway, as `ast.dump` writes them.
        position: Which argument of the metric has the labels.
        packages: The installed modules that the cells need.
        modules: The text of the owner's modules, by relative path.
        sandbox: What the owner has allowed the cells; None for everything, and in a study of 0.3.
        folders: The folders that the code above makes, by relative path.
    """

    file: PlainFile
    fixed: str
    tail: list[CellStatement]
    excused: frozenset[str]
    metric: str
    keywords: str
    position: int
    packages: tuple[str, ...]
    modules: dict[str, str]
    sandbox: Sandbox | None = None
    folders: tuple[str, ...] = ()

    def statements(self, texts: Mapping[int, str]) -> list[CellStatement]:
        """Return what runs in an experiment with these cells."""
        for number, text in self.file.texts.items():
            remember_lines(self.file.name, number, text)
        first, *others = (cell_statements(self.file.name, number, text) for number, text in texts.items())
        free = after_fixed([statement.node for statement in first], statements_of(self.fixed))
        first = [statement for statement in first if statement.node in free]
        return [*first, *(statement for cell in others for statement in cell), *self.tail]

    def is_score(self, call: MetricCall) -> bool:
        """Return whether a call is one of the study's metric."""
        return (call.metric, keywords_text(call)) == (self.metric, self.keywords)


class CellInput(NamedTuple):
    """What the changeable cells get for one fit.

    Attributes:
        labels: The labels that their metric must get, as the namespace has them.
        later: The statements below the score that are to run too.
        files: The content of the files that these read, by relative path.
    """

    names: FrozenNames
    labels: Array
    later: tuple[CellStatement, ...] = ()
    files: Mapping[str, bytes] = {}


def keywords_text(call: MetricCall) -> str:
    """Return the keywords of a call as they are written."""
    return ", ".join(f"{name}={value!r}" for name, value in sorted(call.keywords.items()))


def installed_modules(names: Iterable[str]) -> tuple[str, ...]:
    """Return those of some names that are imported modules of installed packages."""
    files = {name: getattr(sys.modules.get(name), "__file__", None) for name in names}
    return tuple(sorted(name for name, file in files.items() if file and is_library_file(file)))


def prepare_process(program: CellProgram) -> None:
    """Make this process ready for the cells."""
    watcher()
    watch_seeding()
    private_files().make_folders(program.folders)
    folder = Path(tempfile.mkdtemp())
    for name, text in program.modules.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text, "utf-8")
    sys.path.insert(0, str(folder))
    for name in program.packages:
        with suppress(ImportError):  # the cell that needs it fails
            import_module(name)


def run_cells(
    program: CellProgram, texts: Mapping[int, str], names: Names, run: Callable[[CellStatement, Names], None]
) -> list[MetricCall]:
    """Run the statements of an experiment with `run`, and return the calls of the metric in the score's cell."""
    calls: list[MetricCall] = []
    statements = program.statements(texts)
    score_cell = program.tail[-1].cell if program.tail else max(texts)
    for statement in statements:
        counts = statement.cell == score_cell
        watcher().on_metric = calls.append if counts else lambda call: None
        run(statement, names)
    watcher().on_metric = lambda call: None
    return [call for call in calls if program.is_score(call)]


def fit(program: CellProgram, texts: Mapping[int, str], inputs: list[CellInput], seed: int | None) -> dict[str, Any]:
    """Run the cells on each input. Without a `seed`, the random generators go on as in the plain run.

    Returns:
        The predictions for each input, the data sets and files that were loaded, and the later cells that broke.
    """
    prepare_process(program)
    watcher().seen.clear()
    files, predictions, broken, loaded = private_files(), [], [], set[str]()
    for index, given in enumerate(inputs):
        files.reset(given.files)
        names = given.names.thawed(copy=False)
        if seed is not None:
            seed_unseeded(seed + index)
        with _silence() if index or given.later else nullcontext():
            predictions.append(_predictions(program, texts, names, given.labels))
            loaded.update(filter(is_data_set, watcher().seen), (Path(path).name for path in files.read))
            broken += _broken(program, given, names)
    return {"predictions": predictions, "loaded": sorted(loaded), "broken": broken}


def _predictions(program: CellProgram, texts: Mapping[int, str], names: Names, labels: Array) -> Array:
    given = sorted(name for name, value in names.items() if hasattr(type(value), "shape"))

    def run(statement: CellStatement, names: Names) -> None:
        try:
            execute(statement, names)
        except (Exception, SystemExit) as error:
            if ast.dump(statement.node) in program.excused:
                return
            if type(error) is NameError:
                error.args = (f"{error}; of the data above, the cells get only {', '.join(given)}",)
            raise

    calls = run_cells(program, texts, names, run)
    for call in reversed(calls):
        if are_equal(call.arguments[program.position], labels):
            return np.asarray(call.arguments[1 - program.position])
    arguments = ["predictions", *filter(None, [program.keywords])]
    arguments.insert(program.position, "labels")
    wanted = f"{program.metric}({', '.join(arguments)})"
    where = place(program.file.name, program.tail[-1].cell if program.tail else max(texts))
    if calls:
        raise SchemaError(
            f"{wanted} did not get the test labels as they are; keep all rows, and leave the labels alone"
        )
    raise SchemaError(f"the code at {where} no longer calls {wanted}; keep that call, or the model's score()")


def _broken(program: CellProgram, given: CellInput, names: Names) -> list[str]:
    """Run the later statements, and return a sentence for each cell that fails. An error's text may quote labels."""
    sentences: dict[int, str] = {}
    leniency = Leniency()
    for statement in given.later:
        if statement.cell in sentences or (error := attempt(statement, names)) is None:
            continue
        if sentences and not is_notebook(program.file.name):
            break
        where, kind = program.file.place(statement), type(error).__name__
        is_missing = isinstance(error, NameError) and error.name in given.names.left_out
        if isinstance(error, OSError) or is_missing:
            sentences[statement.cell] = (
                f"Not checked: {where} cannot run in the sandbox ({kind}). Run it after the pull."
            )
            if not leniency.excuses(statement, error, names):
                break
        else:
            attribute = f" for {error.name}" if isinstance(error, AttributeError | NameError) and error.name else ""
            sentences[statement.cell] = f"With this change, {where} fails: {kind}{attribute[:60]}. Adapt it."
    return list(sentences.values())


def inspected(program: CellProgram, given: CellInput, text: str) -> Any:
    """Run a cell in place of the changeable ones, and return the value of its last line."""
    prepare_process(program)
    names, value = given.names.thawed(copy=False), None
    for statement in cell_statements("inspect", 1, text):
        value = evaluate(statement, names)
    return value


@contextmanager
def _silence() -> Iterator[None]:
    with redirect_stdout(io.StringIO()), redirect_stderr(io.StringIO()):
        yield
