"""Errors that are final, and retries that wait as long as a server asks."""

from __future__ import annotations

import threading
import time
import urllib.request
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.worker.failures import failure_of


class WrongPassword(PermissionError):
    """An error of the user's own."""


def tried(lab, fn, **options):
    """The node of a run in which `fn` has failed for good, or succeeded."""
    run = lab.start(hx.Dag.of(hx.NodeSpec("login", fn, retries=3, backoff=0, **options)))
    with suppress(hx.RunFailed):
        run.wait(20)
    return run, run.nodes["login"]


def refuses():
    raise WrongPassword("wrong password")


def test_an_error_that_retry_on_does_not_name_is_tried_once(lab):
    run, node = tried(lab, refuses, retry_on=(ConnectionError, TimeoutError))
    assert (node.attempt, node.failure) == (1, "WrongPassword: wrong password")
    assert "final: not retried" in run.story("login")[-2]


@pytest.mark.parametrize("named", [WrongPassword, PermissionError, [OSError], "OSError", Exception])
def test_an_error_that_it_names_is_retried_as_an_except_clause_would_catch_it(lab, named):
    _, node = tried(lab, refuses, retry_on=named)
    assert node.attempt == 4


def test_a_node_says_itself_that_its_error_is_final(lab):
    def login():
        try:
            refuses()
        except PermissionError as error:
            raise hx.NoRetry(error) from error

    _, node = tried(lab, login)
    assert (node.attempt, node.failure) == (1, "WrongPassword: wrong password")
    assert "refuses" in node.trace

    _, node = tried(lab, lambda: (_ for _ in ()).throw(hx.NoRetry("there is no such table")))
    assert (node.attempt, node.failure) == (1, "NoRetry: there is no such table")


def test_on_error_stands_in_for_a_final_error_as_well(lab):
    run, node = tried(lab, refuses, retry_on=ConnectionError, on_error=lambda failure: failure.message)
    assert run.result("login") == "wrong password"
    assert node.attempt == 2  # the second one is that of `on_error`


def test_what_is_no_error_is_refused_where_the_node_is_defined():
    for wrong in ("ConectionError", 3, [int], [ConnectionError, "nonsense"]):
        with pytest.raises(SchemaError, match="login: retry_on must be exception classes"):
            hx.NodeSpec("login", refuses, retry_on=wrong)


def test_it_is_part_of_the_graph_and_survives_as_text():
    plain = hx.NodeSpec("login", refuses, retries=2)
    picky = plain.but(retry_on=[TimeoutError, WrongPassword])
    assert plain.digest != picky.digest
    assert picky.but(retry_on=None).digest == plain.digest
    for written in ("json", "yaml"):
        text = getattr(hx.Dag.of(picky), f"to_{written}")()
        again = getattr(hx.Dag, f"from_{written}")(text, {"refuses": refuses})
        assert again.nodes["login"] == picky


class Busy(BaseHTTPRequestHandler):
    """A server that is busy at first."""

    seen: list[float] = []  # noqa: RUF012

    def do_GET(self):
        self.seen.append(time.monotonic())
        self.send_response(200 if len(self.seen) > 1 else 429)
        self.send_header("Retry-After", "1")
        self.end_headers()

    def log_message(self, *_):
        pass


@pytest.mark.slow
def test_a_retry_waits_as_long_as_the_server_says(lab):
    server = HTTPServer(("127.0.0.1", 0), Busy)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    url = f"http://127.0.0.1:{server.server_port}/"
    try:
        _, node = tried(lab, lambda: urllib.request.urlopen(url).status)
    finally:
        server.shutdown()
        server.server_close()
    first, second = Busy.seen
    assert node.state == "SUCCEEDED"
    assert second - first >= 1


class Response:
    def __init__(self, wait):
        self.headers = {"Retry-After": wait}


@pytest.mark.parametrize(
    ("wait", "seconds"),
    [("7", 7), ("Wed, 21 Oct 2015 07:28:00 GMT", None), ("soon", None), ("-3", None), ("inf", None), ("nan", None)],
)
def test_what_a_server_says_is_seconds_or_a_date_and_nonsense_is_ignored(wait, seconds):
    error = RuntimeError("busy")
    error.response = Response(wait)
    assert failure_of(error).retry_after == seconds
    wrapped = ValueError("no prices")
    wrapped.__cause__ = error
    assert failure_of(wrapped).retry_after == seconds


@pytest.mark.parametrize("seconds", [7, 0.5, " 7 "])
def test_an_error_may_name_its_own_wait(seconds):
    error = RuntimeError("busy")
    error.retry_after = seconds
    assert failure_of(error).retry_after == float(seconds)


def test_a_date_in_the_future_is_waited_for():
    error = RuntimeError("busy")
    error.response = Response(time.strftime("%a, %d %b %Y %H:%M:%S GMT", time.gmtime(time.time() + 60)))
    assert 50 < failure_of(error).retry_after <= 60
