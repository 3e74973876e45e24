"""`Broker`: serves the calls of one sandboxed attempt. It knows the attempt by its socket, and alone has the key."""

from __future__ import annotations

import json
import socket
import threading
from collections.abc import Iterable, Mapping
from contextlib import closing, suppress
from functools import cache
from http.cookiejar import CookieJar, DefaultCookiePolicy
from typing import TYPE_CHECKING, Any, Protocol
from urllib.parse import urlencode

from hexdag_lab.core.base.field_types import encodable
from hexdag_lab.core.base.secrets import masked_known
from hexdag_lab.core.runs.model_calls import ModelRoute
from hexdag_lab.model_calls import tap
from hexdag_lab.model_calls.exchange import wait
from hexdag_lab.model_calls.formats.format import MAX_TOKENS, Json, as_object, as_text, first_count
from hexdag_lab.model_calls.receipts import is_key_of
from hexdag_lab.model_calls.recorder import CallEnd, MadeResponse, Recorder, RetriesStopped, recording
from hexdag_lab.model_calls.request import MIN_SECRET_LENGTH, ModelRequest, is_stand_in
from hexdag_lab.model_calls.response import ResponseReader, read_response

from .line import BrokerLine, line_of
from .rules import find_route, objection_to

if TYPE_CHECKING:
    import httpx2

WITHHELD_KEY = "withheld-by-the-sandbox"  #: what the sandbox has in place of a key
MAX_AT_ONCE = 256  #: calls of one attempt; each has a thread
MAX_LABEL = 200  #: characters of an item's key
TIMEOUT = 600.0  #: seconds, as in the SDKs
FORBIDDEN, BAD_GATEWAY = 403, 502
_PASSED_BACK = ("content-type", "retry-after", "x-should-retry", "x-ratelimit-", "anthropic-ratelimit-")  # prefixes
_TRUST_CERTIFICATE = "set SSL_CERT_FILE to the file of its authority before you start Python"
_client_lock = threading.Lock()


class CallAccount(Protocol):
    """Counts the calls that a broker forwards: those of an attempt, or of the base of a checked file."""

    @property
    def routes(self) -> Iterable[ModelRoute]:
        """Where they may go."""

    def scope_of(self, item: Any, item_id: str, failures: int) -> Recorder:
        """Return the recorder for one try of an item."""

    def flush(self) -> None:
        """Report the calls that have ended."""


