"""From *Improve this notebook* to her changed cells, in a JupyterLab that has only what `pip install` gives it."""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import expect

from extensions.judge.tests.browser.installed_jupyter import (
    JARGON,
    LOAD,
    MODEL,
    NEIGHBOURS,
    PATIENCE,
    SCORE,
    Notebook,
    screenshot,
    write_notebook,
)
from extensions.judge.tests.browser.installed_jupyter import opened as opened
from extensions.judge.tests.browser.installed_jupyter import server as server
from tests.browser.conftest import PHONE, JupyterLab, Pages, Start, dashboard_of
from tests.runtime.kit import until

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]
CELLS = ["# A circle", LOAD, "# The model\nA logistic regression is a start.", MODEL, SCORE]
#: a cell that gets to the review with one experiment
ONE_EXPERIMENT = f"""import hexdag_lab as hx
study = hx.improve(lab=hx.Lab(pool="inline"), agents=[], folds=1)
study.submit(cells={{4: {NEIGHBOURS!r}}}, reason="<img src=x onerror=alert(1)> round").wait()
study.propose();"""
#: What a busy machine can do to a page: anywidget's time for a script to start is over before it has started, and the
#: widgets arrive during the last pause of ipywidgets' polling for them.
BUSY_PAGE = """{
  const later = setTimeout, arrived = Promise.withResolvers();
  AbortSignal.timeout = (milliseconds) => {
    const limit = new AbortController();
    queueMicrotask(() => limit.abort());
    later(arrived.resolve, milliseconds);
    return limit.signal;
  };
  const isPolling = () => new Error().stack.includes("get_model");
  window.setTimeout = (step, ...rest) => (isPolling() ? arrived.promise.then(step) : later(step, ...rest));
}"""


def get_a_review(book: Notebook, pages: Pages) -> None:
    """She asks Marie, who approves on her phone."""
    book.button("Request a review").click()
    book.page.keyboard.type("marie\n")
    phone = pages.open(book.view.locator(".address").inner_text(), **PHONE)
    approve = phone.get_by_role("button", name="Approve", exact=True)
    expect(approve).to_be_in_viewport(ratio=1, timeout=PATIENCE)
    expect(phone.locator(".evidence .pill")).to_be_in_viewport(ratio=1)
    expect(phone.get_by_text("you review it as marie")).to_be_in_viewport(ratio=1)
    phone.get_by_label("Reason").fill("a circle needs a curve")
    approve.tap()
    phone.get_by_text("You have approved it. Waits for").wait_for()
    screenshot(phone, "2 phone")
    assert not JARGON.search(phone.get_by_role("main").inner_text())
    phone.close()
    book.view.locator("footer .vote", has_text="a circle needs a curve").wait_for()
    screenshot(book.page, "2 reviewed")


