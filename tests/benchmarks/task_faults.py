"""Fifty tasks whose server and tool are unreliable, beside the same tasks in plain pydantic-ai.

python -m tests.benchmarks.task_faults [--seeds N]

One request in ten is dropped, rate-limited or cut off, and one search in ten raises. A task's faults depend only on the
seed and on how often it has asked, so all teams meet the same ones. An answer that was cut off needs more room than its
request had: it is cut off again until a request has `LONG_ANSWER` tokens, or no limit.
"""

import argparse
import asyncio
import random
import re
import warnings
from collections import Counter
from contextlib import suppress
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from uuid import uuid4

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import Misbehaviour, ScriptedEndpoint, ToolCall

TASKS, SEARCHES = 50, 3
FAULT_RATE = 0.1
LONG_ANSWER = 6000
DOES = "Finds facts, with sources"
ANSWER = "It costs $9,000."
QUESTIONS = [f"Look up pump {number}." for number in range(1, TASKS + 1)]


class UnreliableModel(ScriptedEndpoint):
    """Searches until it has found three pages, and then answers."""

    def __init__(self, seed):
        super().__init__(self.answer, fresh_ids=True)
        self.seed = seed
        self.requests = Counter()
        self.faults = Counter()
        self.long_turns = set()

    def answer(self, prompt):
        pump = re.search(r"Look up pump (\d+)", prompt)[1]
        pages = prompt.count("a page on")
        self.requests[pump] += 1
        fault = self.draw_fault(pump)
        if fault == "dropped":
            self.faults[fault] += 1
            return Misbehaviour(drop=True)
        if fault == "limited":
            self.faults[fault] += 1
            return Misbehaviour(status=429, body=b'{"error": {"message": "slow down"}}', retry_after=1)
        if fault == "cut off":
            self.long_turns.add((pump, pages))
        if (pump, pages) in self.long_turns and self.room_of(prompt) < LONG_ANSWER:
            self.faults["cut off"] += 1
            return Misbehaviour(text="It cos", finish="length")
        if pages < SEARCHES:
            return ToolCall("search", {"query": f"pump {pump}"})
        return ANSWER

    def draw_fault(self, pump):
        lot = random.Random(f"{self.seed} {pump} {self.requests[pump]}")
        if lot.random() >= FAULT_RATE:
            return None
        return lot.choice(["dropped", "limited", "cut off"])

    def room_of(self, prompt):
        body = next(request.body for request in reversed(self.asked) if request.prompt == prompt)
        return body.get("max_tokens") or body.get("max_completion_tokens") or LONG_ANSWER


def search_tool(folder, seed):
    def search(query: str) -> str:
        """Search the web."""
        # Files count the searches, because workers are other processes.
        earlier = len(list(Path(folder).glob(f"{query}.*")))
        Path(folder, f"{query}.{uuid4().hex}").touch()
        if random.Random(f"{seed} {query} {earlier}").random() < FAULT_RATE:
            raise ConnectionError("the search engine does not answer")
        return f"a page on {query}"

    return search


# -- the teams: each returns its answers


def lab_team(url, search, *, pool):
    tasks = [hx.task("researcher", question, name=f"pump_{place}") for place, question in enumerate(QUESTIONS)]
    tools = [hx.tool(search, read_only=True)]
    with hx.Lab(store="memory://", pool=pool) as lab:
        lab.add_agent(hx.LLMAgent("researcher", model="scripted", url=url, does=DOES, tools=tools, votes=False))
        run = lab.start(hx.Dag.of(*tasks))
        with suppress(hx.RunFailed):
            run.wait()
        return list(run.results().values())


def plain_team(url, search, *, returns_errors):
    from pydantic_ai import Agent
    from pydantic_ai.models.openai import OpenAIChatModel
    from pydantic_ai.providers.openai import OpenAIProvider

    def careful_search(query: str) -> str:
        """Search the web."""
        try:
            return search(query)
        except ConnectionError as error:
            return f"Error: {error}"

    async def answers():
        model = OpenAIChatModel("scripted", provider=OpenAIProvider(base_url=url, api_key="none"))
        agent = Agent(model, instructions=DOES)
        agent.tool_plain(name="search")(careful_search if returns_errors else search)
        results = await asyncio.gather(*map(agent.run, QUESTIONS), return_exceptions=True)
        return [result.output for result in results if not isinstance(result, Exception)]

    return asyncio.run(answers())


TEAMS = {
    "pydantic-ai": partial(plain_team, returns_errors=False),
    "pydantic-ai, with a tool that returns its errors": partial(plain_team, returns_errors=True),
    "the inline pool": partial(lab_team, pool="inline"),
    "the default pool": partial(lab_team, pool="dask"),
}


def measure(team, seed):
    """Return how many tasks have finished, the model's requests, and its faults by kind."""
    with TemporaryDirectory() as folder, UnreliableModel(seed) as model, warnings.catch_warnings():
        warnings.simplefilter("ignore")
        answers = TEAMS[team](model.url, search_tool(folder, seed))
    return answers.count(ANSWER), len(model.asked), dict(model.faults)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seeds", type=int, default=3)
    seeds = range(parser.parse_args().seeds)
    for name in TEAMS:
        finished, requests, faults = zip(*(measure(name, seed) for seed in seeds), strict=True)
        print(f"{name}: {list(finished)} of {TASKS} tasks finish, with {list(requests)} requests; faults {faults}")