class Broker:
    """Serves from `start` until `close`.

    Args:
        environment: The owner's variables.
        has_network: Whether the sandbox may send calls itself. Then they are only counted.

    Attributes:
        door: The socket to hand to the sandbox.
        objection: Why a call was not forwarded. The attempt must fail, even if its code swallows the error.
        missing_key: The variable for which the attempt has to wait.
    """

    def __init__(self, calls: CallAccount, environment: Mapping[str, str], *, has_network: bool) -> None:
        self._calls, self._environment, self._has_network = calls, environment, has_network
        self._ours, self.door = socket.socketpair()
        self._scopes: dict[tuple[str, int], Recorder] = {}
        self._given_ids: set[str] = set()
        self._lines: set[BrokerLine] = set()
        self._places = threading.Semaphore(MAX_AT_ONCE)
        self.objection = self.missing_key = ""

    @property
    def refusal(self) -> str:
        """Why a call was refused for lack of money; empty if none was."""
        return next((scope.refusal for scope in list(self._scopes.values()) if scope.refusal), "")

    def start(self) -> None:
        threading.Thread(target=self._accept, name="hexdag-broker", daemon=True).start()

    def close(self) -> None:
        """Take no more calls. Those in flight are still read, so that their cost is known."""
        with suppress(OSError):
            self._ours.shutdown(socket.SHUT_RDWR)
        self.door.close()
        for line in list(self._lines):
            line.hang_up()
        self._calls.flush()

    def _accept(self) -> None:
        with self._ours, suppress(OSError):
            while self._places.acquire() and (received := socket.recv_fds(self._ours, 1, 1))[0]:
                line = line_of(received[1])
                if line is None:
                    self._places.release()
                else:
                    self._lines.add(line)
                    threading.Thread(target=self._serve, args=(line,), name="hexdag-broker", daemon=True).start()

    def _serve(self, line: BrokerLine) -> None:
        with closing(line), suppress(OSError, RetriesStopped):
            try:
                self._serve_call(line)
            finally:
                self._lines.discard(line)
                self._places.release()

    def _serve_call(self, line: BrokerLine) -> None:
        """Take one request from the sandbox: let it send that itself, forward it with the real key, or refuse it."""
        head = line.receive_head()
        request = _request_of(head, line.receive())
        if request is None:
            return
        scope = self._scope_of(head)
        if self._has_network and WITHHELD_KEY not in request.keys.values():
            _let_send(line, request, scope)
            return
        route = find_route(request, self._calls.routes)
        why = objection_to(request, route, self._given_ids)
        if route is not None and not why:
            key, why = self._key_for(request, route)
            if not why:
                self._forward(line, request, route, key, scope)
                return
        self.objection = self.objection or encodable(why)
        _respond(line, MadeResponse.refusal(request, FORBIDDEN, why))

    def _scope_of(self, head: Json) -> Recorder:
        item = head.get("item")
        if not isinstance(item, int) or not 0 <= item < MAX_TOKENS:
            item = encodable(as_text(item)[:MAX_LABEL]) or None
        item_id = as_text(head.get("item_id"))[:MAX_LABEL]
        failures = first_count(head, "failures")
        return self._scopes.setdefault((item_id, failures), self._calls.scope_of(item, item_id, failures))

    def _key_for(self, request: ModelRequest, route: ModelRoute) -> tuple[str, str]:
        """Return the key to send, or else why there is none."""
        if route.key_variable:
            if key := self._environment.get(route.key_variable, ""):
                return key, ""
            self.missing_key = route.key_variable
            return "", f"the variable {route.key_variable} is not set"
        # With a key of its own choice, the code could send the user's data to somebody else's account.
        key = request.keys.get(route.key_place, "")
        if not route.key_place or is_key_of(route, key, self._calls.routes):
            return key, ""
        return "", "its key is not the run's; put the run's key into an environment variable, and run its node again"

    def _forward(self, line: BrokerLine, request: ModelRequest, route: ModelRoute, key: str, scope: Recorder) -> None:
        """Send a request to the provider, and relay the answer. This process's tap books it, as for any node."""
        import httpx2

        url, headers = _address_with_key(request, route, key)
        content = json.dumps(request.body).encode()  # as it was checked: a server might read a repeated field otherwise
        has_begun = False
        try:
            with recording(scope), _client().stream("POST", url, headers=headers, content=content) as response:
                has_begun = True
                self._pass_back(line, request, response, key)
        except httpx2.HTTPError as error:
            if not has_begun:
                why = f"{request.host} does not answer ({type(error).__name__})"
                if "CERTIFICATE_VERIFY_FAILED" in str(error):
                    why = f"the certificate of {request.host} is not trusted; {_TRUST_CERTIFICATE}"
                    self.objection = self.objection or encodable(why)
                body = json.dumps(request.format.error_body(BAD_GATEWAY, why)).encode()
                _respond(line, MadeResponse.of(BAD_GATEWAY, "application/json", body))

    def _pass_back(self, line: BrokerLine, request: ModelRequest, response: httpx2.Response, key: str) -> None:
        """Relay the provider's response to the sandbox, with the key masked in it."""
        headers = {name: _mask(value, key) for name, value in response.headers.items() if name.startswith(_PASSED_BACK)}
        reader = ResponseReader(request.format, response.status_code, headers.get("content-type", ""))
        unsent = b"" if reader.is_stream else response.read()
        line.send({"status": response.status_code, "headers": headers})
        for chunk in response.iter_bytes() if reader.is_stream else ():
            lines, newline, unsent = (unsent + chunk).rpartition(b"\n")  # by lines, so that no key is cut in two
            self._send_masked(line, reader, lines + newline, key)
        self._send_masked(line, reader, unsent, key, is_last=True)
        line.send(b"")

    def _send_masked(
        self, line: BrokerLine, reader: ResponseReader, data: bytes, key: str, *, is_last: bool = False
    ) -> None:
        reader.feed(data)
        if is_last:
            reader.finish()
        self._given_ids |= reader.answer.ids  # first, because the next request may follow at once
        if reader.has_error or not is_stand_in(key):
            data = _mask(data.decode("latin-1"), key).encode("latin-1")
        if data:
            line.send(data)


