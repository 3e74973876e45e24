"""The parts of a `FilePlan` that serve one reader each: agents, the tuner, the screens, and the next call."""

from __future__ import annotations

from dataclasses import field
from typing import Literal

from hexdag_lab.core.base.codec import STORED_AS, record
from hexdag_lab.core.dag.cells import Prompts
from hexdag_lab.core.evidence.caveat import Caveat, caveats_of
from hexdag_lab.core.evidence.digits import rounded_change
from hexdag_lab.core.evidence.row_changes import CostOfPass
from hexdag_lab.core.runs.files import Files

from .prompt_template import TemplateStyle

CopyKind = Literal["overlay", "files", "none"]
"""How the private copy of a file's first run was made; "none" if it ran in place."""


@record
class CodePlace:
    """A line of the code that may change.

    Attributes:
        file: A key of `Study.files`; "" for the studied file.
        cell: A key of `Study.cells`; 0 in a module.
        line: Counts from 1 within the text of that cell or module.
    """

    file: str = ""
    cell: int = 0
    line: int = 1


@record
class ModelInput:
    """What the model of the unchanged file is fitted on.

    Attributes:
        has_gaps: Whether values are missing.
        is_sparse: Whether it is a sparse matrix.
        has_categories: Whether some columns are not numbers.
        has_weights: Whether the rows are weighted.
        targets: The number of label columns.
        has_positive_labels: Whether all labels are numbers above 0, as prices are.
        suits_lightgbm: False for what LightGBM refuses: a sparse matrix of whole numbers, some types and some names.
    """

    has_gaps: bool = False
    is_sparse: bool = False
    has_categories: bool = False
    has_weights: bool = False
    targets: int = 1
    has_positive_labels: bool = False
    suits_lightgbm: bool = True


@record
class WholeFile:
    """What tidying needs to know of the user's file and project. No agent reads it.

    Attributes:
        cells: Each cell that has run, without secrets. A script is the cell 1.
        with_secrets: The cells that have a secret; of a script, lines.
        is_limited: Whether the user has named the cells that may change.
        prose: The lines of Markdown that name a model, each with its cell.
        shared_names: The names in the other code that depends on the file, if the file has them too or name a model.
        shared_keys: The strings that name a model there, and in code that loads what the file saves.
    """

    cells: tuple[tuple[int, str], ...]
    with_secrets: tuple[int, ...] = ()
    is_limited: bool = False
    prose: tuple[tuple[int, str], ...] = ()
    shared_names: tuple[str, ...] = ()
    shared_keys: tuple[str, ...] = ()


@record
class CodeContext:
    """The code around the changeable cells, without secrets. Agents read it, and a pull finds the cells by it.

    Attributes:
        above: The code above them.
        below: The other code that leads to the score and may not change.
        fixed: The start of the first one, which may not change because it has the split.
        gaps: The code between each and the next.
        gets: The names that they get, each with its shape and types.
        kept_calls: The text of each call that must stay.
        whole: All of the user's code; None in a study of 0.4 or before.
    """

    above: str = ""
    below: str = ""
    fixed: str = ""
    gaps: tuple[str, ...] = ()
    gets: tuple[tuple[str, str], ...] = ()
    kept_calls: tuple[str, ...] = ()
    whole: WholeFile | None = None


@record
class ModelFacts:
    """What the built-in agents need to know of the user's model.

    Attributes:
        class_name: The name of its class.
        cells: The keys of `Study.cells` from its creation down to the score.
        place: Where it is created; None if that is in no code that may change.
        split_place: The same for the split.
        input: What it is fitted on.
        later_attributes: What the code below the score reads of it and its results, such as `coef_`.
        saved_as: The names of the files in which it is saved, without their folders.
        constraints: Its arguments that hold only for its present columns, such as `monotone_constraints`.
    """

    class_name: str = field(default="", metadata={STORED_AS: "model_class"})
    cells: tuple[int, ...] = field(default=(), metadata={STORED_AS: "model_cells"})
    place: CodePlace | None = field(default=None, metadata={STORED_AS: "model_place"})
    split_place: CodePlace | None = None
    input: ModelInput = field(default=ModelInput(), metadata={STORED_AS: "model_input"})
    later_attributes: tuple[str, ...] = ()
    saved_as: tuple[str, ...] = ()
    constraints: tuple[str, ...] = ()


