"""No first import stalls the controller. Each program has a new process, in which nothing is loaded yet."""

import subprocess
import sys

import pytest

pytestmark = [pytest.mark.slow, pytest.mark.process]

#: Notes the packages that the controller's thread loads, and holds up the import of jsonschema until a gate opens.
START = """
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal

import hexdag_lab as hx

on_controller, has_begun, gate = set(), threading.Event(), threading.Event()


class Watcher:
    def find_spec(self, name, path=None, target=None):
        if threading.current_thread().name == "hexdag-controller":
            on_controller.add(name.partition(".")[0])
        elif name == "jsonschema":
            has_begun.set()
            gate.wait()


@hx.tool(approve=True, edited=lambda result, arguments: result)
def refund(amount: Decimal, orders: list[str]):
    return f"{amount} {orders}"


@hx.tool(approve=True, edited=lambda result, arguments: result)
def pay(amount: Decimal, count: int):
    return f"{amount} {count}"


with hx.Lab(pool="inline", owner="dana") as lab, ThreadPoolExecutor() as threads:
    sys.meta_path.insert(0, Watcher())
    run = lab.start(hx.Dag.of(hx.NodeSpec("work", lambda: pay(Decimal(900), 1))))
    run.wait_for_inbox()[0].vote("dana", "approve", arguments={"amount": "450", "count": 2})
    print(run.wait()["work"], has_begun.is_set())
"""

END = """
    has_begun.wait()
    deciding = threads.submit(decide, run.wait_for_inbox()[0])
    print(lab.start(hx.Dag.of(hx.NodeSpec("other", lambda: "it goes on"))).wait()["other"], deciding.done())
    gate.set()
    deciding.result()
    print(run.wait()["work"])
print(sorted(on_controller - sys.stdlib_module_names - {"hexdag_lab"}))
"""

CORRECTION = """
    run = lab.start(hx.Dag.of(hx.NodeSpec("work", lambda: refund(Decimal(900), []))))
    decide = lambda call: call.vote("dana", "approve", arguments={"orders": ["A"]})
"""

FORM = """
    run = lab.start(hx.Dag.of(hx.NodeSpec("work", lambda: hx.context().question("How many?", form=int))))
    decide = lambda question: question.answer("dana", 3)
"""


@pytest.mark.parametrize(("request_", "result"), [(CORRECTION, "900 ['A']"), (FORM, "3")], ids=["correction", "form"])
def test_the_controller_goes_on_while_jsonschema_is_loaded(tmp_path, request_, result):
    command = [sys.executable, "-c", START + request_ + END]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False, timeout=100)
    assert done.stdout.splitlines() == ["450 2 False", "it goes on False", result, "[]"], done.stderr
