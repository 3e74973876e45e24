"""`FilePlan`: what a study of an ordinary notebook or script measures and may change, in its owner's words."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import asdict, replace
from math import ceil
from typing import Any, Literal

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.flat_records import parts_by_old_name, store_flat
from hexdag_lab.core.base.wording import counted, dollars, listed, span
from hexdag_lab.core.dag.cells import place
from hexdag_lab.core.evidence.caveat import as_findings
from hexdag_lab.core.evidence.digits import rounded_as_printed
from hexdag_lab.core.evidence.finding import Finding, Option, Reader, not_run, sentences, spell_options
from hexdag_lab.core.runs.metrics import Direction, better
from hexdag_lab.core.runs.model_errors import ModelErrors

from . import plan_text
from .plan_parts import (
    CellNames,
    CodeContext,
    FirstRunFacts,
    HoldoutUses,
    LastEdit,
    ModelFacts,
    OldWarnings,
    ProjectFacts,
    PromptFacts,
    RequestKeys,
)
from .plan_parts import CodePlace as CodePlace  # pickles in stores name these two here
from .plan_parts import ModelInput as ModelInput

ColumnRole = Literal["label", "used", "unused", "hidden"]

SHORT_SEARCH = 180.0  #: seconds; with the start and the final fits, a small notebook has its verdict in five minutes
MAX_OTHERS = 6  #: other scores that a plan lists
NO_TABLE = "The code above the split is not checked for leaks, because no call gives a table with its rows and labels"
#: The keys of a stored plan, in the order in which the signatures of 0.3 and 0.4 have them. Newer ones follow.
_STORED_ORDER = """
    file path directory metric value cell call best may_change train_rows test_rows folds others notes doubts above
    fixed gets packages earlier_studies line seconds below sources copy is_guarded prompts first_lines arguments
    code_digest is_short_search caveats validation is_ordered is_cross_validated files kept_calls table columns
    model_cells model_place split_place model_class model_input gaps options later_attributes memory
