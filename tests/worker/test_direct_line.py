"""The direct line is only a shortcut: whatever goes wrong on it, the worker learns that it has to ask through Dask."""

import asyncio
import tempfile
from pathlib import Path

import pytest

from hexdag_lab.core.machine.effects import Answer
from hexdag_lab.core.machine.messages import CallsReported
from hexdag_lab.core.runs.model_calls import CallGrant, CallReport, Grants
from hexdag_lab.runtime.pools.dask.line_server import LineServer
from hexdag_lab.worker.dask import direct_line
from hexdag_lab.worker.dask.direct_line import DirectLine


class Ends:
    """A lab that replies with the text of a report, and a worker."""

    def __init__(self):
        self.server, self.line, self.heard = LineServer(self.hear), DirectLine(), []

    def hear(self, run, message):
        self.heard.append(message)
        if message.report.unsent == ("close",):
            self.server.close()
        elif message.report.unsent != ("ignore",):
            self.reply(message)

    def reply(self, message):
        grants = Grants((CallGrant("refuse", why=message.report.unsent[0]),))
        self.server.reply("run-1", Answer("w0", "solve", 1, message.number, grants))

    async def ask(self, text):
        message = CallsReported(0.0, "solve", 1, len(self.heard), CallReport(unsent=(text,)), "w0")
        grants = await asyncio.to_thread(self.line.ask, "run-1", message)
        return grants and grants.calls[0].why


@pytest.fixture
def with_ends():
    async def run(scenario):
        ends = Ends()
        with tempfile.TemporaryDirectory() as folder:  # that of pytest may be too long for a socket
            await ends.server.open(Path(folder))
            ends.line.address = ends.server.address
            await scenario(ends)
            assert await ends.ask("close") is None
            ends.server.close()

    return lambda scenario: asyncio.run(run(scenario))


def test_reports_and_replies_of_any_size_share_a_connection(with_ends):
    async def scenario(ends):
        for text in ("short", "long" * 500_000, "short again"):
            assert await ends.ask(text) == text
        assert len(ends.server.connections) == 1

    with_ends(scenario)


def test_a_late_reply_does_not_answer_the_next_report(with_ends, monkeypatch):
    async def scenario(ends):
        with monkeypatch.context() as patch:
            patch.setattr(direct_line, "REPLY_TIMEOUT", 0.05)
            assert await ends.ask("ignore") is None
        for message in ends.heard:
            ends.reply(message)
        assert await ends.ask("next") == "next"

    with_ends(scenario)


def test_a_worker_with_another_token_is_not_heard(with_ends):
    async def scenario(ends):
        ends.line.address = ends.server.address._replace(token=bytes(16))
        assert await ends.ask("hello") is None
        assert not ends.heard

    with_ends(scenario)


def test_a_folder_with_too_long_a_path_has_no_line(tmp_path):
    folder = tmp_path / ("deep" * 40)
    folder.mkdir()
    server = Ends().server
    asyncio.run(server.open(folder))
    assert server.address is None
