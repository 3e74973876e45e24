"""Stands in for a language model in the tutorials. Every answer is scripted, and nothing is paid."""

from __future__ import annotations

import calendar
import os
import re
from typing import Any

from hexdag_lab.demo import desk_script
from hexdag_lab.testing.endpoint import Script, ScriptedEndpoint, ToolCall


def start(script: Script, *, mini: Script | None = None) -> ScriptedEndpoint:
    """Start an OpenAI-compatible server on this machine, and point the clients of this kernel and its workers at it."""
    server = ScriptedEndpoint(script, by_model={"gpt-4o-mini": mini or script})
    os.environ["OPENAI_BASE_URL"] = server.url
    os.environ["OPENAI_API_KEY"] = "none"
    return server


# -- An agent with tools


def help_desk(prompt: str) -> Any:
    """Play the coach, and the agent, which refunds whatever its prompt does not forbid."""
    if "set_prompt" not in prompt:
        return desk_script.answer(prompt)
    text = "Settle this ticket, and mail the customer. Refund only within 30 days."
    if text in prompt:  # the reader has taken this version, and started again
        text += " Make no exception."
    return {
        "reason": "the prompt sets no time limit",
        "steps": [{"do": "set_prompt", "prompt": "PROMPT", "text": text}],
    }


def careless_help_desk(prompt: str) -> Any:
    """Play a small model, which overlooks the time limit."""
    return desk_script.answer(re.sub(r"\d+ days", "", prompt))


# -- Many documents


def invoice_reader(prompt: str) -> dict[str, str]:
    """Copy the total as it is written. Take a collection agency for the supplier, unless the prompt warns of it."""
    supplier = _find(r"From: (.+)", prompt)
    if "Collected by:" in prompt and "not a collection agency" not in prompt:
        supplier = _find(r"Collected by: (.+)", prompt)
    return {"supplier": supplier, "total": _find(r"Total: (.+)", prompt)}


# -- From a goal


def research_team(prompt: str) -> Any:
    """Play the planner, the reviewer, and the model that the catalog's functions call."""
    if prompt.startswith("Sum up"):
        return _find(r"\n(.+?\.)", prompt)
    if prompt.startswith("Write a report"):
        return _write_report(prompt)
    if prompt.startswith("List the prices"):
        return "Calora $7,900, Aerwarm $9,800, Borealis $11,200"
    if "Insist on sources" in prompt:
        return _review_plan(prompt)
    return _plan(prompt)


def _write_report(prompt: str) -> str:
    verdict = "Borealis is the quietest, and Calora is the cheapest."
    if "at most 20 words" in prompt:
        return verdict
    notes = prompt.splitlines()[1:]
    return "\n".join([*notes, verdict])


def _review_plan(prompt: str) -> dict[str, str]:
    if "write(notes from makers)" in prompt:
        return {"reason": "nothing reads the makers' own pages", "decision": "request_changes"}
    return {"reason": "the report rests on sources", "decision": "approve"}


def _plan(prompt: str) -> dict[str, Any]:
    if "Shorten the report" in prompt:
        return _shorten(prompt)
    if "is down" in prompt:
        steps = [
            _add("read_archive", "new1", makers="makers"),
            {"do": "set_input", "name": "summarize_1", "param": "pages", "source": "new1"},
            {"do": "remove_node", "name": "read_site_1"},
        ]
        return {"reason": "Calora's site is down, so I will read the archived pages", "steps": steps}
    if "Changes are requested" not in prompt:
        return {"reason": "I will write a report about these names", "steps": [_add("write", "new1", notes="makers")]}
    steps = [
        _add("read_site", "new1", makers="makers"),
        _add("summarize", "new2", pages="new1"),
        _add("write", "new3", notes="new2"),
    ]
    if "Changes are requested by dana" not in prompt:
        return {"reason": "each maker's page is now read and summed up first", "steps": steps}
    steps.append(_add("list_prices", "new4", notes="new2"))
    return {"reason": "a further node lists the prices", "steps": steps}


def _shorten(prompt: str) -> dict[str, Any]:
    if "0 nodes" in prompt:
        return {"reason": "there is no report, because no plan was approved", "steps": []}
    step = {"do": "set_param", "name": "write_1", "param": "words", "value": 20}
    return {"reason": "twenty words are enough for the verdict", "steps": [step]}


def _add(operation: str, name: str, **inputs: str) -> dict[str, Any]:
    return {"do": f"add {operation}", "name": name, "inputs": inputs}


# -- A team with a goal


def task_team(prompt: str) -> Any:
    """Play the planner and the researcher, who also vote."""
    if "You vote on a proposal" in prompt:
        return {"reason": "it serves the goal", "decision": "approve"}
    if "You are researcher" in prompt:
        return _research(prompt)
    if "The goal is not met" in prompt:
        step = {"do": "set_param", "name": "write_report", "param": "task", "value": "Write a report, with sources."}
        return {"reason": "the writer has left out the sources", "steps": [step]}
    steps = [
        _task("researcher", "new1", "Find prices", "Find the prices of Aerwarm, Borealis and Calora."),
        _task("writer", "new2", "Write report", "Write a short report.") | {"after": ["new1"]},
    ]
    return {"reason": "first the facts, and then the report", "steps": steps}


