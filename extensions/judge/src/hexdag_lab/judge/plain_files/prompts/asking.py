"""Sends the requests that no recorded answer fits, through the broker and within a limit."""

from __future__ import annotations

import os
import socket
import tempfile
import threading
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager, suppress
from math import ceil
from pathlib import Path
from statistics import fmean
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.wording import counted, dollars
from hexdag_lab.core.runs.model_calls import ModelRoute, Models
from hexdag_lab.model_calls.broker.server import Broker
from hexdag_lab.model_calls.formats.format import TokenUsage
from hexdag_lab.model_calls.listener import CallListener, HeardCall
from hexdag_lab.model_calls.prices import price_at, price_of
from hexdag_lab.model_calls.receipts import route_of
from hexdag_lab.model_calls.recorder import CallHandle, MadeResponse
from hexdag_lab.model_calls.request import ModelRequest
from hexdag_lab.model_calls.texts import CallTexts

from .calls import RecordedCall, cost_of
from .recorders import AnsweredHandle

#: The default limit is one pass of the file. The base's prompt and answers are never exactly as long.
MARGIN = 1.25
CHARACTERS_IN_TOKEN = 4
PAYMENT_REQUIRED = 402


class MissingRequest(NamedTuple):
    """A request without a recorded answer, as it leaves the sandbox."""

    url: str
    headers: dict[str, str]
    content: bytes


class CallAllowance:
    """What one check may spend besides the file's own run.

    Args:
        of_file: The calls of that run. They give the default limit, and the length of an answer.
        cost: The limit in dollars, if the user has set one.
        addresses: Those that the user's own runs have called.

    Attributes:
        sent: The calls so far.
    """

    def __init__(
        self, of_file: Sequence[RecordedCall], models: Models, cost: float | None, addresses: Collection[str]
    ) -> None:
        self.sent: list[RecordedCall] = []
        self._models = models
        self._addresses = {*addresses, *(call.address for call in of_file)}
        self._max_dollars = MARGIN * (cost_of(of_file, models).dollars or 0.0) if cost is None else cost
        self._max_unpriced = 0 if cost == 0 else ceil(MARGIN * len(of_file))
        receipts = [call.receipt for call in of_file]
        self._rates = {each.model: models.price_of(each.served_model) or each.rates for each in receipts if each.rates}
        self._dollars = 0.0
        self._unpriced = 0
        self._lock = threading.Lock()
        counted_calls = [call for call in of_file if call.receipt.input_tokens]
        characters = sum(len(call.prompt()) for call in counted_calls)
        tokens = sum(call.receipt.input_tokens or 0 for call in counted_calls)
        self._tokens_in_character = tokens / characters if characters else 1 / CHARACTERS_IN_TOKEN
        self._answer_tokens = fmean([call.receipt.output_tokens or 0 for call in counted_calls] or [0])

    def _estimate(self, request: ModelRequest) -> float | None:
        characters = len("\n".join(message["content"] for message in CallTexts.of(request, None).messages()))
        answer_tokens = min(ceil(self._answer_tokens), request.format.token_limit(request.body))
        usage = TokenUsage(round(characters * self._tokens_in_character), answer_tokens)
        price = price_of(self._models, request.address, request.model, usage)
        if request.model in self._rates and self._models.price_of(request.model) is None:  # such as a deployment
            price = price_at(self._rates[request.model], usage)
        return None if price is None else float(price)

    def routes_for(self, missing: Sequence[MissingRequest], name: str) -> list[ModelRoute]:
        """Return where the requests of a version may go. Raises `Refused` if they would pass the limit."""
        requests = [request for request in (ModelRequest.parse(*each) for each in missing) if request is not None]
        routes: dict[tuple[str, str], ModelRoute] = {}
        for route in map(route_of, requests):
            if route.address not in self._addresses:
                text = f"{name} calls {route.address}, which your file does not"
                raise Refused(text, rule="cost", fix=f"check {name} itself first, so that its answers are recorded")
            routes[route.address, route.model] = routes.get((route.address, route.model), route).merge(route)
        estimates = list(map(self._estimate, requests))
        price = sum(estimate for estimate in estimates if estimate is not None)
        needs = f"{name} needs {counted(len(requests), 'call')}"
        if self._dollars + price > self._max_dollars:
            text = f"{needs} for about {dollars(price)}, which is over the limit of {dollars(self._max_dollars)}"
            enough = f"{MARGIN * (self._dollars + price) + 0.005:.2f}"
            raise Refused(f"{text}, so none was sent", rule="cost", fix=f"pass cost={enough} or --cost {enough}")
        if self._unpriced + estimates.count(None) > self._max_unpriced:
            text = f"{needs} at an unknown price, which is over the limit of {self._max_unpriced:,}, so none was sent"
            raise Refused(text, rule="cost", fix="set the price with hx.Models(prices=…), and pass cost=")
        return list(routes.values())

    def reserve(self, request: ModelRequest) -> bool:
        """Return whether a request fits into what is left, and if so count it."""
        estimate = self._estimate(request)
        with self._lock:
            if estimate is None:
                self._unpriced += 1
                return self._unpriced <= self._max_unpriced
            if self._dollars + estimate > self._max_dollars:
                return False
            self._dollars += estimate
            return True

    def settle(self, heard: HeardCall) -> None:
        """Count a call that has ended at its price."""
        call = RecordedCall.of(heard)
        estimate = self._estimate(heard.request)
        with self._lock:
            self.sent.append(call)
            if estimate is not None:
                self._dollars += float(call.receipt_at(self._models).price or 0) - estimate