@pytest.mark.alone  # on a busy machine, anywidget reports its own timeout as an error of the page
def test_she_presses_improve_watches_asks_a_colleague_approves_and_runs_all(opened: Any, pages: Pages) -> None:
    book = opened(CELLS)
    page, view = book.page, book.view
    page.get_by_role("button", name="Improve this notebook").click()
    view.get_by_text(re.compile(r"Accuracy 0\.\d+ on 160 test rows")).wait_for()
    view.get_by_text("Searching for up to 3 min").wait_for()
    expect(view.locator(".plan summary")).to_contain_text(re.compile(r"model predicts label.*\[2\] to \[5\] may"))
    view.locator(".tried .is-best", has_text="best").wait_for()
    view.locator(".tried tbody tr").nth(4).wait_for()
    expect(view.get_by_role("img", name=re.compile("best validation score"))).to_be_visible()
    screenshot(book.page, "1 search")
    book.button("All experiments in detail").click()
    view.locator(".experiment", has_text="circle.ipynb, cell [4]").scroll_into_view_if_needed()
    screenshot(book.page, "1 details")
    assert not JARGON.search(view.inner_text())

    page.keyboard.press("Control+s")  # while the focus is in our view
    until(lambda: book.saved()[-1]["outputs"])
    page.goto(page.url.replace("reset", ""))  # a reload loses neither the view nor its picture
    book.button("Review the best now").click()
    approve = book.button("Approve and update my cells")
    approve.scroll_into_view_if_needed()
    screenshot(book.page, "2 review")
    expect(view).to_contain_text("circle.ipynb, cell [4]")
    get_a_review(book, pages)
    assert not JARGON.search(view.inner_text())
    assert book.saved_text(3) == MODEL
    approve.evaluate("button => button.scrollIntoView({block: 'end'})")
    approve.click()
    view.get_by_text("your cells are updated").wait_for()
    expect(book.button("Undo")).to_be_in_viewport(ratio=1)
    expect(book.editor(3)).not_to_contain_text("LogisticRegression()")
    expect(view).to_contain_text("Your text still says “logistic regression”")
    until(lambda: book.saved_text(3) != MODEL)
    approved = book.saved_text(3)
    picture = "".join(book.saved()[-1]["outputs"][0]["data"]["text/html"])
    assert "better" in picture.lower()
    assert "OPEN" not in picture
    screenshot(book.page, "3 approved")

    book.button("Copy as Markdown").click()
    view.get_by_text("Paste it into your pull request").wait_for()
    markdown = page.evaluate("navigator.clipboard.readText()")
    for part in ("Verdict: better", "```diff", "cell [4]", "-model = LogisticRegression()", "a circle needs a curve"):
        assert part in markdown
    test_score = view.locator(".evidence .change strong").inner_text()

    book.button("Undo").click()
    until(lambda: book.saved_text(3) == MODEL)
    expect(view).to_contain_text("Undone. Your cells have the old code.")
    book.button("Update my cells").click()
    until(lambda: book.saved_text(3) == approved)
    expect(view).not_to_contain_text("Undone")

    book.restart("Restart Kernel and Run All Cells…")
    printed = page.locator(".jp-OutputArea pre", has_text=re.compile(r"^accuracy 0")).inner_text()
    assert printed.split() == ["accuracy", test_score]
    book.button("Search again").scroll_into_view_if_needed()
    expect(view).to_contain_text("your cells are updated")
    expect(view).not_to_contain_text("Your edit")
    screenshot(book.page, "4 run all")
    book.button("Search again").click()
    view.get_by_text(f"{printed.strip().capitalize()} on 160 test rows").wait_for()
    book.button("Stop").click()
    view.get_by_text(re.compile(r"The search has ended: .* stopped it")).wait_for()
    assert view.get_by_text("failed").count() == 0
    screenshot(book.page, "5 stopped")
    assert pages.foreign() == []
    assert pages.errors == []


def test_her_edit_during_the_review_stays_and_a_reason_is_text(opened: Any) -> None:
    book = opened([*CELLS, ONE_EXPERIMENT])
    book.append(1, "  # not saved yet")
    book.menu("Run", "Run All Cells")
    approve = book.button("Approve and update my cells")
    approve.wait_for()
    assert book.saved_text(1).endswith("# not saved yet")
    expect(book.view).to_contain_text("<img src=x onerror=alert(1)> round")
    expect(book.view).to_contain_text("circle.ipynb, cell [2]")  # the fourth from the top
    assert book.page.locator("img[src=x]").count() == 0

    book.append(3, "  # mine")
    approve.click()
    book.view.get_by_text("you have edited cell [2]").wait_for()
    expect(book.editor(3)).to_contain_text("LogisticRegression().fit(X_train, y_train)  # mine")
    book.button("Copy").click()
    book.button("Copied").wait_for()
    assert book.page.evaluate("navigator.clipboard.readText()") == NEIGHBOURS
    screenshot(book.page, "6 edited")


