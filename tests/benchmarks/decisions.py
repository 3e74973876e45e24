"""What does it cost to change a decision that many answers have, and do assumptions delay an answer?

python -m tests.benchmarks.decisions [ANSWERS] [--write]
"""

from __future__ import annotations

import os
import re
import statistics
import time

import hexdag_lab as hx
from hexdag_lab.lab.readings import request_readings
from hexdag_lab.testing.endpoint import ScriptedEndpoint, ToolCall
from tests.benchmarks.answers import sales_of
from tests.benchmarks.page import command, machine
from tests.benchmarks.studies import apart

ROWS = 100_000
NORTH = ', north: Annotated[Literal["counts", "ignored"], "Does the north count?"] = "counts"'


def code_of(name: str, *, assumes: bool) -> str:
    head = "from typing import Annotated, Literal\n\n" if assumes else "north = 'counts'\n\n"
    rows = "sales[(sales.region != 'north') | (north == 'counts')]"
    return f"{head}def {name}(sales{NORTH * assumes}):\n    return {rows}.groupby('region').units.sum()\n"


def analyst(*, assumes: bool) -> ScriptedEndpoint:
    tried = set[str]()

    def model(prompt: str) -> ToolCall | str:
        name = re.findall(r"Give (units_\d+)\.", prompt)[0]
        if name in tried:
            return "See the table."
        tried.add(name)
        return ToolCall("run_python", {"code": code_of(name, assumes=assumes)})

    return ScriptedEndpoint(model, fresh_ids=True)


def question(number: int) -> hx.NodeSpec:
    return hx.task("analyst", f"Give units_{number}.", name=f"units_{number}").after("sales")


def changed_decision(answers: int) -> tuple[int, float, float]:
    """The model calls and the seconds until all answers follow a decision, and the seconds of their plain functions."""
    sales = sales_of(ROWS)
    variables: dict = {}
    exec(code_of("units", assumes=True), variables)
    with analyst(assumes=True) as server, hx.Lab() as lab:
        lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=server.url, python=True))
        run = lab.start(hx.Dag.of(*map(question, range(answers))), inputs={"sales": sales})
        run.wait(600)
        first_calls = len(server.asked)
        began = time.perf_counter()
        run.decide("north", "ignored").wait(600)
        results = run.wait(600)
        in_lab = time.perf_counter() - began
        began = time.perf_counter()
        expected = [variables["units"](sales, "ignored") for _ in range(answers)]
        by_call = time.perf_counter() - began
        assert all(result.equals(expected[0]) for result in results.values())
        return len(server.asked) - first_calls, in_lab, by_call


def seconds_until_shown(answers: int, assumes: bool) -> list[float]:
    """The seconds from each question to its result, while a screen asks for the readings of the one before."""
    seconds = []
    with analyst(assumes=assumes) as server, hx.Lab() as lab:
        lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=server.url, python=True))
        run = lab.start(hx.Dag.of(question(0)), inputs={"sales": sales_of(ROWS)})
        run.wait(600)  # the first task starts the workers
        for number in range(1, answers + 1):
            request_readings(run, f"units_{number - 1}")
            began = time.perf_counter()
            run.propose(run.dag.add_node(question(number))).wait(600)
            run.wait(600)
            seconds.append(time.perf_counter() - began)
    return seconds


def table(answers: int) -> str:
    load = os.getloadavg()[0]
    calls, in_lab, by_call = apart(changed_decision, answers)
    without, with_one = (apart(seconds_until_shown, answers, assumes) for assumes in (False, True))
    lines = [
        "| a decision that changes | model calls | in the lab | their plain functions | goal |",
        "| --- | --- | --- | --- | --- |",
        f"| {answers} answers | {calls} | {in_lab:.2f} s | {by_call:.2f} s | no call |",
        "",
        "| until an answer is shown | without assumptions | with an assumption | goal |",
        "| --- | --- | --- | --- |",
        f"| median | {statistics.median(without):.3f} s | {statistics.median(with_one):.3f} s | no longer |",
        f"| slowest | {max(without):.3f} s | {max(with_one):.3f} s | |",
    ]
    return "\n".join([f"{machine(load)}.", "", *lines])


if __name__ == "__main__":
    command("decisions", __doc__ or "", table, 30, what="answers")
