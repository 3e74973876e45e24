"""Logins fail closed, with `hexdag-lab serve` and with Panel's own server, and keep other hosts out."""

from __future__ import annotations

import json
import re
import socket
import subprocess
import sys
from pathlib import Path

import httpx
import pytest

import hexdag_lab as hx
from tests.cli.conftest import Shell

DASHBOARD = Path(__file__).parents[2] / "notebooks" / "dashboard.py"
RUN = "payroll"  #: each page that shows the lab names it
ELSEWHERE = [{"Host": "lab.example.org"}, {"X-Forwarded-For": "192.0.2.7"}]


@pytest.fixture
def users(shell: Shell) -> Path:
    """A file of logins, as Notepad saves it, beside dana's lab."""
    with hx.Lab(pool="inline", store=f"sqlite:///{shell.home}/.hexdag/lab.db", owner="dana") as lab:
        lab.start(hx.Dag.of(hx.NodeSpec("one", lambda: 1)), run_id=RUN).wait(30)
    path = shell.home / "users.json"
    path.write_text('{"dana": "swordfish"}', "utf-8-sig")
    return path


def line_with(text: str, server: subprocess.Popen[str]) -> str:
    assert server.stdout is not None
    return next(line for line in server.stdout if text in line)


def page(address: str, password: str = "", headers: dict[str, str] | None = None) -> str:
    """The page at an address, after dana's name and a password were typed if there is one."""
    with httpx.Client(trust_env=False, timeout=60, headers=headers) as browser:
        if password:
            browser.post(httpx.URL(address).join("/login"), data={"username": "dana", "password": password})
        return browser.get(address).text


def shows(text: str, address: str, password: str = "", headers: dict[str, str] | None = None) -> bool:
    """Whether a page has a text. A slow server sends a page without its first data, so this asks again."""
    return any(text in page(address, password, headers) for _ in range(5))


def served_by_panel(shell: Shell, *options: str) -> tuple[subprocess.Popen[str], str]:
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    shell.command = [sys.executable, "-m", "panel"]
    server = shell.start("serve", str(DASHBOARD), f"--port={port}", "--address=127.0.0.1", *options)
    line_with("Starting Bokeh server with process id", server)
    return server, f"http://127.0.0.1:{port}/dashboard"


@pytest.mark.slow
@pytest.mark.usefixtures("users")
def test_serve_does_not_start_without_its_logins_and_says_why(shell: Shell) -> None:
    assert f"{shell.home / 'user.json'}: No such file" in shell("serve", "--port=0", "--basic-auth=user.json", code=2)
    assert "needs its key" in shell("serve", "--port=0", "--oauth-provider=github", code=2)


@pytest.mark.slow
def test_a_program_that_serves_the_dashboard_needs_its_logins_too(tmp_path: Path) -> None:
    from hexdag_lab.views.web import dashboard

    with hx.Lab(pool="inline", store="memory://") as lab, pytest.raises(ValueError, match="No such file"):
        dashboard.serve(lab, {}, basic_auth=str(tmp_path / "users.json"))


@pytest.mark.slow
def test_the_name_of_a_file_that_was_moved_is_no_password(shell: Shell, users: Path) -> None:
    server = shell.start("serve", "--port=0", "--basic-auth=users.json")
    address = re.findall(r"(http\S+)\?token=", line_with("token=", server))[0]
    users.unlink()
    assert shows("Signed in as dana (login)", address, "swordfish")
    assert RUN not in page(address, "users.json")


@pytest.mark.slow
@pytest.mark.usefixtures("users")
def test_panels_server_gives_the_owner_a_token_and_shows_nothing_without_it(shell: Shell) -> None:
    server, address = served_by_panel(shell)
    assert RUN not in page(address)
    agent, token = re.findall(r"to vote as (\S+), .*token=(\S+)", line_with("token=", server))[0]
    assert agent == "dana"
    for headers in [{}, *ELSEWHERE]:
        for query in ("", "?token=guess"):
            text = page(address + query, headers=headers)
            assert ("This lab is not public" in text, RUN in text) == (True, False)
        assert shows("Signed in as dana (token)", f"{address}?token={token}", headers=headers)


