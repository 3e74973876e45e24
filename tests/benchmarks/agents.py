"""How many calls and tokens does an assistant need for a study?

    python -m tests.benchmarks.agents JOURNEYS [--first N] [--write]

JOURNEYS is a folder with `housing`, which has `pipeline.py`, its data and `experiments.json`. A real MCP client starts
the server of an invitation, lists the tools, reads the study, sends one experiment in each call, and finishes.
"""

from __future__ import annotations

import argparse
import asyncio
import json
import math
import os
import shutil
import sys
from collections import Counter
from importlib import import_module
from pathlib import Path

from mcp import ClientSession, StdioServerParameters, stdio_client

import hexdag_lab as hx
from tests.benchmarks.page import publish
from tests.benchmarks.studies import apart

MOST_CALLS, MOST_TOKENS = 30, 9000


async def assistant(command: list[str], experiments: list[dict]) -> Counter[str]:
    """Replay experiments. Returns the calls, and the characters of the tool list, answers and requests."""
    counts = Counter[str]()
    server = StdioServerParameters(command=command[0], args=command[1:])
    async with (
        asyncio.timeout(60 * (len(experiments) + 1)),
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
        for one in experiments:
            change = {key: one[key] for key in ("code", "params", "reason") if one[key]}
            (made,) = (await call("experiment", **change, base=ids[one["base"]]))["experiments"]
            while made.get("state") == "RUNNING":
                (made,) = (await call("experiment", wait=[made["id"]]))["experiments"]
            assert math.isclose(made["score"], one["score"], rel_tol=1e-3), (made, one["score"])
            ids[one["name"]] = made["id"]
        while "evidence" not in (said := await call("finish_study")):
            assert "next" in said, said
    return counts


def measured(folder: Path, first: int | None) -> tuple[int, Counter[str]]:
    for file in filter(Path.is_file, folder.iterdir()):
        shutil.copyfile(file, file.name)
    sys.path.insert(0, str(Path.cwd()))
    experiments = json.loads(Path("experiments.json").read_text())[:first]
    with hx.Lab(owner="dana") as lab:
        run = lab.start(import_module("pipeline").dag, run_id="housing")
        run.wait(600)
        invitation = lab.invite("claude", None)
        run.improve("evaluate.rmse", best="min", may_change=["features", "model"], holdout="final")
        return len(experiments), asyncio.run(assistant(invitation.command, experiments))


def table(journeys: Path, first: int | None) -> str:
    os.environ["OMP_NUM_THREADS"] = "1"  # as the script does; on a busy machine, threads wait for each other
    count, counts = apart(measured, (journeys / "housing").resolve(), first)
    sizes = [counts[key] for key in ("listed", "read", "sent")]
    tokens = " | ".join(f"{size / 4:,.0f}" for size in (*sizes, sum(sizes)))
    return (
        "| experiments | calls | tool list | answers | sent | all tokens | target |\n"
        "| --- | --- | --- | --- | --- | --- | --- |\n"
        f"| {count} | {counts['calls']} | {tokens} | <= {MOST_CALLS} calls, {MOST_TOKENS:,} tokens |"
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("journeys", type=Path)
    parser.add_argument("--first", type=int, metavar="N", help="only the first N experiments")
    parser.add_argument("--write", action="store_true", help="put the table into docs/benchmarks.md")
    options = parser.parse_args()
    print(text := table(options.journeys, options.first))
    if options.write:
        publish("agents", text)


if __name__ == "__main__":
    main()