class _LimitedCalls(CallListener):
    """The broker's account for one run."""

    def __init__(self, allowance: CallAllowance, routes: Sequence[ModelRoute]) -> None:
        super().__init__()
        self.routes = routes
        self._allowance = allowance

    def scope_of(self, item: Any, item_id: str, failures: int) -> _LimitedCalls:
        return self

    def flush(self) -> None:
        pass

    def begin(self, request: ModelRequest) -> CallHandle | None:
        if self._allowance.reserve(request):
            return super().begin(request)
        self.refusal = "its answers have cost more than expected, and have reached the limit"
        return AnsweredHandle(MadeResponse.refusal(request, PAYMENT_REQUIRED, self.refusal))

    def note(self, heard: HeardCall) -> None:
        self._allowance.settle(heard)


@contextmanager
def broker_door(allowance: CallAllowance, routes: Sequence[ModelRoute], name: str) -> Iterator[str]:
    """Give the address at which one process gets the door of a broker. Raises `Refused` if that stops a call."""
    broker = Broker(_LimitedCalls(allowance, routes), os.environ, has_network=False)
    broker.start()
    with tempfile.TemporaryDirectory() as folder, socket.socket(socket.AF_UNIX) as listening:
        address = str(Path(folder, "door"))
        listening.bind(address)
        listening.listen()
        threading.Thread(target=_hand_over, args=(listening, broker.door), daemon=True).start()
        try:
            yield address
        finally:
            with suppress(OSError):
                listening.shutdown(socket.SHUT_RDWR)
            broker.close()
    if broker.refusal:
        raise Refused(f"{name} was stopped, because {broker.refusal}", rule="cost", fix="pass a higher cost= or --cost")
    if broker.objection:
        text = f"a call of {name} was not sent from the sandbox, because {broker.objection.partition(';')[0]}"
        raise Refused(text, rule="cost", fix=f"check {name} itself first, so that its answers are recorded")


def _hand_over(listening: socket.socket, door: socket.socket) -> None:
    with suppress(OSError), listening.accept()[0] as connection:
        socket.send_fds(connection, [b"d"], [door.fileno()])


def enter_with_door(address: str, enter: Callable[[Path], Any], scratch: Path) -> tuple[Any, socket.socket]:
    """In a new process: fetch the broker's door, which cannot be reached from inside the sandbox, and enter that."""
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(address)
        _, (door,), *_ = socket.recv_fds(connection, 1, 1)
    return enter(scratch), socket.socket(fileno=door)
