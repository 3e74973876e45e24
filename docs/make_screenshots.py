"""Take the pictures in README and the manual: `python docs/make_screenshots.py`. Needs chromium.

*Review* and *Studies* show the study of `hexdag-lab demo`. *Run* and *Compare* show a graph that an agent changes.
"""

from __future__ import annotations

import re
import runpy
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable
from contextlib import chdir
from pathlib import Path
from typing import Any

import hexdag_lab as hx

IMAGES = Path(__file__).parent / "images"
SIZE = {"width": 1280, "height": 800}
PIPELINE = """\
from sklearn import datasets, metrics, model_selection, svm

import hexdag_lab as hx


@hx.node
def digits():
    return datasets.load_digits(return_X_y=True)


@hx.node
def split(digits):
    return model_selection.train_test_split(*digits, random_state=0)


@hx.node(cost=2)
def model(split, C=0.1):
    return svm.SVC(C=C).fit(split[0], split[2])


@hx.node(metric="accuracy")
def report(model, split):
    return {"accuracy": model.score(split[1], split[3])}


@hx.node
def confusion(model, split):
    return metrics.confusion_matrix(split[3], model.predict(split[1]))


dag = hx.Dag.of(digits, split, model, report, confusion)
"""


def main() -> None:
    IMAGES.mkdir(exist_ok=True)
    draw_difference()
    with tempfile.TemporaryDirectory() as home:
        visit(["demo", "--serve", "--owner", "dana", "--run-id", "digits"], home, shoot_study)
    with tempfile.TemporaryDirectory() as home, chdir(home), hx.Lab(pool="inline", owner="dana") as lab:
        propose_a_change(lab)
        visit(["serve", "--port", "0"], home, shoot_run)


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

    def load() -> Any: ...
    def clean(load: Any) -> Any: ...
    def check(load: Any) -> Any: ...
    def fit(clean: Any, depth: int = 3) -> Any: ...
    def report(fit: Any) -> Any: ...

    dag = hx.Dag.of(load, clean, check, fit)
    deeper = hx.NodeSpec("fit", fit, params={"depth": 5})
    new = dag.replace_node("fit", deeper).remove_node("check").add_node(report)
    (IMAGES / "diff.svg").write_text(hx.diff(dag, new)._repr_mimebundle_()["image/svg+xml"] + "\n", "utf-8")


def propose_a_change(lab: hx.Lab) -> None:
    """Leave a run in which an agent's proposal has two votes, and waits for its owner."""
    lab.add_agent(hx.Agent("scout", role="executor"))
    lab.add_agent(hx.Agent("analyst", trust=0.8, vote=lambda _: hx.Ballot("approve", "C is far below its default")))
    lab.add_agent(hx.Agent("treasurer", trust=0.3, vote=lambda _: hx.Ballot("reject", "it fits the model again")))
    Path("pipeline.py").write_text(PIPELINE, "utf-8")
    run = lab.start(runpy.run_path("pipeline.py")["dag"], run_id="digits", policy=hx.Majority())
    run.wait()
    proposal = run.set_params("model", {"C": 10}, by="scout", reason="the model underfits")
    run.feed.wait(lambda state: len(state.proposals[proposal.id].ballots) == 2, 60)


def shoot_run(page: Any, address: str) -> None:
    page.set_viewport_size({**SIZE, "height": 880})
    page.goto(f"{address}&page=Run")
    approve = page.get_by_role("button", name="Approve")
    approve.wait_for()
    page.wait_for_timeout(1000)
    page.screenshot(path=IMAGES / "proposal.png")
    approve.click()
    page.get_by_text("Succeeded", exact=True).first.wait_for(timeout=120_000)
    page.set_viewport_size(SIZE)
    turn(page, "Compare")
    page.screenshot(path=IMAGES / "compare.png")


def shoot_study(page: Any, address: str) -> None:
    page.goto(address)
    page.locator(".review .diff-row").first.wait_for()
    page.wait_for_timeout(1000)
    page.screenshot(path=IMAGES / "review.png")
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
