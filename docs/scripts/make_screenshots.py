"""Take the pictures in README and the manual: `make screenshots`. Needs chromium.

`python -m docs.scripts.make_screenshots team` takes only those of one scene.
"""

from __future__ import annotations

import io
import os
import re
import runpy
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import chdir, closing, contextmanager
from pathlib import Path
from typing import Any
from unittest.mock import patch

from IPython.core.interactiveshell import InteractiveShell
from nbformat import v4
from PIL import Image
from playwright.sync_api import Browser, Page, sync_playwright

import hexdag_lab as hx
from docs.scripts import finding_scenes, scene_cells
from docs.scripts.health_scene import two_weeks
from hexdag_lab.judge.cli.demo_project import new_notebook
from hexdag_lab.testing.endpoint import Script, ScriptedEndpoint
from tests.browser.conftest import CHROMIUM, QUIET, JupyterLab, Serving, starting
from tests.docs import research_picture
from tests.tools.desk import chat

IMAGES = Path(__file__).parents[1] / "images"
JUDGE_IMAGES = Path(__file__).parents[2] / "extensions" / "judge" / "docs" / "images"
JUDGE_PICTURES = ("check", "one-cell", "prompt")
INCIDENT = Path(__file__).parents[2] / "notebooks" / "02_an_incident.ipynb"
PATIENCE = 300_000  # milliseconds
BARS = 125  #: the height of JupyterLab's own bars, in pixels
LINEAR = "model = LinearRegression().fit(X_train, y_train)"
FOREST = "model = RandomForestRegressor(50).fit(X_train, y_train)"
IMPORTS = """\
import pandas as pd
from sklearn.ensemble import RandomForestRegressor
from sklearn.linear_model import LinearRegression
from sklearn.metrics import mean_absolute_error
from sklearn.model_selection import train_test_split"""
SECTIONS = {
    "Load": f'{IMPORTS}\n\nhomes = pd.read_csv("housing.csv.xz").sample(2400, random_state=0)',
    "Explore": "homes.describe()",
    "Features": 'X = homes[["median_income", "housing_median_age", "latitude", "longitude"]]',
    "Prices": 'y = homes["median_house_value"]',
    "Split": "X_train, X_test, y_train, y_test = train_test_split(X, y, random_state=0)",
    "Model": LINEAR,
    "Error": "mean_absolute_error(y_test, model.predict(X_test))",
}
ASK = """\
import pandas as pd
from openai import OpenAI

client = OpenAI(base_url=URL, api_key="none")
tickets = pd.read_csv("tickets.csv")


def ask(text):
    messages = [{"role": "user", "content": PROMPT.format(text=text)}]
    return client.chat.completions.create(model="gpt-4o", messages=messages).choices[0].message.content"""
PROMPT = 'PROMPT = "Sort this ticket into billing, login or shipping. Answer with one word. Ticket: {text}"'
DEFINITIONS = "Billing means money, also for a parcel."
SCORE_ANSWERS = 'tickets["answer"] = tickets["text"].apply(ask)\n(tickets["answer"] == tickets["queue"]).mean()'
MISTAKES = {
    "You charged me twice for the delivery": "shipping",
    "I sent the parcel back and still have no refund": "shipping",
    "Why does express shipping cost more than last month?": "shipping",
    "The invoice in my account has the wrong address": "login",
    "The parcel was late so please refund the postage": "shipping",
    "My account shows a fee that I do not know": "login",
    "Is there a customs charge on my parcel?": "shipping",
}
MISTAKES_WITH_DEFINITIONS = {"I paid on Monday and the parcel has not left yet": "billing"}
TICKETS = dict.fromkeys(MISTAKES, "billing") | dict.fromkeys(MISTAKES_WITH_DEFINITIONS, "shipping")
TICKETS |= {f"Where is order {number}?": "shipping" for number in range(4101, 4137)}
TICKETS |= {f"The code {number} does not let me in": "login" for number in range(7301, 7337)}
COMPLAINTS = {
    "T102": ("Ann Lee", "The desk arrived with a cracked top.", "O-5102", 240, "Damaged in transit"),
    "T107": ("Bo Chan", "You charged me twice for one lamp.", "O-5131", 85, "Duplicate charge"),
    "T111": ("Cy Okafor", "My chairs have not come after five weeks.", "O-4870", 320, "Lost by the carrier"),
    "T114": ("Di Novak", "One cushion is torn, but I would like to keep the sofa.", "O-5144", 900, "Torn on arrival"),
}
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
    if CHROMIUM is None:
        sys.exit("there is no chromium here (Debian: apt-get install chromium)")
    scenes = {"check": shoot_check, "cell": shoot_one_cell, "team": shoot_team, "compare": shoot_versions}
    scenes |= {"calls": shoot_calls, "prompt": shoot_prompt, "research": shoot_research, "approval": shoot_approval}
    scenes |= {"planner": shoot_planner, "queue": shoot_queue, "lanes": shoot_lanes, "health": shoot_health}
    scenes |= {"ask": shoot_question, "findings": shoot_findings}
    if unknown := set(sys.argv[1:]) - scenes.keys():
        sys.exit(f"there is no scene {min(unknown)}; choose from {', '.join(scenes)}")
    draw_difference()
    for name in sys.argv[1:] or scenes:
        with tempfile.TemporaryDirectory() as home, chdir(home), sync_playwright() as playwright:
            scenes[name](playwright.chromium.launch(executable_path=CHROMIUM, args=QUIET))