def test_a_search_goes_on_after_a_restart_and_a_second_tab_gets_the_approved_cells(
    opened: Any, server: JupyterLab, pages: Pages
) -> None:
    call = 'hx.improve(lab=hx.Lab(pool="inline"), agents=[hx.Tuner()], folds=1, seconds=600)'
    book = opened([*CELLS, f"import hexdag_lab as hx\n{call}"])
    improve = book.page.get_by_role("button", name="Improve this notebook")
    improve.click()
    book.button("Review the best now").wait_for()
    with dashboard_of(book.path.parent) as address:
        board = pages.open(f"{address}&page=Studies")
        status = board.locator(".title-row").first
        expect(status).to_contain_text("Running", timeout=PATIENCE)
        book.restart("Restart Kernel…")
        expect(status).to_contain_text("Interrupted", timeout=PATIENCE)
        screenshot(board, "7 dashboard")
        board.close()
    book.page.get_by_text("Nothing is lost: run the cell again").wait_for()
    expect(book.view).to_contain_text("The search is interrupted.")
    expect(book.view).not_to_contain_text(re.compile("running|Searching", re.IGNORECASE))
    screenshot(book.page, "7 restarted")
    improve.click()
    book.button("Review the best now").click()
    book.button("Approve and update my cells").wait_for()
    book.save_until(lambda: "Verdict" in str(book.saved()[-1]["outputs"]))
    assert "circle/s1" in str(book.saved()[-1]["outputs"])

    second = Notebook(server, pages, book.path, script=BUSY_PAGE)
    second.button("Approve and update my cells").wait_for()
    book.button("Approve and update my cells").click()
    until(lambda: book.saved_text(3) != MODEL, 60)
    approved = book.saved_text(3)
    second.view.get_by_text("Approved").first.scroll_into_view_if_needed()
    screenshot(second.page, "8 second tab")
    second.view.get_by_text("your cells are updated").wait_for()
    second.append(1, "  # mine")
    second.save_until(lambda: book.saved_text(1).endswith("# mine"))
    assert book.saved_text(3) == approved


def test_she_sees_flags_and_notes_and_prefers_the_simpler_experiment(opened: Any) -> None:
    longer = f"{NEIGHBOURS}\nunused = 1\nspare = 2"
    call = f"""import hexdag_lab as hx
team = [hx.Agent(name, "executor") for name in ("ann", "bob")]
study = hx.improve(lab=hx.Lab(pool="inline"), agents=team, folds=1, experiments=4)
study.submit(cells={{4: {longer!r}}}, by="bob").wait().flag("too long", by="ann")
study.submit(cells={{4: {NEIGHBOURS!r}}}, by="ann").wait()
study.submit(cells={{4: {MODEL.replace("()", "(C=2)")!r}}}, by="ann").wait().flag("a line again")
study.note("it is round", by="ann");"""
    book = opened([CELLS[0], LOAD.replace(", random_state=0", ""), *CELLS[2:], call])
    book.menu("Run", "Run All Cells")
    book.view.get_by_text("ann notes it is round").wait_for()
    for text in ("flagged by ann: too long", "or 4 experiments", "The split has no random_state"):
        expect(book.view).to_contain_text(text)
    screenshot(book.page, "11 team")
    book.button("All experiments in detail").click()
    book.view.get_by_role("row", name=re.compile("e3 Set aside")).scroll_into_view_if_needed()
    screenshot(book.page, "11 team details")
    book.view.get_by_label("Who joins").select_option("tuner")
    book.button("Review the best now").click()
    book.view.locator(".doubts", has_text="ann flagged e1, a part of this change").wait_for()
    book.button("Reject this, and review the simpler experiment e2").click()
    book.view.get_by_text("ann proposed this").wait_for()
    screenshot(book.page, "11 simpler")
    book.button("Approve and update my cells").click()
    until(lambda: book.saved_text(3) == NEIGHBOURS, 60)


def test_a_module_is_updated_and_undone_with_her_cells_unless_she_has_edited_the_same_line(
    opened: Any, tmp_path: Path
) -> None:
    old = "def features(df):\n    return df[['a', 'c']]\n"
    new = old.replace("'c'", "'b'")
    module = tmp_path / "columns.py"
    module.write_text(old)
    load = "from columns import features\n" + LOAD.replace('df[["a", "b"]]', "features(df)")
    call = ONE_EXPERIMENT.replace("reason=", f"files={{'columns.py': {new!r}}}, reason=")
    book = opened([CELLS[0], load, *CELLS[2:], call])
    book.menu("Run", "Run All Cells")
    book.button("Approve and update my cells").wait_for()
    book.append(3, "\nmine = 1")  # not saved
    book.button("Approve and update my cells").click()
    book.view.get_by_text("and columns.py. Restart the kernel").wait_for()
    expect(book.view).to_contain_text("has not been measured")
    until(lambda: book.saved_text(3) == f"{NEIGHBOURS}\nmine = 1", 60)
    assert module.read_text() == new
    screenshot(book.page, "10 module")

    edited = new.replace("'b'", "'d'")
    module.write_text(edited)
    book.button("Undo").click()
    book.view.get_by_text("Nothing was undone").wait_for()
    screenshot(book.page, "10 module edited")
    expect(book.editor(3)).to_contain_text("KNeighborsClassifier()")
    assert module.read_text() == edited

    module.write_text(f"{new}# mine\n")
    book.append(3, "2")
    book.button("Undo").click()
    book.button("Update my cells and columns.py").wait_for()
    until(lambda: book.saved_text(3) == f"{MODEL}\nmine = 12", 60)
    assert module.read_text() == f"{old}# mine\n"