def _task(agent: str, name: str, title: str, text: str) -> dict[str, Any]:
    return {"do": f"add {agent}", "name": name, "params": {"title": title, "task": text}}


def _research(prompt: str) -> ToolCall | str:
    lines = []
    for maker in ("Aerwarm", "Borealis", "Calora"):
        found = re.search(rf"{maker} costs \$(\d+),(\d+)", prompt)
        if found is None:
            return ToolCall("search", {"maker": maker})
        dollars = int(found[1] + found[2])
        price = f"{0.9 * dollars:,.0f} euros" if "in euros" in prompt else f"{dollars:,} dollars"
        lines.append(f"{maker}: {price} ({maker.lower()}.example)")
    return "\n".join(lines)


# -- Ask about your data

RAIN = """\
import matplotlib.pyplot as plt


def rain(days):
    dates = days["date"].dt
    totals = days.groupby([dates.year.rename("year"), dates.month.rename("month")])["precipitation"].sum()
    millimetres = totals.groupby("month").mean().round().astype(int)
    chart, axes = plt.subplots(figsize=(5, 3), layout="constrained")
    millimetres.plot.bar(ax=axes, rot=0, ylabel="mm")
    return {"chart": chart, "table": millimetres.to_frame("mm")}
"""
WET = """\
from typing import Annotated, Literal

Wet = Annotated[Literal["any amount", "at least 1 mm"], "How much rain or snow makes a day wet?"]

"""
WET_DAYS = f"""{WET}
def wet_days(rain, days, wet: Wet = "any amount"):
    month = rain["table"]["mm"].idxmax()
    amounts = days.loc[days["date"].dt.month == month, "precipitation"]
    is_wet = amounts > 0 if wet == "any amount" else amounts >= 1
    return {{"month": int(month), "days": len(amounts), "wet": int(is_wet.sum())}}
"""
DRY_SPELL = f"""{WET}
def dry_spell(days, wet: Wet = "any amount"):
    amounts = days.sort_values("date")["precipitation"]
    is_wet = amounts > 0 if wet == "any amount" else amounts >= 1
    return int((~is_wet).groupby(is_wet.cumsum()).sum().max())
"""
#: What the reviewer runs. Each computes the answer in another way, and prints the difference.
CHECKS = {
    "dry_spell": """\
marks = "".join("x" if mm > 0 else "." for mm in days["precipitation"])
print("off by", result - max(map(len, marks.split("x"))), "days")
""",
    "wet_days": """\
wet = days[(days["date"].dt.month == result["month"]) & (days["precipitation"] > 0)]
print("off by", result["wet"] - len(wet), "days")
""",
    "rain": """\
yearly = days["precipitation"].sum() / days["date"].dt.year.nunique()
print("off by", round(100 * abs(result["table"]["mm"].sum() / yearly - 1)), "%")
""",
}


def weather_team(prompt: str) -> Any:
    """Play the reviewer, and the analyst, who first adds up the years. Its words take their numbers from its result."""
    name = next((name for name in CHECKS if f"def {name}" in prompt), "rain")
    if prompt.startswith("You review"):
        return _review_answer(name, prompt)
    _, sent_back, latest = prompt.rpartition("Your answer was sent back")
    _, has_tried, result = latest.rpartition(" returns:")
    if has_tried:
        return {"rain": _explain_rain, "wet_days": _explain_wet_days, "dry_spell": _explain_dry_spell}[name](result)
    rain = RAIN if sent_back else RAIN.replace(".mean()", ".sum()")
    return ToolCall("run_python", {"code": {"rain": rain, "wet_days": WET_DAYS, "dry_spell": DRY_SPELL}[name]})


def _review_answer(name: str, prompt: str) -> ToolCall | dict[str, str]:
    """Run the check, and then vote on what it has printed."""
    printed = re.search(r"off by (-?\d+)", prompt)
    if printed is None:
        return ToolCall("run_python", {"code": CHECKS[name]})
    if printed[1] == "0":
        return {"reason": "I get the same in another way.", "decision": "approve"}
    reason = f"The months add up to {printed[1]} % more than a year has. Take the mean of the years, not their sum."
    return {"reason": reason, "decision": "request_changes"}


def _explain_dry_spell(result: str) -> str:
    days = _find(r"\b(\d+)\b", result)
    return f"The longest dry spell lasted **{days} days.**"


def _explain_rain(result: str) -> str:
    rows = re.findall(r"^(\d+),(\d+)$", result, re.MULTILINE)
    (least, driest), *_, (most, wettest) = sorted((int(mm), calendar.month_name[int(month)]) for month, mm in rows)
    return f"**{wettest} is the wettest month,** with {most} mm in an average year. {driest} gets only {least} mm."


def _explain_wet_days(result: str) -> str:
    month, days, wet = (int(_find(rf"{key}\W+(\d+)", result)) for key in ("month", "days", "wet"))
    return f"In {calendar.month_name[month]}, **{wet} of {days} days** were wet."


def _find(pattern: str, text: str) -> str:
    found = re.search(pattern, text)
    if found is None:
        raise ValueError(f"the script has no answer to this prompt, which lacks {pattern}")
    return found[1]