def open_page(browser: Browser, address: str, *, width: int = 1280, height: int = 800) -> Page:
    page = browser.new_page(viewport={"width": width, "height": height})
    page.set_default_timeout(PATIENCE)
    page.goto(address)
    return page


def press(page: Page, name: str) -> None:
    page.get_by_role("button", name=name, exact=True).click()


def shoot(page: Page, name: str) -> None:
    page.mouse.move(0, 0)
    page.wait_for_timeout(1500)  # for transitions
    save(page.screenshot(), name)


def save(png: bytes, name: str) -> None:
    """Write a picture with 256 colours, which are enough for a screen and make the file much smaller."""
    picture = Image.open(io.BytesIO(png)).convert("RGB")
    folder = JUDGE_IMAGES if name in JUDGE_PICTURES else IMAGES
    picture.quantize(method=Image.Quantize.MAXCOVERAGE, kmeans=1).save(folder / f"{name}.png", optimize=True)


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


@contextmanager
def jupyterlab(browser: Browser, notebook: Path) -> Iterator[Page]:
    """Open a notebook as Dana, and run its cells."""
    with starting(Path.cwd()) as start:
        server = JupyterLab(start, Path.cwd(), notebook.parent, LOGNAME="dana")
        page = open_page(browser, f"{server.address}/lab/tree/{notebook.name}?token=tok", height=1000)
        page.get_by_text(re.compile(r"Python 3.*\| Idle")).first.wait_for()
        page.keyboard.press("Control+b")  # hides the file browser
        run_all(page)
        page.locator(".jp-CodeCell").last.locator(".jp-OutputArea-executeResult").wait_for()
        try:
            yield page
        finally:
            server.end_kernels()


def run_all(page: Page) -> None:
    page.get_by_role("menuitem", name="Run", exact=True).click()
    page.locator(".lm-Menu").get_by_text("Run All Cells", exact=True).click()


@contextmanager
def scripted_model(script: Script) -> Iterator[None]:
    with (
        ScriptedEndpoint(script) as endpoint,
        patch.dict(os.environ, OPENAI_BASE_URL=endpoint.url, OPENAI_API_KEY="none"),
    ):
        yield


def run_cell(cell: str) -> dict[str, Any]:
    """Run code as a notebook would, so that screens give a notebook's advice. Return its variables."""
    shell = InteractiveShell.instance()
    shell.run_cell(cell, store_history=True).raise_error()
    return dict(shell.user_ns)


@contextmanager
def dashboard(cell: str) -> Iterator[str]:
    """Serve the lab that a cell opens, and yield the owner's address."""
    with run_cell(cell)["lab"] as lab, closing(Serving(lab, {"t": "dana"})) as serving:
        yield f"{serving.address}?token=t"


