"""`Location`: what is stored of a database, and enough to query it. Stored inputs name its subclasses and fields."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from hexdag_lab.core.base.errors import HexdagError, Refused

if TYPE_CHECKING:
    import pandas as pd

    from .schema import DatabaseSchema

Params = Mapping[str, Any]  #: the values for the `:name`s of a query


class QueryFailed(HexdagError):
    """A query was refused, or its result is too large."""


class Location(ABC):
    """Where a database is. It has no password, and no open connection."""

    dialect: str  #: as SQLAlchemy names it

    @property
    @abstractmethod
    def address(self) -> str:
        """Is equal for the same database, whatever rows that has."""

    @property
    def name(self) -> str:
        """What a model is told, which is neither a folder nor a host."""
        return self.address.rpartition("/")[2]

    def paths(self) -> tuple[str, ...]:
        return ()

    @abstractmethod
    def query(self, sql: str, params: Params | None = None) -> pd.DataFrame:
        """Run one statement. `params` come from `plain_params`; without them, the SQL goes as it is written."""

    @abstractmethod
    def schema(self) -> DatabaseSchema:
        """Read what the database says about its tables."""


class FileLocation(Location):
    """A database that is opened where the code runs. Its subclasses are dataclasses."""

    def __getstate__(self) -> dict[str, Any]:
        """Leave out the fields with their defaults, so that a new field changes no digest of a stored input."""
        return {name: value for name, value in vars(self).items() if value != getattr(type(self), name, None)}


def refusal(problem: str, fix: str) -> Refused:
    return Refused(problem, rule="database", fix=fix)
