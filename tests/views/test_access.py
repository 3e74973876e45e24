"""Who a session is: a token proves it, a login only where the lab's owner has said so; everybody else looks on."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from hexdag_lab.lab.connection.paths import login
from hexdag_lab.views.session.user_session import Identity
from hexdag_lab.views.web.access import (
    COOKIE,
    Access,
    hub_prefix,
    logins_of,
    owners,
    passwords_of,
    server_options,
    tokens_for,
)

TOKENS = {"secret": "marie", "other": "lea"}


def given(token: str) -> dict[str, list[bytes]]:
    return {"token": [token.encode()]}


@pytest.mark.parametrize(
    ("access", "arguments", "user", "who"),
    [
        (Access(TOKENS), given("secret"), None, Identity("marie", "token")),
        (Access(TOKENS), given("secret"), "eve", Identity("marie", "token")),
        (Access(TOKENS), given("guess"), None, None),
        (Access(TOKENS), given(""), None, None),
        (Access(TOKENS), {"token": [b"\xff\xfe"]}, None, None),
        (Access(TOKENS), {}, None, None),
        (Access({}), given(""), None, None),
        (Access(TOKENS), {}, "marie", Identity("marie", "login")),
        (Access(TOKENS), {}, "guest", None),
        (Access(TOKENS, open_logins=True), {}, "marie", None),
        (Access(TOKENS, {"m@x.org": "marie"}, open_logins=True), {}, "m@x.org", Identity("marie", "login")),
        (Access(TOKENS, {"m@x.org": "marie"}), {}, "marie", None),
    ],
)
def test_who_a_session_is(access: Access, arguments: dict[str, list[bytes]], user: str | None, who: object) -> None:
    assert access.identity(arguments, user) == who


def test_a_cookie_stands_for_its_token_with_the_login_that_got_it() -> None:
    access = Access(TOKENS)
    cookies = {f"{COOKIE}1": access.cookie(given("secret"), "eve"), f"{COOKIE}2": "of another server \udcff"}
    assert access.identity({}, "eve", cookies) == Identity("marie", "token")
    assert access.identity(given("other"), "eve", cookies) == Identity("lea", "token")
    assert access.identity({}, "bob", cookies) == Identity("bob", "login")
    assert access.identity({}, None, cookies) is None
    assert Access({"after a restart": "marie"}, {}).identity({}, "eve", cookies) is None
    assert access.cookie(given("guess"), None) == ""


def test_tokens_are_long_and_never_the_same() -> None:
    made = [token for _ in range(50) for token in tokens_for("a", "b")]
    assert len(set(made)) == 100
    assert min(map(len, made)) >= 32


def test_logins_are_pairs_also_where_a_login_has_an_equals_sign() -> None:
    assert logins_of(["m=1@x.org=marie", "lea=lea"]) == {"m=1@x.org": "marie", "lea": "lea"}
    assert logins_of([]) is None
    for wrong in ("marie", "=marie", "marie="):
        with pytest.raises(ValueError, match="LOGIN=AGENT"):
            logins_of([wrong])


@pytest.fixture
def users(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    for name in ("PANEL_COOKIE_SECRET", "PANEL_OAUTH_KEY", "PANEL_OAUTH_SECRET"):
        monkeypatch.delenv(name, raising=False)
    path = tmp_path / "users.json"
    path.write_text('{"marie": "swordfish"}')
    return path


def test_panels_server_gets_a_secret_of_its_own_unless_one_is_given(users: Path) -> None:
    one, two = (server_options(basic_auth=str(users)) for _ in range(2))
    assert one["basic_auth"] == {"marie": "swordfish"}
    assert one["cookie_secret"] != two["cookie_secret"]
    found = server_options(oauth_provider="github", cookie_secret="s", key="k", secret="t", redirect_uri=None)
    assert found == {"cookie_secret": "s", "oauth_provider": "github", "oauth_key": "k", "oauth_secret": "t"}
    assert server_options() == {}
    with pytest.raises(ValueError, match="cannot be combined"):
        server_options(basic_auth=str(users), oauth_provider="github")


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_logins_are_read_as_editors_save_them(users: Path, encoding: str) -> None:
    users.write_text(json.dumps({"rene\u0301e": "sw\xf6rd"}, ensure_ascii=False, indent=2), encoding, newline="\r\n")
    assert passwords_of(users) == {"ren\xe9e": "sw\xf6rd"}


@pytest.mark.parametrize(
    ("content", "why"),
    [
        (b"", "not valid JSON"),
        (b"marie: swordfish", "not valid JSON"),
        (b'{"marie": "swordfish",}', "line 1"),
        (b'"swordfish"', "not a JSON object"),
        (b'[["marie", "swordfish"]]', "not a JSON object"),
        (b"{}", "has no logins"),
        (b'{"marie": ""}', "the password of 'marie' must be text"),
        (b'{"marie": 1234}', "the password of 'marie' must be text"),
        (b'{"marie": {"password": "swordfish"}}', "the password of 'marie' must be text"),
        (b'{"": "swordfish"}', "the name '' must be text"),
        (b'{"marie": "swordfish "}', "begins or ends with a space"),
        (b'{"marie": "swordfish\\u0000"}', "has a control character"),
        (b'{"marie": "swordfish", "marie": "other"}', "2 passwords for 'marie'"),
        (b'{"ren\xe9e": "swordfish"}', "save the file as UTF-8"),
    ],
)
def test_a_malformed_file_of_logins_is_named_and_no_password_is(users: Path, content: bytes, why: str) -> None:
    users.write_bytes(content)
    with pytest.raises(ValueError, match=why) as raised:
        server_options(basic_auth=str(users))
    assert str(users) in str(raised.value)
    assert "swordfish" not in str(raised.value)


def test_a_name_that_is_no_file_of_logins_is_never_a_password(users: Path) -> None:
    for name, why in ((users.with_name("user.json"), "No such file"), (users.parent, "directory"), ("", "is empty")):
        with pytest.raises(ValueError, match=why):
            server_options(basic_auth=str(name))


@pytest.mark.usefixtures("users")
def test_oauth_needs_its_provider_its_key_and_its_secret(monkeypatch: pytest.MonkeyPatch) -> None:
    for options, why in (
        ({"oauth_provider": "github"}, "PANEL_OAUTH_KEY"),
        ({"oauth_provider": "github", "key": "k", "secret": ""}, "PANEL_OAUTH_SECRET"),
        ({"oauth_provider": ""}, "the name of its provider"),
        ({"key": "k", "secret": "s"}, "the name of its provider"),
    ):
        with pytest.raises(ValueError, match=why):
            server_options(**options)
    assert server_options(oauth_provider="pam")["oauth_provider"] == "pam"
    monkeypatch.setenv("PANEL_OAUTH_KEY", "k")
    monkeypatch.setenv("PANEL_OAUTH_SECRET", "s")
    assert server_options(oauth_provider="github")["oauth_provider"] == "github"


def test_tokens_go_to_those_who_can_vote_with_them() -> None:
    assert owners("root", ["dana", "lea", "dana"]) == ["dana", "lea"]
    assert owners("dana", ["dana", "lea"]) == owners("dana", []) == ["dana"]


def test_behind_jupyterhub_the_owner_is_the_hubs_user_and_the_path_is_the_proxys(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    assert hub_prefix() == ""
    monkeypatch.setenv("JUPYTERHUB_USER", "marie")
    monkeypatch.setenv("JUPYTERHUB_SERVICE_PREFIX", "/user/marie/")
    assert login() == "marie"
    assert hub_prefix() == "/user/marie/proxy/"
