"""Whose turn it is among the built-in agents of a study."""

from __future__ import annotations

from collections.abc import Collection
from math import ceil

from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.evolve_studies import study_of

HEAD_START = 0.25  #: the share of the experiments that an agent may use before its teammates have a first result
WIDE_HEAD_START = 0.5  #: the same on a cluster, which would stand idle meanwhile
MIN_WIDE_SLOTS = 5


def built_in_teammates(state: RunState, agent: str) -> list[str]:
    """Return the other built-in agents of a study; none for an agent that is not built in."""
    seated = (name for name in study_of(state).terms.agents if name in state.seats)
    names = [name for name in seated if state.seats[name].no_foreign_code]
    return [name for name in names if name != agent] if agent in names else []


def slots_for_each(slots: int, agents: int, *, with_one_slot: int) -> int:
    """Return how many experiments each of some agents may have at once, if `with_one_slot` of them need no more."""
    return max(1, ceil((slots - with_one_slot) / max(1, agents - with_one_slot)))


def gives_way(state: RunState, agent: str, starting: Collection[str], *, goes_second: bool) -> bool:
    """Return whether an agent waits for some teammates, which have not run out of ideas so far.

    Otherwise a quick agent would use up a small limit while another prepares, leaving none to build on that."""
    study = study_of(state)
    if not starting:
        return False
    if not study.tried:
        return goes_second
    records = [record for record in study.in_order() if not record.look]
    with_result = {record.by for record in records if record.id not in study.queue}
    used = sum(record.by == agent for record in records)
    share = WIDE_HEAD_START if state.slots >= MIN_WIDE_SLOTS else HEAD_START
    return used >= max(1, int(share * study.terms.experiments)) and not with_result.issuperset(starting)
