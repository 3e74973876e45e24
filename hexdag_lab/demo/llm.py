"""Two agents with a language model for the demo: Scout proposes fits from the catalog, Adviser comments on proposals.

Neither can decide: Scout's proposals are voted on like all others, and the ballots of an executor are advice.
"""

from __future__ import annotations

from typing import Any

from pydantic import BaseModel, ConfigDict, Field

from ..agents.model_config import Endpoint
from ..core.dag.catalog import Catalog, Operation
from ..core.dag.node import NodeSpec
from ..core.votes.agent import Caps
from ..lab import Lab
from ..llm import LLMAgent
from . import digits

GOAL = (
    "The best accuracy on images of digits, within the budget of fits. Try one C and one gamma that are near the best "
    "ones so far and have not been tried."
)
SECONDS = 100.0  #: the timeout for one answer; a small local model is slow
ANSWER = 300  #: tokens


class FitParams(BaseModel):
    """What a model may choose of a fit."""

    model_config = ConfigDict(extra="forbid")

    C: float = Field(gt=0.001, lt=10_000, description="how closely it follows the images; 0.1 to 100 have been tried")
    gamma: float = Field(gt=0.00001, lt=10, description="how local it is; 0.001 to 0.1 have been tried")


def catalog() -> Catalog:
    """The catalog for the demo: fits with a cost of 1."""
    doc = "Fit a support vector machine with C and gamma. It comes after split."
    return Catalog(Operation(NodeSpec("fit", digits.fit, cost=1), doc=doc, params=FitParams))


def join(lab: Lab, model: Endpoint) -> None:
    """Add both agents to a lab."""
    options: dict[str, Any] = {
        "role": "executor", "model": model.model, "url": model.url, "key": model.key, "goal": GOAL,
        "seconds": SECONDS, "answer_tokens": ANSWER, "context_tokens": 1000,
    }  # fmt: skip
    lab.add_agent(
        LLMAgent("Scout", votes=False, proposes={"NodeSucceeded:board"}, may="add", caps=Caps(nodes=1), **options)
    )
    lab.add_agent(LLMAgent("Adviser", **options))
