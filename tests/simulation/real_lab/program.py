"""The user's program, as text that can be edited: two maps over a dict, which pay and send a model's mail."""

import itertools
import runpy
from dataclasses import dataclass, field

from hexdag_lab.testing.endpoint import ScriptedEndpoint, ToolCall

STAGES = ("solve", "close")
TOOLS = ("pay", "mail")
MAX_UNASKED = 50  #: a larger payment needs a vote

_TOOLS = """
import json

import httpx

import hexdag_lab as hx


def post(url, body):
    return httpx.post(url, json=body, verify=False, timeout=60).raise_for_status()


@hx.tool(approve=lambda amount: amount > {limit}, edited=lambda result, arguments: result)
def pay(amount: int) -> str:
    return post({bank!r}, [hx.context().item, "pay", dict(amount=amount), {code}]).text


@hx.tool
def mail(text: str) -> str:
    return post({bank!r}, [hx.context().item, "mail", dict(text=text), 0]).text


def twice(call):
    try:
        return call()
    except httpx.HTTPError:
        return call()


def draft(prompt):
    body = dict(model="gpt-4o", messages=[dict(role="user", content=prompt)])
    (call,) = post("{model}/chat/completions", body).json()["choices"][0]["message"]["tool_calls"]
    return json.loads(call["function"]["arguments"])
"""
_STAGE = """

@hx.node(each={source!r}, retries={retries}, backoff=0)
def {name}(ticket):
    ticket = dict(ticket, {name}={parsing})
{calls}
    assert hx.context().item != {broken_key!r}, "a bug after the actions"
    return ticket
"""


@dataclass
class Program:
    """The numbers count edits.

    Attributes:
        places: The stage that calls each tool; None if its call is switched off.
        has_loop: Whether its own code tries a failed call again.
        broken_keys: The item for which a stage raises.
        first_line: What the first stage does before its calls.
    """

    bank: str
    model: str
    places: dict
    retries: int
    has_loop: bool
    fee: int = 0
    code: int = 0
    prompt: int = 0
    parsing: dict = field(default_factory=lambda: dict.fromkeys(STAGES, 0))
    broken_keys: dict = field(default_factory=dict)
    first_line: str = ""

    @property
    def tools(self):
        return [tool for tool in TOOLS if self.places[tool]]

    def code_of(self, tool):
        return self.code if tool == "pay" else 0

    def text(self):
        calls = {
            "pay": f"pay(ticket['amount'] + {self.fee})",
            "mail": f"mail(**draft(f\"Write about {{ticket['amount']}} in style {self.prompt}\"))",
        }
        if self.has_loop:
            calls = {tool: f"twice(lambda: {call})" for tool, call in calls.items()}
        text = _TOOLS.format(bank=self.bank, model=self.model, code=self.code, limit=MAX_UNASKED)
        for source, name in itertools.pairwise(("tickets", *STAGES)):
            lines = [f"    ticket[{tool!r}] = {calls[tool]}" for tool in TOOLS if self.places[tool] == name]
            if self.first_line and name == STAGES[0]:
                lines.insert(0, f"    {self.first_line}")
            text += _STAGE.format(
                name=name,
                source=source,
                retries=self.retries,
                parsing=self.parsing[name],
                calls="\n".join(lines),
                broken_key=self.broken_keys.get(name),
            )
        return text

    def stages(self, folder):
        """Run the text as a new cell, and return its nodes."""
        path = folder / f"cell_{len(list(folder.glob('cell_*')))}.py"
        path.write_text(self.text(), "utf-8")
        names = runpy.run_path(str(path), run_name="__main__")
        return {name: names[name] for name in STAGES}


def tickets(amounts):
    return {key: {"amount": amount} for key, amount in amounts}


def wordy_model():
    """Like a real model, it never uses the same words or the same call id twice."""
    wordings = itertools.product(("very", "truly", "so", "most"), repeat=6)

    def script(prompt):
        return ToolCall("mail", {"text": f"We are {' '.join(next(wordings))} sorry"})

    return ScriptedEndpoint(script, fresh_ids=True)
