"""A conversation on the dashboard and in a user's own app."""

from contextlib import closing
from pathlib import Path

import pytest
from playwright.sync_api import expect

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint
from tests.browser.accessibility import axe, faults, settled  # noqa: F401  # a fixture
from tests.tools import shop
from tests.tools.desk import ME, request

from .conftest import PHONE, Serving
from .keyboard import press

pytestmark = [pytest.mark.slow, pytest.mark.timeout(240)]

AS_WRITTEN = [
    r"2*3*4 and \(x\)",
    "<img src=x onerror=alert(1)>",
    "[a](javascript:alert(1))",
    "[note]: http://127.0.0.1",
]
TICKET = "\n\n".join(["kettle", *AS_WRITTEN, "![photo](http://127.0.0.1/photo.png)", "z" * 200])
APP = """
import panel as pn
import hexdag_lab as hx
from hexdag_lab import widgets
from tests.tools import shop

lab = hx.Lab(pool="inline", store="memory://", owner="dana")
run = lab.start(hx.Dag.of(shop.work), inputs={"tickets": {1: "a kettle", 0: "a lid"}, "url": "URL"})
ticket = pn.widgets.Select(options=[1, 0])
pn.Column(ticket, widgets.Conversation(run, "work", ticket, by="dana")).servable()
"""


@pytest.fixture
def url():
    with ScriptedEndpoint(shop.clerk, fresh_ids=True) as model:
        yield model.url


@pytest.mark.parametrize("device", [{}, {**PHONE, "color_scheme": "dark"}], ids=["light desktop", "dark phone"])
def test_an_item_is_read_approved_and_rewound_by_keyboard(device, url, pages, axe):  # noqa: F811
    with hx.Lab(pool="inline", store="memory://", owner=ME) as lab, closing(Serving(lab, {"t": ME})) as serving:
        lab.start(hx.Dag.of(shop.work), inputs={"tickets": [TICKET], "url": url})
        request(lab)
        page = pages.open(f"{serving.address}?token=t&page=Run&node=work", **device)
        page.locator(".item-grid tbody").get_by_role("row").filter(has_text="kettle").click(timeout=90_000)
        talk = page.get_by_role("region", name="Conversation: Item 0")
        talk.get_by_role("button", name="more", exact=True).press("Enter")  # it repeats the item, so it is folded
        for text in AS_WRITTEN:
            talk.get_by_text(text, exact=True).wait_for()
        assert (talk.locator("img").count(), talk.get_by_role("link").all_inner_texts()) == (0, ["[image: photo]"])
        assert talk.evaluate("(talk) => talk.scrollWidth <= Math.min(talk.clientWidth, innerWidth)")
        page.evaluate(axe)
        assert settled(lambda: faults(page)) == []
        press(talk.get_by_role("button", name="Approve"))
        talk.locator("strong", has_text="refunded").wait_for()
        assert talk.locator("[data-role=model]").count() == 1
        talk.get_by_role("button", name="Edit").first.press("Enter")
        expect(talk.get_by_label("Another result")).to_be_focused()
        page.keyboard.press("Control+A")
        page.keyboard.type('{"price": 0}')
        page.keyboard.press("Tab")
        page.keyboard.press("Enter")
        expect(talk.get_by_role("group", name="After the rewind")).to_contain_text("It was free.", timeout=60_000)
        expect(talk.get_by_role("group", name="In the run")).to_contain_text(f"approved by {ME}")
        assert settled(lambda: faults(page)) == []
        left, right = (side.bounding_box() for side in talk.locator(".parted > *").all())
        assert left["y"] == right["y"]
        talk.get_by_role("button", name="Ask again").last.press("Enter")
        talk.get_by_role("button", name="Start the trial").press("Enter")
        expect(talk.get_by_role("group", name="After the rewind")).to_contain_text("refund(", timeout=60_000)
        assert pages.errors == []


def test_the_widget_follows_its_item_and_takes_a_vote(url, start, port, pages, tmp_path):
    (tmp_path / "app.py").write_text(APP.replace("URL", url))
    where = ["--address=127.0.0.1", f"--port={port}", f"--allow-websocket-origin=127.0.0.1:{port}"]
    start("panel", "serve", "app.py", *where, PYTHONPATH=str(Path(__file__).parents[2])).line("process id", 120)
    page = pages.open("about:blank")
    page.set_default_timeout(90_000)
    page.goto(f"http://127.0.0.1:{port}/app")
    page.get_by_text("a kettle").wait_for()
    page.get_by_role("combobox").select_option("0")
    page.get_by_text("a lid").wait_for()
    page.get_by_role("button", name="Approve").click()
    page.get_by_text("It is refunded.").wait_for()
    assert pages.errors == []
