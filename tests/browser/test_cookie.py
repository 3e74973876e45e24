"""The token in an address becomes a cookie at the first visit, and leaves the address."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from typing import Any
from urllib.parse import urlsplit

import httpx
import pytest
from playwright.sync_api import expect

import hexdag_lab as hx
from tests.depth import first_or_all

from .conftest import Pages, Serving, approve_button, tab

pytestmark = [pytest.mark.timeout(120), pytest.mark.slow]

TOKEN = "danas-secret"
DANA, NOBODY = "Signed in as dana (token)", "This lab is not public"
PROXIED = {"X-Forwarded-For": "192.0.2.7"}


@pytest.fixture
def proposed_lab() -> Iterator[hx.Lab]:
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        lab.add_agent(hx.Agent("sam", role="executor"))
        run = lab.start(hx.Dag.of(hx.NodeSpec("fit", lambda depth=2: depth)), run_id="r")
        run.wait(20)
        run.set_params("fit", {"depth": 3}, by="sam")
        yield lab


@pytest.fixture
def root(proposed_lab: hx.Lab) -> Iterator[str]:
    with closing(Serving(proposed_lab, {TOKEN: "dana", "sams-secret": "sam"})) as serving:
        yield serving.address


def history_of(page: Any) -> list[str]:
    return [entry["url"] for entry in page.context.new_cdp_session(page).send("Page.getNavigationHistory")["entries"]]


@pytest.mark.parametrize("prefix", first_or_all(["team/lab/", ""]))
def test_the_address_of_a_review_can_be_shared_and_only_its_owner_votes(
    proposed_lab: hx.Lab, pages: Pages, prefix: str
) -> None:
    with closing(Serving(proposed_lab, {TOKEN: "dana"}, prefix=prefix.rstrip("/"))) as serving:
        page = pages.open(f"{serving.address}{prefix}?token={TOKEN}")
        page.get_by_text("Review", exact=True).first.click(timeout=40_000)
        page.wait_for_function("location.href.includes('p1')")
        assert [url for url in history_of(page) if TOKEN in url] == []
        (cookie,) = page.context.cookies()
        assert (cookie["httpOnly"], cookie["sameSite"], cookie["path"]) == (True, "Lax", f"/{prefix.rstrip('/')}")
        assert TOKEN not in cookie["value"]

        pages.open(page.url).get_by_text(NOBODY).wait_for()
        page.reload()
        page.get_by_text(DANA).wait_for()
        approve_button(page).click()
        assert proposed_lab.proposal("r/p1").wait(30) == "APPLIED"
        assert [(ballot.voter, ballot.via) for ballot in proposed_lab.proposal("r/p1").tally.ballots] == [
            ("dana", "token")
        ]
    assert pages.errors == []


def test_each_server_has_its_own_cookie_and_the_latest_token_counts(
    proposed_lab: hx.Lab, root: str, pages: Pages
) -> None:
    with closing(Serving(proposed_lab, {"other": "dana"})) as other:
        page = pages.open(f"{root}?token={TOKEN}")
        for url in (f"{other.address}?token=other", f"{root}?token=sams-secret", f"{root}?token=wrong"):
            page.goto(url)
        page.get_by_text("Signed in as sam (token)").wait_for()
        assert "token" not in page.url
        page.goto(other.address)
        page.get_by_text(DANA).wait_for()


def test_a_frame_that_may_keep_no_cookie_is_signed_in(proposed_lab: hx.Lab, root: str, pages: Pages) -> None:
    page = pages.open(f"http://localhost:{urlsplit(root).port}/api/state")  # another site, as JupyterLab's often is
    page.set_content(f'<iframe src="{root}?token={TOKEN}" width="1200" height="800"></iframe>')
    approve_button(page.frame_locator("iframe")).click(timeout=40_000)
    assert proposed_lab.proposal("r/p1").wait(30) == "APPLIED"


def test_a_dashboard_in_a_layout_forgets_the_token_too(proposed_lab: hx.Lab, pages: Pages, monkeypatch: Any) -> None:
    import panel as pn

    from hexdag_lab.views.web import dashboard

    session = dashboard.session

    def in_layout(*given: Any, **options: Any) -> Any:
        return pn.Column("# Our lab", session(*given, **options))

    monkeypatch.setattr(dashboard, "session", in_layout)
    with closing(Serving(proposed_lab, {TOKEN: "dana"})) as serving:
        page = pages.open(f"{serving.address}?token={TOKEN}&mine=1")
        page.get_by_text(DANA).wait_for(timeout=40_000)
        page.wait_for_function("location.search === '?mine=1'")
        assert [url for url in history_of(page) if TOKEN in url] == []
        page.reload()
        page.get_by_text(DANA).wait_for(timeout=40_000)
    assert pages.errors == []


def test_behind_a_proxy_the_cookie_opens_the_pages_and_nothing_else(root: str) -> None:
    with httpx.Client(base_url=root, headers=PROXIED, trust_env=False, timeout=60) as browser:
        assert "This lab is not public" in browser.get("/?token=guess").text
        assert not browser.cookies
        assert "Secure" not in browser.get(f"/?token={TOKEN}").headers["Set-Cookie"]
        assert "This lab is not public" not in browser.get("/").text
        assert "This lab is not public" in browser.get("/?bokeh-session-id=chosen-by-a-link").text
        (value,) = browser.cookies.values()
        assert browser.get("/api/state").status_code == 401
        assert browser.get("/api/state", headers={"Authorization": f"Bearer {value}"}).status_code == 401
        assert "Secure" in browser.get(f"/?token={TOKEN}", headers={"X-Forwarded-Proto": "https"}).headers["Set-Cookie"]


def test_signing_out_empties_all_tabs_and_the_token_signs_in_again(root: str, pages: Pages) -> None:
    first = pages.open(f"{root}?token={TOKEN}")
    colleague = pages.open(f"{root}?token=sams-secret")
    second = first.context.new_page()
    second.goto(root)
    second.get_by_role("link", name="Sign out").click()
    first.get_by_text("You have signed out").wait_for()
    first.reload()
    first.get_by_text(NOBODY).wait_for()
    tab(colleague, "Runs")
    colleague.get_by_role("heading", name="Runs").wait_for()
    first.goto(f"{root}?token={TOKEN}")
    first.get_by_text(DANA).wait_for()


def test_back_and_forward_lead_through_the_pages(root: str, pages: Pages) -> None:
    page = pages.open(f"{root}?token={TOKEN}&page=Decide")
    for name in ("Runs", "Agents"):
        tab(page, name)
        page.wait_for_url(f"**page={name}*")
    for move, name in ((page.go_back, "Runs"), (page.go_back, "Decide"), (page.go_forward, "Runs")):
        move()
        expect(page.locator("nav [aria-current=page]")).to_contain_text(name)
