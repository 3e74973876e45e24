"""The cells behind the pictures of a question and of a team's findings, and the script of their models."""

from __future__ import annotations

from hexdag_lab.testing.endpoint import Script, ToolCall, in_turn

TEAM = """\
%load_ext hexdag_lab
from importlib.resources import files

import pandas as pd

lab = hx.Lab(pool="inline")
lab.add_agent(hx.LLMAgent("analyst", model="openai-chat:gpt-4o", python=True))
lab.add_agent(hx.LLMAgent("reviewer", model="openai-chat:gpt-4o", verifies=True))
homes = pd.read_csv(files("hexdag_lab.demo") / "datasets/housing.csv.xz")
"""
QUESTION = "%%ask prices(homes)\nHow do house prices differ with the distance from the ocean? Draw a chart."
CODE = """\
from typing import Annotated, Literal

import matplotlib.pyplot as plt


def prices(homes, average: Annotated[Literal["median", "mean"], "Which average of the districts?"] = "median"):
    values = homes.groupby(homes["ocean_proximity"].str.lower().rename("place"))["median_house_value"]
    table = values.agg(price=average, districts="size").round().astype(int).sort_values("price")
    chart, axes = plt.subplots(figsize=(5.4, 2.2), layout="constrained")
    (table["price"] / 1000).plot.barh(ax=axes, ylabel="").invert_yaxis()
    axes.set_title("House price in 1990, $ thousand", loc="left", size=10)
    axes.spines[["top", "right"]].set_visible(False)
    return {"chart": chart, "table": table}
"""
WORDS = (
    "**Houses inland cost about half as much as those near the water.** The median is $108,500 inland, $229,450 near "
    "the ocean and $233,800 near the bay. The islands cost most, but they have only 5 districts."
)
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


def script() -> Script:
    """Play the analyst, and the reviewer, who checks that no district is lost."""
    analyst = in_turn(ToolCall("run_python", {"code": CODE}), WORDS)
    reviewer = in_turn(
        ToolCall("run_python", {"code": "print(result['table']['districts'].sum(), 'of', len(homes), 'districts')"}),
        {"reason": "Each district counts once.", "decision": "approve"},
    )
    return lambda prompt: reviewer(prompt) if prompt.startswith("You review") else analyst(prompt)