@pytest.mark.slow
def test_panels_server_lets_nobody_in_by_the_name_of_a_missing_file(shell: Shell, users: Path) -> None:
    users.unlink()
    server, address = served_by_panel(shell, "--basic-auth=users.json", "--cookie-secret=of this test")
    text = page(address, "users.json")
    assert ("Nobody can log in" in text, RUN in text) == (True, False)
    assert "users.json: No such file" in line_with("nobody can log in", server)
    users.write_text(json.dumps({"dana": "swordfish"}))
    assert shows("Signed in as dana (login)", address, "swordfish", ELSEWHERE[1])
    users.unlink()
    assert shows("Signed in as dana (login)", address, "swordfish")
    assert RUN not in page(address, "users.json")


def cookies_after_login(address, password):
    """The cookies of a browser that has logged in as dana, but has not opened a page yet."""
    form = {"username": "dana", "password": password}
    return httpx.post(httpx.URL(address).join("/login"), data=form, trust_env=False, timeout=60).cookies


def sees_lab(address, cookies):
    """Open a page with some cookies, which it may change."""
    with httpx.Client(trust_env=False, timeout=60, cookies=cookies.jar) as browser:
        return any(RUN in browser.get(address).text for _ in range(3))


@pytest.mark.slow
def test_only_a_login_with_the_real_password_counts_and_it_outlives_a_restart(shell, users):
    shell.environment["PANEL_COOKIE_SECRET"] = "of this test"
    command = shell.command

    server, address = served_by_panel(shell, "--basic-auth=user.json")
    mistyped = [cookies_after_login(address, "user.json") for _ in range(3)]
    users.with_name("user.json").write_text('{"dana": "swordfish"}')
    assert not sees_lab(address, mistyped[0]), "the file has appeared before the app was loaded"
    assert "user" not in mistyped[0], "so the next visit leads to the form"
    server.terminate()

    users.write_text('{"dana": "swordfish"}')
    server, address = served_by_panel(shell, "--basic-auth=users.json")
    early = cookies_after_login(address, "swordfish")
    assert sees_lab(address, early), "it has logged in before the app was loaded"
    assert not sees_lab(address, mistyped[1])
    late = cookies_after_login(address, "swordfish")
    server.terminate()

    users.write_text('{"dana": "swordfish", "marie": "a new colleague"}')
    shell.command = command
    server = shell.start("serve", "--port=0", "--basic-auth=users.json")
    address = re.findall(r"(http\S+)\?token=", line_with("token=", server))[0]
    for cookies, status in [(early, 200), (late, 200), (mistyped[2], 401)]:
        assert httpx.get(f"{address}api/health", cookies=cookies, trust_env=False).status_code == status
        assert sees_lab(address, cookies) == (status == 200)


@pytest.mark.slow
@pytest.mark.usefixtures("users")
def test_with_oauth_only_the_named_logins_may_look(shell):
    from tornado.web import create_signed_value

    oauth = ["--oauth-provider=generic", "--oauth-key=id", "--oauth-secret=s3cret", "--cookie-secret=of this test"]
    server = shell.start("serve", "--port=0", *oauth, "--login=d@example.org=dana")
    address = re.findall(r"(http\S+)\?token=", line_with("token=", server))[0]

    def cookies_of(login):  # as Panel sets them after the provider's answer
        return httpx.Cookies({"user": create_signed_value("of this test", "user", login).decode()})

    for login, is_named in [("d@example.org", True), ("dana", False), ("stranger@example.org", False)]:
        assert sees_lab(address, cookies_of(login)) == is_named
        for path in ("api/health", "metrics"):
            assert httpx.get(address + path, cookies=cookies_of(login), trust_env=False).is_success == is_named
    # Its author could join that session by websocket.
    assert not sees_lab(f"{address}?bokeh-session-id=chosen-by-a-link", cookies_of("d@example.org"))


@pytest.mark.slow
def test_panels_server_says_on_the_page_that_a_folder_is_no_store(shell):
    shell.environment["HEXDAG_STORE"] = str(shell.home / ".hexdag")
    server, address = served_by_panel(shell)
    assert "HEXDAG_STORE names no store" in page(address)
    assert "use one of" in line_with("HEXDAG_STORE: ", server)