def shoot_question(browser: Browser) -> None:
    """The README's question, with an answer that has an assumption. The models are scripted."""
    of_demo = new_notebook().resolve()
    notebook = of_demo.rename(of_demo.with_name("prices.ipynb"))
    content = v4.reads(notebook.read_text("utf-8"))
    content.cells = [v4.new_code_cell(cell) for cell in (finding_scenes.TEAM, finding_scenes.QUESTION, "lab.owner.id")]
    notebook.write_text(v4.writes(content), "utf-8")
    with scripted_model(finding_scenes.script()), jupyterlab(browser, notebook) as page:
        page.get_by_role("button", name="Take the code").wait_for()
        page.get_by_text("It assumes").wait_for()
        page.locator(".jp-InputPrompt").first.click()  # takes the frame off the cell below
        fit_window_to_cell(page, ".hx-result")
        shoot(page, "ask")


def shoot_findings(browser: Browser) -> None:
    """A team has finished a catalogue, of which Marie has held back one edition."""
    with dashboard(finding_scenes.CATALOGUE) as address:
        page = open_page(browser, f"{address}&page=Run&run=catalogue", width=1100, height=660)
        page.get_by_text("Two prices are last").wait_for()
        shoot(page, "findings")


def shoot_research(browser: Browser) -> None:
    """A team at work, while the scout's proposal waits for Dana. The answers are scripted."""
    of_demo = new_notebook().resolve()
    notebook = of_demo.rename(of_demo.with_name("research.ipynb"))
    content = v4.reads(notebook.read_text("utf-8"))
    content.cells = [v4.new_code_cell(cell) for cell in research_picture.CELL.strip().rsplit("\n\n", 1)]
    notebook.write_text(v4.writes(content), "utf-8")
    with scripted_model(research_picture.answer), jupyterlab(browser, notebook) as page:
        page.get_by_text("it reads all eight answers again").first.wait_for()
        page.get_by_text("0.8 of 1.1 say yes").wait_for()
        fit_window_to_cell(page, "main.run")
        shoot(page, "research")


def shoot_planner(browser: Browser) -> None:
    """A planner has revised its graph after a review, and the plan waits for Dana."""
    with dashboard(scene_cells.PLANNER) as address:
        page = open_page(browser, f"{address}&page=Run&run=report", width=1360, height=1000)
        page.get_by_role("tab", name="Discussion").click()
        page.get_by_role("button", name="Approve").wait_for()
        shoot(page, "planner")


def shoot_queue(browser: Browser) -> None:
    """A desk with a refund that waits, and then the test of a new prompt. The answers are scripted."""
    with scripted_model(scene_cells.settle_ticket), dashboard(scene_cells.DESK) as address:
        page = open_page(browser, f"{address}&page=Run&run=desk", height=678)
        page.locator(".item-grid tbody tr").first.wait_for()
        shoot(page, "queue")
        change = run_cell(scene_cells.DESK_FIX)["change"]
        page = open_page(browser, f"{address}&page=Review&proposal={change.id}", height=920)
        page.get_by_role("button", name="Read them").first.wait_for()
        shoot(page, "tested")


def shoot_check(browser: Browser) -> None:
    """Dana checks her notebook, takes a forest in place of her linear model, and reads the verdict."""
    notebook = new_notebook().resolve()
    cells = []
    for heading, code in SECTIONS.items():
        cells += [v4.new_markdown_cell(f"### {heading}"), v4.new_code_cell(code)]
    metadata = v4.reads(notebook.read_text("utf-8")).metadata
    notebook.write_text(v4.writes(v4.new_notebook(cells=cells, metadata=metadata)), "utf-8")
    with jupyterlab(browser, notebook) as page:
        check_edit(page, list(SECTIONS).index("Model"), FOREST)
        page.get_by_role("button", name="Let agents improve it").wait_for()
        fit_window_to_cell(page)
        shoot(page, "check")


