"""A notebook with `%%ask`, and a scripted analyst that computes the expression which its question has."""

import re
import threading

import pytest

from hexdag_lab.testing.endpoint import ScriptedEndpoint
from tests.agents.llm.computing.kit import APPROVE, python

PATIENCE = 120  #: seconds
TOTAL = "%%ask total(sales)\nCompute <sum(sales)>"
DOUBLE = "%%ask double(total)\nCompute <2 * total>"


def compute(prompt):
    """Try a function that returns the question's expression, and then answer in words."""
    expression = re.findall(r"Compute <(.*?)>", prompt)[0]
    if "I have tried" in prompt:
        return f"It is {expression}."
    first_line = re.findall(r"def \w+\([\w, ]*\):", prompt)[-1]
    return python(f"{first_line}\n    return {expression}\nprint('I have', 'tried')")


class Gate:
    """Holds a model's answers back while it is closed."""

    def __init__(self, script):
        self._script = script
        self.reached, self.opened = threading.Event(), threading.Event()
        self.opened.set()

    def __call__(self, prompt):
        self.reached.set()
        assert self.opened.wait(PATIENCE)
        return self._script(prompt)

    def close(self):
        self.opened.clear()
        self.reached.clear()


class Team:
    """The models' server, and the first cell of a notebook that uses it."""

    def __init__(self):
        self.analyst, self.reviewer = Gate(compute), Gate(lambda prompt: APPROVE)
        self.server = ScriptedEndpoint(self.analyst, by_model={"reviewer": self.reviewer})

    @property
    def calls(self):
        return len(self.server.asked)

    def agent(self, name="analyst"):
        options = "model='reviewer'" if name == "reviewer" else "model='scripted', python=True"
        return f"_ = lab.add_agent(hx.LLMAgent({name!r}, url={self.server.url!r}, {options}))"

    def first_cell(self, lab="", agents=("analyst",), pool="inline"):
        return "\n".join(["%load_ext hexdag_lab", f"lab = hx.Lab(pool={pool!r}, {lab})", *map(self.agent, agents)])


@pytest.fixture
def team():
    made = Team()
    yield made
    made.analyst.opened.set()
    made.reviewer.opened.set()
    made.server.close()
