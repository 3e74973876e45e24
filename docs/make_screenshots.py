"""Take the pictures in README and the manual: `python docs/make_screenshots.py`. Needs chromium.

It starts `hexdag-lab demo --serve` in a temporary directory, reads the study's proposal as a person would, approves
it, and looks around. `python docs/make_screenshots.py diff` draws only the picture of a difference, and needs nothing.

`python docs/make_screenshots.py study FOLDER` takes that of *Studies*, from a running lab in which the proposal of a
study is open.
"""

from __future__ import annotations

import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

IMAGES = Path(__file__).parent / "images"
SIZE = {"width": 1280, "height": 800}


def main() -> None:
    IMAGES.mkdir(exist_ok=True)
    match sys.argv[1:]:
        case ["study", folder]:
            visit(["serve", "--port", "0"], folder, shoot_study)
        case ["diff"]:
            draw_difference()
        case _:
            draw_difference()
            with tempfile.TemporaryDirectory() as home:
                visit(["demo", "--serve", "--owner", "marie", "--run-id", "digits"], home, shoot)


def visit(command: list[str], home: str, look: Callable[[Any, str], None]) -> None:
    """Start a command that serves a dashboard, and call `look` with a page and the dashboard's address."""
    from playwright.sync_api import sync_playwright

    chromium = shutil.which("chromium")
    if chromium is None:
        sys.exit("there is no chromium here (Debian: apt-get install chromium)")
    with sync_playwright() as playwright:
        server = subprocess.Popen(
            [sys.executable, "-m", "hexdag_lab", *command],
            cwd=home, stdout=subprocess.PIPE, stdin=subprocess.DEVNULL, text=True,
        )  # fmt: skip
        assert server.stdout is not None
        address = next(found.group() for line in server.stdout if (found := re.search(r"http://\S+token=\S+", line)))
        browser = playwright.chromium.launch(executable_path=chromium, args=["--no-sandbox", "--disable-gpu"])
        try:
            look(browser.new_page(viewport=SIZE), address)
        finally:
            browser.close()
            server.terminate()
            server.wait(20)


def draw_difference() -> None:
    """What a cell shows of a difference, as SVG."""
    import hexdag_lab as hx

    def load() -> Any: ...
    def clean(load: Any) -> Any: ...
    def check(load: Any) -> Any: ...
    def fit(clean: Any, depth: int = 3) -> Any: ...
    def report(fit: Any) -> Any: ...

    dag = hx.Dag.of(load, clean, check, fit)
    deeper = hx.NodeSpec("fit", fit, params={"depth": 5})
    new = dag.replace_node("fit", deeper).remove_node("check").add_node(report)
    (IMAGES / "diff.svg").write_text(hx.diff(dag, new)._repr_mimebundle_()["image/svg+xml"] + "\n", "utf-8")


def shoot(page: Any, address: str) -> None:
    page.set_viewport_size({**SIZE, "height": 930})
    page.goto(address)
    page.locator(".review .diff-row").first.wait_for()
    page.wait_for_timeout(1000)
    page.screenshot(path=IMAGES / "review.png")
    page.set_viewport_size(SIZE)
    turn(page, "Run")
    page.screenshot(path=IMAGES / "proposal.png")
    turn(page, "Decide")
    page.screenshot(path=IMAGES / "decide.png")
    page.goto(address)
    page.locator(".review .diff-row").last.scroll_into_view_if_needed()
    page.get_by_role("button", name="Approve").click()
    turn(page, "Run")
    page.get_by_text("Succeeded", exact=True).first.wait_for(timeout=120_000)
    page.get_by_role("searchbox").fill("cells")
    page.get_by_role("searchbox").press("Enter")
    page.get_by_role("searchbox").press("Escape")
    page.get_by_role("button", name="Fit", exact=True).click()
    page.get_by_text("Code", exact=True).first.click()
    page.wait_for_timeout(1000)
    page.screenshot(path=IMAGES / "run.png")
    turn(page, "Compare")
    page.screenshot(path=IMAGES / "compare.png")


def shoot_study(page: Any, address: str) -> None:
    page.goto(f"{address}&page=Decide")
    page.get_by_role("button", name="Review", exact=True).click()
    page.get_by_role("button", name="All experiments").click()
    page.locator(".experiment .diff-row").first.wait_for()
    page.wait_for_timeout(500)
    page.screenshot(path=IMAGES / "study.png")


def turn(page: Any, name: str) -> None:
    """Open a page of the workbench."""
    page.get_by_role("navigation").get_by_role("button", name=re.compile(f"^{name}(,|$)")).click()
    page.wait_for_timeout(1500)


if __name__ == "__main__":
    main()
