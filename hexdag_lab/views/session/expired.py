"""The expired proposals that a lab's screens offer to renew."""

from __future__ import annotations

import time
from collections.abc import Sequence
from contextlib import suppress

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.machine.proposals.renewal import renewable
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.lab import Lab
from hexdag_lab.lab.run_index import GOING_ON, RunRow

MOST_RUNS = 5  #: resting runs that are read, the latest ones


class Renewals:
    """Finds the renewals of expired proposals. They are checked again only when their run has changed."""

    def __init__(self) -> None:
        self._found: dict[str, tuple[tuple[int, int], list[Proposal]]] = {}

    def of_run(self, state: RunState) -> list[Proposal]:
        """The renewals in one run, the latest first."""
        now = time.time()
        overdue = sum(
            p.tally(state.policy_for(p), now).opinion.expired for p in state.open_proposals()
        )  # without a leader
        moment, known = (state.seq, overdue), self._found.get(state.run)
        if known is None or known[0] != moment:
            known = self._found[state.run] = moment, renewable(state, now)
        return known[1]

    def of_lab(self, lab: Lab, rows: Sequence[RunRow]) -> list[tuple[RunState, Proposal]]:
        """The renewals in the active and the latest runs, each with the state of its run."""
        found = []
        for age, row in enumerate(reversed(rows)):
            if age < MOST_RUNS or row.status in GOING_ON:
                with suppress(HexdagError):  # a damaged run hides no other
                    state = lab.open_run(row.id).feed.state
                    found += [(state, new) for new in self.of_run(state)]
        return found
