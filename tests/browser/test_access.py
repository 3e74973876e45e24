"""Logging in for real: by name and password, through another host's OAuth; and who may talk to the server at all."""

from __future__ import annotations

import asyncio
import json
import re
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlencode, urlsplit

import pytest
from tornado.httpclient import HTTPClientError, HTTPRequest
from tornado.websocket import websocket_connect

from .conftest import Pages, Process, Start, approve_button, lab_script, open_proposals, without_token
from .keyboard import tab_to

pytestmark = [pytest.mark.timeout(180), pytest.mark.slow]


@pytest.fixture
def lab_process(start: Start, tmp_path: Path) -> Process:
    """A lab whose run waits for a decision on one proposal."""
    process = lab_script(start, tmp_path, "9", "marie")
    process.line("ready")
    return process


def served(start: Start, *options: str, **variables: str) -> str:
    process = start("hexdag-lab", "serve", "--port", "0", "--agent", "marie", *options, **variables)
    match = re.search(r"http://127\.0\.0\.1:\d+/", process.line("token="))
    assert match
    return match.group()


def test_a_password_makes_a_session_vote_under_its_name(
    lab_process: Process, start: Start, pages: Pages, tmp_path: Path
) -> None:
    (tmp_path / "users.json").write_text(json.dumps({"marie": "her password"}))
    page = pages.open(served(start, "--basic-auth", "users.json"))
    page.locator("input[name=username]").fill("marie")
    page.locator("input[name=password]").fill("her password")
    page.locator("input[type=submit], button[type=submit]").first.click()
    page.get_by_text("Signed in as marie (login)").wait_for(timeout=60_000)
    open_proposals(page)
    approve_button(page).click()
    assert "True APPLIED" in lab_process.line("ended")
    assert "('marie', 'login')" in lab_process.line("ended")


class Provider(BaseHTTPRequestHandler):
    """Another host where anybody may have an account: the least that an OAuth provider says."""

    user = "stranger"

    def do_GET(self) -> None:
        url = urlsplit(self.path)
        if url.path == "/authorize":
            asked = parse_qs(url.query)
            back = urlencode({"code": "c0de", "state": asked["state"][0]})
            self.send_response(302)
            self.send_header("Location", f"{asked['redirect_uri'][0]}?{back}")
            self.end_headers()
        else:
            self.tell({"email": self.user})

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.tell({"access_token": "t0ken", "token_type": "bearer"})

    def tell(self, data: dict[str, str]) -> None:
        body = json.dumps(data).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: Any) -> None:
        pass


@pytest.fixture
def provider() -> Iterator[str]:
    server = ThreadingHTTPServer(("127.0.0.1", 0), Provider)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    yield f"http://127.0.0.1:{server.server_port}"
    server.shutdown()
    server.server_close()


@pytest.mark.parametrize(
    ("user", "who"),
    [("m@example.org", "Signed in as marie (login)"), ("marie", "Your login may not see this lab")],
    ids=["one who is named", "one who only has the name"],
)
def test_of_those_who_log_in_elsewhere_only_they_look_whom_the_owner_has_named(
    lab_process: Process,
    start: Start,
    pages: Pages,
    provider: str,
    user: str,
    who: str,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(Provider, "user", user)
    address = served(
        start, "--oauth-provider", "generic", "--oauth-key", "id", "--oauth-secret", "s3cret",
        "--login", "m@example.org=marie",
        PANEL_OAUTH_AUTHORIZE_URL=f"{provider}/authorize", PANEL_OAUTH_TOKEN_URL=f"{provider}/token",
        PANEL_OAUTH_USER_URL=f"{provider}/user",
    )  # fmt: skip
    page = pages.open(address)
    page.get_by_text(who).wait_for(timeout=60_000)


def test_a_page_of_another_host_cannot_talk_to_the_server(lab_process: Process, address: str) -> None:
    async def talk(origin: str) -> int:
        url = without_token(address).replace("http://", "ws://") + "ws"
        try:
            connection = await websocket_connect(HTTPRequest(url, headers={"Origin": origin}), subprotocols=["bokeh"])
        except HTTPClientError as error:
            return error.code
        connection.close()
        return 101

    async def both() -> tuple[int, int]:
        return await talk("http://evil.example"), await talk(without_token(address).rstrip("/"))

    with ThreadPoolExecutor() as aside:  # playwright has an event loop in this thread
        foreign, own = aside.submit(asyncio.run, both()).result(30)
    assert foreign == 403
    assert own == 101


def test_a_colleague_rejects_with_the_keyboard_alone(lab_process: Process, start: Start, pages: Pages) -> None:
    process = start("hexdag-lab", "serve", "--port", "0", "--agent", "marie")
    match = re.search(r"http://127\.0\.0\.1:\d+/\?token=\S+", process.line("token="))
    assert match
    page = pages.open(match.group())
    approve_button(page).wait_for(timeout=60_000)
    tab_to(page.get_by_label("Why"))
    page.keyboard.type("not worth the time")
    tab_to(page.get_by_role("button", name="Reject"))
    page.keyboard.press("Enter")
    assert "False REJECTED" in lab_process.line("ended")
    page.get_by_text(re.compile("Rejected by marie")).first.wait_for(timeout=15_000)


def test_to_log_out_in_one_tab_ends_the_dashboard_and_the_widgets_in_the_others(
    lab_process: Process, start: Start, pages: Pages, tmp_path: Path, port: int
) -> None:
    (tmp_path / "users.json").write_text(json.dumps({"marie": "her password"}))
    app = "import hexdag_lab as hx\nfrom hexdag_lab import widgets\nwidgets.Approvals(hx.Lab(leader=False)).servable()"
    (tmp_path / "app.py").write_text(app)
    scripts = (str(Path(__file__).parents[2] / "notebooks" / "dashboard.py"), "app.py")
    options = (f"--port={port}", "--address=127.0.0.1", "--basic-auth=users.json", "--cookie-secret=s3cret")
    start(sys.executable, "-m", "panel", "serve", *scripts, *options).line("Starting Bokeh server with process id")
    dashboard = pages.open("about:blank")
    dashboard.context.route(re.compile("^https://"), lambda route: route.abort())  # Panel's own pages have a logo
    dashboard.goto(f"http://127.0.0.1:{port}/dashboard")
    dashboard.locator("input[name=username]").fill("marie")
    dashboard.locator("input[name=password]").fill("her password")
    dashboard.locator("input[type=submit], button[type=submit]").first.click()
    dashboard.get_by_role("link", name="Sign out").wait_for(timeout=60_000)
    widget, third = dashboard.context.new_page(), dashboard.context.new_page()
    widget.goto(f"http://127.0.0.1:{port}/app")
    assert widget.get_by_role("link", name="Sign out").get_attribute("href", timeout=60_000) == "/logout"
    third.goto(f"http://127.0.0.1:{port}/logout")
    for page in (dashboard, widget):
        page.get_by_text("You have signed out").wait_for()
        assert page.get_by_role("button", name="Approve").count() == 0
