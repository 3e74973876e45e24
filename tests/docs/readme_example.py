"""The README's cell, and a script that stands in for its model, for its test and its picture."""

import re
from pathlib import Path

README = (Path(__file__).parents[2] / "README.md").read_text("utf-8")
CELL = re.findall(r"(?ms)^```python[^\n]*\n(.*?)^```", README)[0]
SUBJECTS = ("frost", "noise", "old houses", "radiators", "running costs", "refrigerants", "the grid", "repairs")


def answer(prompt):
    if "Find weak spots" in prompt:
        add = {"do": "add fact_check", "name": "new1", "after": ["research"], "params": {}}
        link = {"do": "add_edge", "up": "new1", "down": "report"}
        return {"reason": "two answers contradict each other on running costs", "steps": [add, link]}
    if "Keep the report sound" in prompt:
        return {"reason": "a wrong figure would mislead the reader", "decision": "approve"}
    if "Keep the cost low" in prompt:
        return {"reason": "it reads all eight answers again", "decision": "reject"}
    if prompt.startswith("List eight"):
        return "\n".join(f"What about {subject}?" for subject in SUBJECTS)
    if prompt.startswith("Which of these"):
        return "The second figure is doubtful."
    if prompt.startswith("Draft a report"):
        return "Heat pumps work."
    return "It depends on the house. " * 120