def shoot_prompt(browser: Browser) -> None:
    """Dana defines her labels in the prompt, and reads what that has mended and broken. The answers are scripted."""

    def answer(prompt: str) -> str:
        text, label = next(row for row in TICKETS.items() if row[0] in prompt)
        mistakes = MISTAKES_WITH_DEFINITIONS if "means money" in prompt else MISTAKES
        return mistakes.get(text, label)

    of_demo = new_notebook().resolve()
    notebook = of_demo.rename(of_demo.with_name("tickets.ipynb"))
    rows = [f"{text},{label}" for text, label in TICKETS.items()]
    notebook.with_name("tickets.csv").write_text("\n".join(["text,queue", *rows]), "utf-8")
    with ScriptedEndpoint(answer) as endpoint:
        cells = [ASK.replace("URL", repr(endpoint.url)), PROMPT, SCORE_ANSWERS]
        metadata = v4.reads(notebook.read_text("utf-8")).metadata
        content = v4.new_notebook(cells=list(map(v4.new_code_cell, cells)), metadata=metadata)
        notebook.write_text(v4.writes(content), "utf-8")
        with jupyterlab(browser, notebook) as page:
            check_edit(page, 1, PROMPT.replace("shipping.", f"shipping. {DEFINITIONS}"))
            page.get_by_role("region", name="Changed rows").wait_for()
            fit_window_to_cell(page)
            shoot(page, "prompt")


def check_edit(page: Page, cell: int, code: str) -> None:
    """Check the notebook, give one of its code cells another text, and run all."""
    page.get_by_role("button", name="Check this notebook").click()
    page.get_by_text("History (1 version)").wait_for()
    page.locator(".jp-CodeCell").nth(cell).locator(".cm-content").click()
    page.keyboard.press("Control+a")
    page.keyboard.insert_text(code)
    run_all(page)
    page.get_by_text("History (2 versions)").wait_for()


def shoot_one_cell(browser: Browser) -> None:
    """Dana improves the demo's notebook in JupyterLab, after its fix, and asks Marie for a review."""
    notebook = new_notebook().resolve()
    notebook.write_text(notebook.read_text("utf-8").replace("fit_transform(X_test)", "transform(X_test)"), "utf-8")
    with jupyterlab(browser, notebook) as page:
        page.get_by_role("button", name="Improve this notebook").click()
        page.locator(".tried").get_by_text("e8", exact=True).wait_for()
        press(page, "Review the best now")
        press(page, "Request a review")
        page.keyboard.type("marie\n")
        shoot_colleague(open_page(browser, page.locator(".address").inner_text()))
        press(page, "Request a review")  # closes its form
        fit_window_to_cell(page)
        shoot(page, "one-cell")


def shoot_calls(browser: Browser) -> None:
    """Dana opens the item that has failed, and reads what the model has answered. Its answers are scripted."""
    with scripted_model(scene_cells.rate_paper), dashboard(scene_cells.PAPERS) as address:
        page = open_page(browser, f"{address}&page=Run&run=research", height=850)
        press(page, "✕ read")
        page.get_by_role("table", name="Items of read").locator("tbody tr").first.click()
        page.get_by_role("region", name="Conversation").wait_for()
        shoot(page, "calls")


def shoot_approval(browser: Browser) -> None:
    """Refunds wait on the page Decide, and one of them is being corrected."""

    @hx.tool(approve=True, edited=lambda result, _: result)
    def refund(order: str, amount: int, reason: str) -> str:
        return f"Refunded ${amount} for {order}: {reason}"

    @hx.node(each="tickets")
    def solve(ticket: dict[str, Any]) -> object:
        return refund(ticket["order"], ticket["amount"], ticket["reason"])

    fields = ("customer", "message", "order", "amount", "reason")
    tickets = {key: dict(zip(fields, values, strict=True)) for key, values in COMPLAINTS.items()}
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab, closing(Serving(lab, {"t": "dana"})) as serving:
        lab.start(hx.Dag.of(solve), {"tickets": tickets}, "desk")
        page = open_page(browser, f"{serving.address}?token=t&page=Decide", width=1100, height=540)
        page.get_by_text(f"{len(tickets)} times").wait_for()
        page.locator("[data-call]", has_text="T114").get_by_role("button", name="Edit").click()
        page.get_by_label("amount").fill("450")
        page.get_by_label("Why you changed it").fill("The customer keeps the sofa.")
        shoot(page, "approval")


