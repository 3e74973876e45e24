"""Describes the inputs of the model that a run saves."""

from __future__ import annotations

import sys
from contextlib import suppress
from hashlib import sha256
from pathlib import PurePath
from typing import Any

from hexdag_lab.core.evidence.saved_inputs import SavedInputs
from hexdag_lab.judge.plain_files.rows.labels import as_array
from hexdag_lab.judge.plain_files.rows.tables import as_frame
from hexdag_lab.judge.plain_files.running.tracing.data_flow import SeenFit
from hexdag_lab.judge.plain_files.running.tracing.model_description import InputSample
from hexdag_lab.judge.plain_files.running.tracing.models import SeenSave, predictor_of, wrapped_by

from .checked_run import CheckedRun, SeenEvaluation
from .training_table import TrainingTable, TrainingTables, is_narrow
from .transformer_flow import input_columns

MAX_WRITTEN_FILES = 50
#: Other code can do without these: it may have no gaps, or type the codes.
_REPLACEABLE = ("Binarizer", "Encoder", "Imputer")


def describe_saved_inputs(checked: CheckedRun, main: SeenEvaluation) -> SavedInputs | None:
    """Return what the scored model needs; None unless it is saved in a file, and was seen to be fitted."""
    scored = main.score.model
    saves = [] if scored is None else [save for save in checked.trace.models.saves_of(scored.state) if save.target]
    if not saves:
        return None
    next_statements = checked.trace.clocks[saves[-1].statement + 1 :]
    fit = checked.trace.flow.fit_before(saves[-1].state.model.estimator, min(next_statements, default=sys.maxsize))
    if fit is None or not is_narrow(fit.features):
        return None
    with suppress(TypeError, ValueError):  # a model may take anything
        return _describe(checked, fit, saves)
    return None


def _describe(checked: CheckedRun, fit: SeenFit, saves: list[SeenSave]) -> SavedInputs:
    """Describe what the saved model takes: its columns, and the steps that prepare them."""
    tables = TrainingTables(checked)
    table = tables.of(fit)
    steps = list(table.steps)
    while len(table.steps) == 1 and len(table.steps[0].columns) == table.width:
        table = table.steps[0].source
        steps += table.steps
    steps = [step for step in reversed(steps) if not step.name.endswith(_REPLACEABLE)]
    taken = _columns_taken_by_name(fit.estimator if table is tables.of(fit) else None)
    frames = [frame for _, read in tables.reads if (frame := as_frame(read)) is not None]
    as_read = {str(name) for frame in frames for name in frame.columns}
    texts = [str(name) for frame in frames for name, dtype in frame.dtypes.items() if dtype.kind == "O"]
    names = _names_of(table, taken, texts)
    sample = InputSample.of(table.frame[taken] if taken else table.frame)
    description = None if sample is None else sample.describe(with_values=True)
    statement = checked.run.statements[saves[-1].statement]
    written = {PurePath(path).name for facts in checked.run.facts for path in facts.files.written}
    return SavedInputs(
        files=tuple(dict.fromkeys(save.file_name for save in saves)),
        names=names,
        width=len(taken) or table.width,
        checksums=() if description is None else description.checksums,
        rows=sha256(as_array(fit.labels).tobytes()).hexdigest()[:16],
        computed=tuple(name for name in names if as_read and name not in as_read),
        takes_names=bool(taken),
        steps=tuple(dict.fromkeys(step.name for step in steps)),
        unsaved_steps=tuple(step.name for step in steps if not checked.trace.models.has_saved(step.fit.estimator)),
        idle_steps=() if steps else _idle_scalers(checked, table, saves),
        written=tuple(sorted(written))[:MAX_WRITTEN_FILES],
        cell=statement.cell,
        line=statement.first,
    )


def _idle_scalers(checked: CheckedRun, table: TrainingTable, saves: list[SeenSave]) -> tuple[str, ...]:
    models = checked.trace.models
    if len(models.saves) > len(saves) or wrapped_by(saves[-1].state.model.estimator) is not None:
        return ()  # another model may need them, and a pipeline saves its own
    fits = (fit for fit in checked.trace.flow.fits if models.has_saved(fit.estimator))
    names = (type(fit.estimator).__name__ for fit in fits if table.names and list(input_columns(fit)) == table.names)
    return tuple(dict.fromkeys(name for name in names if name.endswith("Scaler")))


def _names_of(table: TrainingTable, taken: list[str], texts: list[str]) -> tuple[str, ...]:
    names = taken or table.known_names
    if not all(names):
        return ()
    # Other code names the text, and gets its dummies from `get_dummies`.
    is_flag = {name: set(values) <= {0, 1} for name, values in zip(table.known_names, table.values.T, strict=True)}
    sources = (next((text for text in texts if is_flag[name] and name.startswith(f"{text}_")), name) for name in names)
    return tuple(dict.fromkeys(sources))


def _columns_taken_by_name(model: Any) -> list[str]:
    """The columns that the `ColumnTransformer` at the start of a pipeline uses; empty for any other model."""
    first = getattr(model, "best_estimator_", model)
    while hasattr(type(first), "named_steps"):
        first = first.steps[0][1]
    names = list(getattr(first, "feature_names_in_", ()))
    if first is predictor_of(model) or not names or not hasattr(first, "transformers_"):
        return []
    used = set()
    for _, transformer, columns in first.transformers_:
        if transformer != "drop":
            listed = [columns] if isinstance(columns, str) else columns
            used |= {column if isinstance(column, str) else names[column] for column in listed}
    return sorted(used)
