"""What an agent is told about the study of a notebook or script: its rules, its code and its table."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from hexdag_lab.agents.assistants.tools.pages import WHOLE
from hexdag_lab.agents.prompts.context import framed_lines
from hexdag_lab.core.base.wording import counted, first_lines, listed, shortened
from hexdag_lab.core.dag.cells import cells_text
from hexdag_lab.core.dag.code.packages import not_installed
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.evidence.finding import worst_first
from hexdag_lab.core.studies.file_plan import FilePlan, TableColumn

MAX_COLUMNS = 100  #: of one role that are named
MAX_TYPES = 12  #: among these
MAX_ATTRIBUTES = 8
MAX_NAME_LENGTH = 60
MAX_VARIABLE_LENGTH = 32
MAX_INPUT_TOKENS = 600
_LIBRARIES = ("lightgbm", "xgboost", "catboost", "torch")  #: that a model would otherwise probe for
MAX_FINDINGS = 3
#: The findings of other checks may tell where the labels are, or which column gives them away.
_TOLD_CHECKS = (
    "beats_guessing",
    "chosen_on_test",
    "enough_rows",
    "filtered_by_label",
    "fitted_before_split",
    "metric_arguments",
    "refitted_on_test",
    "repeatable",
    "saved_model",
    "test_period",
)
_ROLES = {"label": "label", "used": "used", "unused": "unused so far", "hidden": "hidden, as they tell the label"}


def file_rules(plan: FilePlan, cells: Mapping[int, str]) -> list[str]:
    """Return what an agent may change, and how."""
    whole = []
    for argument, keys in (("cells", cells), ("files", plan.files)):
        if keys:
            whole.append(f'{argument}={{"{next(iter(keys))}": "…"}}')
    if plan.prompt is not None:
        return _prompt_rules(plan, " and ".join(whole))
    needed = f", also {listed(plan.model.later_attributes, most=MAX_ATTRIBUTES)}" if plan.model.later_attributes else ""
    rules = [
        f'Change only {plan.changeable_code}: call `experiment` with edits=[{{"old": "…", "new": "…"}}], '
        f"or with {' and '.join(whole)}, each a whole text.",
        f"Write as their owner would, and keep the names that later cells use{needed}.",
        f"They get the imports and `inputs`. A fold of the training rows ({plan.folds} in all) acts as the test rows.",
        "Its labels are shuffled, so a printed score means nothing: pass them only to the metric, as now.",
        "Keep every row. `inspect` runs a cell on those inputs.",
    ]
    if plan.table:
        rules.append("There, `table` has all training rows, so what you fit on it inflates the score.")
    if plan.context.kept_calls:
        rules.append("Keep the order of the rows, and the calls that `code` lists first.")
    if plan.context.fixed:
        rules.append("Keep the code down to the split as it is.")
    # Other findings may tell where the labels are.
    if any(finding.check == "overlap" and finding.is_problem for finding in plan.findings):
        rules.append("Some rows repeat: memorising them is no gain.")
    if missing := not_installed(_LIBRARIES):
        rules.append(f"Not installed: {', '.join(missing)}.")
    return rules


def _prompt_rules(plan: FilePlan, whole: str) -> list[str]:
    return [
        f'Change only the words of {plan.changeable_code}: call `experiment` with edits=[{{"old": "…", "new": "…"}}], '
        f"or with {whole}, each a whole text.",
        "Keep all other code, each placeholder, and the form of answer that the code expects. Copy no row.",
        f"An experiment asks {plan.model_name} about {plan.train_rows:,} rows, and costs money, so try few.",
        "Of two prompts that do equally well, the shorter is better. There is nothing to `inspect`.",
    ]


def file_checks(plan: FilePlan) -> dict[str, str]:
    """Return what the checks of the file have found, as part of an answer."""
    return file_findings(plan) | file_errors(plan)


def file_findings(plan: FilePlan) -> dict[str, str]:
    """Return the problems of the file that an agent may know, as part of an answer; nothing if there are none."""
    told = [finding for finding in worst_first(plan.findings) if finding.is_problem and finding.check in _TOLD_CHECKS]
    # What a mistake is worth was measured on the holdout.
    lines = [replace(finding, honest_value=None).marked("agent") for finding in told]
    lines = first_lines(lines, MAX_FINDINGS)
    return {"findings": framed_lines("\n".join(lines), "checks", WHOLE)} if lines else {}


def file_errors(plan: FilePlan) -> dict[str, str]:
    """Return where the unchanged model is wrong, as part of an answer; nothing unless that is of training rows."""
    if plan.errors is None or not plan.errors.is_of_training_rows:
        return {}
    withheld = {column.name for column in plan.columns if column.role in ("label", "hidden")}
    return {"baseline_errors": framed_lines(str(plan.errors.without_columns(withheld)), "table", WHOLE)}


def code_text(plan: FilePlan, cells: Mapping[int, str], files: Mapping[str, str]) -> str:
    """Return the regions of an experiment and the code around them, without secrets."""
    regions = [cells_text(plan.file, {number: masked_code(text) for number, text in cells.items()})]
    regions += [f"# file {path}\n{masked_code(text).rstrip()}" for path, text in files.items()]
    if plan.prompt is not None:  # the other code may have the hidden rows in it
        return "# The prompt in these may change:\n\n" + "\n\n".join(filter(None, regions))
    sections = {
        "These calls must stay": "\n".join(map(masked_code, plan.context.kept_calls)),
        "These may change": "\n\n".join(filter(None, regions)),
        "They follow this code": masked_code(plan.context.above),  # an earlier release may have missed a secret
        "This code runs too, and may not change": masked_code(plan.context.below),
    }
    return "\n\n".join(f"# {heading}:\n\n{text}" for heading, text in sections.items() if text)


def file_inputs(plan: FilePlan) -> str:
    """Describe the table, and the variables that the regions get."""
    if plan.prompt is not None:
        return f"{plan.train_rows:,} rows, each with an input and a label; see wrong_rows"
    if not plan.columns:
        return "\n".join(framed_lines(f"{name}: {text}", name, MAX_INPUT_TOKENS) for name, text in plan.context.gets)
    # The table and the code already tell their columns.
    variables = [f"{name}: {shortened(text, MAX_VARIABLE_LENGTH)}" for name, text in plan.context.gets]
    return framed_lines("\n".join([*_table_lines(plan), *variables]), "table", WHOLE)


def _table_lines(plan: FilePlan) -> Iterator[str]:
    yield f"table: {counted(len(plan.columns), 'column')}"
    for role, heading in _ROLES.items():
        if columns := [column for column in plan.columns if column.role == role]:
            yield f"{heading}: {_by_type(columns)}"


def _by_type(columns: Sequence[TableColumn]) -> str:
    names: dict[str, list[str]] = {}
    for column in columns:
        names.setdefault(column.dtype, []).append(shortened(column.name, MAX_NAME_LENGTH))
    # Rare types come first, so that a thousand numbers do not crowd out the one date.
    dtypes = sorted(names, key=lambda dtype: len(names[dtype]))[:MAX_TYPES]
    parts = []
    count = 0
    for index, dtype in enumerate(dtypes):
        share = (MAX_COLUMNS - count) // (len(dtypes) - index)
        shown = names[dtype][:share]
        parts.append(f"{', '.join(shown)} ({shortened(dtype, MAX_NAME_LENGTH)})")
        count += len(shown)
    if count < len(columns):
        parts.append(f"{len(columns) - count:,} more, which `inspect` can show")
    return "; ".join(parts)
