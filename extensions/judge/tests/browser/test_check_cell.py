"""From *Check this notebook* to a fixed cell, and from a search that waits to its start on the fixed code."""

from __future__ import annotations

import re
from typing import Any

import pytest
from playwright.sync_api import expect

from extensions.judge.tests.browser.installed_jupyter import (  # noqa: F401
    JARGON,
    LOAD,
    MODEL,
    NEIGHBOURS,
    PATIENCE,
    SCORE,
    opened,
    screenshot,
    server,
)
from tests.runtime.kit import until

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]
SCALE = """from sklearn.preprocessing import StandardScaler
scaler = StandardScaler()
X_train = scaler.fit_transform(X_train)
X_test = scaler.fit_transform(X_test)"""
FIXED = SCALE.replace("fit_transform(X_test)", "transform(X_test)")
COMPARE = """from sklearn.linear_model import LogisticRegression
from sklearn.naive_bayes import GaussianNB
from sklearn.tree import DecisionTreeClassifier
models = {"line": LogisticRegression(), "bayes": GaussianNB(), "tree": DecisionTreeClassifier(random_state=0)}
for name, model in models.items():
    model.fit(X_train, y_train)
    print(name, model.score(X_test, y_test))"""
SAVE = 'import joblib\njoblib.dump({"scaler": scaler, "model": models["tree"]}, "model.pkl")'
#: Only our run of the file has no kernel.
ENDLESS_IN_CHECK = 'import sys, time\nwhile "ipykernel" not in sys.modules:\n    time.sleep(0.1)'
MAX_WORDS = 100  #: of a card with its folds, its figures and its code
CELLS = ["# A circle", LOAD, SCALE, COMPARE, SAVE]


def test_a_finding_leads_to_its_cell_and_its_fix_is_approved_undone_and_searched_on(opened: Any) -> None:  # noqa: F811
    book = opened(CELLS)
    page, view = book.page, book.view
    finding = view.locator('[data-check="refitted_on_test"][data-state="failed"]')
    page.get_by_role("button", name="Check this notebook").click()
    expect(view.locator(".answer")).to_contain_text(re.compile(r"0\.\d+ on 160 test rows"), timeout=PATIENCE)
    book.button("Let agents improve it").wait_for()
    assert not JARGON.search(view.inner_text())
    view.get_by_text("Where the model is wrong").click()
    expect(view.get_by_role("img", name=re.compile("Confusion matrix"))).to_be_visible()
    screenshot(page, "check 1 report")
    wide = page.viewport_size
    page.set_viewport_size({**wide, "width": 700})
    book.button("Fix it").scroll_into_view_if_needed()
    expect(book.button("Fix it")).to_be_in_viewport()
    screenshot(page, "check 1 narrow")
    page.set_viewport_size(wide)

    finding.get_by_role("button", name=re.compile("line 4")).click()
    expect(page.locator(".jp-Cell.jp-mod-active .cm-content")).to_contain_text("StandardScaler")
    finding.get_by_role("button", name="Fix it").click()
    approve = book.button("Approve and update my cells")
    approve.scroll_into_view_if_needed()
    expect(view.get_by_role("group", name="Scores")).to_contain_text(re.compile(r"0\.\d+ → 0\.\d+"))
    expect(view.locator(".review")).to_contain_text("scaler.transform(X_test)")
    screenshot(page, "check 2 fix")
    assert book.saved_text(2) == SCALE
    approve.click()
    until(lambda: book.saved_text(2) == FIXED, 60)
    screenshot(page, "check 3 approved")
    book.button("Undo").click()
    until(lambda: book.saved_text(2) == SCALE, 60)
    assert "160 test rows" in "".join(book.saved()[-1]["outputs"][0]["data"]["text/plain"])

    page.get_by_role("button", name="Improve this notebook").click()
    book.view = view = page.locator(".jp-Cell", has_text="hx.improve()").locator(".study-cell")
    book.button("Search anyway").wait_for()
    screenshot(page, "check 4 waiting")
    book.button("Fix it").click()
    book.button("Approve and update my cells").click()
    view.get_by_text("Searching for up to 3 min").wait_for()
    expect(book.button("Undo")).to_be_in_viewport()
    assert book.saved_text(2) == FIXED
    expect(view.locator('[data-state="failed"]')).to_have_count(0)
    screenshot(page, "check 5 search")
    book.button("Undo").click()
    view.get_by_text("The search has ended").wait_for()
    until(lambda: book.saved_text(2) == SCALE, 60)
    screenshot(page, "check 6 undone")


