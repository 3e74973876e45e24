"""`Evidence`: what a study has measured about the change that it proposes."""

from __future__ import annotations

from dataclasses import asdict
from typing import Any, Literal

from ..base.codec import record
from ..base.safe_text import safe_line
from ..runs.metrics import Direction
from .study import UNCONFINED, number

HoldoutVerdict = Literal["better", "worse", "unclear", "unchecked"]


@record
class Gain:
    """One experiment on the way from the baseline to the proposed one.

    Attributes:
        experiment: Its id.
        by: Its author.
        reason: Its author's words, which nobody has checked.
        score: Its score.
        gain: The improvement over the previous score; negative if it is worse. Both are None for an
            experiment without a score.
    """

    experiment: str
    by: str
    reason: str
    score: float | None
    gain: float | None


@record
class Evidence:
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
        holdout_after: The proposed experiment's score on the holdout.
        holdout_uses: How often the holdout has been computed, also by the run itself and by earlier studies.
        interval: The paired 95 % interval of the change in the holdout's score; None without a verdict.
        verdict: "better", "worse" or "unclear" by that interval, or else "unchecked".
        why: Why the verdict is "unchecked", or "unclear" although the interval excludes 0.
        isolated: Whether the objective got only plain data from changed code. This says nothing about leaks.
        confined: Whether the experiments ran in a sandbox.
        cuts: How changed code could reach the score or its labels, each with the fix.
        outdated: How the run has changed since the study was opened, if that touches what was measured.
    """

    study: str
    experiment: str
    objective: str
    best: Direction
    before: float
    after: float
    tried: int
    steps: tuple[Gain, ...] = ()
    is_best: bool = True
    holdout: str = ""
    holdout_before: float | None = None
    holdout_after: float | None = None
    holdout_uses: int = 0
    interval: tuple[float, float] | None = None
    verdict: HoldoutVerdict = "unchecked"
    why: str = ""
    isolated: bool = False
    confined: bool = True
    cuts: tuple[str, ...] = ()
    outdated: str = ""

    @property
    def good(self) -> bool:
        """Whether the objective did not get worse, and the holdout does not show that it did."""
        worse = self.after > self.before if self.best == "min" else self.after < self.before
        return not worse and self.verdict != "worse"

    @property
    def authors(self) -> tuple[str, ...]:
        """The authors of the steps."""
        return tuple(dict.fromkeys(step.by for step in self.steps))

    def lines(self, *, steps: bool = True) -> tuple[str, ...]:
        """Return the evidence as lines of text.

        Args:
            steps: Whether to include the steps, which contain text written by agents.
        """
        chosen = "best" if self.is_best else "one"
        said = [f"Outdated: {self.outdated}."] if self.outdated else []
        said.append(f"{self.objective}: {_change(self.before, self.after)}, {chosen} of {self.tried}")
        if self.holdout_before is not None and self.holdout_after is not None:
            times = "once" if self.holdout_uses == 1 else f"{self.holdout_uses} times"
            change = _change(self.holdout_before, self.holdout_after)
            said.append(f"Holdout {self.holdout}: {change}; computed {times} so far, by the run and its studies")
        if self.interval is None:
            said.append(f"Verdict: {self.verdict}. {self.why}")
        else:
            low, high = (number(end, signed=True) for end in self.interval)
            interval = f"The 95 % interval of the holdout's change is {low} to {high}."
            said.append(f"Verdict: {self.verdict}. {interval} {self.why}".rstrip())
        if self.isolated:
            said.append("Isolated: the objective got only plain data from changed code. Check the diff for leaks.")
        said += [*self.cuts, *(() if self.confined else (UNCONFINED,))]
        said += [_step(step) for step in self.steps] if steps else []
        return tuple(map(safe_line, said))

    def to_dict(self) -> dict[str, Any]:
        """Return the evidence as plain data, for JSON."""
        return asdict(self)

    def __str__(self) -> str:
        return "\n".join(self.lines())


def _change(before: float, after: float) -> str:
    share = f" ({100 * (after - before) / abs(before):+.1f} %)" if before else ""
    return f"{number(before)} -> {number(after)}{share}"


def _step(step: Gain) -> str:
    if step.score is None or step.gain is None:
        outcome = "no score"
    else:
        outcome = f"{number(step.score)}, {'gains' if step.gain >= 0 else 'loses'} {number(abs(step.gain))}"
    return f"  {step.experiment} by {step.by}: {outcome}" + (f"  {step.reason}" if step.reason else "")
