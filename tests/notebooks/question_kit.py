"""A notebook with one table and two questions, whose scripted models answer from the test's own process."""

import threading

from hexdag_lab.testing.endpoint import ScriptedEndpoint
from tests.agents.llm.computing.kit import APPROVE, python

DATA = 'import pandas as pd\nsales = pd.DataFrame({"region": ["north", "south"], "units": [300, 45]})'
ASK_TOTAL = "%%ask total(sales)\nHow many units were sold?"
ASK_HALF = "%%ask half(total)\nWhat is half of that?"
TOTAL = "def total(sales):\n    return int(sales['units'].sum())\n"
HALF = "def half(total):\n    return total / 2\n"
WORDS = "The north sold most of them."


class Models:
    """`answers` has the analyst's next replies, by question. An event among them holds it up until it is set."""

    def __init__(self):
        self.answers = {"total": [python(TOTAL), WORDS], "half": [python(HALF), "That is the half."]}
        self.may_vote = threading.Event()
        self.may_vote.set()
        self._gates = [self.may_vote]
        self.analyst = ScriptedEndpoint(self._answer)
        self.reviewer = ScriptedEndpoint(lambda _: self.may_vote.wait() and APPROVE)

    def gate(self):
        self._gates.append(threading.Event())
        return self._gates[-1]

    def _answer(self, prompt):
        answers = self.answers["half" if "def half(" in prompt else "total"]
        while isinstance(answers[0], threading.Event):
            answers.pop(0).wait()
        return answers.pop(0) if len(answers) > 1 else answers[0]

    def first_cell(self, lab="", analyst=""):
        """`lab` and `analyst` are further arguments."""
        return f"""import hexdag_lab as hx
lab = hx.Lab(workers=1, owner="dana", {lab})
lab.add_agent(hx.LLMAgent("analyst", model="scripted", url={self.analyst.url!r}, python=True, {analyst}))
lab.add_agent(hx.LLMAgent("reviewer", model="scripted", url={self.reviewer.url!r}))
%load_ext hexdag_lab"""

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for gate in self._gates:
            gate.set()
        self.analyst.close()
        self.reviewer.close()
