"""A store's password is in nothing that a command or an invitation prints, writes or starts."""

from __future__ import annotations

import logging
import re

import httpx
import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.hosts import HOSTS
from hexdag_lab.cli.main import parser
from tests import servers
from tests.cli.process_list import command_lines

PASSWORD = "S3cretPw"
GRAPH = "import hexdag_lab as hx\ndag = hx.Dag.of(hx.NodeSpec('one', lambda: 1))\n"
INLINE = "--pool inline"
#: the arguments of each command, in an order in which they work; any other command is called without
ARGUMENTS = {
    "runs": "", "run": f"night.py:dag {INLINE}", "attach": f"run-1 {INLINE}", "rerun": f"run-1 one {INLINE}",
    "retry": f"run-1 {INLINE}", "run-stale": f"run-1 {INLINE}", "set-result": f"run-1 one 2 {INLINE}",
    "revert": f"run-1 1 {INLINE}", "compare": "run-1 1 2", "diff": "run-1 1 2", "replay": "run-1", "story": "run-1 one",
    "vote": "run-1/p1 approve", "try": "run-1/p1", "answer": "run-1/one.1 yes", "judge": "run-1/p1 good",
    "trust": "claude", "mcp": "--install cursor --yes", "audit": "run-1", "export": "run-1 run.zip",
    "import": "run.zip", "finish": "run-1", "new": "project", "doctor": "--port 0", "key": "missing.key",
}  # fmt: skip
#: commands that go on until they are stopped: their arguments, and what they print once they work
SERVICES = {
    "up": (INLINE, "leads"),
    "standby": (INLINE, "hexdag-lab standby"),
    "serve": ("--port 0", "token="),
    "demo": (f"--yes --serve {INLINE}", "token="),
}
COMMANDS = [*ARGUMENTS, *sorted(parser()._subparsers._group_actions[0].choices.keys() - {*ARGUMENTS, *SERVICES})]


def printed(shell, *words):
    done = shell.run(*words)
    return done.stdout + done.stderr


@pytest.fixture
def store(tmp_path_factory):
    server = servers.redis(servers.redis_program(), tmp_path_factory.mktemp("redis"), "--requirepass", PASSWORD)
    yield server.url.replace("://", f"://:{PASSWORD}@")
    server.kill()


@pytest.mark.slow
@pytest.mark.server
@pytest.mark.process
@pytest.mark.timeout(300)  # one of the commands is the demo
def test_no_command_and_no_invitation_gives_the_password_away(shell, store, monkeypatch, capsys, caplog):
    caplog.set_level(logging.DEBUG)
    monkeypatch.chdir(shell.home)
    (shell.home / "night.py").write_text(GRAPH)
    shell.environment["HEXDAG_STORE"] = store
    texts = {}
    for name in COMMANDS:
        texts[name] = printed(shell, name, *ARGUMENTS.get(name, "").split()) + printed(shell, name, "--help")
    assert "no runs in redis://127.0.0.1" in texts["runs"]
    assert "one = 1" in texts["run"]
    assert "hexdag-cursor" in texts["mcp"]
    for name, (words, works) in SERVICES.items():
        child, texts[name] = shell.start(name, *words.split()), ""
        while works not in texts[name]:
            line = child.stdout.readline()
            assert line, texts[name]
            texts[name] += line
        texts[f"the processes of {name}"] = command_lines()
        for address, token in re.findall(r"(http://127.0.0.1:\d+)/\?token=([^&\s]+)", texts[name]):
            answer = httpx.get(f"{address}/api/state", headers={"Authorization": f"Bearer {token}"}, timeout=100)
            texts[f"the answer of {name}"] = answer.raise_for_status().text
        child.terminate()
        texts[name] += child.communicate(timeout=100)[0]
    with hx.Lab(pool="inline", store=store, controller="process") as lab:
        try:
            invitations = [lab.invite("claude", host) for host in HOSTS]
            texts["reprs"] = f"{lab!r} {lab._connection._entrance!r} {invitations} {invitations[0].command}"
            texts["the processes of a lab"] = command_lines()
        finally:
            texts["down"] = shell("down")
    texts |= {"invite": "".join(capsys.readouterr()), "logs": caplog.text}
    for file in shell.home.rglob("*"):
        if file.is_file() and not (file.suffix == ".store" and file.stat().st_mode & 0o777 == 0o600):
            texts[str(file)] = file.read_text("latin-1")
    assert [name for name, text in texts.items() if PASSWORD in text] == []


@pytest.mark.slow
@pytest.mark.server
@pytest.mark.parametrize(
    "wrong",
    [
        "redis://:Not{password}@{host}",
        "redis://{host}?password={password}",
        "etcd://user:{password}/x@{host}",
        "consul://{host}?token={password}",
        "reddis://:{password}@{host}",
    ],
)
def test_no_command_repeats_a_password_that_is_wrong_or_misplaced(shell, store, wrong):
    url = wrong.format(password=PASSWORD, host=store.rpartition("@")[2])
    (shell.home / "night.py").write_text(GRAPH)
    shell.environment["HEXDAG_STORE"] = url
    arguments = dict.fromkeys(COMMANDS, "") | ARGUMENTS | {name: words for name, (words, _) in SERVICES.items()}
    texts = {name: printed(shell, name, *words.split()) for name, words in arguments.items()}
    assert "127.0.0.1" in texts["runs"]
    assert [name for name, text in texts.items() if PASSWORD in text] == []


@pytest.mark.parametrize("words", ["URL runs", "runs URL", "runs --url=URL", "diff run-1 URL 2", "run URL"])
def test_an_error_about_the_arguments_does_not_repeat_a_password(shell, words):
    url = f"redis://:{PASSWORD}\\ {PASSWORD}@127.0.0.1"
    assert PASSWORD not in shell(*(word.replace("URL", url) for word in words.split()), code=2)


@pytest.mark.parametrize("argument", ["pool", "blobs"])
def test_a_store_that_is_given_as_another_argument_is_refused_without_its_password(argument):
    with pytest.raises(ValueError, match=r"nosuch://(:\*\*\*@)?127\.0\.0\.1") as error:
        hx.Lab(**{"pool": "inline", "store": "memory://", argument: f"nosuch://:{PASSWORD}@127.0.0.1"})
    assert PASSWORD not in str(error.value)
