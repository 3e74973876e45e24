"""`LogOdds`: weighs each ballot by how often its voter has been right."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from fractions import Fraction
from math import inf
from typing import TYPE_CHECKING, Any

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.votes.agent import weight_of
from hexdag_lab.core.votes.ballot import Choice
from hexdag_lab.core.votes.policy import Ballots, Electorate, Opinion, Policy, Verdict, waiting_for
from hexdag_lab.core.votes.trust import milli_log

from .weights import ORCHESTRATORS, has_vote, roles, with_owners_no


@record
class LogOdds(Policy):
    """Accepts if the evidence of the ballots outweighs the expected cost of a wrong decision.

    The weight of a voter is log(p / (1 - p)), where p is the chance that its ballot is right, learned from outcomes. A
    new voter has weight 0. The weights of yes ballots, minus those of no ballots, plus the log-odds of the prior, must
    exceed log(cost_false_accept / cost_false_reject). This rule is optimal for independent voters (Nitzan and Paroush,
    "Optimal decision rules in uncertain dichotomous choice situations", International Economic Review 23, 1982; Shapley
    and Grofman, 1984).

    Weights are whole thousandths, so that the result is the same on every platform. While no voter has earned a weight,
    the policy rejects.

    A change was good if all its nodes completed, it cost at most 1.5 times its estimate, and it was not reverted within
    five versions. If it affects a node with a metric, the best value must also not get worse. Only a run's last 256
    proposals count, and older ones count less. Agents of one family share their weight until their votes show that they
    differ. Nobody can set earned trust. Proposing earns none, and neither does an outcome that the same voter has
    judged.

    With `done_when`, failures, reverts and costs count in the same way. Otherwise a change counts only if it alone has
    turned the check, and the first plan is bad if the goal was never met. A note never counts.

    In a queue, a change is good once it has held on real cases. It is bad if it is worse, is reverted within five
    versions, or is rejected after its test broke cases. Use `balanced=True` there.

    A queue's change that has held does not count as good if `approve=` or the approvers have changed, or if one of its
    cases is rated bad by then.

    Args:
        prior: The share of proposals that are good, above 0 and below 1.
        cost_false_accept: The cost of accepting a bad proposal, above 0.
        cost_false_reject: The cost of rejecting a good proposal, above 0. Only the ratio of the two costs counts.
        floor: The lowest weight, in log-odds. If it is negative, the ballot of a voter who is mostly wrong counts for
            the opposite. A voter who knows that can exploit it by lying.
        cap: The highest weight, in log-odds.
        voters: The roles whose ballots count.
        discount: Whether to divide a voter's weight by 1 + the correlations of its errors with those of the others.
        sealed: Whether ballots are hidden from those who have not voted yet.
        balanced: Whether a yes weighs the log of how much more often its voter says yes to good changes than to bad
            ones, and a no likewise. A weight below 0.3 is none. An agent that approves everything then has no weight,
            even if most changes are good. Older ballots count fully, and there is no `floor`.

    Raises:
        ValueError: If a number is out of its range.

    Example:
        >>> hx.LogOdds() | hx.HumanApproval()  # a person decides until weights are earned
    """

    prior: Fraction = Fraction(1, 2)
    cost_false_accept: Fraction = Fraction(1)
    cost_false_reject: Fraction = Fraction(1)
    floor: Fraction = Fraction(0)
    cap: Fraction = Fraction(4)
    voters: frozenset[str] = ORCHESTRATORS
    discount: bool = True
    sealed: bool = False
    balanced: bool = False

    if TYPE_CHECKING:  # arguments may have wider types than the fields

        def __init__(
            self,
            prior: float | Fraction = ...,
            cost_false_accept: float | Fraction = ...,
            cost_false_reject: float | Fraction = ...,
            floor: float | Fraction = ...,
            cap: float | Fraction = ...,
            voters: Iterable[str] = ...,
            discount: bool = ...,
            sealed: bool = ...,
            balanced: bool = ...,
        ) -> None: ...

    def __post_init__(self) -> None:
        for name in ("prior", "cost_false_accept", "cost_false_reject", "cap"):
            object.__setattr__(self, name, _positive(getattr(self, name), name))
        object.__setattr__(self, "voters", roles(self.voters))
        if self.prior >= 1:
            raise ValueError(f"prior must be a share above 0 and below 1, not {self.prior}")
        if not -inf < self.floor <= 0:
            raise ValueError(f"floor must be a finite number, 0 or less, not {self.floor!r}")
        if not isinstance(self.balanced, bool):
            raise TypeError(f"balanced must be True or False, not {self.balanced!r}")
        if self.balanced and self.floor:
            raise ValueError("a balanced weight is never negative; leave out floor or balanced")
        object.__setattr__(self, "floor", -weight_of(-self.floor))

    def seals(self) -> bool:
        return self.sealed

    def learns(self) -> bool:
        return True

    @property
    def threshold(self) -> int:
        """The value that the yes weights minus the no weights must exceed, in thousandths."""
        return milli_log(self.cost_false_accept / self.cost_false_reject) - milli_log(self.prior / (1 - self.prior))

    def weights(self, electorate: Electorate) -> dict[str, Fraction]:
        return {name: Fraction(logit, 1000) for name, logit in self.logits(electorate).items()}

    def logits(self, electorate: Electorate, *, of_no: bool = False) -> dict[str, int]:
        """The weight of each voter's yes, or of its no, in thousandths. They differ only if it is `balanced`."""
        low, high = int(self.floor * 1000), int(self.cap * 1000)
        earned, full = electorate.earned, dict[str, int]()
        logits: Mapping[str, int] = earned.logits
        if self.balanced:
            logits = {name: no if of_no else yes for name, (yes, no) in earned.balanced.items()}
        for seat in electorate.seats:
            weight = max(low, min(high, logits.get(seat.id, 0)))
            if weight and has_vote(seat, electorate, self.voters):
                full[seat.id] = weight
        shared = dict.fromkeys(full, 1000)
        for a, b, alike in earned.alike if self.discount else ():
            if a in full and b in full:
                shared[a] += alike * min(abs(full[a]), abs(full[b])) // abs(full[a])
                shared[b] += alike * min(abs(full[a]), abs(full[b])) // abs(full[b])
        return {name: _nearest(weight * 1000, shared[name]) for name, weight in full.items()}

    def evaluate(self, ballots: Ballots, electorate: Electorate, now: float) -> Opinion:
        """Adds up the weights for and against, and decides once the missing ballots cannot change the outcome."""
        electorate = with_owners_no(ballots, electorate)
        if not any(has_vote(seat, electorate, self.voters) for seat in electorate.seats):
            return Opinion(Verdict.NO, "nobody may vote on this")
        of_yes = self.logits(electorate)
        of_no = self.logits(electorate, of_no=True) if self.balanced else of_yes
        if not of_yes and not of_no:
            return Opinion(Verdict.NO, "nobody here has earned a weight yet")
        score = may_rise = may_fall = abstained = voted = 0
        out = []
        for name in of_yes | of_no:
            moves = of_yes.get(name, 0), -of_no.get(name, 0)  # of the score, by a yes and by a no
            ballot = ballots.get(name)
            if ballot is None:
                may_rise += max(moves)
                may_fall -= min(moves)
                out.append((min(moves) - max(moves), name))
            elif ballot.choice in (Choice.APPROVE, Choice.REJECT, Choice.REQUEST_CHANGES):
                voted += 1
                score += moves[ballot.choice != Choice.APPROVE]
            elif ballot.choice == Choice.ABSTAIN:
                abstained += max(moves)
        needed = self.threshold
        text = f"log-odds {score / 1000:+.3f} of more than {needed / 1000:+.3f}"
        if voted and score - may_fall > needed:
            return Opinion(Verdict.YES, text)
        # While ballots are missing, a voter who abstained can still vote. So count that ballot as open.
        if score + may_rise + (abstained if out else 0) <= needed:
            return Opinion(Verdict.NO, f"{text}, cannot be reached any more")
        if not out:
            return Opinion(Verdict.NO, "nobody voted yes or no")
        names = tuple(name for _, name in sorted(out))
        return waiting_for(names, text)


def _positive(value: Any, what: str) -> Fraction:
    exact = weight_of(value)
    if not exact:
        raise ValueError(f"{what} must be above 0, not {value!r}")
    return exact


def _nearest(above: int, below: int) -> int:
    """A quotient rounded to the nearest whole number; halves are rounded away from 0."""
    size = (2 * abs(above) + below) // (2 * below)
    return size if above > 0 else -size
