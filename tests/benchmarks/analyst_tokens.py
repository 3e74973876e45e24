"""The prompt tokens of an agent with `python=True`, beside a plain loop of pydantic-ai and smolagents' `CodeAgent`.

    python -m tests.benchmarks.analyst_tokens

A script plays the model, and gives each agent the same tries for three questions. So an agent gains nothing here from
a description that would save a real model its first tries. All that a request has for the model counts: its messages,
its calls and the schemas of its tools, at four characters a token. smolagents is left out if it is not installed.
"""

from __future__ import annotations

import contextlib
import io
import json
import os
import traceback
from collections.abc import Callable
from importlib.util import find_spec
from typing import Any, NamedTuple

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint, ToolCall, in_turn

SIZES = (1000, 5_000_000)
CHARACTERS_PER_TOKEN = 4
LOOK = "print(sales.dtypes)\nprint(sales.head())\nprint(sales.describe())"


class Question(NamedTuple):
    text: str
    tries: tuple[str, ...]
    words: str


QUESTIONS = (
    Question(
        "Which region has the most revenue?",
        (
            LOOK,
            """def answer(sales):
    revenue = (sales.units * sales.price).groupby(sales.region).sum()
    return (revenue / revenue.sum()).round(3).sort_values(ascending=False)
print(answer(sales))""",
        ),
        "The north has the largest share of the revenue.",
    ),
    Question(
        "Why did revenue fall in March?",
        (
            LOOK,
            "print((sales.units * sales.price).groupby(sales.day.dt.month).mean().round(1))",
            "print(sales.pivot_table('units', sales.day.dt.month, 'region').round(1))",
            "print(sales.pivot_table('price', sales.day.dt.month, 'product').round(1))",
            """def answer(sales):
    revenue = (sales.units * sales.price).groupby([sales.region, sales.day.dt.month]).mean().unstack()
    return (revenue[3] / revenue[2] - 1).round(2).sort_values()
print(answer(sales))""",
        ),
        "The south sold about half as many units in March as in February.",
    ),
    Question(
        "Do discounts sell more units?",
        (
            LOOK,
            "print(sales.groupby('discounts').units.mean())",  # a mistake
            "print(sales.groupby('discount', dropna=False).units.agg(['mean', 'std']).round(2))",
            """def answer(sales):
    known = sales.dropna(subset='discount')
    return {'correlation': round(float(known.discount.corr(known.units)), 2)}
print(answer(sales))""",
        ),
        "No. Discounts and units are not correlated.",
    ),
)


def make_sales(rows: int) -> Any:
    import numpy as np
    import pandas as pd

    random = np.random.default_rng(0)
    sales = pd.DataFrame(
        {
            "day": pd.Timestamp("2026-01-01") + pd.to_timedelta(random.integers(0, 120, rows), "D"),
            "region": pd.Categorical.from_codes(random.integers(0, 4, rows), ["north", "south", "east", "west"]),
            "product": pd.Categorical.from_codes(random.integers(0, 3, rows), ["lamp", "desk", "chair"]),
            "units": random.integers(1, 40, rows),
            "price": random.uniform(5, 90, rows).round(2),
            "discount": random.choice([0, 0.1, 0.2, np.nan], rows),
        }
    )
    sales.loc[(sales.region == "south") & (sales.day.dt.month == 3), "units"] //= 2
    return sales


def tokens_sent(endpoint: ScriptedEndpoint) -> int:
    characters = 0
    for request in endpoint.asked:
        calls = [call["function"] for message in request.body["messages"] for call in message.get("tool_calls", ())]
        characters += len(request.prompt) + sum(len(call["name"] + call["arguments"]) for call in calls)
        characters += sum(len(json.dumps(tool)) for tool in request.body.get("tools", ()))
    return characters // CHARACTERS_PER_TOKEN


def scripted(tool: str, question: Question) -> ScriptedEndpoint:
    return ScriptedEndpoint(in_turn(*(ToolCall(tool, {"code": code}) for code in question.tries), question.words))


def with_lab(question: Question, sales: Any) -> int:
    with scripted("python", question) as endpoint, hx.Lab(pool="inline", store="memory://") as lab:
        lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=endpoint.url, python=True))
        run = lab.start(goal=question.text, inputs={"sales": sales})
        run.wait(600)
        assert run.source("answer").startswith("def answer(sales):")
        assert len(endpoint.asked) == len(question.tries) + 1
        return tokens_sent(endpoint)


def with_pydantic_ai(question: Question, sales: Any) -> int:
    """One agent with one tool, which runs code unconfined."""
    from pydantic_ai import Agent
    from pydantic_ai.models.openai import OpenAIChatModel
    from pydantic_ai.providers.openai import OpenAIProvider

    def run_python(code: str) -> str:
        """Run Python in a fresh namespace, in which `sales` is the user's DataFrame. Returns what it prints, or the
        error."""
        output = io.StringIO()
        try:
            with contextlib.redirect_stdout(output):
                exec(code, {"sales": sales.copy()})
        except Exception:
            output.write(traceback.format_exc(limit=-1))
        return output.getvalue()[-4000:]

    with scripted("run_python", question) as endpoint:
        model = OpenAIChatModel("scripted", provider=OpenAIProvider(base_url=endpoint.url, api_key="none"))
        instructions = "Answer questions about the DataFrame sales by running code."
        Agent(model, tools=[run_python], instructions=instructions).run_sync(question.text)
        return tokens_sent(endpoint)


def with_smolagents(question: Question, sales: Any) -> int:
    from smolagents import CodeAgent, OpenAIModel

    codes = [*question.tries, f"final_answer({question.words!r})"]
    with ScriptedEndpoint(in_turn(*(f"<code>\n{code}\n</code>" for code in codes))) as endpoint:
        model = OpenAIModel("scripted", api_base=endpoint.url, api_key="none")
        agent = CodeAgent([], model, additional_authorized_imports=["pandas"], verbosity_level=-1)
        agent.run(question.text, additional_args={"sales": sales})
        assert len(endpoint.asked) == len(codes)
        return tokens_sent(endpoint)


def total_tokens(ask: Callable[[Question, Any], int], sales: Any) -> int:
    return sum(ask(question, sales) for question in QUESTIONS)


def main() -> None:
    os.environ["HF_HUB_DISABLE_TELEMETRY"] = "1"
    agents = {"pydantic-ai with one tool": with_pydantic_ai, "`python=True`": with_lab}
    if find_spec("smolagents") is not None:
        agents["smolagents' `CodeAgent`"] = with_smolagents
    tables = [make_sales(rows) for rows in SIZES]
    print(f"| agent | {' | '.join(f'{rows:,} rows' for rows in SIZES)} | over the plain loop |")
    print("| --- | ---: | ---: | ---: |")
    baseline: list[int] = []
    for name, ask in agents.items():
        tokens = [total_tokens(ask, sales) for sales in tables]
        baseline = baseline or tokens
        ratio = max(own / plain for own, plain in zip(tokens, baseline, strict=True))
        print(f"| {name} | {' | '.join(f'{count:,}' for count in tokens)} | {ratio:.2f} |")


if __name__ == "__main__":
    main()
