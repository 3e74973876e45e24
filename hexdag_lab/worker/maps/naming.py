"""Names the items of a map, and finds out which of them earlier attempts have had.

The item of a dict is named by its key, and any other by its content. A result holds for one name and one content.

The records of earlier releases must still be found. After a change, run `tests/maps`.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Container, Mapping
from typing import NamedTuple

from hexdag_lab.core.base.field_types import builtin
from hexdag_lab.core.runs.steps import EarlierSteps, is_keyed_scope
from hexdag_lab.serialization.content_ids import ContentIds
from hexdag_lab.serialization.item_source import ItemSource

from .outcomes import MapItem, scope_of_outcome


class Renames(NamedTuple):
    """The new keys that have the values of gone items. All are given by their scopes.

    Attributes:
        gone: Those of the gone items that have acted.
        pairs: Each new key, and the gone item that it may be; empty if there are too few of them.
    """

    gone: list[str]
    pairs: dict[str, str]


def name_items(source: ItemSource, ids: ContentIds, known: Collection[str], scopes: Mapping[str, str]) -> list[MapItem]:
    """Return the items. `known` has the scopes of earlier ones, and `scopes` those of renamed keys."""
    item_ids = ids.of_items(source.comparable_values())
    if source.is_table and known:  # releases 0.6 and 0.7 have named a row with the types of its columns
        both = zip(ids.of_items(source.values), item_ids, strict=True)
        item_ids = [old if old in known and new not in known else new for old, new in both]
    if source.keys is None:
        return [MapItem(at, at, id_, source.values[at], id_) for at, id_ in enumerate(item_ids)]
    items = []
    for position, counted_id in enumerate(ids.of_items(map(builtin, source.keys))):
        key_id = counted_id.removesuffix(".0").replace(".", "-")  # two objects with equal content can both be keys
        id_ = item_ids[position]
        scope = scopes.get(key_id, key_id)
        if scope == id_:  # it was the item of a list, and only those are named by their ids
            id_ = f"{id_}.{key_id}"
        items.append(MapItem(position, source.keys[position], id_, source.values[position], scope))
    return items


def earlier_contents(outcome_ids: Collection[str], steps: EarlierSteps) -> dict[str, str]:
    """Return the latest content of each earlier item, by its scope; empty where it is unknown."""
    of_outcomes = {scope_of_outcome(id_): id_.partition(".")[0] for id_ in outcome_ids}
    contents = {scope: content or of_outcomes.get(scope, "") for scope, content in steps.contents}
    return contents | {scope: content for scope, content in of_outcomes.items() if scope not in contents}


def find_renames(items: list[MapItem], contents: Mapping[str, str], acted: Container[str]) -> Renames:
    """Pair new keys with gone items of equal value, in their order. One of those must have acted."""
    present = {item.scope for item in items}
    new = defaultdict[str, list[str]](list)
    gone = defaultdict[str, list[str]](list)
    for item in items:
        if item.is_keyed and item.scope not in contents:
            new[item.content].append(item.scope)
    for scope, content in contents.items():
        if scope not in present and content in new:
            gone[content].append(scope)
    renames = Renames([scope for scopes in gone.values() for scope in scopes if scope in acted], {})
    if not renames.gone:
        return renames
    for content, scopes in gone.items():
        actors_first = sorted(scopes, key=lambda scope: scope not in acted)
        chosen = set(actors_first[: len(new[content])])
        partners = (scope for scope in scopes if scope in chosen)
        for scope in new[content]:
            renames.pairs[scope] = next(partners, "")
    return renames


def find_gone(items: list[MapItem], finished: Container[str], steps: EarlierSteps) -> tuple[str, ...]:
    """Return the items that have acted and are gone, if there are new ones that could be the same cases."""
    gone = steps.acted.difference(item.scope for item in items)
    if items and items[0].is_keyed:  # among keys, a new one is a new case
        gone = frozenset(scope for scope in gone if not is_keyed_scope(scope))
    if gone and any(item.scope not in steps.acted and item.outcome_id not in finished for item in items):
        return tuple(sorted(gone))
    # The new items may have got their results without an action, as with sending turned off. Nobody was asked then.
    return tuple(sorted(gone & steps.replaced))
