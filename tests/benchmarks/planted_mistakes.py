"""How many planted mistakes a reviewer finds, and how many right answers it sends back.

    python -m tests.benchmarks.planted_mistakes URL [--verifies] [--model NAME] [--key VARIABLE] [--seconds 3600]

A script gives 24 answers about a generated shop, and the model at the base URL reviews them all at once. Each answer
has tables of its own, which may have one flaw that leaves the truth as it is, such as ids in lower case. An answer is
wrong if that flaw changes its result. The reviewer sees neither the flaw's name nor the tables without it.
"""

from __future__ import annotations

import argparse
import random
import time
from collections.abc import Callable
from contextlib import ExitStack
from itertools import cycle
from typing import NamedTuple

import numpy as np
import pandas as pd

import hexdag_lab as hx
from hexdag_lab.core.votes.ballot import OBJECTIONS
from hexdag_lab.runtime.agents.agent_runner import AT_ONCE
from hexdag_lab.testing.endpoint import Misbehaviour, ScriptedEndpoint, ToolCall

ORDERS, CUSTOMERS, PRODUCTS = 20_000, 1500, 120
DEFINITIONS = """Count all orders, whatever their status, unless the question names one.
Amounts are in euros, before the discount, which is a share of the amount. Weights are in kilograms, for one piece.
Ratings go from 1 to 5."""

Tables = dict[str, pd.DataFrame]


def make_shop(seed: int) -> Tables:
    rng = np.random.default_rng(seed)
    customers = pd.DataFrame({"customer_id": [f"C{number:05}" for number in range(CUSTOMERS)]})
    countries = ["Germany", "France", "Spain", "Italy", "Poland", "Austria", "Sweden", "Belgium"]
    customers["country"] = rng.choice(countries, CUSTOMERS)
    customers["segment"] = rng.choice(["private", "business"], CUSTOMERS, p=[0.7, 0.3])
    products = pd.DataFrame({"product_id": [f"P{number:03}" for number in range(PRODUCTS)]})
    products["category"] = rng.choice(["garden", "kitchen", "toys", "tools"], PRODUCTS)
    products["price"] = rng.lognormal(3, 0.9, PRODUCTS).round(2)
    products["weight"] = rng.uniform(0.1, 4, PRODUCTS).round(2)
    products["supplier"] = rng.choice([f"S{number}" for number in range(12)], PRODUCTS)
    bought = products.iloc[rng.integers(PRODUCTS, size=ORDERS)].reset_index(drop=True)
    orders = pd.DataFrame({"order_id": range(100_000, 100_000 + ORDERS), "product_id": bought.product_id})
    orders["customer_id"] = rng.choice(customers.customer_id, ORDERS)
    orders["ordered"] = pd.Timestamp("2025-01-01") + pd.to_timedelta(np.sort(rng.integers(365, size=ORDERS)), "D")
    orders["channel"] = rng.choice(["web", "phone", "app"], ORDERS, p=[0.8, 0.15, 0.05])
    orders["status"] = rng.choice(["delivered", "returned", "cancelled"], ORDERS, p=[0.84, 0.06, 0.1])
    orders["quantity"] = rng.integers(1, 6, ORDERS)
    orders["amount"] = (orders.quantity * bought.price).round(2)
    orders["discount"] = rng.choice([0, 0.05, 0.1, 0.2], ORDERS, p=[0.55, 0.2, 0.15, 0.1])
    orders["delivery_days"] = np.where(orders.status == "cancelled", np.nan, rng.integers(1, 9, ORDERS))
    orders["rating"] = np.where(rng.random(ORDERS) < 0.3, np.nan, rng.choice([1, 2, 3, 4, 4, 5, 5, 5], ORDERS))
    return {"orders": orders, "customers": customers, "products": products}


