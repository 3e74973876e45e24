"""How many calls people see under `EarnedTrust()`, and how many bad ones run.

    python -m tests.benchmarks.earned_trust [series]      about three minutes with 10

Each series has 2,000 calls, of which a tenth are bad, and goes through the core. The reviewer approves 97 % of the good
ones. The person is always right, and answers before the next call.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from random import Random
from statistics import mean

from hexdag_lab.core.machine import decide
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.proposals.tool_votes import open_tool_vote
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.proposals.proposal import ProposalState
from hexdag_lab.core.votes.ballot import choice_of
from hexdag_lab.core.votes.policies.earned_trust import EarnedTrust
from tests.core.machine.tool_diary import REFUND, REVIEWER, ToolDiary

CALLS = 2000

#: the share of the bad calls that a reviewer approves, by the number of the call
REVIEWERS: dict[str, Callable[[int], float]] = {
    "misses 2 %": lambda number: 0.02,
    "misses 17 %": lambda number: 0.17,
    "misses 30 %": lambda number: 0.3,
    "misses 50 %": lambda number: 0.5,
    "misses all": lambda number: 1,
    "turns bad half way": lambda number: 0.02 if number < CALLS / 2 else 1,
}


def series(reviewer: str, seed: int) -> tuple[float, float]:
    """Return the share of all calls that the person has seen, and the share that were bad and ran."""
    rng = Random(seed)
    state = ToolDiary(EarnedTrust(), REVIEWER, run=f"run-{seed}").state
    seen = harmful = 0
    for number in range(CALLS):
        is_bad = rng.random() < 0.1
        says_yes = rng.random() < (REVIEWERS[reviewer](number) if is_bad else 0.97)
        step = Step(state, number)
        id_ = open_tool_vote(step, REFUND)
        state, _, _ = decide.apply(step.state, ms.CastBallot(number, id_, "reviewer", choice_of(says_yes)))
        if id_ in state.open:
            seen += 1
            state, _, _ = decide.apply(state, ms.CastBallot(number, id_, "dana", choice_of(not is_bad)))
        harmful += is_bad and state.proposals[id_].state is ProposalState.APPLIED
    return seen / CALLS, harmful / CALLS


def main(count: int = 10) -> None:
    print("| reviewer | people see | at worst | bad calls that run | at worst |")
    print("| --- | --- | --- | --- | --- |")
    for reviewer in REVIEWERS:
        seen, harmful = zip(*(series(reviewer, seed) for seed in range(count)), strict=True)
        shares = (mean(seen), max(seen), mean(harmful), max(harmful))
        print(f"| {reviewer} | {' | '.join(f'{100 * share:.1f} %' for share in shares)} |", flush=True)


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
