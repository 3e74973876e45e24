"""`Evidence`: what a study has measured about the change that it proposes."""

from __future__ import annotations

from dataclasses import asdict
from typing import Any

from hexdag_lab.core.base.codec import record

from . import checks, text
from .caveat import as_findings, caveats_of
from .digits import rounded_pair
from .figures import EvidenceFigures
from .figures import Gain as Gain  # stores and programs name these three here
from .figures import HoldoutVerdict as HoldoutVerdict
from .figures import SimplerExperiment as SimplerExperiment
from .finding import Finding, Reader, worst_first

_NOT_IN_JSON = ("old_caveats", "found", "predictions", "row_changes", "whole_file")


@record
class Evidence(EvidenceFigures):
    """What a study has measured about the change that it proposes. Print it to read it.

    Attributes:
        study: The study's id.
        experiment: The id of the proposed experiment.
        objective: The name of the score.
        best: Whether lower or higher is better.
        before: The baseline's score.
        after: The proposed experiment's score. As the best of many, it is too optimistic.
        tried: The number of experiments.
        steps: The experiments that led to it, with the gain of each.
        is_best: Whether no other experiment has a better score.
        holdout: The holdout node, or "node.key" if its key is not the objective's; empty if there is none.
        holdout_before: The baseline's score on the holdout; None if there is none.
        holdout_after: The proposed experiment's score on the holdout. For random code, both are means of fresh fits.
        holdout_uses: For how many versions the holdout has been computed, also by the run and by earlier studies.
            For a file, these are the versions and proposals that differ in their code and in their predictions.
        interval: The interval of the change in the holdout's score, over its rows and the fits; None without a verdict.
        verdict: "better", "worse" or "unclear" by that interval, or else "unchecked".
        why: Why the verdict is "unchecked", or "unclear" whatever the interval says.
        isolated: Whether the objective got only plain data from changed code. This says nothing about leaks.
        confined: Whether the experiments ran in a sandbox.
        cuts: How changed code could reach the score or its labels, each with the fix.
        outdated: How the run has changed since the study was opened, if that touches what was measured.
        holdout_best: Whether lower or higher is better on the holdout.
        confidence: The level of the interval: 0.95, and stricter for each further proposal of the study.
        looks: The number of proposals that the study has made, with this one.
        rows: The number of the holdout's rows or values; 0 for a single number.
        groups: The number of their groups; None without `groups=`.
        is_sequence: Whether the holdout is a plain sequence, whose values count as independent rows.
        control: What the unchanged code did in the sandbox: "faithful", "random" or "changed". None in a proposal of
            release 0.2.
        adoptable: Whether the sandbox's results are those that the run would compute. If not, approval adopts none.
        random: Whether the baseline or the experiment gave other results when it ran again.
        repeats: The fits of each side behind the verdict: 1 for code that always gives the same.
        noise: The largest standard error of a step's gain on the objective; None if none is known.
        metrics: The objective node's other numbers, each as (before, after).
        much_worse: The names of those that got worse by more than a tenth.
        seconds: The run time of the nodes from the changeable ones to the objective, as (before, after).
        simpler: The study's `simplest` experiment, if that changes fewer lines.
        new_columns: The columns of a file's table that the change newly uses.
        known_columns: Those that you know when you predict, as you had said before this proposal.
        denied_columns: Those for which you had answered no in the study.
        is_ordered: Whether the holdout is a later period, so that the verdict is about that period.
        is_cross_validated: Whether the holdout is one of the folds of a file's cross-validation.
        notes: The study's notes, and the flags on the steps and on experiments with a better score.
        subject: "graph" or "file". None up to release 0.3.
        old_caveats: The `cuts` as release 0.4 stored them.
        holds_without_duplicates: Whether half of the gain remains without the test rows that repeat a training row.
        predictions: For a file, a digest of the change's predictions, by which a later check knows them.
        found: The `findings` that the study has recorded. The others follow from the figures here.
        row_changes: For code that calls a model, the number of `mended` and `broken` rows, and what a pass costs
            `before` and `after`; else None.
        is_one_pass: Whether a study's verdict rests on one pass of each side, because only a model's answers can vary.
        whole_file: In the study of a file's prompt, the score that the file prints for all its rows, as (before,
            after); else None. The search has seen half of these rows.
    """

    @property
    def changed_rows(self) -> Any:
        """The rows that the change has mended or broken; None for code that calls no model.

        It is a DataFrame with the columns `row` (the input), `label`, `before`, `after` and `gain`."""
        return None if self.row_changes is None else self.row_changes.to_frame()

    @property
    def findings(self) -> tuple[Finding, ...]:
        """What all checks of the study and of the change have found, the worst first."""
        of_figures = (finding for check in checks.CHECKS for finding in check(self))
        return worst_first([*of_figures, *self.recorded_findings])

    @property
    def recorded_findings(self) -> tuple[Finding, ...]:
        """The findings that the study has recorded, in whichever release.

        :meta private:"""
        return self.found or as_findings(self.old_caveats or caveats_of("doubt", self.cuts))

    @property
    def good(self) -> bool:
        """Whether the objective did not get worse, and the holdout does not show that it did."""
        worse = self.after > self.before if self.best == "min" else self.after < self.before
        return not worse and self.verdict != "worse"

    @property
    def authors(self) -> tuple[str, ...]:
        """The authors of the steps."""
        return tuple(dict.fromkeys(name for step in self.steps for name in (*step.co_authors, step.by)))

    def lines(self, *, steps: bool = True, reader: Reader = "python", with_texts: bool = False) -> tuple[str, ...]:
        """Return the evidence as lines of text.

        Args:
            steps: Whether to include the steps, which contain text written by agents.
            reader: How places and options are spelled: for "python", a "terminal", or an "agent".
            with_texts: Whether to show the first changed rows, in place of their numbers.
        """
        lines = text.evidence_lines(self, self.findings, reader, with_texts=with_texts)
        if steps:
            lines += [f"  {step}" for step in text.steps_of(self)]
        return tuple(lines)

    def loss_against(self, earlier: Evidence) -> str:
        """Say which scores are worse than those of an earlier proposal of the study; empty if none is.

        :meta private:"""
        scores = (
            (self.objective, self.best, earlier.after, self.after),
            (self.style.score, self.holdout_best or self.best, earlier.holdout_after, self.holdout_after),
        )
        losses = []
        for name, best, old, new in scores:
            if old is not None and new is not None and (new > old if best == "min" else new < old):
                losses.append(f"{name} {' -> '.join(rounded_pair(old, new, None))}")
        return ", ".join(losses)

    def to_dict(self) -> dict[str, Any]:
        """Return the evidence as plain data, for JSON."""
        data = {name: value for name, value in asdict(self).items() if name not in _NOT_IN_JSON}
        data["metrics"] = dict(self.metrics)
        data["findings"] = [finding.to_dict() for finding in self.findings]
        if self.whole_file is not None:
            data["whole_file"] = self.whole_file
        if self.row_changes is not None:
            data["changed_rows"] = self.row_changes.to_dict()
        return data

    def __str__(self) -> str:
        return "\n".join(self.lines(with_texts=True))