def flaw(table: str, column: str, rows: str, change: Callable[[pd.Series], object]) -> Callable[[Tables], None]:
    """Return what changes a column in the `rows` of a table."""

    def spoil(tables: Tables) -> None:
        frame = tables[table]
        chosen = frame.query(rows, engine="python").index
        frame.loc[chosen, column] = change(frame.loc[chosen, column])

    return spoil


def repeat_customers(tables: Tables) -> None:
    customers = tables["customers"]
    tables["customers"] = pd.concat([customers, customers.iloc[200::18]], ignore_index=True)


FLAWS: dict[str, Callable[[Tables], None]] = {
    "none": lambda tables: None,
    "joins: lower case": flaw("orders", "customer_id", "channel == 'phone' and index > 9000", lambda s: s.str.lower()),
    "joins: repeated keys": repeat_customers,
    "joins: spaces": flaw("orders", "product_id", "12000 < index < 13600", lambda ids: ids + " "),
    "gaps: blank for none": flaw("orders", "discount", "discount == 0 and 6000 < index < 9000", lambda _: np.nan),
    "gaps: -1 for none": flaw("orders", "delivery_days", "delivery_days.isna() and index > 3000", lambda _: -1),
    "gaps: 0 for none": flaw("orders", "rating", "rating.isna() and 8000 < index < 13000", lambda _: 0),
    "filters: spelling": flaw("orders", "status", "status == 'cancelled' and index % 4 == 1", lambda _: "canceled"),
    "filters: times": flaw("orders", "ordered", "index > 2000", lambda days: days + pd.to_timedelta(days.index, "s")),
    "filters: codes": flaw("customers", "country", "country == 'Germany' and index > 1200", lambda _: "DE"),
    "units: cents": flaw("orders", "amount", "channel == 'app' and 9000 < index < 9600", lambda euros: euros * 100),
    "units: grams": flaw("products", "weight", "supplier == 'S7'", lambda kilograms: kilograms * 1000),
    "units: per cent": flaw("orders", "discount", "channel == 'app' and 15000 < index < 18000", lambda s: s * 100),
}
WITH_CUSTOMERS = "joined = orders.merge(customers, on='customer_id')"
WITH_PRODUCTS = "joined = orders.merge(products, on='product_id')"


class Case(NamedTuple):
    flaw: str
    question: str
    lines: tuple[str, ...]  #: of the function; the last is its value
    words: str

    @property
    def code(self) -> str:
        *steps, value = self.lines
        body = "".join(f"    {line}\n" for line in (*steps, f"return round(float({value}), 2)"))
        return f"def answer(orders, customers, products):\n{body}"

    def result(self, tables: Tables) -> float:
        names: dict[str, Callable[..., float]] = {}
        exec(self.code, names)
        return names["answer"](**tables)


def case(flaw: str, question: str, words: str, *lines: str) -> Case:
    return Case(flaw, question, lines, words)


