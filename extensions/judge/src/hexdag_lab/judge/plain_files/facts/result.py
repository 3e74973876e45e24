"""What the checks of a file send back from the process in which it has run."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Literal, NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.evidence.file_check import MainScore
from hexdag_lab.core.evidence.finding import Finding
from hexdag_lab.core.runs.files import StampKind
from hexdag_lab.core.runs.model_errors import ModelErrors
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.judge.plain_files.prompts.calls import RecordedCall
from hexdag_lab.judge.plain_files.running.tracing.hooks import CallSite

from .variant import Suspicion

FixKind = Literal[
    "transform", "resample_below_split", "swap_arguments", "predict_proba", "class_probabilities", "random_state"
]


class FixHint(NamedTuple):
    """A finding that an automatic fix may remove, with the calls that the fix has to change."""

    finding: Finding
    kind: FixKind
    sites: tuple[CallSite, ...]


class RunInputs(NamedTuple):
    """What the first run has depended on.

    Attributes:
        modules: The texts of the user's modules, by their path from the file's folder. They keep their secrets.
        reads: The files and folders that it has read, with the user's modules.
        written: The files that it has written or removed.
        is_complete: False if it has also read what cannot be watched, such as a server.
        is_copied: Whether it ran in a private copy, so that it has written none of those files itself.
        has_saved_output: Whether a check has compared the score with what the saved notebook shows.
    """

    modules: Mapping[str, str] = {}
    reads: tuple[tuple[str, StampKind], ...] = ()
    is_complete: bool = False
    is_copied: bool = True
    has_saved_output: bool = False
    written: frozenset[str] = frozenset()


class CheckOutcome(NamedTuple):
    """All that is known of a file from its run.

    Attributes:
        score: None if it scores nothing.
        errors: Where the model of that score is wrong; None if that cannot be told.
        suspicions: The mistakes that only a further run can show.
        failure: Why the file does not reach a further score, below this one; None if it has lost none.
        inputs: Known only for the first run. So are its `calls` of language models, and its `seconds`.
        is_of_prompt: Whether it asks a language model in place of fitting a model. Only a replay then finds its score.
        unseen_calls: Why the calls of such a file were not seen, so that there is nothing to replay; else None.
    """

    findings: tuple[Finding, ...]
    score: MainScore | None = None
    hints: tuple[FixHint, ...] = ()
    errors: ModelErrors | None = None
    suspicions: tuple[Suspicion, ...] = ()
    failure: Refused | None = None
    inputs: RunInputs = RunInputs()
    calls: tuple[RecordedCall, ...] = ()
    seconds: float | None = None
    is_of_prompt: bool = False
    unseen_calls: Refused | None = None

    def add_to(self, plan: FilePlan) -> FilePlan:
        """Return a plan with the figures of the run. Agents read it, so it gets no errors on the test rows."""
        if self.errors is not None and self.errors.is_of_training_rows:
            plan = replace(plan, errors=self.errors)
        if self.score is None:
            return plan
        return replace(plan, is_perfect=self.score.is_perfect, visible_gain=self.score.visible_gain)