"""
_PARTS_IN_JSON = (
    "gets", "copy", "is_guarded", "memory", "kept_calls", "model_cells", "model_place", "split_place", "model_class",
    "model_input", "later_attributes",
)  # fmt: skip
_NOT_IN_JSON = (
    "context",
    "first_run",
    "model",
    "cell_names",
    "request",
    "old_warnings",
    "found",
    "errors",
    "edit",
    "project",
    "uses",
    "prompt",
)


@record
class FoundScore:
    """A call of a metric on the test labels of a split.

    Attributes:
        cell: The number of its cell; in a script, its line.
        metric: The name of scikit-learn's function.
        value: What it gave when the file was run.
        call: Its text.
        name: What tells it from others of its cell and metric: its turn in a loop, or a number; else "".
    """

    cell: int
    metric: str
    value: float
    call: str
    name: str = ""

    @property
    def option(self) -> str:
        """What chooses it, as in `--score 7:f1_score`."""
        return f"{self.cell}:{self.metric}:{self.name}".removesuffix(":")


@record
class TableColumn:
    """A column of the table that a file reads.

    Attributes:
        name: Its name.
        dtype: Its type, such as "float64".
        role: "label", "used" or "unused" by the file's code, or "hidden" with the labels.
    """

    name: str
    dtype: str = ""
    role: ColumnRole = "used"


@record
class FilePlan:
    """What a study of a notebook or script measures and may change. Print it to read it.

    Attributes:
        file: The file's name.
        path: Its absolute path.
        directory: The folder in which its cells run.
        metric: The name of the metric, such as "accuracy_score".
        value: The score of the unchanged file on its test rows.
        cell: The cell that computes the score. Cells count from 1, Markdown too. In a script, a cell's number is its
            first line.
        call: The text of the metric's call.
        best: Whether lower or higher is better.
        may_change: The first and the last cell that may change; in a script, lines. (0, 0) if only modules may.
        train_rows: The number of rows that experiments use.
        test_rows: The number of rows that decide.
        folds: The number of folds on which an experiment is scored.
        others: The other scores that were found.
        earlier_studies: The number of the file's earlier studies that have used its test rows.
        line: In a script, the line that computes the score.
        seconds: How long the unchanged cells take on all folds.
        validation: How the rows are split for experiments and verdict, in one line; empty for a random split.
        is_ordered: Whether the test rows are a later period.
        is_cross_validated: Whether the test rows are one of the file's folds, while `value` is the mean of all.
        files: The modules that may change, as paths from the file's folder.
        table: The text of the call that gives the table; empty if none was found.
        columns: The table's columns.
        model_name: The variable of the model that the study is about, or else its class; empty if none was seen.
        label: The column that it predicts, or else the variable of the labels; empty if they have no name.
        is_saved: Whether the file saves or logs that model.
        study_value: What the study's scorer makes of the unchanged file, if that is not `value`; else None.
        is_perfect: Whether no predictions could score better than `value`.
        visible_gain: About the smallest gain that the test rows could show; None if that is not known.
        errors: Where the model is wrong on a fold of the training rows; None if no such fold was predicted.
        edit: How the file compares with its last version that differs; None if it has none.
        keep_model: Whether the built-in agents keep the user's kind of model.
        keep_inputs: Whether they keep its columns, because other code loads it, or it has a constraint on them.
        known_columns: The columns that are known at the time of prediction, as the user has said or answered.
        found: The `findings`, as far as they were recorded as such.
        context: The code around the changeable cells.
        model: What the built-in agents need to know of the model.
        project: What the rest of the project expects of a change.
        first_run: How the file has run.
        cell_names: The names by which the owner knows the cells.
        request: What tells whether a later call asks for the same.
        old_warnings: What an earlier release has stored in place of `found`.
        uses: How often its test rows have been used; None up to release 0.5, whose studies keep their rule.
        prompt: What an experiment costs, if the file scores a language model; else None. Then `train_rows` are the
            open half of its rows, and `test_rows` the hidden half.
    """

    file: str
    path: str
    directory: str
    metric: str
    value: float
    cell: int
    call: str
    best: Direction
    may_change: tuple[int, int]
    train_rows: int
    test_rows: int
    folds: int
    others: tuple[FoundScore, ...] = ()
    earlier_studies: int = 0
    line: int = 0
    seconds: float = 0.0
    validation: str = ""
    is_ordered: bool = False
    is_cross_validated: bool = False
    files: tuple[str, ...] = ()
    table: str = ""
    columns: tuple[TableColumn, ...] = ()
    model_name: str = ""
    label: str = ""
    is_saved: bool = False
    study_value: float | None = None
    is_perfect: bool = False
    visible_gain: float | None = None
    errors: ModelErrors | None = None
    edit: LastEdit | None = None
    keep_model: bool = False
    keep_inputs: bool = False
    known_columns: tuple[str, ...] = ()
    found: tuple[Finding, ...] = ()
    context: CodeContext = CodeContext()
    model: ModelFacts = ModelFacts()
    project: ProjectFacts = ProjectFacts()
    first_run: FirstRunFacts = FirstRunFacts()
    cell_names: CellNames = CellNames()
    request: RequestKeys = RequestKeys()
    old_warnings: OldWarnings = OldWarnings()
    uses: HoldoutUses | None = None
    prompt: PromptFacts | None = None

    @property
    def findings(self) -> tuple[Finding, ...]:
        """What the checks of the file have found."""
        if self.found or self.table:
            return self._stated
        # Earlier releases did not record which checks had run, but this one needs a table.
        return (*self._stated, not_run("label_leak", NO_TABLE))

    def with_hidden(self, names: Collection[str]) -> FilePlan:
        """Return the plan in which agents find these columns hidden.

        :meta private:"""
        columns = (replace(column, role="hidden") if column.name in names else column for column in self.columns)
        return replace(self, columns=tuple(columns))

    def with_findings(self, *findings: Finding) -> FilePlan:
        """Return the plan with further findings. Those without a place are about the file as a whole.

        :meta private:"""
        located = (finding if finding.file else replace(finding, file=self.file) for finding in findings)
        return replace(self, found=tuple(dict.fromkeys((*self.found, *located))))

    @property
    def notes(self) -> tuple[str, ...]:
        """What else the owner should know."""
        return sentences(self._stated, "note")

    @property
    def doubts(self) -> tuple[str, ...]:
        """What weakens the evidence, each with the fix."""
        return sentences(self._stated, "doubt", "leak")

    @property
    def _stated(self) -> tuple[Finding, ...]:
        return (*as_findings(self.old_warnings.as_caveats()), *self.found)

    @property
    def headline(self) -> str:
        """What the study is about: "`final` predicts `Status`". Empty if neither has a name."""
        if not (self.model_name or self.label):
            return ""
        model = f"`{self.model_name}`" if self.model_name else "your code"
        label = f"`{self.label}`" if self.label else "the labels"
        return f"{model} predicts {label}"

    @property
    def changeable(self) -> str:
        """The cells and modules that may change, in words: "cells 6-7"."""
        return self._with_modules(place(self.file, *self.may_change))

    @property
    def changeable_code(self) -> str:
        """The same with the file's name: "cells 6-7 of titanic.ipynb".

        :meta private:"""
        return self._with_modules(f"{place(self.file, *self.may_change)} of {self.file}")

    @property
    def changeable_on_screen(self) -> str:
        """The same as their owner sees them: "cells [4] to [8]".

        :meta private:"""
        return self._with_modules(self.on_screen(*self.may_change))

    def _with_modules(self, cells: str) -> str:
        places = listed([cells, *self.files] if any(self.may_change) else self.files)
        return places if self.prompt is None else f"the prompt in {places}"

    @property
    def value_text(self) -> str:
        """The score of the unchanged file, rounded.

        :meta private:"""
        return rounded_as_printed(self.value)

    def on_screen(self, first: int, last: int = 0) -> str:
        """Return cells as their owner sees them: "cell [5]" or "cells [4] to [8]"; by place if they were not run.

        :meta private:"""
        return place(self.file, first, last, prompts=self.cell_names.prompts)

    def cell_name(self, number: int) -> str:
        """Return a cell as its owner sees it, with its first line: "cell [5]: model = Ridge()".

        :meta private:"""
        line = dict(self.cell_names.first_lines).get(number)
        return f"{self.on_screen(number)}: {line}" if line else self.on_screen(number)

    def rows(self, reader: Reader = "python") -> list[tuple[str, str]]:
        """Return the plan without its findings, as pairs of a heading and a text.

        :meta private:"""
        return _plan_rows(self, reader) if self.prompt is None else _rows_of_prompt(self, self.prompt, reader)

    def text(self, reader: Reader) -> str:
        """Return the plan with all findings that say something.

        :meta private:"""
        return plan_text.format_rows(*self.rows(reader), *plan_text.finding_rows(self.findings, reader))

    def to_dict(self) -> dict[str, Any]:
        """Return the plan as plain data, for JSON, without the file's code."""
        data = {name: value for name, value in asdict(self).items() if name not in _NOT_IN_JSON}
        for name in _PARTS_IN_JSON:
            part, field = _FLAT_KEYS[name]
            value = getattr(getattr(self, part), field)
            data[name] = asdict(value) if isinstance(value, CodePlace | ModelInput) else value
        data |= {"notes": self.notes, "doubts": self.doubts}
        data["findings"] = [finding.to_dict() for finding in self.findings]
        if self.edit is not None:
            data["edit"] = asdict(self.edit)
        if self.prompt is not None:
            data |= {"experiment_cost": self.prompt.experiment.to_dict(), "cost": self.prompt.limit}
        return data

    def __str__(self) -> str:
        return self.text("python")