def test_she_edits_a_cell_runs_all_reads_the_verdict_and_goes_back(opened: Any, pages: Any) -> None:  # noqa: F811
    book = opened(
        ["# A circle", LOAD, "df.head()", "# The model", MODEL, SCORE, "import hexdag_lab as hx\n\nhx.check()"]
    )
    page, view = book.page, book.view
    book.menu("Run", "Run All Cells")
    view.get_by_text("History (1 version)").wait_for()
    view.get_by_text("Cells", exact=True).click()
    expect(view.locator(".cell-node.is-dimmed")).to_have_text(["[2]df.head()"])

    book.editor(4).click()
    page.keyboard.press("Control+a")
    page.keyboard.insert_text(NEIGHBOURS)
    book.menu("Run", "Run All Cells")
    view.get_by_text("v2, against v1").wait_for()
    expect(view.locator(".headline")).to_contain_text("Keep it: it is better")
    expect(view.locator(".evidence .change")).to_contain_text(re.compile(r"0\.\d+ → 0\.\d+"))
    expect(view.get_by_role("img", name="95 % interval of the change")).to_have_count(2)
    expect(view.get_by_role("list", name="Changed lines")).to_contain_text("KNeighborsClassifier")
    expect(view.locator("button.leading")).to_have_text(["Let agents improve it"])
    assert len(view.inner_text().split()) < MAX_WORDS
    screenshot(page, "edit 1 card")
    view.get_by_text("Cells", exact=True).click()
    view.get_by_text("Diff", exact=True).click()
    expect(view.locator(".diff-head")).to_contain_text("circle.ipynb, cell [8]")
    assert not JARGON.search(view.inner_text())

    view.locator(".cell-node").first.focus()
    page.keyboard.press("ArrowRight")
    expect(view.locator(".cell-node.is-changed")).to_be_focused()
    expect(view.locator("figcaption")).to_have_text(
        "[8] The model · uses X_train, y_train from [6] · gives model to [9]"
    )
    screenshot(page, "edit 1 verdict")
    book.editor(1).click()
    view.locator(".cell-node.is-changed").press("Enter")
    expect(page.locator(".jp-Cell.jp-mod-active .cm-content")).to_contain_text("KNeighborsClassifier")

    book.editor(4).click()
    page.keyboard.press("Control+a")
    page.keyboard.insert_text(MODEL)
    book.menu("Run", "Run All Cells")
    view.get_by_text("Take it back: it is worse").wait_for()
    expect(view).to_contain_text("This is the code of v1 again.")
    expect(view.locator("button.leading")).to_have_text(["Go back to v2"], timeout=PATIENCE)
    screenshot(page, "edit 2 loss")
    book.button("Go back to v2").click()
    view.get_by_text("Restored v2 in circle.ipynb").wait_for()
    expect(view.locator("button.leading")).to_have_text(["Restart and run all"])
    screenshot(page, "edit 3 restored")
    book.button("Restart and run all").click()
    page.get_by_role("button", name="Confirm Kernel Restart").click()
    view.get_by_text("You are back at v2").wait_for()
    book.button("Let agents improve it").wait_for()
    expect(book.editor(4)).to_contain_text("KNeighborsClassifier()", timeout=PATIENCE)

    book.editor(4).click()
    page.keyboard.press("Control+a")
    page.keyboard.insert_text(MODEL.replace("()", "(C=2)"))
    book.menu("Run", "Run All Cells")
    book.button("Keep anyway").click()
    view.get_by_text("Kept anyway, although it is worse").wait_for()
    book.save_until(lambda: "Kept anyway" in "".join(book.saved()[-1]["outputs"][0]["data"]["text/html"]))
    view.get_by_text("History (5 versions)").click()
    expect(view.locator('[data-version="5"]')).to_contain_text("kept anyway")
    screenshot(page, "edit 4 history")
    book.button("Restore v4").click()
    book.button("Yes, restore").click()
    view.get_by_text("Your code has changed since this report").wait_for()
    book.button("Check again").click()
    view.get_by_text("You are back at v4").wait_for()
    assert pages.errors == []
    book.menu("Kernel", "Shut Down Kernel")
    page.get_by_text("The kernel of this cell has stopped").wait_for()


def test_the_advice_to_renew_stale_outputs_is_a_button(opened: Any) -> None:  # noqa: F811
    book = opened([LOAD, MODEL, SCORE])
    page, view = book.page, book.view
    book.menu("Run", "Run All Cells")
    page.locator(".jp-OutputArea pre", has_text="accuracy 0").wait_for()
    book.editor(1).click()
    page.keyboard.press("Control+a")
    page.keyboard.insert_text(NEIGHBOURS)
    page.get_by_role("button", name="Check this notebook").click()
    warning = view.get_by_text("but a clean run gives")
    warning.wait_for()
    expect(view.locator("button.leading")).to_have_text(["Restart and run all"], timeout=PATIENCE)
    screenshot(page, "stale outputs")
    book.button("Restart and run all").click()
    page.get_by_role("button", name="Confirm Kernel Restart").click()
    expect(view.locator("button.leading")).to_have_text(["Let agents improve it"], timeout=PATIENCE)
    expect(warning).to_have_count(0)


def test_a_check_is_live_while_its_cell_runs_and_no_longer_runs_after_a_restart(opened: Any, server: Any) -> None:  # noqa: F811
    # A restart first interrupts the kernel. A check that has the time to notice that removes its outputs.
    check = "import signal\nimport hexdag_lab as hx\nsignal.signal(signal.SIGINT, signal.SIG_IGN)\nhx.check()"
    with server.default_settings():
        book = opened([LOAD, ENDLESS_IN_CHECK, MODEL, SCORE, check])
    page, view = book.page, book.view
    cell = page.locator(".jp-Cell", has_text="hx.check()")
    book.menu("Run", "Run All Cells")
    expect(view.locator(".cell-node.is-running")).to_contain_text("[2]", timeout=PATIENCE)
    expect(view.get_by_role("status")).to_contain_text("Running circle.ipynb")
    expect(cell.locator(".jp-InputPrompt")).to_have_text("[*]:")
    screenshot(page, "live 1 running")

    book.restart("Restart Kernel…")
    page.get_by_text("Nothing is lost: run the cell again").wait_for()
    expect(cell.get_by_text("Running")).to_have_count(0)
    expect(view.locator(".is-running")).to_have_count(0)
    screenshot(page, "live 2 restarted")
    book.save_until(lambda: "It had not finished" in str(book.saved()[-1]["outputs"]))
