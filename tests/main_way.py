"""The main way in an installation that lacks something: a vote, a queue, the screens and the commands."""

from __future__ import annotations

import json
import os
import re
import subprocess
from contextlib import closing
from pathlib import Path
from typing import NamedTuple

import httpx

from tests.notebooks.kernels import Kernel

QUICKSTART = Path(__file__).parents[1] / "docs" / "quickstart.md"
#: The quickstart's plain programs. Its cells with questions need the extra `llm`.
PROGRAM = re.compile(r"(?ms)^```python\n(.*?)^```\n(?:```text\n(.*?)^```\n)?")
DESK = """
lab = hx.Lab()
MAX_DAYS = 365

@hx.tool(approve=lambda amount: amount > 50)
def refund(order: str, amount: int) -> str:
    return f"Refunded ${amount} for {order}."

@hx.node(each="tickets")
def solve(ticket):
    return "Too late." if ticket["days"] > MAX_DAYS else refund(ticket["order"], ticket["amount"])

tickets = {
    "T1": {"order": "A-17", "amount": 12, "days": 3},
    "T2": {"order": "B-4", "amount": 900, "days": 5},
    "T3": {"order": "C-9", "amount": 40, "days": 240},
}
draft = lab.start(hx.Dag.of(solve), inputs={"tickets": tickets}, dry_run=True)
draft.wait()
print(len(draft.planned_actions), "planned")
desk = lab.queue("desk", hx.Dag.of(solve))
desk.add(tickets)
desk
"""
#: Approves a refund, and then a change that it has tested.
DECIDE = """
(call,) = desk.wait_for_inbox()
call.vote(lab.owner.id, "approve")
print(desk.wait()["solve"]["T2"])
desk.rate("T3", "bad", expect={"refund": None})
desk.rate("T1", "good")
MAX_DAYS = 30
(change,) = lab.queue("desk", hx.Dag.of(solve)).inbox()
print(change.test().fixed)
change.vote(lab.owner.id, "approve")
desk.add({"T4": {"order": "D-2", "amount": 25, "days": 90}})
print(desk.wait()["solve"]["T4"])
lab.close()
"""
#: An agent votes on a change of a graph that runs on Dask.
VOTE = """
%load_ext hexdag_lab
lab = hx.Lab()
lab.add_agent(hx.Agent("critic", vote=lambda context: "approve"))
run = lab.start(hx.Dag.of(hx.NodeSpec("three", lambda: 3)), policy=hx.Unanimous())
run.wait(60)
change = run.propose(run.dag.add_node(hx.NodeSpec("six", lambda three: 2 * three)), reason="double it")
change.wait(60)
print(change.state.name, run.wait(60)["six"])
"""
#: Prints each page of the dashboard that gets its data.
PAGES = """
import queue
from hexdag_lab.views.session.user_session import Identity
from hexdag_lab.views.session.workbench import PageAddress, Workbench

for page in ("Decide", "Run", "Studies", "Runs", "Compare", "Agents", "Workers", "Drafts"):
    messages = queue.Queue()
    bench = Workbench(lab, Identity(lab.owner.id, "notebook"), messages.put, PageAddress(run.id, page))
    bench.receive({"t": "hello"})
    while page.lower() not in messages.get(timeout=50).get("parts", {}):
        continue
    bench.stop()
    print(page)
"""


class Installation(NamedTuple):
    """An interpreter, its PYTHONPATH, and the folder in which its user works."""

    python: str
    path: str
    folder: Path

    def start(self, *words: str) -> subprocess.Popen[str]:
        """Start a command of `hexdag-lab`."""
        return subprocess.Popen(
            [self.python, "-m", "hexdag_lab", *words],
            cwd=self.folder,
            env=os.environ | {"PYTHONPATH": self.path, "COLUMNS": "120"},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )

    def output_of(self, *words: str, code: int = 0) -> str:
        """Return what a command prints. It must end with `code`."""
        command = self.start(*words)
        output = "".join(command.communicate())
        assert command.returncode == code, output
        return output


def check_main_way(installation: Installation) -> None:
    """Work in a notebook, and then with the same lab in a terminal."""
    with closing(Kernel(installation.folder, python=installation.python, path=installation.path)) as kernel:
        check_quickstart(kernel)
        check_queue(kernel)
        assert kernel.run(VOTE).text.split()[-2:] == ["APPLIED", "6"]
        check_widgets(kernel)
        assert len(kernel.run(PAGES).text.split()) == 8
        kernel.run("lab.close()")
    check_commands(installation)
    check_server(installation)


def check_quickstart(kernel: Kernel) -> None:
    programs = PROGRAM.findall(QUICKSTART.read_text("utf-8"))
    assert any(printed for _, printed in programs)
    for code, printed in programs:
        assert printed in kernel.run(code).text, code
    kernel.run("lab.close()")


def check_queue(kernel: Kernel) -> None:
    kernel.clear()
    assert "3 planned" in kernel.run(DESK).text
    kernel.until(lambda: kernel.page("run"), "the queue's cell is drawn")
    printed = kernel.run(DECIDE).text
    assert all(line in printed for line in ("Refunded $900 for B-4.", "['T3']", "Too late.")), printed


def check_widgets(kernel: Kernel) -> None:
    kernel.run("from hexdag_lab import widgets")
    for widget in ("run", "widgets.Waves(run)", "widgets.RunPanel(run)", "widgets.Approvals(lab)", "lab.dashboard()"):
        kernel.clear()
        kernel.run(widget)
        kernel.until(lambda: kernel.page("me"), f"{widget} is drawn")


def check_commands(installation: Installation) -> None:
    output_of = installation.output_of
    (installation.folder / "more.csv").write_text("id,order,amount,days\nT5,E-1,10,2\n")
    output_of("add", "desk", "more.csv", "--key", "id")
    output_of("rate", "desk", "T4", "good")
    assert {"T1", "T4", "T5"} <= set(output_of("cases", "desk", "--all").split())
    assert "T4" in output_of("cases", "desk", "--state", "good").split()
    health = json.loads(output_of("health", "desk", "--json", code=1))  # nobody leads the queue
    assert (health["cases"]["done"], health["cases"]["waiting"]) == (4, 1)
    assert "desk" in output_of("runs").split()
    assert "cases" in output_of("--help").split()


def check_server(installation: Installation) -> None:
    with installation.start("serve", "--json", "--port", "0") as server:
        try:
            (address,) = json.loads(server.stdout.readline()).values()
            assert "bokeh" in httpx.get(address, follow_redirects=True, trust_env=False, timeout=100).text
        finally:
            server.kill()
