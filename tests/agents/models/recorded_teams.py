"""The tasks and votes that each release records. A tape has the words in this file, so add teams, and change none."""

from collections.abc import Callable
from typing import Any, NamedTuple

from pydantic import BaseModel

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ToolCall
from tests.runtime.kit import executions, ran

ORDER = hx.task("buyer", "Find the price, and order one.", "Order")


class Team(NamedTuple):
    work: Callable[..., Any]  #: takes a file that counts actions, and the options of the models
    answers: list[Any]  #: of the model, in turn
    outcome: Any  #: what `work` returns


class Offer(BaseModel):
    price: int


@hx.node
def stock() -> dict[str, int]:
    """Count the heat pumps."""
    return {"north": 3, "south": 0}


@hx.node(agent="buyer")
def offer(stock) -> Offer:
    """Find an offer."""


def open_lab():
    return hx.Lab(pool="inline", store="memory://", owner="dana", policy=hx.Majority())


def shop(witness, *, approve=False):
    @hx.tool(read_only=True)
    def search(query: str) -> str:
        """Search the web."""
        return "found $9,000"

    @hx.tool(approve=approve)
    def order(count: int) -> str:
        """Order heat pumps."""
        ran(str(witness), "order")
        return "ordered"

    return [search, order]


def buyer(tools=(), **model):
    return hx.LLMAgent("buyer", model="scripted", does="Buys heat pumps", tools=tools, votes=False, **model)


def auditor(**model):
    return hx.LLMAgent("auditor", model="scripted", does="Checks purchases", **model)


def ballots(run):
    return [(ballot.voter, ballot.reason) for each in run.state.proposals.values() for ballot in each.ballots]


def task(witness, **model):
    with open_lab() as lab:
        lab.add_agent(buyer(**model))
        return lab.start(hx.Dag.of(stock, ORDER.after("stock")), goal="a warm house").wait(60)["order"]


def task_with_tools(witness, **model):
    with open_lab() as lab:
        lab.add_agent(buyer(shop(witness), **model))
        return lab.start(hx.Dag.of(ORDER)).wait(60)["order"], executions(witness)


def task_with_a_note(witness, **model):
    with open_lab() as lab:
        lab.add_agent(buyer(shop(witness), **model))
        run = lab.start(hx.Dag.of(ORDER))
        run.wait(60)
        run.steer("order", "in euros")
        return run.wait(60)["order"], executions(witness)


def task_with_a_no(witness, **model):
    with open_lab() as lab:
        lab.add_agent(buyer(shop(witness, approve=True), **model))
        run = lab.start(hx.Dag.of(ORDER))
        (request,) = run.wait_for_inbox(60)
        request.vote("dana", "reject", "too expensive")
        return run.wait(60)["order"], executions(witness)


def typed_node(witness, **model):
    with open_lab() as lab:
        lab.add_agent(buyer(shop(witness), **model))
        return lab.start(hx.Dag.of(stock, offer)).wait(60)["offer"].price


def taker_votes_on_a_plan(witness, **model):
    with open_lab() as lab:
        lab.add_agent(hx.LLMAgent("planner", model="scripted", plans=True, votes=False, **model))
        lab.add_agent(auditor(**model))
        run = lab.start(goal="a checked offer")
        return list(run.wait(60).values()), ballots(run)


def taker_votes_on_a_call(witness, **model):
    with open_lab() as lab:
        lab.add_agent(buyer(shop(witness, approve=True), **model))
        lab.add_agent(auditor(**model))
        run = lab.start(hx.Dag.of(ORDER), tool_policy=hx.Majority())
        return run.wait(60)["order"], executions(witness), ballots(run)


def ask_analyst(lab, model, question="How many units?\n\nCount <all> regions."):
    lab.add_agent(hx.LLMAgent("analyst", model="scripted", python=True, **model))
    lab.add_agent(hx.LLMAgent("reviewer", model="other", **model))
    return lab.start(goal=question, inputs={"units": [1, 2, 3], "region": "all"})


def answer_sent_back_twice(witness, **model):
    with hx.Lab(pool="inline", store="memory://") as lab:
        run = ask_analyst(lab, model)
        return run.wait(60)["answer"], run.explanation("answer"), [reason for _, reason in ballots(run)]


def answer_with_a_note(witness, **model):
    with hx.Lab(pool="inline", store="memory://") as lab:
        run = ask_analyst(lab, model)
        first = run.wait(60)["answer"]
        run.steer("answer", "Only the largest")
        return first, run.wait(60)["answer"], run.explanation("answer")


def answer_in_words(witness, **model):
    with hx.Lab(pool="inline", store="memory://") as lab:
        return ask_analyst(lab, model, "What is a median?").wait(60)["answer"]


def notes_on_words(witness, **model):
    with hx.Lab(pool="inline", store="memory://") as lab:
        run = ask_analyst(lab, model)
        results = [run.wait(60)["answer"]]
        for note in ("Say it in figures", "Compute it"):
            run.steer("answer", note)
            results.append(run.wait(60)["answer"])
        return results


def defines(expression):
    return ToolCall("python", {"code": f"def answer(units):\n    return {expression}\n"})


def objection(reason):
    return {"reason": reason, "decision": "request_changes"}


SEARCH, ORDER_ONE = ToolCall("search", {"query": "price"}), ToolCall("order", {"count": 1})
CHECK = {"do": "add auditor", "name": "new1", "params": {"title": "Check", "task": "Check the offer."}, "after": []}
PLAN = {"reason": "one check is enough", "steps": [CHECK]}
YES = {"reason": "it serves the goal", "decision": "approve"}
ONCE = {"order": 1}
APPROVED = [("auditor", "it serves the goal")]
#: by the name of a tape
TEAMS = {
    "task": Team(task, ["The south needs one."], "The south needs one."),
    "task_with_tools": Team(task_with_tools, [SEARCH, ORDER_ONE, "Ordered."], ("Ordered.", ONCE)),
    "task_with_a_note": Team(task_with_a_note, [SEARCH, ORDER_ONE, "Ordered.", "8,000 euros."], ("8,000 euros.", ONCE)),
    "task_with_a_no": Team(task_with_a_no, [ORDER_ONE, "Not ordered."], ("Not ordered.", {})),
    "typed_node": Team(typed_node, [SEARCH, {"price": "much"}, {"price": 9000}], 9000),
    "taker_votes_on_a_plan": Team(taker_votes_on_a_plan, [PLAN, YES, "It is fair."], (["It is fair."], APPROVED)),
    "taker_votes_on_a_call": Team(taker_votes_on_a_call, [ORDER_ONE, YES, "Ordered."], ("Ordered.", ONCE, APPROVED)),
}
SUM = [defines("sum(units)"), "Six units.", YES]
COUNT = [defines("len(units)"), "Three units.", objection("it counts rows")]
LARGEST = [defines("max(units)"), "At most three."]
COMPUTING_TEAMS = {
    "answer_sent_back_twice": Team(
        answer_sent_back_twice,
        [*COUNT, *LARGEST, {"reason": "?"}, objection("it takes one row"), *SUM],
        (6, "Six units.", ["it counts rows", "it takes one row", "it serves the goal"]),
    ),
    "answer_with_a_note": Team(answer_with_a_note, [*SUM, *LARGEST, YES], (6, 3, "At most three.")),
    "notes_on_words": Team(notes_on_words, ["Five.", "Five.", "5", *SUM], ["Five.", "5", 6]),
    "answer_in_words": Team(answer_in_words, ["The middle value.", "The middle value.", YES], "The middle value."),
}
