"""Binds the engines among a person's inputs to those inputs of a run. Only a run with a server loads this."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from threading import Lock
from typing import TYPE_CHECKING, Any

from hexdag_lab.core.base.encoding import composed
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.worker.databases.database import engines_in
from hexdag_lab.worker.databases.given_engines import given_engines
from hexdag_lab.worker.databases.server import QueryRoute

from .shared_surroundings import scope_of

if TYPE_CHECKING:
    from .connection import Connection

_starting = Lock()


def give_engines(connection: Connection, run: str, key: str, value: Any, heirs: Sequence[str] = ()) -> None:
    """Let the engines in a value serve an input, and those `heirs` among the run's inputs that have had the same."""
    scope = scope_of(connection.shipping.key, run)
    for place, given in engines_in(value).items():
        given_engines.bind(scope, key + place, given, [heir + place for heir in heirs])


def inherit_engines(connection: Connection, run: str, key: str, source_keys: Sequence[str]) -> None:
    """Let an input have the engines of those inputs from which it has got its value."""
    scope = scope_of(connection.shipping.key, run)

    def new_route(route: QueryRoute) -> QueryRoute | None:
        source, bracket, place = route.input.partition("[")
        return route._replace(input=key + bracket + place) if route.scope == scope and source in source_keys else None

    given_engines.copy(new_route)


@contextmanager
def starting(
    connection: Connection, run: str, inputs: Mapping[str, ValueRef], values: Mapping[str, Any], parent: str
) -> Iterator[None]:
    """Bind the engines of a run that starts in this block. A fork begins with those of its parent."""
    with _starting:  # two threads may have picked one id, and the one that is refused must not bind
        if connection.run(connection.store.get(store_schema.summary(run))) is None:
            scope, parent_scope = scope_of(connection.shipping.key, run), scope_of(connection.shipping.key, parent)
            given_engines.copy(lambda route: route._replace(scope=scope) if route.scope == parent_scope else None)
            for name, value in values.items():
                if inputs[composed(name)].servers:
                    give_engines(connection, run, composed(name), value)
        yield