def _plan_rows(plan: FilePlan, reader: Reader) -> list[tuple[str, str]]:
    """Return a plan without its findings."""
    where = plan.on_screen(plan.line or plan.cell)
    way = "lower" if plan.best == "min" else "higher"
    rows = [("Model", plan.headline)] if plan.headline else []
    rows.append(("Score", f"{where}   {plan.call} = {rounded_as_printed(plan.value)}, {way} is better"))
    if plan.edit is not None:
        rows.append(("Last edit", str(plan.edit)))
    # Counting a single further score would take the line that it saves.
    shown = plan.others if len(plan.others) <= MAX_OTHERS + 1 else plan.others[-MAX_OTHERS:]
    for other in shown:
        text = f"{plan.on_screen(other.cell)}   {other.call} = {rounded_as_printed(other.value)}"
        rows.append(("Also found", f"{text}   ({spell_options([Option('score', other.option)], reader)})"))
    if hidden := plan.others[: len(plan.others) - len(shown)]:
        rows.append(("Also found", f"{len(hidden)} more, from {plan.on_screen(hidden[0].cell)} on"))
    changeable = plan.on_screen(*plan.may_change) + (", below the split" if plan.context.fixed else "")
    if any(plan.may_change):
        rows.append(("May change", changeable))
    if plan.files:
        rows.append(("May change", ", ".join(plan.files)))
    if plan.keep_model:
        kind = f"your kind of model, {plan.model.class_name}".removesuffix(", ")
        work = "tune it" if plan.keep_inputs else "tune it and add features"
        rows.append(("Keeps", f"{kind}; the built-in agents only {work}"))
    search = f"experiments use the {plan.train_rows:,} training rows"
    if plan.folds == 1:
        search += ", in one fold"
    rows.append(("Evidence", plan.validation or f"{search}; the {plan.test_rows:,} test rows decide, once"))
    if plan.first_run.copy is not None:
        rows.append(("Your files", _describe_first_run(plan)))
    if plan.first_run.memory:
        cost = f"{ceil(plan.seconds):,} s and {plan.first_run.memory / 1e9:.1f} GB of memory"
        rows.append(("Estimate", f"an experiment takes about {cost}"))
    return rows