@record
class ProjectFacts:
    """What the rest of the user's project expects of a change. Paths count from the project's folder.

    Attributes:
        libraries: The top-level modules that it lists, imports or gets with those; empty in a study of 0.4.
        requirement_files: The files that list them.
        loaded_files: Those of the files with the model that other code loads.
        loaders: The scripts, modules and notebooks that do so.
        loader_needs: What they ask of the model that not every model has, such as `coef_`.
    """

    libraries: tuple[str, ...] = ()
    requirement_files: tuple[str, ...] = ()
    loaded_files: tuple[str, ...] = ()
    loaders: tuple[str, ...] = ()
    loader_needs: tuple[str, ...] = ()


@record
class FirstRunFacts:
    """How the file has run, and what an experiment will therefore need.

    Attributes:
        copy: How its private copy was made: "overlay", "files", or "none" if it ran in place.
        is_guarded: Whether compiled code and other programs could not write outside that copy either.
        packages: The installed modules that the changeable cells need.
        memory: The bytes that an experiment needs, as an estimate; 0 in a study of 0.3.
        sources: The hashes of the data files and modules that have led to the score; None in a study of 0.3.
    """

    copy: CopyKind | None = None
    is_guarded: bool = False
    packages: tuple[str, ...] = ()
    memory: int = 0
    sources: Files | None = None


@record
class CellNames:
    """The names by which the owner knows the cells.

    Attributes:
        prompts: By cell, the number that Jupyter showed beside it when the study began, as in `[5]`.
        first_lines: By cell, the start of its text.
    """

    prompts: Prompts = ()
    first_lines: tuple[tuple[int, str], ...] = ()


@record
class RequestKeys:
    """What a later call needs to tell whether the user's code or options have changed.

    Attributes:
        arguments: A digest of the arguments of `hx.improve`.
        options: A digest of `args`, `may_change`, `allow_columns` and `hide_columns`; empty if none was given.
        code_digest: A digest of the code that it has read.
        is_short_search: Whether nobody has chosen the time limit, so that the owner's own experiments reopen the study.
    """

    arguments: str = ""
    options: str = ""
    code_digest: str = ""
    is_short_search: bool = False


@record
class OldWarnings:
    """What releases 0.3 and 0.4 have stored in place of findings."""

    old_notes: tuple[str, ...] = field(default=(), metadata={STORED_AS: "notes"})
    old_doubts: tuple[str, ...] = field(default=(), metadata={STORED_AS: "doubts"})
    caveats: tuple[Caveat, ...] = ()

    def as_caveats(self) -> tuple[Caveat, ...]:
        """Return them all in the form of 0.4."""
        return (*caveats_of("note", self.old_notes), *caveats_of("doubt", self.old_doubts), *self.caveats)


@record
class LastEdit:
    """How a file compares with its last version that differs. A score is None if that version did not give one.

    Attributes:
        why: Why the verdict is "unchecked"; else empty.
        was_untrue: Whether the edit has removed a mistake that spoiled the old score.
    """

    base: str
    verdict: str
    before: float | None = None
    after: float | None = None
    why: str = ""
    was_untrue: bool = False

    def __str__(self) -> str:
        if self.was_untrue:
            text = f"the score of {self.base} was untrue"
        elif self.verdict in ("better", "worse"):
            text = f"{self.verdict} than {self.base}"
        else:
            text = f"{self.verdict} against {self.base}"
        if self.before is not None and self.after is not None:
            text += f": {rounded_change(self.before, self.after)}"
        return f"{text}. {self.why}" if self.why else text


@record
class HoldoutUses:
    """The uses of a file's test rows, up to that by the baseline of a study.

    A use is code that these rows have not scored before, unless it predicts the same.

    Attributes:
        test_rows: Identifies the rows with their labels; empty if they are not known.
        baseline: The digest of what the unchanged file predicts for them; empty if that is not known.
        predictions: The digests of all these uses.
    """

    test_rows: str = ""
    baseline: str = ""
    count: int = 1
    predictions: tuple[str, ...] = ()


@record
class PromptText:
    """A string that reaches the requests of a file, so that its words may change.

    Attributes:
        region: A key of `Study.cells` or of `Study.files`.
        number: Its position among the strings there, from 0.
        style: How its placeholders are filled in.
    """

    region: int | str
    number: int
    style: TemplateStyle


@record
class PromptFacts:
    """What the study of a file that scores a language model adds to its plan.

    Attributes:
        experiment: One pass over the open half, with the present prompt.
        limit: The dollars that all calls of the study may cost.
        open_rows: A short digest of each input of the open half, so that a later study deals its rows alike.
        hidden_rows: The same for the hidden half.
    """

    texts: tuple[PromptText, ...]
    experiment: CostOfPass
    limit: float = 0.0
    open_rows: str = ""
    hidden_rows: str = ""
