"""The bytes of a planner's first request to a provider's model, with three agents and five operations.

    python -m tests.benchmarks.plan_request

The real SDKs send it to a server on this machine. 0.10's bytes were counted by this script, with that release's code.
"""

from __future__ import annotations

import json
import warnings

import hexdag_lab as hx
from tests.agents.strict_provider import Say, StrictProvider

BYTES_IN_0_10 = {
    "openai:gpt-6.1-terra": 11_364,
    "anthropic:claude-sonnet-5-6": 11_330,
    "google:gemini-3.8-flash": 11_419,
}
AGENTS = {"researcher": "Finds facts", "analyst": "Compares numbers", "writer": "Writes reports"}
TASK = {"do": "add writer", "name": "new1", "params": {"title": "Write", "task": "Write the report."}}


def search(query: str, limit: int = 5) -> list[str]:
    """Search the web."""
    return []


def fetch(urls: list[str]) -> list[str]:
    """Download pages."""
    return []


def extract(pages: list[str], field: str = "price") -> dict[str, float]:
    """Read one number from each page."""
    return {}


def rank(numbers: dict[str, float], descending: bool = False) -> list[str]:
    """Sort names by their numbers."""
    return []


def render(ranking: list[str], title: str = "Result") -> str:
    """Make a table."""
    return ""


def count_bytes(model: str) -> int:
    catalog = hx.Catalog(search, fetch, extract, rank, render)
    provider = StrictProvider(lambda asked: Say({"reason": "one task", "steps": [TASK]}))
    with provider, hx.Lab(pool="inline", store="memory://", policy=hx.Majority(), catalog=catalog) as lab:
        lab.add_agent(hx.LLMAgent("planner", model=model, plans=True, votes=False))
        lab.add_agent(hx.Agent("reviewer", vote=lambda context: True))
        for name, does in AGENTS.items():
            lab.add_agent(hx.Agent(name, does=does, run=lambda inputs: "done"))
        lab.start(goal="Compare three heat pumps").wait(120)
    return len(json.dumps(provider.asked[0].body, separators=(",", ":")).encode())


def main() -> None:
    warnings.simplefilter("ignore")
    print("| model | bytes in 0.10 | bytes now | share |")
    print("| --- | ---: | ---: | ---: |")
    for model, before in BYTES_IN_0_10.items():
        now = count_bytes(model)
        print(f"| {model} | {before:,} | {now:,} | {now / before:.0%} |")


if __name__ == "__main__":
    main()
