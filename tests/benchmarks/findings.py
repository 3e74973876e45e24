"""The tab Findings with 500 tasks against 50: the bytes to open it, those of one task's progress, and a search.

python -m tests.benchmarks.findings [TASKS]

Bytes are those of the messages that Chromium gets from the dashboard. "page" opens a run that has rested, and "click"
goes there from the graph. "progress" is one task's end, with what that starts. The search is for a word of one result.
"""

import json
import sys
import tempfile
import time
from contextlib import closing
from pathlib import Path

from playwright.sync_api import expect, sync_playwright

import hexdag_lab as hx
from tests.browser.conftest import CHROMIUM, QUIET, Serving
from tests.runtime import kit
from tests.views.teams import in_groups, team

FEW = 50
SHAPES = {"one group": None, "groups of 50": 50, "groups of 10": 10, "a chain": 1}
QUIET_FOR = 1500  # milliseconds without a message


class Meter:
    """Counts what a page receives over its WebSocket."""

    def __init__(self, page):
        self.page, self.bytes = page, 0
        page.on("websocket", lambda socket: socket.on("framereceived", self._count))

    def _count(self, frame):
        self.bytes += len(frame) if '"json"' in str(frame) else 0  # not Panel's own models

    def take(self):
        """Return the bytes since the last call, once no more arrive."""
        earlier = -1
        while earlier != self.bytes:
            earlier = self.bytes
            self.page.wait_for_timeout(QUIET_FOR)
        self.bytes = 0
        return earlier


def measure(browser, count, size, gate):
    with hx.Lab("inline", "memory://", owner="dana") as lab, closing(Serving(lab, {"t": "dana"})) as serving:
        for agent in team():
            lab.add_agent(agent)
        run = lab.start(in_groups(count, size or count, f"wait {gate}"))
        kit.until(lambda: sum(node.state == "SUCCEEDED" for node in run.state.nodes.values()) == count - 1, seconds=300)
        page = browser.new_page(viewport={"width": 1280, "height": 720})
        meter = Meter(page)
        page.goto(f"{serving.address}?token=t&page=Run")
        page.locator(".boxes [data-node]").first.wait_for()
        meter.take()
        page.get_by_role("tab", name="Findings").click()
        expect(page.locator(".findings-tab")).to_contain_text("look_up")
        figures = {"click": meter.take()}
        kit.open_gate(gate)
        expect(page.locator(".is-answer")).to_contain_text("All parts are sound")
        figures["progress"] = meter.take()
        page.reload()
        expect(page.locator(".is-answer")).to_be_visible()
        first_messages = json.loads(page.locator("#first").text_content())["messages"]
        figures["page"] = len(json.dumps(first_messages)) + meter.take()
        began = time.perf_counter()
        page.get_by_role("searchbox").fill(f"KIWI{count // 2 + 1}x")
        expect(page.locator(".findings-tab [role=status]")).to_have_text(
            f"“KIWI{count // 2 + 1}x” is in 1 of {count + 1} results"
        )
        seconds = time.perf_counter() - began
        page.close()
        return figures, seconds


def main(count=500):
    kit.PATIENCE = 600  # the gate stays shut while the other tasks run
    expect.set_options(timeout=60_000)
    with sync_playwright() as playwright, tempfile.TemporaryDirectory() as folder:
        browser = playwright.chromium.launch(executable_path=CHROMIUM, args=QUIET)
        for shape, size in SHAPES.items():
            few, _ = measure(browser, FEW, size, Path(folder, f"few_{size}"))
            many, seconds = measure(browser, count, size, Path(folder, f"many_{size}"))
            ratios = [f"{name} {many[name] / few[name]:.2f}x ({many[name]:,} of {few[name]:,} bytes)" for name in few]
            print(f"{shape}: {', '.join(ratios)}, search {seconds:.1f} s", flush=True)


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
