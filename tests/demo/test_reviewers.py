"""The rules by which the demo's reviewers vote."""

from __future__ import annotations

from dataclasses import replace

import pytest

from hexdag_lab.core.votes.evidence import Evidence
from hexdag_lab.demo.reviewers import auditor, minimalist, statistician

BETTER = Evidence("run-1~s1", "e1", "error", "min", before=5, after=1, tried=1, verdict="better")
HEAD = "--- a/predict\n+++ b/predict\n"


@pytest.mark.parametrize("verdict", ["better", "worse", "unclear", "unchecked"])
def test_the_statistician_approves_only_what_the_holdout_confirms(verdict: str) -> None:
    assert (statistician(replace(BETTER, verdict=verdict), "").choice == "approve") == (verdict == "better")


def test_the_auditor_rejects_only_new_lines_that_load_data() -> None:
    assert auditor(BETTER, f"{HEAD}+    return load_digits().target").choice == "reject"
    assert auditor(BETTER, f"{HEAD}-    x = load_digits()\n     y = load_digits()\n+    x = 1").choice == "approve"


def test_the_minimalist_counts_lines_of_code() -> None:
    assert minimalist(BETTER, f"{HEAD}-a\n+b\n+\n").choice == "approve"
    assert minimalist(BETTER, f"{HEAD}-a\n+b\n+c\n").reason == "1 more line to maintain"
