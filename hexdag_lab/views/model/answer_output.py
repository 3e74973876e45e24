"""The warnings and figures of an answer's function, as parts of its finding."""

from __future__ import annotations

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.serialization.answer_output import AnswerOutput

from .finding_data import ResultPart
from .result_parts import parts_of_value, picture_part

WARNS = "its code warns"  #: the mark of a finding


def with_figures(result: list[ResultPart], output: AnswerOutput) -> list[ResultPart]:
    figures = [picture_part(figure, "") for figure in output.figures]
    if figures and result == parts_of_value(None):  # the function was only meant to draw
        return figures
    return [*result, *figures]


def warning_remarks(output: AnswerOutput) -> list[str]:
    return [f"Its code warns: {safe_line(warning)}" for warning in output.warnings]
