"""How many calls and tokens does an assistant need for a study?

    python -m tests.benchmarks.agents [EXPERIMENTS] [--write]

A real MCP client starts the server of an invitation, lists the tools, reads the study, sends one experiment of the
workload `housing` in each call, and finishes.
"""

from __future__ import annotations

import asyncio
import json
from collections import Counter

from mcp import ClientSession, StdioServerParameters, stdio_client

import hexdag_lab as hx
from tests.benchmarks.page import command
from tests.benchmarks.studies import apart, finished_run
from tests.benchmarks.workloads import Idea, Workload, workload


async def assistant(program: list[str], ideas: list[Idea]) -> Counter[str]:
    """Replay experiments. Returns the calls, and the characters of the tool list, answers and requests."""
    counts = Counter[str]()
    server = StdioServerParameters(command=program[0], args=program[1:])
    async with (
        asyncio.timeout(60 * (len(ideas) + 1)),
        stdio_client(server) as streams,
        ClientSession(*streams) as session,
    ):

        async def call(tool: str, **arguments):
            answer = (await session.call_tool(tool, arguments)).content[0].text
            print(answer)
            counts.update(calls=1, sent=len(tool) + len(json.dumps(arguments)), read=len(answer))
            return json.loads(answer)

        instructions = (await session.initialize()).instructions
        tools = [tool.model_dump(by_alias=True, exclude_none=True) for tool in (await session.list_tools()).tools]
        counts.update(calls=1, listed=len(instructions) + len(json.dumps(tools)))
        await call("study")
        ids = {"baseline": "baseline"}
        for idea in ideas:
            change = {key: value for key, value in (("code", idea.code), ("params", idea.params)) if value}
            (result,) = (await call("experiment", **change, reason=idea.reason, base=ids[idea.base]))["experiments"]
            while result.get("state") == "RUNNING":
                (result,) = (await call("experiment", wait=[result["id"]]))["experiments"]
            assert "score" in result, result
            ids[idea.name] = result["id"]
        while "evidence" not in (said := await call("finish_study")):
            assert "next" in said, said
    return counts


def measured(work: Workload) -> Counter[str]:
    with hx.Lab(owner="dana") as lab:
        run = finished_run(lab, work)
        invitation = lab.invite("claude", None)
        run.improve(work.objective, best="min", may_change=work.may_change, holdout="final")
        return asyncio.run(assistant(invitation.command, work.ideas))


def table(experiments: int) -> str:
    work = workload("housing", experiments)
    counts = apart(measured, work)
    sizes = [counts[key] for key in ("listed", "read", "sent")]
    tokens = " | ".join(f"{size / 4:,.0f}" for size in (*sizes, sum(sizes)))
    return (
        "| experiments | calls | tool list | answers | sent | all tokens |\n"
        "| --- | --- | --- | --- | --- | --- |\n"
        f"| {len(work.ideas)} | {counts['calls']} | {tokens} |"
    )


if __name__ == "__main__":
    command("agents", __doc__, table, 12, what="experiments")
