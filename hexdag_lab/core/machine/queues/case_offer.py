"""What a person is told before they start the test of a proposal."""

from __future__ import annotations

from fractions import Fraction
from math import ceil
from typing import NamedTuple

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import counted, dollars, first_few
from hexdag_lab.core.evidence.case_rule import MAX_RUNS
from hexdag_lab.core.machine.case_tests.money import allowance, may_fund
from hexdag_lab.core.machine.case_tests.start import cases_to_run
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.steps.unmarked_tools import MAX_NAMED

from .table import graph_of, queue_of

DEFAULT_CASES = 30
MARGIN = 2  #: times the price, in an advised budget, since cases that vary run again


class CasesOffer(NamedTuple):
    """The size and the price of a test that has not started.

    Attributes:
        rated: The number of rated cases.
        drawn: The number of other done cases.
        price: In dollars, if each case costs what it did, on both sides, and the bad ones are fixed. Replayed answers
            make a test cheaper. It costs more with a more expensive model, or if cases vary.
        unmarked: The tools without `@hx.tool` that the queue's agents have used. They really run.
        note: Says how much of the queue's budget tests may use; empty if the queue has none.
        shortfall: Says that the money may not be enough, and how to fund the test; empty if it is.
    """

    rated: int
    drawn: int
    price: float
    unmarked: tuple[str, ...]
    note: str = ""
    shortfall: str = ""

    @property
    def warning(self) -> str:
        """The notice of unmarked tools and of scarce money; empty if there is neither."""
        if not self.unmarked:
            return self.shortfall
        tools = safe_line(f"Tools without @hx.tool really run in a test: {first_few(self.unmarked, MAX_NAMED)}.")
        return f"{tools} {self.shortfall}".strip()

    @property
    def text(self) -> str:
        """The offer in words."""
        price = f", for about {dollars(self.price)}" if self.price else ""
        size = f"A dry run of {counted(self.rated + self.drawn, 'past case')}{price}."
        return " ".join(filter(None, (size, self.note, self.warning)))

    def __repr__(self) -> str:
        return self.text


def offer_test(
    state: RunState, proposal: str, cases: int = DEFAULT_CASES, *, by: str, budget: Fraction | None = None
) -> CasesOffer:
    """Return what a test of `cases` drawn cases would run, without those that an earlier test has settled."""
    queue = queue_of(state)
    roles = cases_to_run(state, proposal, cases)
    price = 0.0
    for key, role in roles.items():
        if (case := queue.case(key)) is not None:
            pairs = MAX_RUNS if role == "bad" else 1
            price += 2 * pairs * float(case.cost)
    rated = sum(role in ("bad", "good") for role in roles.values())
    unmarked = {tool for stage in graph_of(state).stages for tool in state.steps.of_node(stage).unmarked}
    shortfall = _describe_shortfall(state, proposal, cases, by, budget, price)
    return CasesOffer(rated, len(roles) - rated, price, tuple(sorted(unmarked)), budget_note(state), shortfall)


def _describe_shortfall(
    state: RunState, proposal: str, cases: int, by: str, budget: Fraction | None, price: float
) -> str:
    """Warns that the money may not suffice to test `cases` cases, and says how to add more; empty if it suffices."""
    left = allowance(state, proposal, by, budget)
    money = min((limit for limit in (left, budget) if limit is not None), default=None)
    reserved = float(queue_of(state).max_reserved)
    if money is None or not price or price + reserved <= money:
        return ""
    text = f"This test can spend only {dollars(max(0.0, float(money)))}"
    if price <= money:
        text += f", and a call reserves up to {dollars(reserved)}"
    enough = ceil(MARGIN * price + reserved)
    call = f"lab.proposal({proposal!r}).test(cases={cases}, budget={enough})"
    fix = f"run hexdag-lab test {proposal} --cases {cases} --budget {enough}, or call {call}"
    if money == left and not may_fund(state, proposal, by, Fraction(enough)):
        increase = ceil(2 * (enough - money))  # tests may use only half of it
        fix = f"first ask for more with lab.queue({state.run!r}).raise_budget(cost={increase})"
    return f"{text}, so it may leave cases unchecked. To fund it, {fix}."


def budget_note(state: RunState) -> str:
    """Say who pays for a test; empty if the queue has no budget."""
    if state.budget is None or state.budget.cost is None:
        return ""
    return "Tests may use half of what is left of the queue's budget."
