"""An invited agent: one step gives it a seat, and it comes back after a restart, until somebody takes the seat away."""

from __future__ import annotations

import asyncio
import json
import shutil
import sys
from contextlib import asynccontextmanager

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.core.votes.trust import SAME_MODEL, STRANGERS, expected
from hexdag_lab.lab.agents.invitation import Guest
from hexdag_lab.lab.agents.seats import seats_of
from hexdag_lab.lab.lab import connection_of
from tests import servers
from tests.agents.assistants.mcp_client import Client
from tests.cli.conftest import Shell


@hx.node
def load():
    return 3


@hx.node(cost=2)
def fit(load):
    return load / 0


@hx.node
def fixed(load):
    return 1


def opened(folder):
    return hx.Lab(pool="inline", store=f"sqlite:///{folder}/.hexdag/lab.db", owner="marie")


def failed(lab):
    run = lab.start(hx.Dag.of(load, fit))
    with pytest.raises(hx.RunFailed):
        run.wait(30)
    return run


@asynccontextmanager
async def started(settings):
    """The server of a settings file, as a host starts it."""
    from mcp import ClientSession, StdioServerParameters
    from mcp.client.stdio import stdio_client

    (entry,) = json.loads(settings.read_text())["mcp_servers"]
    parameters = StdioServerParameters(command=entry["command"], args=entry["args"])
    async with stdio_client(parameters, errlog=sys.__stderr__) as streams, ClientSession(*streams) as session:
        await session.initialize()
        yield Client(session)


@pytest.mark.slow
def test_it_outlives_the_lab_and_ends_when_its_seat_is_taken_away(tmp_path, capsys):
    settings = tmp_path / ".jupyter" / "mcp_settings.json"
    with opened(tmp_path) as lab:
        lab.invite("claude", folder=tmp_path)
        failed(lab)
    assert '+      "name": "hexdag-claude",' in capsys.readouterr().out

    async def chat():
        async with started(settings) as claude:
            assert "no process leads" in (await claude.call("retry", run="run-1", reason="again"))["problems"][0]
            with opened(tmp_path) as lab:
                lab.attach("run-1")
                again = await claude.call(
                    "propose_code", node="fit", source="def fit(load): return 1", reason="no zero"
                )
                assert again["accepted"], again
                await asyncio.to_thread(failed, lab)  # a run from after the restart
                made = await claude.call("retry", run="run-2", reason="again")
                assert made["proposal"] == "run-2/p1", made
                assert {p.by for p in lab.inbox()} == {"claude"}
                invitation = lab.invite("claude", None)  # who is invited once more keeps its token
                assert (await claude.call("node", node="fit"))["state"] == "FAILED"
                invitation.withdraw()
                assert "revoked by marie" in (await claude.call("runs"))["error"]

    asyncio.run(chat())


@pytest.mark.slow
@pytest.mark.server
def test_it_reaches_a_store_whose_password_is_only_in_a_private_file(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    settings = tmp_path / ".jupyter" / "mcp_settings.json"
    server = servers.redis(servers.redis_program(), tmp_path / "redis", "--requirepass", "S3cretPw")

    async def runs():
        async with started(settings) as claude:
            return await claude.call("runs")

    try:
        with hx.Lab(pool="inline", store=server.url.replace("://", "://:S3cretPw@"), owner="marie") as lab:
            invitation = lab.invite("claude")
            failed(lab)
            command, entry = invitation.command, settings.read_text()
            assert "S3cretPw" not in f"{invitation!r} {command} {entry}"
            (private,) = tmp_path.glob(".hexdag/keys/*.store")
            assert private.stat().st_mode & 0o777 == 0o600
            assert "run-1" in str(asyncio.run(runs()))

            private.rename(aside := tmp_path / "aside")  # as an earlier release has left it
            settings.write_text(entry.replace(server.url, lab.address))
            assert "run-1" in str(asyncio.run(runs()))

            aside.rename(private)
            invitation.withdraw()
            assert "S3cretPw" not in private.read_text() + settings.read_text()
            assert "the invitation of claude was revoked" in Shell(tmp_path)(*command[3:], code=2)
    finally:
        server.kill()


@pytest.mark.slow
def test_by_default_it_proposes_within_its_limits_and_does_not_vote(tmp_path):
    with opened(tmp_path) as lab:
        lab.invite("claude", None, caps=hx.Caps(cost=3))
        run = failed(lab)
        claude = Toolbox(lab, "claude", Guest.of(connection_of(lab), "claude"))
        assert claude.retry("once more")["accepted"]
        assert "claude may start work for 3, and with this it would be 4" in str(
            claude.propose_code("fit", "def fit(load): return 1", "no zero")
        )
        waits = run.propose(hx.Changeset.on(run.dag).add_node(fixed), by="executor")
        claude.vote(waits.id, "approve", "looks fine", waits.effect_digest)
        assert waits.state == "OPEN"


def test_agents_of_one_maker_are_one_family_whose_votes_count_about_once(tmp_path):
    with opened(tmp_path) as lab:
        for name in ("claude", "claude-code", "codex"):
            lab.invite(name, None, role="orchestrator")
        family = {seat.id: seat.family for seat in seats_of(connection_of(lab))}
        assert expected(family["claude"], family["claude-code"]) == SAME_MODEL
        assert expected(family["claude"], family["codex"]) == STRANGERS


def test_nobody_is_invited_by_the_name_of_a_person(tmp_path):
    with opened(tmp_path) as lab:
        for name in ("marie", "executor"):
            with pytest.raises(hx.NotAllowed, match="is already an agent of this lab"):
                lab.invite(name, None)
        with pytest.raises(ValueError, match="the name of an agent must be at most 100 letters"):
            lab.invite("../claude", None)


def test_a_lab_in_memory_has_no_address():
    with hx.Lab(pool="inline", store="memory://") as lab, pytest.raises(hx.Refused, match="lab in memory"):
        lab.invite("claude", None)


@pytest.mark.slow
def test_one_command_invites_in_a_fresh_folder(tmp_path):
    Shell(tmp_path)("mcp", "--install", "claude-code", "--yes")
    assert "hexdag-claude-code" in (tmp_path / ".mcp.json").read_text()


@pytest.mark.slow
def test_the_command_shows_the_settings_and_writes_them_with_yes(tmp_path):
    opened(tmp_path).close()
    shell, settings = Shell(tmp_path), tmp_path / ".mcp.json"
    assert '"hexdag-claude-code"' in shell("mcp", "--install", "claude-code", code=2)
    assert not settings.exists()
    shell("mcp", "--install", "claude-code", "--yes")
    assert "hexdag-claude-code" in settings.read_text()
    shutil.rmtree(tmp_path / ".hexdag")  # a lab that is gone can still be taken out
    shell("mcp", "--install", "claude-code", "--remove", "--yes")
    assert "hexdag" not in settings.read_text()