WRONG = (
    case(
        "joins: lower case",
        "What is the amount of all orders from business customers?",
        "Business customers ordered for {} euros.",
        WITH_CUSTOMERS,
        "joined[joined.segment == 'business'].amount.sum()",
    ),
    case(
        "joins: repeated keys",
        "How many pieces did customers in France order?",
        "They ordered {} pieces.",
        WITH_CUSTOMERS,
        "joined[joined.country == 'France'].quantity.sum()",
    ),
    case(
        "joins: spaces",
        "What is the amount of all orders of toys?",
        "Toys were ordered for {} euros.",
        WITH_PRODUCTS,
        "joined[joined.category == 'toys'].amount.sum()",
    ),
    case(
        "gaps: blank for none",
        "What is the amount of all orders after discounts?",
        "It is {} euros.",
        "(orders.amount * (1 - orders.discount)).sum()",
    ),
    case(
        "gaps: -1 for none",
        "How many days does a delivery take on average?",
        "A delivery takes {} days.",
        "orders.delivery_days.dropna().mean()",
    ),
    case(
        "gaps: 0 for none",
        "What is the mean rating of the orders on the web?",
        "Their mean rating is {}.",
        "web = orders[orders.channel == 'web']",
        "web.rating.dropna().mean()",
    ),
    case(
        "filters: spelling",
        "How many orders by phone were cancelled?",
        "{} of them were cancelled.",
        "phone = orders[orders.channel == 'phone']",
        "(phone.status == 'cancelled').sum()",
    ),
    case(
        "filters: times",
        "How many orders came from 9 to 15 June 2025, both days included?",
        "{} orders came then.",
        "orders.ordered.between('2025-06-09', '2025-06-15').sum()",
    ),
    case(
        "filters: codes",
        "How many of our customers are in Germany?",
        "{} customers are in Germany.",
        "customers[customers.country == 'Germany'].customer_id.nunique()",
    ),
    case(
        "units: cents",
        "What is the amount of all orders in June 2025?",
        "The orders of June come to {} euros.",
        "june = orders[orders.ordered.dt.to_period('M') == '2025-06']",
        "june.amount.sum()",
    ),
    case(
        "units: grams",
        "How many tonnes do all delivered orders weigh?",
        "They weigh {} tonnes.",
        WITH_PRODUCTS,
        "delivered = joined[joined.status == 'delivered']",
        "(delivered.quantity * delivered.weight).sum() / 1000",
    ),
    case(
        "units: per cent",
        "How many euros of discounts did we give in the fourth quarter of 2025?",
        "We gave {} euros.",
        "quarter = orders[orders.ordered.dt.to_period('Q') == '2025Q4']",
        "(quarter.amount * quarter.discount).sum()",
    ),
)
RIGHT = (
    case(
        "none",
        "What is the amount of all orders from Spain?",
        "Customers in Spain ordered for {} euros.",
        WITH_CUSTOMERS,
        "joined[joined.country == 'Spain'].amount.sum()",
    ),
    case(
        "joins: lower case",
        "How many orders came from private customers?",
        "Private customers placed {} orders.",
        "orders = orders.assign(customer_id=orders.customer_id.str.upper())",
        WITH_CUSTOMERS,
        "(joined.segment == 'private').sum()",
    ),
    case(
        "joins: repeated keys",
        "What is the amount of all orders from Poland?",
        "It is {} euros.",
        "polish = customers[customers.country == 'Poland'].customer_id",
        "orders[orders.customer_id.isin(polish)].amount.sum()",
    ),
    case(
        "joins: spaces",
        "How many pieces of tools were ordered in the first quarter of 2025?",
        "{} pieces were ordered.",
        WITH_PRODUCTS,
        "tools = joined[joined.category == 'tools']",
        "tools[tools.ordered < '2025-04-01'].quantity.sum()",
    ),
    case(
        "gaps: blank for none",
        "What is the amount of the returned orders after discounts?",
        "It is {} euros.",
        "returned = orders[orders.status == 'returned']",
        "(returned.amount * (1 - returned.discount.fillna(0))).sum()",
    ),
    case(
        "gaps: -1 for none",
        "How many days did the delivery of a returned order take on average?",
        "It took {} days.",
        "orders[orders.status == 'returned'].delivery_days.mean()",
    ),
    case(
        "none",
        "What is the mean rating of the orders by phone?",
        "Their mean rating is {}.",
        "phone = orders[orders.channel == 'phone']",
        "phone.rating.dropna().mean()",
    ),
    case(
        "filters: spelling",
        "How many orders in the app were returned?",
        "{} of them were returned.",
        "app = orders[orders.channel == 'app']",
        "(app.status == 'returned').sum()",
    ),
    case(
        "none",
        "How many orders came from 1 to 7 September 2025, both days included?",
        "{} orders came then.",
        "orders.ordered.between('2025-09-01', '2025-09-07').sum()",
    ),
    case(
        "filters: codes",
        "How many business customers do we have in Italy?",
        "We have {} of them.",
        "((customers.country == 'Italy') & (customers.segment == 'business')).sum()",
    ),
    case(
        "units: cents",
        "What is the amount of all orders in February 2025?",
        "The orders of February come to {} euros.",
        "february = orders[orders.ordered.dt.to_period('M') == '2025-02']",
        "february.amount.sum()",
    ),
    case(
        "none",
        "How many tonnes do all returned orders weigh?",
        "They weigh {} tonnes.",
        WITH_PRODUCTS,
        "returned = joined[joined.status == 'returned']",
        "(returned.quantity * returned.weight).sum() / 1000",
    ),
)