def test_without_our_extension_she_gets_the_text_to_copy(start: Start, pages: Pages, tmp_path: Path) -> None:
    settings = tmp_path / "config" / "labconfig"
    settings.mkdir(parents=True)
    (settings / "page_config.json").write_text(json.dumps({"disabledExtensions": {"hexdag-lab": True}}))
    server = JupyterLab(start, tmp_path, tmp_path)
    book = Notebook(server, pages, write_notebook(tmp_path / "work", [*CELLS, ONE_EXPERIMENT]))
    assert book.page.get_by_role("button", name="Improve this notebook").count() == 0
    book.menu("Run", "Run All Cells")
    book.button("Approve and update my cells").click()
    book.view.get_by_text("Copy the new text below").wait_for()
    book.button("Copy").click()
    book.button("Copied").wait_for()
    screenshot(book.page, "9 no extension")
    assert book.page.evaluate("navigator.clipboard.readText()") == NEIGHBOURS
    assert book.saved_text(3) == MODEL


def test_a_pull_into_the_open_notebook_survives_her_next_save(opened: Any) -> None:
    book = opened(CELLS)

    def pull(old: str, new: str) -> None:
        book.path.write_text(book.path.read_text().replace(old, new))

    book.append(1, "  # mine")
    pull("LogisticRegression().fit", "LogisticRegression(C=3).fit")
    pull("import pandas as pd", "import pandas as pd, numpy")  # another line of the cell that she has edited
    book.save_until(lambda: book.saved_text(1).endswith("# mine"))
    assert "C=3" in book.saved_text(3)
    assert book.saved_text(1).startswith("import pandas as pd, numpy")

    book.append(3, "  # mine too")
    pull("C=3", "C=9")
    book.page.get_by_text("in a cell that you edited").wait_for()
    book.save_until(lambda: book.saved_text(3).endswith("C=3).fit(X_train, y_train)  # mine too"))
    assert book.saved()[4]["cell_type"] == "raw"
    assert "C=9" in book.saved_text(4)
    assert book.page.locator(".jp-Dialog").count() == 0

    expect(book.page.locator(".lm-TabBar-tab.jp-mod-dirty")).to_have_count(0)
    pull("A circle", "A ring")  # no pull changes prose, so JupyterLab asks as it always does
    book.save_until(book.page.locator(".jp-Dialog").count)
    book.page.locator(".jp-Dialog").get_by_role("button", name=re.compile("Reload|Revert")).click()
    book.page.locator(".jp-Cell", has_text="A ring").wait_for()
    book.append(1, " again")
    book.save_until(lambda: book.saved_text(1).endswith("# mine again"))


def test_a_rename_reaches_her_imports_and_the_right_one_of_two_equal_cells(opened: Any) -> None:
    twin = "print(lr.n_features_in_)"
    cells = [LOAD, MODEL.replace("model =", "lr ="), SCORE.replace("model", "lr"), twin]
    cells.append("from sklearn.dummy import DummyClassifier\nlr = DummyClassifier().fit(X_train, y_train)")
    call = 'hx.improve(lab=hx.Lab(pool="inline"), agents=[hx.Tuner()], folds=1, experiments=1)'
    book = opened([*cells, twin, f"import hexdag_lab as hx\n{call}"])
    book.menu("Run", "Run All Cells")
    book.button("Approve and update my cells").click()
    until(lambda: book.saved_text(3) == "print(hgb.n_features_in_)", 60)
    assert "import HistGradientBoostingClassifier" in book.saved_text(0)
    assert book.saved_text(5) == twin
    book.button("Undo").click()
    until(lambda: [book.saved_text(index) for index in range(6)] == [*cells, twin], 60)
