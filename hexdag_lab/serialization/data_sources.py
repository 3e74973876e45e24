"""Inputs that stand for data elsewhere: a `pathlib.Path`, or a `DataSource` such as a database."""

from __future__ import annotations

from abc import ABC, abstractmethod
from pathlib import Path


class DataSource(ABC):
    """An input that is stored without its data. Its `repr` goes into prompts, so that has no secret."""

    def paths(self) -> tuple[str, ...]:
        """Return the files that a task needs for it. They are opened and watched like a path that a person gives."""
        return ()

    @abstractmethod
    def identity(self) -> str:
        """Is equal for the same source, whatever data that has now."""

    @abstractmethod
    def describe(self, room: int) -> str:
        """Describe the data for a model, in at most `room` characters. This runs in the task's sandbox."""


PathOrDatabase = Path | DataSource


def paths_of(source: PathOrDatabase) -> tuple[str, ...]:
    return (str(source),) if isinstance(source, Path) else source.paths()
