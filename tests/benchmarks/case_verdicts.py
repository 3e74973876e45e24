"""How often the test of a queue's proposal is misled by chance, and how often it shows a true fix.

    python -m tests.benchmarks.case_verdicts [EDITS]

The agent is simulated, and the rule is the real one. Each case has its own chance of being right. These chances follow
a beta distribution with the mean and the noise of an agent's four recorded trials on tau-bench's 50 airline tasks.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from dataclasses import replace
from fractions import Fraction
from random import Random
from statistics import mean

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.evidence.case_rule import runs_needed
from hexdag_lab.core.evidence.case_summary import CasesSummary
from hexdag_lab.core.runs.case_runs import CaseRole, CaseRun, ComparedCase

RIGHT = 84 / 200  #: of the recorded runs
FLIPS = 88 / 300  #: of the pairs of runs of one task
PRICE = Fraction("0.026")  #: assumed for one run of a case
BAD = 5
DRAWN = 30

Chances = Callable[[Random], float]


def noisy(rng: Random) -> float:
    size = FLIPS / (2 * RIGHT * (1 - RIGHT) - FLIPS)
    return rng.betavariate(RIGHT * size, (1 - RIGHT) * size)


def steady(rng: Random) -> float:
    return float(rng.random() < RIGHT)


def seen_as(is_right: bool, chances: Chances, rng: Random) -> float:
    """Return the chance of a case that was right, or wrong, in the one run that a person has read."""
    while True:
        chance = chances(rng)
        if (rng.random() < chance) == is_right:
            return chance


def settle(key: str, role: CaseRole, rng: Random, **chances: float) -> ComparedCase:
    case = ComparedCase(key, role)
    while sides := runs_needed(case):
        side = sides[0]
        is_right = rng.random() < chances[side]
        meets_rating = is_right if case.is_rated else None
        run = CaseRun(meets_rating=meets_rating, tests=FrozenDict({"solved": is_right}), price=PRICE, paid=PRICE)
        case = replace(case, **{side: (*getattr(case, side), run)})
    return case


def simulate(rng: Random, chances: Chances = noisy, *, fix: str = "", earlier_looks: int = 0) -> CasesSummary:
    """Test one edit. With a `fix`, the bad cases are "always" right, or as often as a "usual" good case is."""
    cases = []
    for number in range(BAD):
        before = seen_as(False, chances, rng)
        after = {"": before, "always": 1.0, "usual": max(before, seen_as(True, chances, rng))}[fix]
        cases.append(settle(f"bad {number}", "bad", rng, current=before, proposed=after))
    for number in range(DRAWN):
        chance = chances(rng)
        cases.append(settle(f"drawn {number}", "drawn", rng, current=chance, proposed=chance))
    return CasesSummary(tuple(cases), earlier_looks)


def rates(edits: int, chances: Chances = noisy, fix: str = "") -> dict[str, float]:
    rng = Random(0)
    tests = [simulate(rng, chances, fix=fix) for _ in range(edits)]
    fixed = [sum(key.startswith("bad") for key in test.fixed) for test in tests]
    return {
        "better": mean(test.verdict == "better" for test in tests),
        "worse": mean(test.verdict == "worse" for test in tests),
        "fixes a bad case": mean(count > 0 for count in fixed),
        "fixes all five": mean(count == BAD for count in fixed),
        "breaks a case": mean(bool(test.broken) for test in tests),
        "price": float(mean(test.cost for test in tests)),
    }


def ever_better(series: int, looks: int = 10) -> float:
    """Return how often somebody who tests edits without effect again and again sees one "better"."""
    rng = Random(0)
    return mean(any(simulate(rng, earlier_looks=n).verdict == "better" for n in range(looks)) for _ in range(series))


def main(edits: int = 200) -> None:
    rows = {
        "no effect": rates(edits),
        "five cases are always right, without noise": rates(edits, steady, "always"),
        "five cases are always right": rates(edits, noisy, "always"),
        "five cases are right as often as good ones": rates(edits, noisy, "usual"),
    }
    print(f"| edit | {' | '.join(rows['no effect'])} |")
    print("| --- " * 7 + "|")
    for edit, row in rows.items():
        *shares, price = row.values()
        print(f"| {edit} | {' | '.join(f'{100 * share:.1f} %' for share in shares)} | ${price:.2f} |")
    print(f'\nOne of ten tests in a row is "better" in {100 * ever_better(edits):.1f} % of {edits} series.')


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
