"""`ServerLocation`: what is stored of a database on a server. It has no password, and cannot connect by itself.

A query runs through the very engine that was given, in the process that gave it:

    sandbox → `QueryBroker` of the worker → `engine_socket` of that process → `given_engines` → `ServerQuery`
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from hashlib import sha256
from typing import TYPE_CHECKING, NamedTuple

from hexdag_lab.core.base.errors import HexdagError

from .location import Location, Params
lazy from .schema import DatabaseSchema
lazy from .server_schema import read_server_schema

if TYPE_CHECKING:
    import pandas as pd

FROM_VARIABLE = "$"  #: begins the key of a server whose URL is in an environment variable
_AS = " as "


class ServerUnavailable(HexdagError):
    """A server cannot be reached, or has dropped the connection. No other query would mend that."""


class QueryRoute(NamedTuple):
    """Says which engine a query needs."""

    server: str  #: a `ServerLocation.key`
    scope: str = ""  #: the lab and the run; empty for a database that is no input, such as a constant of a node
    input: str = ""  #: with the place inside its value, as in "total.shops[1]"

    @property
    def name(self) -> str:
        """What a node of the run waits for."""
        return f"{self.server}{_AS}{self.input}"

    @classmethod
    def named(cls, name: str, scope: str) -> QueryRoute:
        server, _, input_name = name.partition(_AS)
        return cls(server, scope, input_name)


@dataclass(frozen=True)
class ServerLocation(Location):
    dialect: str
    host: str
    port: str
    database: str
    user: str
    search_path: str = ""  #: all that 0.12 has stored of the settings
    settings: str = ""  #: a digest of those that choose rows, by which an engine is recognised after a restart
    variable: str = ""  #: of the environment, with a URL from which each worker makes the engine
    is_vouched_for: bool = False  #: the owner has said that the account in `variable` cannot write
    scope: str = ""  #: as in `QueryRoute`. A worker sets it when it reads an input, so it is not stored
    input: str = ""  #: likewise

    @property
    def address(self) -> str:
        port = f":{self.port}" if self.port else ""
        return f"{self.dialect}://{self.user}@{self.host}{port}/{self.database}"

    @property
    def key(self) -> str:
        """Is equal for engines with the same address and settings. They may still give different rows."""
        if self.variable:
            return FROM_VARIABLE + self.variable
        return f"{self.address}#{self.settings or short_digest(self.search_path)}"

    @property
    def route(self) -> QueryRoute:
        return QueryRoute(self.key, self.scope, self.input)

    def query(self, sql: str, params: Params | None = None) -> pd.DataFrame:
        assert querying.in_sandbox is not None, "outside of the sandbox, queries go through `RoutedServer`"
        return querying.in_sandbox(self, sql, params)

    def schema(self) -> DatabaseSchema:
        return read_server_schema(self)


class Querying:
    """How this process reaches servers."""

    in_sandbox: Callable[[ServerLocation, str, Params | None], pd.DataFrame] | None = None


querying = Querying()


def short_digest(value: object) -> str:
    return sha256(repr(value).encode()).hexdigest()[:12]