def _rows_of_prompt(plan: FilePlan, prompt: PromptFacts, reader: Reader) -> list[tuple[str, str]]:
    """The (heading, text) rows of the printed plan for a study that tunes a prompt."""
    score = f"{plan.metric} = {plan.value_text} on {plan.train_rows + plan.test_rows:,} rows"
    rows = [
        ("Model", plan.headline),
        ("Score", f"{plan.on_screen(plan.cell)}   {score}, {better(plan.best)} is better"),
    ]
    if plan.edit is not None:
        rows.append(("Last edit", str(plan.edit)))
    fixed = "Its placeholders, the grader, the rows and the model stay"
    rows.append(("May change", f"only the words of {plan.changeable_on_screen}. {fixed}"))
    search = f"experiments ask about {plan.train_rows:,} open rows, whose wrong answers agents read"
    rows.append(("Evidence", f"{search}; the other {plan.test_rows:,} stay hidden, and decide once"))
    rows.append(("Cost", _describe_cost(prompt, reader)))
    if plan.first_run.copy is not None:
        rows.append(("Your files", _describe_first_run(plan)))
    return rows


def _describe_cost(prompt: PromptFacts, reader: Reader) -> str:
    cost = prompt.experiment
    size = f"{counted(cost.calls, 'call')} and {span(max(1.0, cost.seconds), digits=2)}"
    if cost.dollars is None:
        unknown = f"The price of {listed(cost.models)} is unknown, so only the number of experiments limits the cost"
        return f"an experiment takes about {size}. {unknown}"
    limit = f"{dollars(prompt.limit)} at most, which {'--cost' if reader == 'terminal' else 'cost='} sets"
    return f"an experiment costs about {dollars(cost.dollars)}, for {size}; the study spends {limit}"


def _describe_first_run(plan: FilePlan) -> str:
    if plan.first_run.copy == "none":
        return f"{plan.file} ran in place, with network access, and may have changed them"
    text = "unchanged: your code ran in a private copy, with network access"
    if not plan.first_run.is_guarded:
        text = f"{text}. This system cannot stop a compiled library or a shell line from writing outside that copy"
    if plan.first_run.copy == "files":
        text = f"{text}. An absolute path into the project reads your file, not the copy"
    return text


store_flat(FilePlan, _STORED_ORDER.split())
_FLAT_KEYS = parts_by_old_name(FilePlan)
