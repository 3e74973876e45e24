"""In a kernel, a logger, a stream or a thread leads to all variables of the notebook. No search may follow it there."""

import pytest

from .kernels import Kernel

pytestmark = [pytest.mark.kernel, pytest.mark.slow]

HELD = {
    "logger": "logging.getLogger('shop')",
    "handler": "logging.StreamHandler()",
    "stream": "sys.stdout",
    "thread": "threading.Thread()",
    "loop": "asyncio.get_event_loop()",
    "frame": "sys._getframe()",
    "shell": "IPython.get_ipython()",
    "lab": "sys.modules['__main__'].lab",
    "console": "rich.console.Console(file=sys.stderr)",
    "widget": "ipywidgets.IntProgress()",
}
SHOP = """
import asyncio, logging, sys, threading
import IPython, ipywidgets, rich.console
lock = threading.Lock()
held = {}
def is_open():
    with lock:
        return held is not None
"""
OPEN = """
import logging, hexdag_lab as hx
logging.basicConfig()
lab = hx.Lab(pool="inline", store="memory://")
"""
NODE = """
@hx.tool(read_only=True)
def look():
    return shop.is_open()
@hx.node
def solve():
    return look()
"""


@pytest.fixture(scope="module")
def kernel(tmp_path_factory):
    folder = tmp_path_factory.mktemp("shops")
    for name, value in HELD.items():
        (folder / f"shop_{name}.py").write_text(SHOP.format(value))
    kernel = Kernel(folder)
    try:
        kernel.run(OPEN)
        yield kernel
    finally:
        kernel.close()


@pytest.mark.parametrize("name", HELD)
def test_a_module_with_an_object_of_the_kernel_is_sent_and_keeps_its_digest(kernel, name):
    kernel.run(f"import shop_{name} as shop{NODE}")
    kernel.run("run = lab.start(hx.Dag.of(solve))\nassert run.wait(60) == {'solve': True}")
    kernel.run(f"print('output changes the stream'){NODE}")
    kernel.run("assert hx.Dag.of(solve).nodes['solve'].code.digest == run.dag.nodes['solve'].code.digest")


def test_a_tool_beside_a_logger_is_refused_only_while_the_module_holds_it(kernel):
    kernel.run(f"import shop_logger as shop{NODE}shop.look = look")
    kernel.run("try: lab.start(hx.Dag.of(solve))\nexcept hx.SchemaError as error: refusal = str(error)")
    kernel.run("del shop.look\nassert 'the tool look was marked' in refusal")
    kernel.run("assert lab.start(hx.Dag.of(solve)).wait(60) == {'solve': True}")
