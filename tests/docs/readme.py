"""The examples of the README and of the page on queues, and the scripted models that they call."""

from __future__ import annotations

import re
from contextlib import contextmanager
from pathlib import Path

from hexdag_lab.testing.endpoint import ScriptedEndpoint, ToolCall
from tests.docs.programs import NOTEBOOK, run

ROOT = Path(__file__).parents[2]
README = (ROOT / "README.md").read_text("utf-8")
QUEUES = (ROOT / "docs/queues.md").read_text("utf-8")
REAL_DESK = QUEUES.partition("## Try it with a real agent")[2].partition("\n## ")[0]
BLOCK = re.compile(r"(?ms)^```python[^\n]*\n(.*?)^```")
ANALYSTS, QUESTION, DECISION, TEAM, APPROVE_PLAN = BLOCK.findall(README)
DESK, APPROVE_CALLS = BLOCK.findall(REAL_DESK)


def desk_clerk(prompt):
    if "Refund no orders" in prompt:
        return "Sorry."
    if done := re.search(r"Refunded .*|Done\.", prompt):  # a dry run answers "Done."
        return done[0]
    order, amount = re.search(r"order (\S+), \$(\d+)", prompt).groups()
    return ToolCall("refund", {"order": order, "amount": int(amount)})


@contextmanager
def model(script, monkeypatch):
    with ScriptedEndpoint(script) as endpoint:
        monkeypatch.setenv("OPENAI_BASE_URL", endpoint.url)
        monkeypatch.setenv("OPENAI_API_KEY", "none")
        yield endpoint


def desk_with_ledger(ledger):
    """Return the cell of the queue, with a tool that also writes each refund into a file."""
    pay = f"    with open({str(ledger)!r}, 'a') as ledger:\n        print(order, amount, file=ledger)\n"
    return DESK.replace('    return f"Refunded', f'{pay}    return f"Refunded')


def printed_by(cells, tmp_path, seconds=110):
    """Return what some cells print in a new kernel of one notebook."""
    (tmp_path / "0").mkdir(exist_ok=True)
    (tmp_path / "0/program.py").write_text(NOTEBOOK.format(cells=cells), "utf-8")
    (printed,) = run(tmp_path, 1, seconds=seconds)
    return printed
