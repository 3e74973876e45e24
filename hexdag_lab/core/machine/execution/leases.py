"""`ItemLeases`: how many shards a spread map may have, and which items and places each one gets."""

from __future__ import annotations

from math import ceil
from typing import NamedTuple

from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.run import RunStatus
from hexdag_lab.core.runs.shards import MAX_ASKING, ShardTable

from .maps import allowed_items, has_wrong_key

JOIN_SECONDS = 1.0  #: for which a share of the items is kept for a shard that the pool has yet to start
FULL_SECONDS = 30.0  #: after which a pool without room is asked again, although its workers are the same


class ItemLeases(NamedTuple):
    """The rules for one attempt at one moment."""

    state: RunState
    node: str
    spread: ShardTable
    now: float

    @property
    def _spec(self) -> NodeSpec:
        return self.state.versions[self.spread.version - 1].dag.nodes[self.node]

    @property
    def _max_shards(self) -> int:
        limits = (self._spec.workers, self._spec.concurrency, self.state.slots)
        return max(1, min(limit for limit in limits if isinstance(limit, int)))

    def may_grow(self, *, has_pool_changed: bool = False) -> bool:
        full_at = self.spread.full_at
        is_full = full_at is not None and self.now < full_at + FULL_SECONDS and not has_pool_changed
        return len(self.spread.shards) < self._max_shards and not is_full

    def _expected_shards(self) -> int:
        """Or else the first shard would take all of a few long items."""
        is_late = self.spread.is_joining and self.now >= self.spread.asked_at + JOIN_SECONDS
        if self.may_grow() and not is_late:
            return self._max_shards
        return max(1, len(self.spread.shards))

    def available(self) -> int:
        """Return how many items could be leased now, if there were places for them."""
        spread, state = self.spread, self.state
        rec, shards = state.nodes[self.node], spread.shards.values()
        if spread.plan is None or has_wrong_key(rec, rec.items):
            return 0
        if self.node in state.ledger.refused or sum(len(shard.aside) for shard in shards) >= MAX_ASKING:
            return 0
        at_once = self._spec.concurrency or spread.plan.at_once * len(shards)
        # Those that run may ask too. But a large `concurrency` must not lose its places to that.
        room = max(MAX_ASKING, 2 * at_once) - sum(len(shard.items) for shard in shards)
        return allowed_items(state, self.node, max(0, min(room, spread.unleased)))

    def has_work_for_new_shard(self) -> bool:
        return self.state.status is RunStatus.RUNNING and self.available() > 0

    def places_for(self, worker: str) -> int:
        """Return a shard's even share of `concurrency`, as far as the others have given that up."""
        shards, limit = self.spread.shards, self._spec.concurrency
        if limit is None:
            return 0 if self.spread.plan is None else self.spread.plan.at_once
        share, rest = divmod(limit, self._expected_shards())
        older = sum(shard.fence < shards[worker].fence for shard in shards.values())
        taken = sum(shard.occupied for name, shard in shards.items() if name != worker)
        return max(0, min(share + (older < rest), limit - taken))

    def items_for(self, worker: str, ahead: int = 0) -> tuple[int, ...]:
        """Return the further items that a shard gets."""
        spread = self.spread
        if spread.shards[worker].is_closing:
            return ()
        running, places = spread.shards[worker].running, self.places_for(worker)
        unfinished = spread.unleased + sum(len(shard.running) for shard in spread.shards.values())
        sharing = self._expected_shards()
        if self.state.slots == 1 and self.now < self.state.nodes[self.node].began + JOIN_SECONDS:
            sharing = 2  # the other workers of a new lab may be about to start
        share = min(places + ahead, ceil(unfinished / sharing))
        count = min(share - len(running), self.available())
        if count <= 0 or not places or spread.plan is None or any(map(spread.runs_alone, running)):
            return ()
        suspects = set(filter(spread.runs_alone, spread.returned))
        if suspects and not running:
            return (min(suspects),)
        fresh = range(spread.leased, spread.plan.count)
        return (*sorted(spread.returned - suspects), *fresh[:count])[:count]
