"""What a live function can reach."""

import json
from functools import partial

import hexdag_lab as hx
from hexdag_lab.core.dag.code.references import reachable

RATE = 0.25
CONFIG = {"paths": ["train.csv"]}


def scale(value):
    return value * RATE


@hx.node
def load(rows=7):
    return scale(rows), CONFIG, json.dumps


def reached(root, opens=lambda value: isinstance(value, dict | list), most=1000):
    return {name: (value, nested) for name, value, nested in reachable([root], opens=opens, most=most)}


def test_a_node_reaches_its_defaults_its_helpers_and_their_constants():
    values = reached(load)
    assert (values["rows"], values["RATE"]) == ((7, False), (RATE, False))
    assert reached(partial(scale, value=3))["value"] == (3, False)


def test_containers_are_opened_on_request_and_their_items_are_named():
    assert reached(load)["CONFIG['paths'][0]"] == ("train.csv", True)
    assert "CONFIG['paths']" not in reached(load, opens=lambda value: False)


def test_the_code_of_a_library_is_not_entered():
    assert "JSONEncoder" not in reached(json.dumps)


def test_a_large_container_leaves_room_for_the_values_after_it():
    values = reached({"data": list(range(10_000)), "more": ["last"]}, most=100)
    assert len(values) <= 100
    assert "['more'][0]" in values
