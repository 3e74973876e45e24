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


@pytest.mark.slow
def test_panels_server_says_on_the_page_that_a_folder_is_no_store(shell):
    shell.environment["HEXDAG_STORE"] = str(shell.home / ".hexdag")
    server, address = served_by_panel(shell)
    assert "HEXDAG_STORE names no store" in page(address)
    assert "use one of" in line_with("HEXDAG_STORE: ", server)
