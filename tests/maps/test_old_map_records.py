"""Releases 0.6 and 0.7 have saved the results of a dict by their values alone."""

import json

import pytest

from hexdag_lab.core.runs.items import ItemRow, MapInstructions
from hexdag_lab.serialization import values
from hexdag_lab.serialization.content_ids import ContentIds
from hexdag_lab.serialization.item_source import source_of
from hexdag_lab.worker.maps.naming import name_items
from hexdag_lab.worker.maps.old_records import OldRecords
from hexdag_lab.worker.maps.outcomes import ItemOutcome


@pytest.mark.parametrize("release", ["0.6", "0.7"])
def test_an_old_result_goes_only_to_the_key_that_had_it(release):
    ids = ContentIds()
    saved, rows = {}, []
    for position, (key, id_) in enumerate(zip(["bo", "cy", "di"], ids.of_items([10, 10, 20]), strict=True)):
        saved[id_] = ItemOutcome("done", f"paid {key}")
        rows.append(list(ItemRow(position, key, "done")))
        if release == "0.7":
            rows[-1] += [id_, ids.of(key)]
    each = MapInstructions("owed", "", old_rows=(values.kept("json", json.dumps(rows).encode()),))
    items = name_items(source_of({"ann": 10, "bo": 10, "cy": 10, "di": 30}, "owed"), ids, (), {})
    found = OldRecords(each, None).outcomes(items, saved)
    assert {items[at].key: outcome.value for at, outcome in found.items()} == {"bo": "paid bo", "cy": "paid cy"}
