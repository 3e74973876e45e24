"""A run with three answers, of which two share an assumption, for the tests of its screens."""

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import in_turn
from tests.agents.llm.computing.kit import APPROVE, add_reviewer, python, sales_of

NORTH = "Does the north count, where 1 < 2 & *this* is text?"
_NORTH = f'north: Annotated[Literal["counts", "does not count"], "{NORTH}"] = "counts"'
TOTAL = f"""from typing import Annotated, Literal


def total(
    sales,
    {_NORTH},
    gaps: Annotated[Literal["zero", "dropped"], "Is a gap a zero?"] = "zero",
    unit: Annotated[Literal["pieces", "boxes"], "Pieces or boxes?"] = "pieces",
):
    rows = sales if north == "counts" else sales[sales.region != "north"]
    return int(rows["units" if unit == "pieces" else "boxes"].sum())
"""
SHARES = f"""from typing import Annotated, Literal


def shares(sales, {_NORTH}):
    rows = sales if north == "counts" else sales[sales.region != "north"]
    return rows.assign(share=rows.units / rows.units.sum(), rank=rows.units.rank(), gap=rows.units - rows.units.mean())
"""
DOUBLE = "def double(total):\n    return 2 * total\n"
CHECK = "print('rows:', len(sales), 'of', sales.region[0].upper())"
WORDS = "We sold 174 units in Q3, which is worth €1.9 million."


def assuming_run(lab, serve, *, preview=None, gate=None):
    """Return it at rest, with its analyst's server. The reviewer checks `total` on the data, and reads the others."""
    turns = {
        "And twice": in_turn(python(DOUBLE), "That is twice as many."),
        "Which shares": in_turn(python(SHARES), "The south leads."),
        "How many units": in_turn(python(TOTAL), WORDS, WORDS, python(TOTAL), "We sold 174 units."),
    }

    def analyst(prompt):
        if gate is not None:
            gate.wait(120)
        return next(turn for question, turn in turns.items() if question in prompt)(prompt)

    server = serve(analyst)
    lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=server.url, python=True))
    add_reviewer(lab, serve, python(CHECK), APPROVE, verifies=True)
    total = hx.task("analyst", "How many units were sold?", name="total", preview=preview).after("sales")
    run = lab.start(hx.Dag.of(total), inputs={"sales": sales_of(53, 100, 21)})
    for task in (
        hx.task("analyst", "Which shares do the regions have?", name="shares").after("sales"),
        hx.task("analyst", "And twice that?", name="double").after("total"),
    ):
        _rest(run)
        run.propose(run.dag.add_node(task))
    _rest(run)
    return run, server


def _rest(run):
    """A person reviews a hidden answer."""
    while waiting := run.wait_for_inbox(120):
        waiting[0].vote("dana", "approve")
    run.wait(120)
