"""The inputs that a saved model needs, as plain data. Each check compares them with the code that loads it."""

from __future__ import annotations

from hexdag_lab.core.base.codec import record

from .finding import Finding


@record
class SavedInputs:
    """The inputs of the scored model that a file saves, above any scaler that is fitted apart from it.

    Attributes:
        files: The names of the files in which it is saved, without their folders.
        names: Those of its columns, with a text in place of its dummies; empty if they are not known.
        width: The number of values in a row.
        checksums: Of each column, in the first training rows.
        rows: Identifies those rows.
        computed: The names that no table had when it was read.
        takes_names: Whether it finds its columns by name, and passes over any others.
        steps: The classes of the transformers that its training rows have passed, outside the model.
        unsaved_steps: Those of them that the file does not save.
        idle_steps: The saved scalers of its columns that its training rows have not passed.
        written: The names of all files that the run writes.
        cell: That of the statement which saves it.
        line: Likewise.
    """

    files: tuple[str, ...] = ()
    names: tuple[str, ...] = ()
    width: int = 0
    checksums: tuple[float, ...] = ()
    rows: str = ""
    computed: tuple[str, ...] = ()
    takes_names: bool = False
    steps: tuple[str, ...] = ()
    unsaved_steps: tuple[str, ...] = ()
    idle_steps: tuple[str, ...] = ()
    written: tuple[str, ...] = ()
    cell: int = 1
    line: int = 1


@record
class SavedModelUse:
    """All that tells whether other files still suit a saved model, so that mending one of them needs no run.

    Attributes:
        before: The inputs that those files may have been written for: the base's, and then earlier ones.
        change: What follows "The model now", against the base; empty if its inputs are the same.
        loaders: The path and a digest of each such file at this check.
        loaders_before: The same at the check of the base, or else at this one.
        findings: What was found in those files at this check.
    """

    inputs: SavedInputs = SavedInputs()
    before: tuple[SavedInputs, ...] = ()
    change: str = ""
    loaders: tuple[tuple[str, str], ...] = ()
    loaders_before: tuple[tuple[str, str], ...] = ()
    findings: tuple[Finding, ...] = ()
