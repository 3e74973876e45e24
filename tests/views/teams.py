"""Runs of scripted tasks, for the tab Findings."""

from __future__ import annotations

from typing import Any

import hexdag_lab as hx
from tests.runtime.kit import pass_gate


@hx.tool(read_only=True)
def look_up(term: str, gate: str) -> str:
    """Look up a term."""
    pass_gate(gate)
    return term


@hx.tool(approve=True)
def publish(text: str) -> str:
    """Publish a text."""
    return "published"


def obey(inputs: dict[str, Any]) -> Any:
    """Do what the first word of the task says; by default, return its text."""
    verb, _, rest = inputs["task"].partition(" ")
    if verb == "fail":
        raise ValueError(rest)
    if verb == "wait":
        return look_up("rope", rest)
    if verb == "publish":
        return publish(rest)
    return inputs["task"]


def team() -> list[hx.Agent]:
    return [hx.Agent(name, does="Works", run=obey) for name in ("editor", "referee", "writer")]


def catalogue(report: str = "All is **well**.", first: str = "A glossary") -> hx.Dag:
    """A glossary, three reviews and a letter, and a report."""
    reviews = [
        hx.task("referee", f"A snap hook in {language}", f"Review {language}").after("glossary")
        for language in ("Dutch", "French", "German")
    ]
    letter = hx.task("editor", "Dear dealers", "Letter").after("glossary")
    last = hx.task("editor", report, "Report").after(*(task.name for task in (*reviews, letter)))
    return hx.Dag.of(hx.task("writer", first, "Glossary"), *reviews, letter, last)


def in_groups(count: int, size: int, first: str) -> hx.Dag:
    """Waves of `size` tasks, and a summary of them. `first` is the text of one task of the last of these waves."""
    tasks = []
    for number in range(count):
        text = first if number == count - size else f"Part {number} is sound, and has the mark kiwi{number}x. " * 20
        task = hx.task("writer", text, f"Check part {number}")
        tasks.append(task.after(f"check_part_{number - size}") if number >= size else task)
    summary = hx.task("editor", "All parts are sound.", "Summary").after(*(task.name for task in tasks[-size:]))
    return hx.Dag.of(*tasks, summary)
