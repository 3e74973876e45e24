"""The rules by which the demo's reviewers vote."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.votes.evidence import Evidence, SimplerExperiment
from hexdag_lab.demo.reviewers import POLICY, auditor, engineer, reviewers, statistician

GOOD = replace(
    Evidence("run-1~s1", "e1", "accuracy", "max", before=0.8, after=0.9, tried=1),
    verdict="better", interval=(0.07, 0.13), rows=899, control="faithful", isolated=True, seconds=(1.0, 1.5),
)  # fmt: skip


def rejecting(evidence: Evidence) -> set[str]:
    return {rule.__name__ for rule in (statistician, auditor, engineer) if rule(evidence).choice == "reject"}


def test_all_approve_good_evidence_and_quote_it() -> None:
    assert rejecting(GOOD) == set()
    assert statistician(GOOD).reason == "899 test rows confirm the gain: +0.07 to +0.13"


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
        ({"seconds": (1.0, 3.5)}, {"engineer"}, True),
        ({"much_worse": ("recall",), "metrics": FrozenDict({"recall": (0.9, 0.5)})}, {"engineer"}, True),
        ({"simpler": SimplerExperiment("e2", 0.89, (4, 6), 1.0)}, {"engineer"}, True),
    ],
)
def test_bad_evidence_loses_the_vote_and_a_cost_alone_is_outvoted(
    flaw: dict[str, Any], against: set[str], passes: bool
) -> None:
    assert rejecting(replace(GOOD, **flaw)) == against
    trusts = {reviewer.id.lower(): reviewer.trust for reviewer in reviewers()}
    share = sum(trust for name, trust in trusts.items() if name not in against) / sum(trusts.values())
    assert (share >= POLICY.q) == passes
