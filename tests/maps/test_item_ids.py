"""An item is known by its content, in any process."""

from __future__ import annotations

import subprocess
import sys
import threading

import pytest

from hexdag_lab.serialization.content_ids import ContentIds

PROGRAM = """
from pydantic import BaseModel
from hexdag_lab.serialization.content_ids import ContentIds

class Paper(BaseModel):
    title: str
    tags: set[str]

print(ContentIds().of([Paper(title="Votes", tags={"trust", "graphs", "agents"}), {"a", "b", ("c", 1)}]))
"""


def test_values_that_differ_in_type_order_or_depth_have_different_ids():
    values = [1, 1.0, True, "1", b"1", [1], (1,), {1}, frozenset({1}), {"a": 1, "b": 2}, {"b": 2, "a": 1}]
    values += [[0, b"1"], list(range(50_000)), [*range(49_999), 0], lambda: 1, lambda: 2]
    ids = ContentIds()
    assert len({ids.of(value) for value in values}) == len(values)


def test_it_does_not_matter_whether_equal_strings_are_one_object():
    word = "vote" * 3
    assert ContentIds().of([word, word]) == ContentIds().of([word, "".join(word)])


def test_a_value_that_cannot_be_read_is_equal_to_no_other():
    ids, lock = ContentIds(), threading.Lock()
    assert ids.of(lock) != ids.of(lock)


@pytest.mark.slow
@pytest.mark.process
def test_sets_and_classes_without_a_module_have_the_same_id_in_each_process():
    seeds = ({"PYTHONHASHSEED": seed} for seed in "12")
    first, second = (subprocess.check_output([sys.executable, "-c", PROGRAM], env=env) for env in seeds)
    assert first == second
