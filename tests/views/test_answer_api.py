"""`POST /api/answer`: programs answer a node's question, with the token of an agent."""

from __future__ import annotations

import asyncio

import httpx
from tornado.httpserver import HTTPServer
from tornado.netutil import bind_sockets
from tornado.web import Application

import hexdag_lab as hx
from hexdag_lab.views.web.api import routes
from tests.lab.conftest import until


def test_an_answer_counts_as_that_of_its_token_and_what_does_not_fit_is_refused():
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        run = lab.start(hx.Dag.of(hx.question("column", "Which?", ["price", "rooms"])), run_id="r")
        until(lab.inbox)
        replies = asyncio.run(posted(lab, [
            {}, {"question": "r/column.1"}, {"question": "r/column.1", "value": "size"},
            {"question": "r/column.1", "value": "price"}, {"question": "r/column.1", "value": "rooms"},
        ]))  # fmt: skip
        assert [status for status, _ in replies] == [400, 400, 409, 200, 409]
        assert "none of price, rooms" in replies[2][1]["error"]
        assert replies[3][1] == {"state": "ANSWERED"}
        assert run.wait(20) == {"column": "price"}


async def posted(lab, bodies, route="answer"):
    """The replies of a server on this machine."""
    sockets = bind_sockets(0, "127.0.0.1")
    server = HTTPServer(Application(routes(lab, {"a-token": "dana"})))
    server.add_sockets(sockets)
    url = f"http://127.0.0.1:{sockets[0].getsockname()[1]}/api/{route}"
    try:
        async with httpx.AsyncClient(headers={"Authorization": "Bearer a-token"}, timeout=30) as client:
            found = [await client.post(url, json=body) for body in bodies]
        return [(reply.status_code, reply.json()) for reply in found]
    finally:
        server.stop()
        await server.close_all_connections()
