"""Gives a stored report the execution counts that its cells have now, after they were run again without an edit."""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import replace

from hexdag_lab.core.dag.cells import Prompts, place
from hexdag_lab.core.evidence.file_check import BaseComparison, FileCheck
from hexdag_lab.core.evidence.finding import Finding

_PLACE = re.compile(r"\b([Cc]ells?) \[(\d+)\](?: (?:down )?to \[(\d+)\])?")


def with_prompts(check: FileCheck, file: str, prompts: Prompts) -> FileCheck:
    """Return the result of a check whose cells still have their positions, and now have these execution counts."""
    if check.prompts == prompts:
        return check
    renumbering = _Renumbering(file, check.prompts, prompts)
    return replace(
        check,
        findings=renumbering.of_findings(check.findings),
        remarks=renumbering.of_findings(check.remarks),
        fixable=renumbering.of_findings(check.fixable),
        misfit=renumbering.of_text(check.misfit),
        comparison=renumbering.of_comparison(check.comparison),
        prompts=prompts,
    )


class _Renumbering:
    def __init__(self, file: str, old: Prompts, new: Prompts) -> None:
        self._file = file
        self._positions = {count: cell for cell, count in old}
        self._counts = dict(new)

    def of_findings(self, findings: Iterable[Finding]) -> tuple[Finding, ...]:
        return tuple(map(self._of_finding, findings))

    def _of_finding(self, finding: Finding) -> Finding:
        prompt = None if finding.cell is None else self._counts.get(finding.cell)
        return replace(finding, text=self.of_text(finding.text), advice=self.of_text(finding.advice), prompt=prompt)

    def of_comparison(self, comparison: BaseComparison | None) -> BaseComparison | None:
        if comparison is None or comparison.removed:  # then its reason names a cell of the base
            return comparison
        evidence = comparison.evidence
        return replace(comparison, evidence=replace(evidence, why=self.of_text(evidence.why)))

    def of_text(self, text: str) -> str:
        return _PLACE.sub(self._of_place, text)

    def _of_place(self, match: re.Match[str]) -> str:
        word, *counts = filter(None, match.groups())
        cells = [self._positions[int(count)] for count in counts if int(count) in self._positions]
        if len(cells) < len(counts):
            return match[0]
        name = place(self._file, cells[0], cells[-1], prompts=tuple(self._counts.items()))
        return name.capitalize() if word.istitle() else name
