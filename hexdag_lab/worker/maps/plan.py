"""`MapPlan`: what the first shard of a spread map has found out, for the other tasks of its attempt."""

from __future__ import annotations

import json
from typing import NamedTuple

from hexdag_lab.core.runs.items import MapInstructions
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.serialization import stored, values


class MapPlan(NamedTuple):
    """Some values pickle differently in each process. So the items are identified only once.

    Attributes:
        scope: As in `MapInstructions`.
        ids: The id of each item, and its scope if that is another.
        todo: The positions of those without an outcome.
        gone_items: As in `StepIntent`.
        renames: The fields of `Renames`.
    """

    scope: str
    ids: list[tuple[str, str]]
    todo: list[int]
    gone_items: list[str]
    renames: tuple[list[str], dict[str, str]] = ([], {})

    def encode(self) -> ValueRef:
        return values.kept("json", json.dumps(self).encode())


def has_plan(each: MapInstructions | None) -> bool:
    return each is not None and each.shard is not None and each.shard.plan is not None


def read_plan(each: MapInstructions, fetch: stored.ReadBlob) -> MapPlan | None:
    plan = None if each.shard is None else each.shard.plan
    if plan is None or plan.codec != "json":  # it is not signed, so it must not be a pickle
        return None
    return MapPlan(*stored.read(plan, fetch))