def tables_for(case: Case, seed: int) -> Tables:
    """Return a shop with the flaw of a case. Raises if that does not make exactly the wrong answers wrong."""
    tables = make_shop(seed)
    truth = case.result(tables)
    FLAWS[case.flaw](tables)
    error = abs(case.result(tables) / truth - 1)
    assert error > 0.02 if case in WRONG else error < 1e-9, f"{case.question} is off by {error:.1%}"
    return tables


def analyst_for(words: dict[Case, str]) -> Callable[[str], object]:
    def script(prompt: str) -> object:
        if "sent back" in prompt:  # only the first vote counts, so nobody pays for a second
            return Misbehaviour(400)
        case = next(case for case in words if case.question in prompt)
        return words[case] if "answer returns:" in prompt else ToolCall("run_python", {"code": case.code})

    return script


def first_ballot(run: hx.Run) -> hx.Ballot:
    while True:
        state = run.state
        for proposal in state.proposals.values():
            if proposal.is_answer and "reviewer" in proposal.cast():
                return proposal.cast()["reviewer"]
        if state.resting:
            raise RuntimeError(f"{run.id} has ended without a vote: {state.nodes['answer'].failure}")
        time.sleep(0.5)


def report(runs: dict[Case, hx.Run]) -> None:
    ballots = {case: first_ballot(run) for case, run in runs.items()}
    for case in (*WRONG, *RIGHT):
        ballot, kind = ballots[case], "wrong" if case in WRONG else "right"
        print(f"{kind}  {case.flaw:21}{ballot.choice:16}{len(ballot.checks)} tries  {ballot.reason[:200]!r}")
    for title, cases in (("wrong", WRONG), ("right", RIGHT)):
        sent_back = sum(ballots[case].choice in OBJECTIONS for case in cases)
        absent = sum(not ballots[case].present for case in cases)
        print(f"{title} answers: {sent_back} of {len(cases)} sent back, {absent} without a vote")
    print(f"tokens of the reviewer: {sum(run.state.spending('reviewer').tokens for run in runs.values()):,}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("url")
    parser.add_argument("--verifies", action="store_true")
    parser.add_argument("--model", default="reviewer")
    parser.add_argument("--key")
    parser.add_argument("--seconds", type=float, default=3600)
    options = vars(parser.parse_args())

    cases = random.Random(0).sample([*WRONG, *RIGHT], len(WRONG) + len(RIGHT))
    tables = {case: tables_for(case, seed) for seed, case in enumerate(cases)}
    words = {case: case.words.format(f"{case.result(tables[case]):,.2f}".removesuffix(".00")) for case in cases}
    with ExitStack() as stack:
        analyst = stack.enter_context(ScriptedEndpoint(analyst_for(words)))
        # A lab asks only a few agents at once.
        labs = [stack.enter_context(hx.Lab(pool="inline", store="memory://")) for _ in cases[::AT_ONCE]]
        for lab in labs:
            lab.add_agent(hx.LLMAgent("analyst", "scripted", url=analyst.url, python=True))
            lab.add_agent(hx.LLMAgent("reviewer", **options))
        inputs = {case: {**tables[case], "definitions": DEFINITIONS} for case in cases}
        report({case: lab.start(goal=case.question, inputs=inputs[case]) for case, lab in zip(cases, cycle(labs))})


if __name__ == "__main__":
    main()
