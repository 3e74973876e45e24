"""`outputs=`, `sweep`, and the functions of several modules as one graph."""

from types import ModuleType

import numpy as np
import pytest

import hexdag_lab as hx


@hx.node
def forest(depth=1, rate=0.5):
    return depth


def sizes(train, test):
    return [len(train), len(test)]


def results(*nodes):
    with hx.Lab(pool="inline", store="memory://") as lab:
        return lab.start(hx.Dag.of(*nodes)).wait(20)


def split_into(value, **options):
    return hx.NodeSpec("split", lambda: value, outputs=("train", "test"), **options)


@pytest.mark.parametrize("value", [([1, 2], [3]), [[1, 2], [3]], {"test": [3], "train": [1, 2], "more": 0}])
def test_parameters_get_the_parts_of_a_tuple_or_a_dict(value):
    assert results(split_into(value), sizes)["sizes"] == [2, 1]


@pytest.mark.parametrize(
    ("value", "said"),
    [
        ((1, 2, 3), "split returned 3 values, but its outputs= names 2: train, test"),
        ({"train": 1}, "split returned a dict without the key 'test'"),
        ("ab", "split returned a str"),
    ],
)
def test_a_result_that_does_not_fit_the_outputs_is_named_and_kept(value, said):
    with pytest.raises(hx.RunFailed, match=said) as failed:
        results(split_into(value), sizes)
    assert "split" in failed.value.results


@pytest.mark.parametrize("outputs", ["train", ("a", "a"), ("split",), ("a b",), [], 2])
def test_outputs_are_different_valid_names(outputs):
    with pytest.raises(hx.DagError):
        hx.NodeSpec("split", len, outputs=outputs)


def test_the_parts_come_and_go_with_their_node_and_hide_what_it_hides():
    dag = hx.Dag.of(forest).add_node(split_into((1, 2), preview=False))
    assert (dag.dependents("split"), dag.nodes["train"].preview) == ({"train", "test"}, False)
    assert list(dag.remove_node("split")) == ["forest"]
    assert hx.Dag.of(*dag.nodes.values()).nodes.keys() == dag.nodes.keys()
    assert "valid" in dag.replace_node("split", hx.NodeSpec("split", len, outputs=("train", "test", "valid")))


def test_a_sweep_gives_the_product_of_its_values_and_names_each_node():
    assert [node.name for node in forest.sweep(depth=np.arange(2, 4))] == ["forest_2", "forest_3"]
    nodes = forest.sweep(depth=[2, None], rate=[0.1, 1e-5])
    assert [node.name for node in nodes] == ["forest_2_0_1", "forest_2_1e-05", "forest_None_0_1", "forest_None_1e-05"]
    assert dict(nodes[1].params) == {"depth": 2, "rate": 1e-5}
    assert results(forest.sweep(depth=[2, 4])) == {"forest_2": 2, "forest_4": 4}


@pytest.mark.parametrize(
    ("values", "error", "said"),
    [
        ({"depth": [1.5, "1_5"]}, hx.DuplicateNode, "would both be named 'forest_1_5'.*as_node"),
        ({"depth": ["*"]}, hx.InvalidName, "do not make a valid node name.*as_node"),
        ({"depth": ["x" * 200]}, hx.InvalidName, "do not make a valid node name"),
        ({"depth": 3}, hx.SchemaError, "depth must be a list"),
        ({"depth": "abc"}, hx.SchemaError, "depth must be a list"),
        ({"depth": []}, hx.SchemaError, "at least one value"),
        ({"dept": [1]}, hx.UnboundParameter, "no parameter 'dept'"),
        ({}, hx.SchemaError, "needs a parameter"),
        ({"depth": range(10**4), "rate": range(10**4)}, hx.HexdagError, "nodes"),
    ],
)
def test_a_sweep_that_cannot_be_is_refused_with_the_fix(values, error, said):
    with pytest.raises(error, match=said):
        forest.sweep(**values)


def module(name, source):
    made = ModuleType(name)
    exec(source, vars(made))
    return made


def test_the_functions_of_several_modules_make_one_graph():
    data, models = module("data", "def load(): return 1"), module("models", "def fit(load): return load")
    assert hx.from_functions(data, models).edges == {("load", "fit")}
    with pytest.raises(hx.DuplicateNode, match="the modules data and other both define load"):
        hx.from_functions(data, module("other", "def load(): return 2"))
