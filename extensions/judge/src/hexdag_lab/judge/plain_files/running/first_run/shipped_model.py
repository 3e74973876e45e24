"""What the plan says of the model that the user ships: its name, its label, and how it relates to the scored one."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import Any

import pandas as pd

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import listed, shortened
from hexdag_lab.core.dag.cells import Place
from hexdag_lab.core.evidence.finding import Finding, Option, caution, not_run
from hexdag_lab.judge.plain_files.rows.labels import Array, columns_like, has_borrowed_name
from hexdag_lab.judge.plain_files.rows.tables import column_names
from hexdag_lab.judge.plain_files.running.replay.program import SavedModel, statement_keys
from hexdag_lab.judge.plain_files.running.splitters import Splitter
from hexdag_lab.judge.plain_files.running.tracing.models import ModelState, SeenSave

from .choosing import ScoreCandidate, ScoreChoice
from .plain_run import PlainRun

MAX_NAME_LENGTH = 60


class ShippedModel:
    """The scored model of a first run, and the models that the run saves."""

    def __init__(self, run: PlainRun, choice: ScoreChoice, score: ScoreCandidate) -> None:
        self._run = run
        self._choice = choice
        self._models = run.trace.models
        self._scored = score.seen.model
        self._saves = self._models.saves_of(self._scored.state) if self._scored else []

    @property
    def is_saved(self) -> bool:
        """Whether the file saves the scored model, or a copy."""
        return bool(self._saves)

    @property
    def name(self) -> str:
        """What the file calls the model where it is saved or used, or else where it is scored."""
        return "" if self._scored is None else model_name(self._choice, self._scored.state)

    def saved_models(self) -> tuple[SavedModel, ...]:
        """Return what the last check of a proposal has to find again."""
        if self._scored is None:
            return ()
        keys = statement_keys(self._run.statements)
        return tuple(
            SavedModel(save.state.name, save.file_name, keys[save.statement], save in self._saves)
            for save in self._models.saves
        )

    def findings(self) -> Iterator[Finding]:
        """Yield what the user should know before a search that may not reach the saved model."""
        if self._scored is None:
            return
        scored = self._scored.state
        # A save is known by its file, or else by its call. What shares one with the scored model is a part of it.
        of_scored = {save.site for save in self._saves if not save.target} | {save.target for save in self._saves}
        others = [save for save in self._models.saves if (save.target or save.site) not in of_scored]
        if others and not self._saves:
            # Any gain would be measured from a model that the user does not ship.
            yield replace(self._not_scored(others[-1], scored), effect="leak")
        elif others:
            names = listed(list(dict.fromkeys(map(_describe, others))), most=5)
            yield not_run("saved_model", f"The file also saves {names}, which is not judged")
        site = self._models.innermost(scored.model).site
        for save in self._saves:
            if self._models.innermost(save.state.model).site not in (None, site):
                text = (
                    f"Your code saves `{save.state.name}`, which is built apart from the scored model. "
                    "A change that reaches only one of them is unchecked"
                )
                fix = "score the model that you save, or make it with clone() of the scored one"
                yield caution("saved_model", text, fix).at(self._place(save))
                return

    def _not_scored(self, save: SeenSave, scored: ModelState) -> Finding:
        """Return the warning that the saved model is not the one that was scored."""
        text = (
            f"Your code saves `{save.state.name}`, which has {save.state.difference_from(scored)}, so it is "
            "not the scored model"
        )
        for candidate in self._choice.candidates:
            if candidate.seen.model is not None and save.state.is_copy_of(candidate.seen.model.state):
                score = Option("score", self._choice.describe(candidate).option)
                return caution("saved_model", text, "go by the saved model's score", score).at(self._place(save))
        fix = "score the model that you save on the test rows, or save the scored one"
        return caution("saved_model", text, fix).at(self._place(save))

    def _place(self, save: SeenSave) -> Place:
        statement = self._run.statements[save.statement]
        return self._run.file.locate(statement.cell, statement.first)


def _describe(save: SeenSave) -> str:
    return f"`{save.state.name}` as {save.file_name}" if save.target else f"`{save.state.name}`"


def model_name(choice: ScoreChoice, scored: ModelState) -> str:
    """Return what the file calls a model where it is saved or used, or else where it is scored."""
    states = [*reversed(choice.shipped_as(scored)), scored]
    return next((state.name for state in states if state.variable), states[0].name)


def label_name(splitter: Splitter, variables: dict[str, Any]) -> str:
    """Return the column that has the labels; else their variable, or ""."""
    return name_labels(splitter.labels, splitter.tables, variables)


def name_labels(labels: Array, tables: list[Any], variables: dict[str, Any]) -> str:
    """Return the column of some tables that has the labels; else their variable, or ""."""
    name = next(filter(None, _label_names(labels, tables, variables)), "")
    return shortened(safe_line(name), MAX_NAME_LENGTH)


def _label_names(labels: Array, tables: list[Any], variables: dict[str, Any]) -> Iterator[str]:
    """Yield the names of the columns, then of the variables, that have these labels."""
    # The file's labels come before a feature that is their twin.
    for table in sorted(tables, key=lambda table: not isinstance(table, pd.Series)):
        if isinstance(table, pd.Series):
            if isinstance(table.name, str) and columns_like(table, labels):
                yield "" if has_borrowed_name(table, tables) else table.name
        elif hasattr(table, "columns"):
            names = column_names(table)
            has_names = [isinstance(name, str) for name in table.columns]  # a position is no name
            for column in columns_like(table, labels):
                if column is None and all(has_names):
                    yield ", ".join(names)
                elif column is not None and has_names[column]:
                    yield names[column]
    yield from (name for name, value in variables.items() if None in columns_like(value, labels))
