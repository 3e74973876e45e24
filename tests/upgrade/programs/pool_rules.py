"""A tool's rules read what changes, a client falls back to another model, and the script wraps a library."""

import json
import sys
import textwrap
from pathlib import Path

from books import outcome

import hexdag_lab as hx

TILL = """
import os, tempfile
import hexdag_lab as hx
PROCESS = os.getpid()
spent = 0
class Client:
    def __init__(self):
        self.model = "large"
        self.db_url = f"sqlite:///{tempfile.gettempdir()}/{PROCESS}.db"
client = Client()
@hx.tool(approve=lambda amount: spent + amount > 1000, key=lambda amount: f"{PROCESS}-{amount}")
def pay(amount):
    global spent
    spent += amount
    return amount
"""
Path("till.py").write_text(TILL)
sys.path.append(str(Path.cwd()))

import till  # noqa: E402
from till import client, pay  # noqa: E402

TOOLS = {"pay": pay}
plain_shorten = textwrap.shorten
textwrap.shorten = lambda text, width=20: plain_shorten(text, width)
json.JSONEncoder.default = lambda self, value: str(value)
mails = 0


@hx.tool(approve=lambda: mails > 100)
def mail():
    global mails
    mails += 1
    return "mailed"


@hx.node
def first(day):
    till.client.model = "small"
    return pay(day), mail()


@hx.node(each="first")
def second(part):
    return TOOLS["pay"](5), mail(), client.db_url[:6], textwrap.shorten("a  b", 10), json.dumps([part])


if __name__ == "__main__":
    with hx.Lab(workers=1) as lab:
        for day in (1, 2):
            print(outcome(lab.start(hx.Dag.of(first, second), inputs={"day": day}), "second"))