def _mask(text: str, key: str) -> str:
    return masked_known(text, [key], WITHHELD_KEY) if len(key) >= MIN_SECRET_LENGTH else text


def _client() -> httpx2.Client:
    with _client_lock:  # `cache` alone would make one for each of the first calls
        return _make_client()


@cache
def _make_client() -> httpx2.Client:
    """Make the HTTP client. It keeps no cookie, because it serves all attempts of this process."""
    import httpx2

    tap.install()
    no_cookies = CookieJar(DefaultCookiePolicy(allowed_domains=[]))
    limits = httpx2.Limits(max_connections=None)
    return httpx2.Client(timeout=TIMEOUT, follow_redirects=False, cookies=no_cookies, limits=limits)


def _request_of(head: Json, content: bytes) -> ModelRequest | None:
    headers = {name: as_text(value) for name, value in as_object(head.get("headers")).items()}
    try:
        return ModelRequest.parse(as_text(head.get("url")), headers, content)
    except ValueError:  # it is no URL
        return None


def _address_with_key(request: ModelRequest, route: ModelRoute, key: str) -> tuple[str, dict[str, str]]:
    """Return the URL and the headers to send. They have only what the rules have seen."""
    parameters = request.parameters
    headers = {"content-type": "application/json", **request.option_headers}
    if route.key_place.startswith("?"):
        parameters.append((route.key_place[1:], key))
    elif route.key_place == "authorization" and " " not in key:  # else it has a scheme of its own
        headers["authorization"] = f"Bearer {key}"
    elif route.key_place:
        headers[route.key_place] = key
    return f"{route.address}?{urlencode(parameters)}".removesuffix("?"), headers


def _respond(line: BrokerLine, response: MadeResponse) -> None:
    line.send({"status": response.status, "headers": response.headers})
    line.send(*iter(lambda: wait(response.next_chunk()), b""), b"")


def _let_send(line: BrokerLine, request: ModelRequest, scope: Recorder) -> None:
    """Count a call that the sandbox sends with the user's own client."""
    handle = scope.begin(request)
    assert handle is not None  # only a fork gets none, and the broker runs in the worker itself
    if (made := wait(handle.decision)) is not None:
        _respond(line, made)
        return
    end = CallEnd(None, "lost")
    try:
        line.send({"send": True})
        end = _end_of(request, line.receive_head(), line.receive())
    finally:
        wait(handle.end(end))
    line.send(b"")


def _end_of(request: ModelRequest, head: Json, content: bytes) -> CallEnd:
    """The end of a call, rebuilt from the sandbox's untrusted report of it."""
    response = None
    if status := first_count(head, "status"):
        response = read_response(request.format, status, as_text(head.get("content_type")), content)
        if hidden := as_object(head.get("hidden_event")):
            request.format.read(hidden, response.answer)
    cause = encodable(as_text(head.get("cause"))[:MAX_LABEL])
    if head.get("fault") == "unreachable":
        return CallEnd(None, "unreachable", cause)
    return CallEnd(response, "lost" if head.get("fault") else "", cause)
