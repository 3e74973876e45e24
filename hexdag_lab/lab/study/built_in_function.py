"""`BuiltInFunction`: all that the lab may know about a built-in agent of the judge."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Sequence
from typing import Any, ClassVar

from hexdag_lab.core.runs.model_calls import ModelRoute
from hexdag_lab.core.studies.file_plan import FilePlan

from .study import Study


class BuiltInFunction(ABC):
    """The `experiment` function of a built-in agent, as the lab calls it.

    Attributes:
        goes_second: Whether it lets the others submit first, because it builds on their best.
        works_one_at_a_time: Whether it waits for each result, so that the others can have the further workers.
        no_foreign_code: It sends only code of its own making. So it needs no sandbox, must beat the user's model by
            more than luck, and cannot read a request for changes. The core learns this from the agent's seat.
    """

    goes_second: ClassVar[bool] = False
    works_one_at_a_time: ClassVar[bool] = False
    no_foreign_code: ClassVar[bool] = True

    @abstractmethod
    def __call__(self, study: Study) -> dict[str, Any] | None:
        """Return the arguments of `Study.submit` for its next experiment, with a `summary`; None without an idea."""

    @abstractmethod
    def why_unfit(self, plan: FilePlan | None) -> str:
        """Say why it cannot work on the file of a plan; "" if it can."""

    def route(self, routes: Sequence[ModelRoute]) -> ModelRoute | None:
        """Return the model that it asks, given those that the user's code calls; None if it asks none."""
        return None
