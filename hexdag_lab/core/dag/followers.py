"""The runs that follow this process's notebook, as far as a node has to know them."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterable
from types import FrameType
from typing import Any

from hexdag_lab.core.base.errors import Refused


class FollowingRun(ABC):
    """A run that follows the notebook."""

    run_id: str
    notebook: str
    is_dry_run: bool = False

    @property
    @abstractmethod
    def executed(self) -> list[str]:
        """The texts of the cells that the kernel has run, by their execution count."""

    @abstractmethod
    def without_idea_cells(self, texts: Iterable[str]) -> list[str]:
        """Return the texts of cells, except those that only define ideas for a study."""

    @abstractmethod
    def node_made(self, node: object, caller: FrameType) -> None:
        """Hear of a new `Node` or `NodeSpec`, and of the code that made it."""

    @abstractmethod
    def result(self, name: str, timeout: float | None) -> Any:
        """Bring a node up to date, and return its result."""


followers: list[FollowingRun] = []  #: the latest last


def result_of(name: str, timeout: float | None) -> Any:
    """Return a node's result in the run that began to follow the notebook last."""
    if not followers:
        text = f"{name}.result() needs a run that follows the notebook"
        raise Refused(text, rule="not-followed", fix=f"start one with run = lab.live(), or use run.result({name!r})")
    return followers[-1].result(name, timeout)
