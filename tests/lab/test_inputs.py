"""Inputs out of texts, as `hexdag-lab run --input` has them: what the nodes that take them are annotated with."""

import pytest

import hexdag_lab as hx
from hexdag_lab.lab.inputs import read_inputs


def told(python: str, deep: bool): ...


def measured(python: float): ...


def open_to_all(version): ...


def test_the_annotation_of_the_parameter_decides():
    texts = {"python": "3.10", "deep": "true", "told.python": "3.20"}
    assert read_inputs(hx.Dag.of(told), texts) == {"python": "3.10", "deep": True, "told.python": "3.20"}
    assert read_inputs(hx.Dag.of(measured), {"python": "3.10"}) == {"python": 3.1}


def test_what_could_be_two_things_is_refused_by_its_name():
    with pytest.raises(hx.SchemaError, match=r"3\.10 may be the number 3\.1 or a string"):
        read_inputs(hx.Dag.of(open_to_all), {"version": "3.10"})
    assert read_inputs(hx.Dag.of(open_to_all), {"version": '"3.10"'}) == {"version": "3.10"}
    with pytest.raises(
        hx.SchemaError, match=r"not the same for all .* --input measured.python=… \(float\), --input told"
    ):
        read_inputs(hx.Dag.of(told, measured), {"python": "3.10"})


def test_an_input_that_nobody_takes_is_left_to_the_start():
    assert read_inputs(hx.Dag.of(told), {"colour": "red"}) == {"colour": "red"}
