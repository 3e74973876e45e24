"""The cells behind the pictures of a question and of a team's findings, and the script of their models."""

from __future__ import annotations

from typing import Any

import numpy as np
import pandas as pd

from hexdag_lab.testing.endpoint import Script, ToolCall, in_turn

TEAM = """\
%load_ext hexdag_lab
import pandas as pd

lab = hx.Lab(pool="inline")
lab.add_agent(hx.LLMAgent("analyst", model="openai-chat:gpt-4o", python=True))
lab.add_agent(hx.LLMAgent("reviewer", model="openai-chat:gpt-4o", instructions="Check joins, gaps and units"))
sales, returns = pd.read_csv("sales.csv"), pd.read_csv("returns.csv")
"""
QUESTION = "%%ask drop(sales, returns)\nWhy did revenue fall in March? Draw a chart."
CODE = """\
import matplotlib.pyplot as plt


def drop(sales, returns):
    refunds = returns.groupby("order", as_index=False)["refund"].sum()
    orders = sales.merge(refunds, on="order", how="left").fillna({"refund": 0})
    orders["net"] = orders["amount"] - orders["refund"]
    net, refund = (orders.pivot_table(name, "region", "month", "sum") for name in ("net", "refund"))
    chart, axes = plt.subplots(figsize=(5.4, 2.4), layout="constrained")
    for region, row in net.iterrows():
        (line,) = axes.plot(["Nov", "Dec", "Jan", "Feb", "Mar"], row / 1000)
        axes.text(4.08, row.iloc[-1] / 1000, region, color=line.get_color(), va="center")
    axes.set_title("Net revenue, € thousand", loc="left", size=10)
    axes.spines[["top", "right"]].set_visible(False)
    table = net[["2026-02", "2026-03"]].set_axis(["february", "march"], axis=1)
    table["change"] = table["march"] - table["february"]
    table["from_refunds"] = refund["2026-02"] - refund["2026-03"]
    table.loc["all"] = table.sum()
    return {"chart": chart, "table": table.astype(int)}
"""
CARELESS_CODE = CODE.replace('returns.groupby("order", as_index=False)["refund"].sum()', "returns")
MONTHS = {"2025-11": 0.96, "2025-12": 1.05, "2026-01": 0.98, "2026-02": 1.0, "2026-03": 1.0}
ORDERS = {"North": 1070, "South": 1130, "West": 960}  #: in a usual month
CATALOGUE = '''
import hexdag_lab as hx

LANGUAGES = {"German": 3, "French": 2, "Spanish": 2, "Italian": 1, "Polish": 4, "Dutch": 2}
REPORT = """### The catalogue is live in five of six languages

**Dutch is not published.** Marie rejected it, because two of its prices are last year's.
Before that, the team corrected 14 terms and 3 safety warnings.

| language | state | terms corrected | warnings corrected |
| --- | --- | ---: | ---: |
| German | published | 3 | 0 |
| French | published | 2 | 0 |
| Spanish | published | 2 | 0 |
| Italian | published | 1 | 1 |
| Polish | published | 4 | 1 |
| Dutch | **not published** | 2 | 1 |
"""
RESULTS = {
    "Build a glossary": "**86 terms in six languages.** Names of products stay in English.",
    "Check the warnings": "**3 of 108 warnings were wrong.** The Polish one said 24 kg for 24 kN.",
    "Write the report": REPORT,
}


@hx.tool(approve=True, rejected=lambda _: "This edition is held back.")
def publish(language: str) -> str:
    return f"The {language} edition is live."


def work(inputs):
    verb, _, language = inputs["task"].partition(" ")
    if verb == "Translate":
        return f"The {language} catalogue has 18 products."
    if verb == "Review":
        return f"Terms that differed from the glossary: {LANGUAGES[language]}."
    if verb == "Publish":
        return publish(language)
    return RESULTS[inputs["task"]]


def task(agent, title, *before):
    return hx.task(agent, title, title=title).after(*(node.name for node in before))


glossary = task("linguist", "Build a glossary")
texts = [task("translator", f"Translate {language}", glossary) for language in LANGUAGES]
reviews = [task("referee", f"Review {language}", text) for language, text in zip(LANGUAGES, texts)]
warnings = task("legal", "Check the warnings", *texts)
editions = [task("editor", f"Publish {language}", review, warnings) for language, review in zip(LANGUAGES, reviews)]
dag = hx.Dag.of(glossary, *texts, *reviews, warnings, *editions, task("editor", "Write the report", *editions))

lab = hx.Lab(pool="inline", store="memory://", owner="dana")
lab.add_agent(hx.HumanAgent("marie"))
for name in ("linguist", "translator", "referee", "legal", "editor"):
    lab.add_agent(hx.Agent(name, does="Works on the catalogue", run=work))
goal = "Publish the spring catalogue in six languages"
run = lab.start(dag, goal=goal, run_id="catalogue", tool_policy=hx.Owners({"*": "marie"}))
while calls := run.wait_for_inbox():
    for call in calls:
        if call.step.node == "publish_dutch":
            call.vote("marie", "reject", reason="Two prices are last year's.")
        else:
            call.vote("marie", "approve")
results = run.wait()
'''


def make_tables() -> tuple[pd.DataFrame, pd.DataFrame]:
    """Invent five months of orders. In March, many come back in the South, each in two parcels."""
    random = np.random.default_rng(0)
    rows = [
        (month, region) for month in MONTHS for region in ORDERS for _ in range(int(ORDERS[region] * MONTHS[month]))
    ]
    sales = pd.DataFrame(rows, columns=["month", "region"]).reset_index(names="order")
    sales["amount"] = 20 * random.integers(5, 16, len(sales))
    chance = np.where((sales["month"] == "2026-03") & (sales["region"] == "South"), 0.3, 0.02)
    returned = sales[random.random(len(sales)) < chance]
    parcels = pd.DataFrame({"order": returned["order"], "refund": returned["amount"] // 2})
    return sales, pd.concat([parcels, parcels])


def script(sales: pd.DataFrame, returns: pd.DataFrame) -> Script:
    """Play the analyst, whose words have the numbers of its result, and the reviewer, who finds its careless join."""
    variables: dict[str, Any] = {}
    exec(CODE, variables)
    table = variables["drop"](sales, returns)["table"]
    falls = -table["change"]
    words = (
        f"**Refunds in the South caused the fall.** Net revenue fell by €{falls['all']:,} from February to March. "
        f"The South lost €{falls['South']:,}, while its refunds "
        f"rose by €{-table['from_refunds']['South']:,}. North and West hardly moved."
    )
    analyst = in_turn(
        ToolCall("run_python", {"code": CARELESS_CODE}),
        "Revenue has hardly moved.",
        ToolCall("run_python", {"code": CODE}),
        words,
    )
    reviewer = in_turn(
        {"reason": "The join repeats each order that came back in two parcels.", "decision": "request_changes"},
        {"reason": "Each order now counts once.", "decision": "approve"},
    )
    return lambda prompt: reviewer(prompt) if "Check joins" in prompt else analyst(prompt)
