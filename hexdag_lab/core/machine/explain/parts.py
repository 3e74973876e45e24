"""The parts of a study's proposal: its experiments, with those joined that make one change."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import NamedTuple

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.evidence.evidence import Gain
from hexdag_lab.core.runs.change_summary import ChangeSummary, DescribedChange

#: A full stop after a short word, as in "vs. Ridge", ends no sentence.
_SENTENCE_END = re.compile(r"(?<=\w{3})\. (?=[A-Z])")


class ChangePart(NamedTuple):
    """One change, such as a new model or new features.

    Attributes:
        summary: What it does, with its `title` and its `columns`.
        experiments: The ids of the experiments that have made it.
        gain: The sum of their gains.
    """

    summary: ChangeSummary
    experiments: tuple[str, ...]
    gain: float


def parts_of(steps: Iterable[Gain]) -> list[ChangePart]:
    """Return the changes that some experiments amount to, in the order of their beginning.

    Agents take turns, so the model may change three times, with new features in between. That is two parts."""
    parts: list[ChangePart] = []
    for step in steps:
        summary = summary_of(step)
        gain = step.gain or 0.0
        for index, part in enumerate(parts):
            if (joined := part.summary.followed_by(summary)) is not None:
                parts[index] = ChangePart(joined, (*part.experiments, step.experiment), part.gain + gain)
                break
        else:
            parts.append(ChangePart(summary, (step.experiment,), gain))
    return parts


def summary_of(step: Gain) -> ChangeSummary:
    """Return what an experiment has recorded of its change, or else the first sentence of its reason."""
    if step.summary is not None:
        return step.summary
    first_line = safe_line(step.reason.strip().partition("\n")[0])
    sentence = _SENTENCE_END.split(" ".join(first_line.split()))[0]
    return DescribedChange(sentence.removesuffix("."))