def shoot_lanes(browser: Browser) -> None:
    """Three agents settle an invoice. They wait for the supplier's reply, and then for an approval."""

    @hx.tool
    def mail() -> None: ...

    @hx.tool(approve=True)
    def pay() -> None: ...

    @hx.node(each="invoices")
    def settle(invoice: dict[str, str], url: str) -> None:
        with hx.speaker("extractor"):
            chat(url, "Read the invoice.")
        with hx.speaker("matcher"):
            chat(url, "Which order is it for?")
            mail()
            chat(url, f"The supplier says: {hx.context().receive()}")
        with hx.speaker("reviewer"):
            chat(url, "Does the order fit?")
            pay()

    with (
        ScriptedEndpoint(lambda _: time.sleep(1) or "It is for PO-97.") as model,
        hx.Lab(pool="inline", store="memory://", owner="dana") as lab,
        closing(Serving(lab, {"t": "dana"})) as serving,
    ):
        desk = lab.queue("ap", hx.Dag.of(settle), inputs={"url": model.url}, group="invoice")
        desk.add({"INV-97": {"invoice": "97"}})
        time.sleep(20)
        desk.add({"reply": {"invoice": "97", "text": "PO-97"}})
        desk.wait_for_inbox()
        page = open_page(browser, f"{serving.address}?token=t&page=Decide", width=1000)
        page.get_by_role("button", name="Conversation").click()
        save(page.get_by_role("figure").screenshot(), "lanes")


def shoot_health(browser: Browser) -> None:
    """A desk whose newest change is worse."""
    with two_weeks() as lab, closing(Serving(lab, {"t": "dana"})) as serving:
        page = open_page(browser, f"{serving.address}?token=t&page=Run", height=583)
        press(page, "v4 is worse")
        page.get_by_role("table", name="By version").wait_for()
        shoot(page, "health")


def fit_window_to_cell(page: Page, content: str = ".study-cell") -> None:
    hidden = sum(page.locator(".reading").evaluate_all("all => all.map(one => one.scrollHeight - one.clientHeight)"))
    cell = page.locator(".jp-Cell", has=page.locator(content))
    height = cell.evaluate("cell => cell.offsetHeight") + hidden
    page.set_viewport_size({"width": 1280, "height": height + BARS})
    page.wait_for_timeout(1000)
    cell.evaluate("cell => cell.scrollIntoView()")


def shoot_colleague(page: Page) -> None:
    page.locator(".review .diff-row").first.wait_for()
    shoot(page, "review")
    page.get_by_label("Reason").fill("We know these columns when we predict.")
    press(page, "Approve")
    page.get_by_text("You have approved it.").wait_for()
    press(page, "All experiments")
    page.set_viewport_size({"width": 1280, "height": 960})
    page.locator(".experiment .diff-row").first.wait_for()
    shoot(page, "study")
    page.close()


def shoot_team(browser: Browser) -> None:
    """The first tutorial, while a diagnosis runs and two remedies wait for Dana."""
    tutorial = v4.reads(INCIDENT.read_text("utf-8"))
    *setup, start = [cell.source for cell in tutorial.cells if cell.cell_type == "code"][:3]
    tutorial.cells = [v4.new_code_cell("\n".join([*setup, start.removesuffix("run")])), v4.new_code_cell("run")]
    notebook = Path("notebooks", "incident.ipynb").resolve()
    notebook.parent.mkdir()
    notebook.write_text(v4.writes(tutorial), "utf-8")
    with jupyterlab(browser, notebook) as page:
        page.get_by_text("1.1 of 2.9 say yes").wait_for()
        page.get_by_text("0.7 of 2.9 say yes").wait_for()
        fit_window_to_cell(page, "main.run")
        shoot(page, "team")


def shoot_versions(browser: Browser) -> None:
    """Two versions of a run, which differ in a parameter."""
    Path("pipeline.py").write_text(PIPELINE, "utf-8")
    with hx.Lab(pool="inline", owner="dana") as lab, closing(Serving(lab, {"t": "dana"})) as serving:
        run = lab.start(runpy.run_path("pipeline.py")["dag"], run_id="digits")
        run.wait()
        run.set_params("model", {"C": 10}, reason="the model underfits").wait()
        run.wait()
        page = open_page(browser, f"{serving.address}?token=t&page=Compare")
        page.locator("[data-node=model]").wait_for()
        shoot(page, "compare")


if __name__ == "__main__":
    main()
