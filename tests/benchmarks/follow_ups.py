"""The size of a follow-up's prompt, as a conversation with an agent that computes gets long.

    python -m tests.benchmarks.follow_ups

A script plays the model, and answers each `run.tell` with a function of the same size.
"""

from __future__ import annotations

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint, ToolCall, in_turn

from .analyst_tokens import make_sales

EARLY, LATE = 5, 50  #: the follow-ups that are compared
GOAL = 1.2
CODE = "def {name}(sales):\n    return sales.groupby('region', observed=True).units.sum().to_dict()\n"
WORDS = "The north has sold the most units."


def prompt_sizes(follow_ups: int) -> list[int]:
    """Return the characters of the first request for a question, and then for each of its follow-ups."""
    numbers = range(1, follow_ups + 1)
    names = ["answer", *(f"and_in_week_{number}" for number in numbers)]
    replies = [reply for name in names for reply in (ToolCall("run_python", {"code": CODE.format(name=name)}), WORDS)]
    with ScriptedEndpoint(in_turn(*replies)) as endpoint, hx.Lab(pool="inline", store="memory://") as lab:
        lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=endpoint.url, python=True))
        run = lab.start(goal="Which region sold most?", inputs={"sales": make_sales(1000)})
        run.wait(600)
        for number in numbers:
            run.tell("analyst", f"And in week {number}?").wait(600)
            run.wait(600)
        assert len(endpoint.asked) == len(replies)
        return [len(request.prompt) for request in endpoint.asked[::2]]


def main() -> None:
    sizes = prompt_sizes(LATE)
    print(f"| the question | follow-up {EARLY} | follow-up {LATE} | {LATE} over {EARLY} | goal |")
    print("| ---: | ---: | ---: | ---: | ---: |")
    print(f"| {sizes[0]:,} | {sizes[EARLY]:,} | {sizes[LATE]:,} | {sizes[LATE] / sizes[EARLY]:.2f} | at most {GOAL} |")


if __name__ == "__main__":
    main()
