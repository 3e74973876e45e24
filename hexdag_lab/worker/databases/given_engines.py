"""The engines that this process has been given, and the inputs that each one serves.

Two engines with one address and equal settings may still give different rows. So an engine is bound to an input of a
run. Only an input without one, as after a restart, takes an engine because that fits.
"""

from __future__ import annotations

import gc
from collections.abc import Callable, Iterable
from threading import RLock
from typing import Any
from weakref import WeakSet

from .server import QueryRoute, ServerUnavailable, short_digest
from .server_query import GivenEngine


class GivenEngines:
    """Any thread may use it."""

    def __init__(self) -> None:
        self._lock = RLock()
        self._bound: dict[QueryRoute, GivenEngine] = {}
        self._latest: dict[tuple[str, str], Any] = {}  # engines by scope and input; a revert may need earlier ones
        self._offered: dict[str, GivenEngine] = {}  # the latest of `hx.Database`, by each key that it fits
        self._rivals: dict[str, WeakSet[Any]] = {}  # all such engines that the user still has

    def offer(self, given: GivenEngine) -> None:
        """Let an engine serve the inputs that have none, and that it fits."""
        with self._lock:
            for key in _keys_of(given):
                earlier = self._offered.get(key)
                is_vouched_for = earlier is not None and earlier.engine is given.engine and earlier.is_limited
                self._offered[key] = given._replace(is_limited=given.is_limited or is_vouched_for)
                self._rivals.setdefault(key, WeakSet()).add(given.engine)
            if given.is_limited:  # as the refusal of an agent's query advises
                self._bound |= {route: given for route, old in self._bound.items() if _lacks_word(old, given)}

    def bind(self, scope: str, input_name: str, given: GivenEngine, heirs: Iterable[str] = ()) -> None:
        """Let an engine serve an input. It also serves those `heirs` that have had the input's former engine."""
        with self._lock:
            former = self._latest.get((scope, input_name))
            names = [input_name, *(heir for heir in heirs if former and self._latest.get((scope, heir)) is former)]
            for name in names:
                self._latest[scope, name] = given.engine
                self._bound |= {QueryRoute(key, scope, name): given for key in _keys_of(given)}

    def copy(self, new_route: Callable[[QueryRoute], QueryRoute | None]) -> None:
        """Let further inputs have the engines of others. `new_route` returns None for a route to leave alone."""
        with self._lock:
            copies = {new: given for route, given in self._bound.items() if (new := new_route(route))}
            self._bound |= copies
            self._latest |= {(route.scope, route.input): given.engine for route, given in copies.items()}

    def may_serve(self, run: str, name: str) -> bool:
        """Like `can_serve`, for the name of a route and a run of any lab."""
        with self._lock:
            scopes = {route.scope for route in self._bound if route.scope.partition("/")[2] == run}
            return any(self.can_serve(QueryRoute.named(name, scope)) for scope in ("", *scopes))

    def can_serve(self, route: QueryRoute) -> bool:
        """Whether `engine_for` has an answer, which may be a refusal."""
        with self._lock:
            return route in self._bound or bool(self._of_same_variable(route)) or route.server in self._offered

    def engine_for(self, route: QueryRoute) -> GivenEngine:
        """Raises `ServerUnavailable` unless exactly one engine is meant."""
        with self._lock:
            if route in self._bound:
                return self._bound[route]
            fitting = self._of_same_variable(route)
            if not fitting and route.server not in self._offered:
                raise ServerUnavailable(f"no process has an engine for {route.server}; call hx.Database(engine)")
            if len(fitting) > 1 or (not fitting and self._has_rivals(route.server)):
                raise _ambiguous(route)
            given = fitting[0] if fitting else self._offered[route.server]
            if route.input:  # no later engine may change the rows of a run
                self._bound[route] = given
            return given

    def _of_same_variable(self, route: QueryRoute) -> list[GivenEngine]:
        """Return the engines that other questions of the run have taken from this input's variable."""
        wanted = _of_variable(route)
        engines = {id(given.engine): given for other, given in self._bound.items() if _of_variable(other) == wanted}
        return list(engines.values())

    def _has_rivals(self, key: str) -> bool:
        if len(self._rivals[key]) > 1:
            gc.collect()  # a cell that has run again has replaced its engine, but an engine refers to itself
        return len(self._rivals[key]) > 1


def _keys_of(given: GivenEngine) -> set[str]:
    """Return an engine's key, and those by which the inputs and the waiting nodes of 0.12 know it."""
    search_path = given.session.settings.get("search_path", "") if given.session else ""
    address = given.server.address
    return {given.server.key, f"{address}#{short_digest(search_path)}", address}


def _lacks_word(old: GivenEngine, new: GivenEngine) -> bool:
    return old.engine is new.engine and old.server == new.server and not old.is_limited


def _of_variable(route: QueryRoute) -> QueryRoute:
    return route._replace(input=route.input.split(".", 1)[-1])


def _ambiguous(route: QueryRoute) -> ServerUnavailable:
    problem = f"two given engines fit {route.input or route.server}, and they may give different rows"
    fix = "give the right one by name: run the question's cell, or call run.fork(inputs=…)"
    return ServerUnavailable(f"{problem}; {fix if route.input else 'give the right one as an input of the run'}")


given_engines = GivenEngines()
