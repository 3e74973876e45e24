"""Calls of tools, decided at the prompt of a small terminal."""

import pytest

PIPELINE = """
import hexdag_lab as hx
from pathlib import Path

@hx.tool(approve=True)
def send(text):
    return "sent"

def work():
    Path("outcome").write_text(send("hello") + send("word " * 600 + "the-end"))

dag = hx.Dag.of(work)
"""


@pytest.mark.slow
def test_the_prompt_follows_all_arguments_also_if_they_exceed_the_screen(shell):
    (shell.home / "desk.py").write_text(PIPELINE)
    shell.environment["COLUMNS"] = "80"
    terminal = shell.on_terminal("run", "desk.py", "--pool", "inline", lines=25)
    terminal.wait_for('text="hello"')
    terminal.wait_for("/t1 approve")
    terminal.type("y\n")
    terminal.wait_for("the-end")
    terminal.wait_for("/t2 approve")
    terminal.type("n too long\n")
    assert terminal.end() == 0
    outcome = (shell.home / "outcome").read_text()
    assert outcome.startswith("sent")
    assert outcome.endswith("too long")
