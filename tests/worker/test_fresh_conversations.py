"""A new attempt does not continue the conversation that an earlier one has left in a rebuilt global."""

import pytest

import hexdag_lab as hx
from hexdag_lab.core.dag.code.identity.clients.recipe import ClientRecipe
from hexdag_lab.pickling import clients
from tests.worker.notebook_cells import new_notebook

CHAT = """
import threading
class Chat:
    def __init__(self):
        self._guard, self._turns = threading.Lock(), [{'role': 'system'}]
        self.calls = 0
    def say(self):
        self._turns.append({'role': 'user'})
        return len(self._turns)
    def count(self):
        self.calls += 1
        return self.calls
"""


@pytest.mark.parametrize(("method", "expected"), [("say", [2, 2]), ("count", [1, 2])])
def test_the_same_code_is_loaded_again_only_after_a_conversation(monkeypatch, tmp_path, method, expected):
    names = new_notebook(monkeypatch, tmp_path)(CHAT, "chat = Chat()", f"def solve(turn=0): return chat.{method}()")
    with hx.Lab(pool="inline", store="memory://") as lab:
        run = lab.start(hx.Dag.of(names["solve"]))
        first = run.wait(60)["solve"]
        run.set_params("solve", {"turn": 1})
        assert [first, run.wait(60)["solve"]] == expected


def test_edited_code_shares_a_client_only_while_that_has_no_messages(tmp_path):
    def build():
        steps = ("from types import SimpleNamespace", "chat = SimpleNamespace(turns=[])")
        with clients.building(str(tmp_path), None, has_setup=False):
            return clients.build(ClientRecipe(steps, "chat", "__main__"))

    chat = build()
    assert build() is chat
    chat.turns.append({"role": "user"})
    assert build().turns == []
