"""`Location`: what is stored of a database, and enough to query it. Stored inputs name its subclasses and fields."""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import TYPE_CHECKING

from hexdag_lab.core.base.errors import HexdagError, Refused

if TYPE_CHECKING:
    import pandas as pd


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
    def query(self, sql: str) -> pd.DataFrame: ...


def refusal(problem: str, fix: str) -> Refused:
    return Refused(problem, rule="database", fix=fix)
