"""Proposals other than changes of the graph: to move a node, end the run, open or extend a study, or set new rules.

They destroy work in progress, let code run or give a say, so they are voted on and journaled like a change.
"""

from __future__ import annotations

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.studies.terms import StudyExtension, StudyTerms

from .rules import NewRules

GRACE = 10.0  #: seconds that a node gets to reach its next safe point


@record
class Move:
    """Move a node to another worker, where it continues from its last safe point.

    to       the worker's id; empty: any worker with a free slot
    grace    seconds to wait for the next safe point. After that, the node continues from the previous one
    restart  for a node without safe points: start it again from the beginning, so that its work so far is lost
    """

    node: str
    to: str = ""
    grace: float = GRACE
    restart: bool = False

    def __str__(self) -> str:
        where = self.to or "another worker"
        return f"{self.node} restarts on {where}" if self.restart else f"{self.node} moves to {where}"


@record
class End:
    """End the run now. Finished results are kept."""

    def __str__(self) -> str:
        return "the run ends"


Steer = Move | End | StudyTerms | StudyExtension | NewRules
