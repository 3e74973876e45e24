"""Ten goals for a planner, each with the result that meets it.

`python -m tests.agents.llm.proposing.goals FOLDER [GOAL…]` plays the answers in FOLDER/GOAL-N.answer.json, and writes
the first request of each goal that has none to FOLDER/GOAL-N.prompt.txt, for a model that sees nothing else.
"""

import json
import logging
import sys
import warnings
from pathlib import Path
from typing import Any, NamedTuple

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import Misbehaviour, ScriptedEndpoint
from tests.runtime.kit import until

from .catalogs import RESEARCH, SALES, SUPPORT


class Goal(NamedTuple):
    """`request` asks for changes to the first proposal, and `message` is told when the run has ended."""

    catalog: hx.Catalog
    text: str
    inputs: dict[str, Any]
    result: Any
    request: str = ""
    message: str = ""


REPORT = "report(summary(page 0 on heat pumps); summary(page 1 on heat pumps)) for installers"
TOPIC = {"topic": "heat pumps", "readers": "installers"}
MAIL = {"mails": ["refund ann@example.org", "it crashes"], "rules": "30 days"}
GOALS = {
    "report": Goal(
        RESEARCH,
        "Summarise two pages on the topic, write a report of that for our readers, "
        "and have its flaws found and mended.",
        TOPIC,
        f"revised({REPORT}, flaw({REPORT}))",
    ),
    "makers": Goal(
        RESEARCH,
        "One report that compares these makers by the given criterion.",
        {"makers": ["Vaillant", "Nibe"], "criterion": "noise"},
        "report(noise of Vaillant; noise of Nibe; noise of Daikin) for everybody",
        message="Also cover Daikin",
    ),
    "french": Goal(
        RESEARCH,
        "A report on the topic for our readers, from summaries of five pages.",
        TOPIC,
        f"fr({REPORT})",
        request="Keep all that, but two pages will do, and I need it in French.",
    ),
    "growth": Goal(
        SALES,
        "A bar chart of how the sales of each region have grown since last year.",
        {"this_year": "2026.csv", "last_year": "2025.csv"},
        "bar [('north', 30), ('south', -5)]",
    ),
    "encoding": Goal(
        SALES, "A pie chart of the sales by region.", {"file": "legacy.csv"}, "pie [('north', 4), ('south', 7)]"
    ),
    "gaps": Goal(SALES, "A bar chart of the sales by region.", {"file": "raw.csv"}, "bar [('north', 8), ('south', 2)]"),
    "other_chart": Goal(
        SALES,
        "A bar chart of this year's sales by region.",
        {"this_year": "2026.csv", "last_year": "2025.csv"},
        "pie [('north', 40), ('south', 20)]",
        message="Sorry, I meant last year, and as a pie.",
    ),
    "digest": Goal(
        SUPPORT,
        "One digest with just two things: the number of mails in each category, "
        "and a formal reply to each by our rules.",
        {"mails": ["refund me"], "rules": "30 days"},
        {"digest": [["formal reply to 'refund me' under '30 days'"], {"billing": 1}]},
    ),
    "outage": Goal(
        SUPPORT, "Count the tickets of our team's queue by category.", {"team": "shop"}, {"billing": 1, "bug": 1}
    ),
    "privacy": Goal(
        SUPPORT,
        "Draft a warm reply to each mail, following our rules.",
        MAIL,
        ["warm reply to 'refund [mail]' under '30 days'", "warm reply to 'it crashes' under '30 days'"],
        request="The drafting step must never see personal data.",
    ),
}


class Played(NamedTuple):
    """`unanswered` is the body of the request after the last answer, if there was one."""

    is_met: bool
    corrections: int
    unanswered: dict[str, Any] | None
    code: str


def play(goal, answers):
    """Run a goal with a planner that gives these answers, and an owner who approves all but for the goal's request."""
    left = list(answers)
    with (
        ScriptedEndpoint(lambda prompt: left.pop(0) if left else Misbehaviour(status=401)) as endpoint,
        hx.Lab(pool="inline", store="memory://", catalog=goal.catalog, policy=hx.HumanApproval()) as lab,
    ):
        lab.add_agent(hx.LLMAgent("planner", model="scripted", url=endpoint.url, plans=True))
        run = lab.start(goal=goal.text, inputs=goal.inputs)
        review(lab, run, goal.request)
        if goal.message and run.status == "SUCCEEDED":
            run.tell("planner", goal.message)
            review(lab, run)
        is_met = run.status == "SUCCEEDED" and goal.result in run.wait(30).values()
        bodies = [request.body for request in endpoint.asked]
        corrections = sum(any(one["role"] == "assistant" for one in body["messages"]) for body in bodies)
        return Played(is_met, corrections, next(iter(bodies[len(answers) :]), None), run.code())


def review(lab, run, request=""):
    def has_ended():
        view = run.view
        is_decided = all(proposal.terminal for proposal in view.state.proposals.values())
        return view.status in ("SUCCEEDED", "FAILED") and is_decided and not view.state.discussion.open

    while True:
        until(lambda: lab.inbox() or has_ended(), seconds=60)
        if not lab.inbox():
            return
        lab.inbox()[0].vote(lab.owner, "request_changes" if request else "approve", reason=request)
        request = ""


def saved_answers(folder, name):
    answers = []
    while (path := folder / f"{name}-{len(answers) + 1}.answer.json").exists():
        answers.append(path.read_text("utf-8"))
    return answers


def request_text(body):
    parts = [f"=== {message['role']} ===\n{message['content']}" for message in body["messages"]]
    parts.append(
        f"=== response_format: the answer is one JSON object ===\n{json.dumps(body['response_format'], indent=1)}"
    )
    return "\n\n".join(parts) + "\n"


def main(folder, names):
    logging.disable()  # a request without an answer is no news here
    warnings.simplefilter("ignore")
    folder.mkdir(parents=True, exist_ok=True)
    for name in names:
        answers = saved_answers(folder, name)
        played = play(GOALS[name], answers)
        if played.unanswered is None:
            print(f"{name}: {'met' if played.is_met else 'NOT MET'}, with {played.corrections} corrections")
            continue
        path = folder / f"{name}-{len(answers) + 1}.prompt.txt"
        path.write_text(request_text(played.unanswered), "utf-8")
        print(f"{name}: answer {path}")


if __name__ == "__main__":
    main(Path(sys.argv[1]), sys.argv[2:] or GOALS)
