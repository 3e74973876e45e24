"""What a study stores of the user's file: the `FileProgram`, the `Start`s from which it can run, and its `DealtFit`s.

Stores hold these records by name, so a new field needs a default. Any other change needs a new `VERSION`.
"""

from __future__ import annotations

import ast
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from hexdag_lab.core.dag.cells import is_notebook
from hexdag_lab.core.dag.code.syntax import lines_of
from hexdag_lab.core.runs.sandbox import Sandbox
from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers
from hexdag_lab.judge.plain_files.rows.tables import ValuePath
from hexdag_lab.judge.plain_files.running.execution.generators import GeneratorStates
from hexdag_lab.judge.plain_files.running.execution.namespace import FrozenNames, PickledValue
from hexdag_lab.judge.plain_files.running.splitters.deal import Deal
from hexdag_lab.judge.plain_files.running.tracing.following import CallRoute
from hexdag_lab.judge.plain_files.running.tracing.loads import SlowLoad
from hexdag_lab.judge.plain_files.running.tracing.model_description import ModelDescription
from hexdag_lab.judge.plain_files.running.tracing.own_modules import OwnModule
from hexdag_lab.judge.plain_files.running.tracing.readers import ReadKey
from hexdag_lab.judge.plain_files.running.tracing.watching import Pair
from hexdag_lab.judge.plain_files.source.cells import CellStatement, PlainFile

from .frozen_code import FrozenBody
from .lags import LagPatch

VERSION = 1
#: A path begins with the key of a read, or with one of these.
NAMES, ARGUMENTS, VARIABLES = "names", "arguments", "variables"


class ScoreMatch(NamedTuple):
    """How the file's score is known in changed code.

    Attributes:
        keywords: Those of the metric, as text.
        position: Which of its arguments has the labels.
        cell: The cell, or the first line, from which calls count.
        route: None if it is the last call on the scored labels. Else it is the `occurrence`th on this route.
    """

    metric: str
    keywords: str
    is_implied: bool
    position: int
    cell: int
    route: CallRoute | None
    occurrence: int


class SideStatement(NamedTuple):
    """A statement that has changed no table, so that a run can skip it unless it needs its names.

    Attributes:
        changes: The variables that it may have changed in place.
        generators: The states of the random generators after it, if it has drawn from them.
        is_essential: Whether it has neither drawn a plot nor used a file, so that it can run in the sandbox.
    """

    changes: frozenset[str]
    generators: GeneratorStates | None
    is_essential: bool


class SavedModel(NamedTuple):
    """A model that the unchanged file saves or logs.

    Attributes:
        name: Its variable, or else its class.
        file_name: That of the file; "" if it is not known.
        statement: The one that saves it, as `statement_keys` has it.
        is_scored: Whether it has the steps and settings of the scored model.
    """

    name: str
    file_name: str
    statement: tuple[str, int]
    is_scored: bool


class FileProgram(NamedTuple):
    """The user's code, and what is known of it.

    Attributes:
        file: The user's file. The code above the split and below the score has no secrets.
        directory: The working directory at the split.
        copy_root: The folder below which the first run had the twins of the user's folders.
        blocks: The unchanged text of the cells that may change.
        model_cell: The cell, or the line, at which the model's code begins.
        later: The number of statements below the score's cell.
        generators: The states of the random generators at the split.
        cuts: What the file's earlier calls of `train_test_split` gave, which hidden labels must not change.
        side_statements: By `statement_keys`.
        excused: The statements that fail anyway, as `ast.dump` writes them.
        omitted: Those that are not even tried.
        packages: The installed modules that it needs.
        folders: The folders that it makes above the split.
        sandbox: What the user has allowed it; None for everything.
        is_score_direct: Whether the metric gets the predictions of one model as they are.
        lags: The code of the file's lags of the label, which must stay.
        unscored: The lines whose scores do not count, because a tidied change repeats them for the new model.
        package: That of a script which runs as a module; else empty.
    """

    file: PlainFile
    path: str
    directory: str
    copy_root: str
    args: tuple[str, ...]
    modules: Mapping[str, OwnModule]
    score: ScoreMatch
    model_cell: int
    later: int
    generators: GeneratorStates
    cuts: Mapping[int, Pair]
    side_statements: Mapping[tuple[str, int], SideStatement]
    excused: frozenset[str]
    omitted: frozenset[str]
    packages: tuple[str, ...]
    folders: tuple[str, ...]
    sandbox: Sandbox | None = None
    blocks: Mapping[int, str] = {}
    frozen: Sequence[FrozenBody] = ()
    saved_models: Sequence[SavedModel] = ()
    is_score_direct: bool = False
    model: ModelDescription | None = None
    lags: Sequence[str] = ()
    unscored: frozenset[tuple[str, int]] = frozenset()
    package: str = ""

    def all_text(self) -> str:
        """Return the text of the user's file and modules."""
        return "\n".join([*self.file.texts.values(), *self.module_texts()])

    def module_texts(self) -> list[str]:
        """Return the texts of the user's modules."""
        return [module.text for module in self.modules.values()]

    def edit(self, texts: Mapping[int, str], files: Mapping[str, str]) -> EditedProgram:
        """Return the user's code with other text in some cells and modules."""
        texts = {**self.blocks, **texts}
        modules = {
            name: module._replace(text=files.get(module.path, module.text)) for name, module in self.modules.items()
        }
        file = self._with_texts(texts)
        statements = file.statements()
        end = len(statements) - self.later
        model = self._index_at(self.model_cell, texts, statements[:end])
        scope = self._index_at(self.score.cell, texts, statements[:end])
        return EditedProgram(file, modules, statements, model, scope, end)

    def _with_texts(self, texts: Mapping[int, str]) -> PlainFile:
        if is_notebook(self.file.name):
            return self.file._replace(texts={**self.file.texts, **texts})
        lines = lines_of(self.file.texts[1])
        for first in sorted(texts, reverse=True):
            lines[first - 1 : first - 1 + len(lines_of(self.blocks[first]))] = [texts[first]]
        return self.file._replace(texts={1: "".join(lines)})

    def _index_at(self, number: int, texts: Mapping[int, str], statements: list[CellStatement]) -> int:
        """Return the index of the first statement from this cell or line on, allowing for changed blocks above it."""
        if not is_notebook(self.file.name):
            above = [first for first in texts if first < number]
            number += sum(len(lines_of(texts[first])) - len(lines_of(self.blocks[first])) for first in above)
        numbers = list(map(self.file.number, statements))
        index = len(numbers)
        # The body of `main()` runs after the functions that stand below it.
        while index and number <= numbers[index - 1] <= numbers[-1]:
            index -= 1
        return index


