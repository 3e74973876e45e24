"""How often a queue's change is called "worse" by chance, and how soon a true fault is found.

    python -m tests.benchmarks.change_outcomes [CHANGES]

The cases are simulated, and the rule is the real one. It is asked after each case that goes wrong,
since no other can make a change "worse".
"""

from __future__ import annotations

import sys
from collections.abc import Iterable
from random import Random

from hexdag_lab.core.evidence.change_outcome import MAX_AFTER, MAX_BEFORE, CaseEnd, rule_on_change

RATES = (0.0, 0.05, 0.3)
DRIFT = 0.03  #: the standard deviation of a day's rate
CASES_A_DAY = (25, 100)


def first_alarm(rng: Random, rates: Iterable[float]) -> int | None:
    """Return after how many cases a change is "worse". `rates` has one for each earlier and each later case."""
    cases = [CaseEnd(str(number), "", rng.random() < rate) for number, rate in enumerate(rates)]
    before = cases[:MAX_BEFORE]
    after = cases[MAX_BEFORE:]
    for count in range(1, MAX_AFTER + 1):
        if after[count - 1].is_wrong and rule_on_change(before, after[:count]) == "worse":
            return count
    return None


def step(before: float, after: float) -> list[float]:
    return [before] * MAX_BEFORE + [after] * MAX_AFTER


def drifting(rng: Random, rate: float, cases_a_day: int, *, adds_up: bool) -> list[float]:
    """Each day's rate is drawn around `rate`, or with `adds_up` around that of the day before."""
    rates: list[float] = []
    today = rate
    while len(rates) < MAX_BEFORE + MAX_AFTER:
        today = min(1.0, max(0.0, rng.gauss(today if adds_up else rate, DRIFT)))
        rates += [today] * cases_a_day
    return rates


def share_worse(rng: Random, changes: Iterable[list[float]]) -> float:
    alarms = [first_alarm(rng, rates) for rates in changes]
    return sum(alarm is not None for alarm in alarms) / len(alarms)


def main(changes: int = 1000) -> None:
    rng = Random(10)
    print(f'{changes:,} changes without effect that are "worse", where', *(f"{rate:.0%}" for rate in RATES), "go wrong")
    print("steady:", *(f"{share_worse(rng, [step(rate, rate)] * changes):.1%}" for rate in RATES))
    for adds_up in (False, True):
        for size in CASES_A_DAY:
            series = ([drifting(rng, rate, size, adds_up=adds_up) for _ in range(changes)] for rate in RATES)
            kind = "drift that adds up" if adds_up else "drift around the rate"
            print(f"{kind}, {size} cases a day:", *(f"{share_worse(rng, each):.1%}" for each in series))
    for after in (0.35, 0.15):
        alarms = [first_alarm(rng, step(0.05, after)) for _ in range(changes)]
        found = {most: sum(alarm is not None and alarm <= most for alarm in alarms) for most in (20, 50, 100)}
        shares = (f"within {most} cases {count / changes:.1%}" for most, count in found.items())
        print(f'from 5% to {after:.0%}, "worse":', ", ".join(shares))


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
