"""The real libraries against a server of ours. The tap hooks private names, so this table says when one has changed.

CI has the libraries of the lock. `make test-model-clients` has all, in their newest releases.
"""

from __future__ import annotations

import asyncio
import inspect
import socket
import sys
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.model_calls.broker.rules import objection_to
from hexdag_lab.model_calls.exchange import TappedCall
from hexdag_lab.model_calls.receipts import route_of
from hexdag_lab.model_calls.request import ModelRequest
from hexdag_lab.model_calls.response import read_response
from tests.lab.conftest import until
from tests.model_calls import ways
from tests.model_calls.providers import ANSWER, ARGUMENTS, Providers, Received, Reply, reply_to
from tests.model_calls.ways import KEY, QUESTION, QUIET, WAYS, Way

pytestmark = [
    pytest.mark.slow,  # an SDK takes seconds to import
    pytest.mark.filterwarnings("ignore:deprecated|Model '.*' is deprecated", "ignore::UserWarning:pydantic"),
]
HAS_ALL = Path(sys.prefix).name == ".venv-model-clients"
MODELS = hx.Models(prices={"llama": (0.1, 0.4)})


@pytest.fixture(autouse=True)
def _stay_on_this_machine(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Iterator[None]:
    look_up, elsewhere = socket.getaddrinfo, []

    def look_up_here(host: Any, *args: Any, **kwargs: Any) -> Any:
        if host not in ("127.0.0.1", b"127.0.0.1"):
            elsewhere.append(host)
            raise OSError(f"the tests stay on 127.0.0.1, not {host}")
        return look_up(host, *args, **kwargs)

    monkeypatch.setattr(socket, "getaddrinfo", look_up_here)
    monkeypatch.delenv("SSL_CERT_FILE", raising=False)  # each client would take its time to read the certificates
    for name, value in {**QUIET, "DSPY_CACHEDIR": str(tmp_path), "SSL_CERT_DIR": str(tmp_path)}.items():
        monkeypatch.setenv(name, value)
    yield
    assert not elsewhere


def node_for(name: str, *, is_edited: bool = False, each: str | None = None) -> Any:
    """Return the node `ask`. Once it is edited, it puts its result into a list."""

    def ask(url: str, name: str) -> Any:
        ways = sys.modules["tests.model_calls.ways"]
        try:
            return [ways.WAYS[name].call(url)] if is_edited else ways.WAYS[name].call(url)
        except Exception as error:
            ways.errors.append(error)
            raise

    async def ask_async(url: str, name: str) -> Any:
        ways = sys.modules["tests.model_calls.ways"]
        try:
            return [await ways.WAYS[name].call(url)] if is_edited else await ways.WAYS[name].call(url)
        except Exception as error:
            ways.errors.append(error)
            raise

    return hx.node(name="ask", each=each)(ask_async if inspect.iscoroutinefunction(WAYS[name].call) else ask)


def call_without_lab(way: Way) -> list[Received]:
    with Providers() as server:
        result = way.call(server.url)
        assert (asyncio.run(result) if inspect.iscoroutine(result) else result) == way.result
    return server.received


def without_our_field(content: bytes) -> bytes:
    return content.replace(b',"stream_options": {"include_usage": true}}', b"}")


def check_records(run: hx.Run, way: Way, server: Providers) -> None:
    calls, turns = list(run.calls), server.turns
    assert [(call.node, call.model, call.input_tokens, call.output_tokens, call.error) for call in calls] == [
        ("ask", turn.model, turn.input_tokens, turn.output_tokens, None) for turn in turns
    ]
    assert all(call.cost and not call.is_estimate for call in calls)
    assert calls[0].messages == [{"role": "user", "content": QUESTION}]
    assert (calls[-1].answer, calls[-1].tool_calls) == (ANSWER if way.result == ANSWER else "", [])
    assert len(calls) == 1 + way.has_tool
    if way.has_tool:
        assert (calls[0].answer, calls[0].tool_calls) == ("", [{"name": "weather", "arguments": ARGUMENTS}])
        *_, asked, told = calls[1].messages
        assert (asked["role"], asked["content"][:16]) == ("assistant", 'weather({"city":')
        assert "rain in Troms" in told["content"]


def check_that_the_broker_would_forward(server: Providers) -> None:
    """With the route of the first request, as if an experiment had added the rest of the tool loop."""
    route, given_ids = None, set[str]()
    for received in filter(lambda each: each.turn, server.received):
        request = ModelRequest.parse(server.url + received.target, dict(received.headers), received.content)
        assert request is not None
        route = route or route_of(request)
        assert objection_to(request, route, given_ids) == ""
        _, reply = reply_to(request.path, request.body)
        given_ids |= read_response(request.format, 200, reply.content_type, b"".join(reply.chunks)).answer.ids


@pytest.mark.parametrize("name", WAYS)
def test_a_call_is_recorded_replayed_and_refused(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    way = WAYS[name]
    for module in way.needs:
        import_module(module) if HAS_ALL else pytest.importorskip(module, reason="`make test-model-clients` runs it")
    expected = call_without_lab(way)

    with Providers() as server, hx.Lab(pool="inline", store="memory://", models=MODELS) as lab:
        dag, inputs = hx.Dag.of(node_for(name)), {"url": server.url, "name": name}
        run = lab.start(dag, inputs=inputs)
        assert run.wait(60) == {"ask": way.result}
        sent = [(each.target, without_our_field(each.content)) for each in server.received]
        assert sent == [(each.target, each.content) for each in expected]
        check_records(run, way, server)
        check_that_the_broker_would_forward(server)

        run.reload(node_for(name, is_edited=True), rerun=True).wait(60)
        assert run.wait(60) == {"ask": [way.result]}
        paid = len(server.turns)
        assert [call.replayed for call in run.calls] == [False] * paid + [True] * paid
        assert len(server.received) == len(sent)

        tries = count_tries(monkeypatch)
        ways.errors.clear()
        poor = lab.start(dag, inputs=inputs, budget=1e-9)
        until(lambda: poor.status == "PAUSED" and ways.errors)
        (error,) = ways.errors
        assert "budget" in str(error)
        assert KEY not in str(error)
        assert (len(tries), len(server.received)) == (1, len(sent))


@pytest.mark.parametrize("name", WAYS)
def test_the_lab_sends_a_maps_refused_call_again_before_the_library_knows(name: str) -> None:
    way = WAYS[name]
    for module in way.needs:
        import_module(module) if HAS_ALL else pytest.importorskip(module, reason="`make test-model-clients` runs it")
    busy = Reply([b'{"error": "slow down"}'], status=429, headers=[("Retry-After-Ms", "5")], is_compressed=True)
    with Providers() as server, hx.Lab(pool="inline", store="memory://", models=MODELS) as lab:
        server.faults.append(lambda reply: busy)
        run = lab.start(hx.Dag.of(node_for(name, each="url")), inputs={"url": [server.url], "name": name})
        assert run.wait(60) == {"ask": [way.result]}
        assert [call.error for call in run.calls] == [None] * (1 + way.has_tool)
        refused, again, *_ = (each for each in server.received if each.turn)
        assert (again.headers, again.content) == (refused.headers, refused.content)


def count_tries(monkeypatch: pytest.MonkeyPatch) -> list[object]:
    tries, begin = list[object](), TappedCall.begin

    def begin_and_count(*args: Any, **kwargs: Any) -> TappedCall | None:
        if (call := begin(*args, **kwargs)) is not None:
            tries.append(call)
        return call

    monkeypatch.setattr(TappedCall, "begin", begin_and_count)
    return tries
