"""The votes of the built-in reviewers in the demo's lab."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.code_review import CodeChange
from hexdag_lab.core.evidence.evidence import Evidence, SimplerExperiment
from hexdag_lab.core.studies.reviewers import auditor, engineer, statistician
from hexdag_lab.judge.cli.demo_reviewers import POLICY, reviewers

GOOD = replace(
    Evidence("run-1~s1", "e1", "accuracy", "max", before=0.8, after=0.9, tried=1),
    verdict="better", interval=(0.07, 0.13), rows=899, control="faithful", isolated=True, seconds=(1.0, 1.5),
)  # fmt: skip


def rejecting(evidence: Evidence) -> set[str]:
    return {
        rule.__name__ for rule in (statistician, auditor, engineer) if rule(evidence, CodeChange()).choice == "reject"
    }


@pytest.mark.parametrize(
    ("flaw", "against", "passes"),
    [
        ({"verdict": "worse"}, {"statistician"}, False),
        ({"verdict": "unclear"}, {"statistician"}, False),
        ({"verdict": "unchecked", "interval": None}, {"statistician", "auditor"}, False),
        ({"control": "changed"}, {"auditor"}, False),
        ({"isolated": False}, {"auditor"}, False),
        ({"cuts": ("Changed code can read labels.csv",)}, {"auditor"}, False),
        ({"outdated": "the split has changed"}, {"auditor"}, False),
        ({"seconds": (30.0, 105.0)}, {"engineer"}, True),
        ({"much_worse": ("recall",), "metrics": FrozenDict({"recall": (0.9, 0.5)})}, {"engineer"}, True),
        ({"simpler": SimplerExperiment("e2", 0.89, (4, 16), 1.0)}, {"engineer"}, True),
    ],
)
def test_bad_evidence_loses_the_vote_and_a_cost_alone_is_outvoted(
    flaw: dict[str, Any], against: set[str], passes: bool
) -> None:
    assert rejecting(replace(GOOD, **flaw)) == against
    trusts = {reviewer.id.lower(): reviewer.trust for reviewer in reviewers()}
    share = sum(trust for name, trust in trusts.items() if name not in against) / sum(trusts.values())
    assert (share >= POLICY.q) == passes
