"""A small desk for the tests of tools. What it does is written to a file, so any process can count it."""

import time
from pathlib import Path

import httpx
import pytest

import hexdag_lab as hx

PATIENCE = 60
ME = "dana"


def note(book, line):
    with Path(book).open("a") as file:
        file.write(f"{line}\n")


def lines(book):
    return Path(book).read_text().splitlines() if Path(book).exists() else []


def is_first(book, what="time"):
    flag = Path(f"{book}.{what}")
    existed = flag.exists()
    flag.touch()
    return not existed


def open_gate(book, gate="gate"):
    Path(f"{book}.{gate}").touch()


def pass_gate(book, gate="gate"):
    until(Path(f"{book}.{gate}").exists)


def until(found):
    give_up = time.monotonic() + PATIENCE
    while not (value := found()):
        assert time.monotonic() < give_up, "it did not come about"
        time.sleep(0.01)
    return value


@hx.tool
def pay(book, amount):
    note(book, amount)
    return f"receipt {len(lines(book))}"


@hx.tool(approve=lambda amount: amount > 50)
def refund(book, amount):
    note(book, amount)
    return f"receipt {len(lines(book))}"


@hx.tool(approve=True)
async def send(book, text):
    note(book, text)
    return "sent"


@hx.tool(read_only=True)
def look_up(book, what):
    note(f"{book}.reads", what)
    return len(lines(f"{book}.reads"))


def chat(url, text):
    body = {"model": "gpt-4o", "max_tokens": 1000, "messages": [{"role": "user", "content": text}]}
    response = httpx.post(f"{url}/chat/completions", json=body, verify=False)  # loading certificates is slow
    return response.raise_for_status().json()["choices"][0]["message"].get("content")


def start(lab, *nodes, budget=None, **inputs):
    return lab.start(hx.Dag.of(*nodes), inputs=inputs, budget=budget)


def requests(lab, count=1):
    """Wait until the inbox has this many entries."""
    return until(lambda: len(inbox := lab.inbox()) == count and inbox)


def request(lab):
    return requests(lab)[0]


def result(run, node="work"):
    return run.wait(PATIENCE)[node]


def error_of(run):
    with pytest.raises(hx.RunFailed) as failed:
        run.wait(PATIENCE)
    return str(failed.value)


def suspended(run, node="work"):
    until(lambda: run.nodes[node].state == "SUSPENDED")


class Kernel:
    """A lab whose process can be restarted."""

    def __init__(self, folder, **options):
        self._options = {"pool": "inline", "store": f"sqlite:///{folder}/lab.db", "owner": ME, **options}
        self.lab = hx.Lab(**self._options)

    def restart(self, run):
        self.lab.close()
        self.lab = hx.Lab(**self._options)
        return self.lab.attach(run.id)