class EditedProgram(NamedTuple):
    """The code of an experiment. The numbers are indexes: where the model begins, from where scores count, the end."""

    file: PlainFile
    modules: Mapping[str, OwnModule]
    statements: list[CellStatement]
    model: int
    scope: int
    end: int


class RecordedRead(NamedTuple):
    """What a call gets in place of running.

    Attributes:
        times: How often the first run has made it.
        opened: The name of the file that the code opens for it; else "".
        is_generated: Whether the code writes that file, so that changed code may write another.
        generators: The states of the random generators after it.
    """

    value: PickledValue
    text: str
    times: int
    opened: str
    is_own: bool
    is_generated: bool
    generators: GeneratorStates


class Start(NamedTuple):
    """A point from which the user's program can run without its files: its top, or a statement at its split.

    Attributes:
        statement: The index of the first statement that runs.
        names: The variables there; None at the top.
        files: The content of the configuration files, by absolute path.
        rows: For each table in the names and reads, the number that its rows have among those that are split.
        dropped: The variables that are deleted after the split, because the code needs them no longer.
        lacking: The variables from above that the code below the split does not get.
        open_code: The definitions and modules above that may change without the code above running again.
        split_digest: A hash of what reaches the split, if labels are hidden only there.
        skips: Whether side statements and plots can be skipped.
        sklearn_config: What the code above has set, such as metadata routing.
        loads: The slow loads that need not run. In a stored start, each only names one of the `reads`.
    """

    statement: int
    directory: str
    names: FrozenNames | None
    reads: Mapping[ReadKey, RecordedRead]
    files: Mapping[str, bytes]
    rows: Mapping[ValuePath, RowNumbers] = {}
    dropped: frozenset[str] = frozenset()
    lacking: frozenset[str] = frozenset()
    open_code: frozenset[str] = frozenset()
    split_digest: str = ""
    skips: bool = True
    sklearn_config: Mapping[str, Any] = {}
    loads: Sequence[SlowLoad] = ()


class ColumnPatch(NamedTuple):
    """The values that a column, or a whole table, has in a fit."""

    path: ValuePath
    column: int | None
    values: Array


class DealtFit(NamedTuple):
    """One run of the user's program on dealt rows.

    Attributes:
        labels: Those that the metric must get.
        patches: By the statement of a start, its labels in this fit.
        shuffled: The columns that are shuffled among the training rows, to see whether they matter.
        future: The rows whose numbers are put in another order, because no prediction may depend on them.
        order: If the scored rows change places, which of them stands in each place.
        lags: What the file's lags of the label truly are in the scored rows.
        in_table: The labels of the scored rows above the split, if only the split gives them `labels`.
    """

    deal: Deal
    labels: Array
    patches: Mapping[int, Sequence[ColumnPatch]]
    shuffled: frozenset[str] = frozenset()
    future: RowNumbers | None = None
    order: RowNumbers | None = None
    lags: Sequence[LagPatch] = ()
    in_table: Array | None = None


def statement_keys(statements: Sequence[CellStatement]) -> list[tuple[str, int]]:
    """Return each statement as `ast.dump` writes it, with the number of equal ones above it."""
    dumps = [ast.dump(statement.node) for statement in statements]
    return [(dump, dumps[:index].count(dump)) for index, dump in enumerate(dumps)]
