"""How often is a forecast "better": without an effect, with a halved error that follows a season, and with peaks?

    python -m tests.benchmarks.time_verdicts [PAIRS] [--write]

The errors of two forecasts are simulated, and get a study's score and interval. Each pair is also judged without the
values of its blocks, which leaves the verdict to the differences alone.

The logarithms of the blocks' ratios decide only if the differences are unclear, and each block improves. Either
interval is three times as wide if neighbouring blocks are correlated. Winter is a quarter of the rows, from any day on.
With peaks, the second forecast is 30 % better, but two rows cost it that gain. The check for a holdout that is shorter
than a season is left out; it can only lower a rate.
"""

from __future__ import annotations

import numpy as np
from scipy.signal import lfilter

from hexdag_lab.core.evidence.verdict_rule import confidence_of, verdict_of
from hexdag_lab.scores.comparison import compared
from hexdag_lab.scores.score import BLOCKS, OrderedScore, ordered_score
from tests.benchmarks.page import command

SIZES = (200, 365, 1000)  #: test rows
WARM_UP = 200  #: rows that are dropped, so that correlated errors have their full size


def mean_error(labels, predictions):
    return np.abs(labels - predictions).mean()


def errors(rng, rows, correlation=0.0):
    """Two independent series, in each of which a row is correlated with the one before."""
    noise = rng.normal(size=(2, rows + WARM_UP))
    return lfilter([(1 - correlation**2) ** 0.5], [1, -correlation], noise)[:, WARM_UP:]


def winter(rng, rows):
    """A quarter of the rows, from any day on."""
    return np.roll(np.arange(rows) < rows / 4, rng.integers(rows))


def halved_all_year(rng, rows):
    before, after = errors(rng, rows) * (1 + 2 * winter(rng, rows))
    return before, after / 2


def halved_mostly_in_winter(rng, rows):
    before, after = errors(rng, rows)
    return before * (1.5 + 2 * winter(rng, rows)), after


def costly_peaks(rng, rows, peaks=2):
    """The second forecast is better by 30 %, but two rows cost it all that gain, on average."""
    before, after = np.abs(errors(rng, rows))
    after *= 0.7
    after[rng.choice(rows, peaks, replace=False)] += 0.3 * np.sqrt(2 / np.pi) * rows / 2
    return before, after


def peaks_by_chance(rng, rows):
    """Two peaks on average, so that 14 % of the holdouts have none."""
    return costly_peaks(rng, rows, rng.poisson(2))


CASES = {
    "no effect, errors correlated by 0.8": (lambda rng, rows: errors(rng, rows, 0.8), "at most 5 %"),
    "no effect, errors correlated by 0.95": (lambda rng, rows: errors(rng, rows, 0.95), "at most 5 %"),
    "equal totals, better but for two costly peaks": (costly_peaks, "as by the differences"),
    "the same, with two peaks on average": (peaks_by_chance, "as by the differences"),
    "a halved error that is three times as large in winter": (halved_all_year, "at least 90 %"),
    "a halved error, with a gain of 71 % in winter and 33 % otherwise": (halved_mostly_in_winter, "none"),
}


def is_better(before, after):
    return verdict_of("min", compared([before], [after], confidence_of(0)).interval) == "better"


def without_blocks(score):
    return OrderedScore(*score.__getnewargs__()[:-1])


def rates(draw, rows, pairs):
    """The shares of "better": by a study's rule, and by the differences alone."""
    rng = np.random.default_rng(0)
    blocks = np.arange(rows) * BLOCKS // rows
    verdicts = []
    for _ in range(pairs):
        scores = [ordered_score(mean_error, np.zeros(rows), side, blocks, "min") for side in draw(rng, rows)]
        verdicts.append((is_better(*scores), is_better(*map(without_blocks, scores))))
    return np.mean(verdicts, axis=0)


def table(pairs: int) -> str:
    lines = [f'| "better" of {pairs:,} pairs | {" | ".join(f"{rows:,} rows" for rows in SIZES)} | goal |']
    lines.append("| --- " * (len(SIZES) + 2) + "|")
    for title, (draw, goal) in CASES.items():
        cells = ["{:.1f} % ({:.1f} %)".format(*100 * rates(draw, rows, pairs)) for rows in SIZES]
        lines.append(f"| {title} | {' | '.join(cells)} | {goal} |")
    return "\n".join(lines)


if __name__ == "__main__":
    command("time_verdicts", __doc__, table, 1000, what="pairs")
