"""Which nodes above an objective are its data follows from the edges, whatever the nodes are called."""

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.explain.review import roles_in


def graph(**edges: str) -> hx.Dag:
    return hx.Dag.of(*(hx.NodeSpec(name, lambda **inputs: 0, deps=ups.split()) for name, ups in edges.items()))


def roles(dag: hx.Dag, *may_change: str) -> list[str]:
    return [" ".join(sorted(nodes)) for nodes in roles_in(dag, ["score"], may_change)]


@pytest.mark.parametrize(("model", "labels"), [("predict", "labels"), ("risk", "labels"), ("risk", "model_truth")])
def test_names_do_not_count(model, labels):
    dag = graph(rows="", **{model: "rows", labels: ""}, score=f"{model} {labels}")
    assert roles(dag) == [labels, "", f"{model} rows"]
    assert roles(dag, model) == [labels, f"{model} rows", ""]


def test_the_input_that_is_computed_from_the_others_is_the_model():
    dag = graph(load="", split="load", tune="split", fit="split tune", score="fit split")
    assert roles(dag) == roles(dag, "split", "fit") == ["load split", "fit tune", ""]


def test_the_outputs_of_a_split_count_as_the_split():
    split = hx.NodeSpec("split", lambda: (1, 2), outputs=("train", "test"))
    dag = hx.Dag.of(split, hx.NodeSpec("fit", lambda train: 0), hx.NodeSpec("score", lambda fit, test: 0))
    assert roles(dag) == ["split test", "fit train", ""]


def test_a_study_says_which_input_is_the_model_but_what_also_makes_the_labels_stays_data():
    dag = graph(load="", clean="load", labels="clean", risk="load", score="risk labels")
    assert roles(dag, "risk") == ["clean labels load", "risk", ""]
    assert "load" in roles(dag, "load", "risk")[0]


def test_inputs_that_the_graph_does_not_tell_apart_count_as_data():
    assert roles(graph(a="", b="", score="a b")) == ["a b", "", ""]


def test_an_objective_with_one_input_has_its_data_further_up():
    assert roles(graph(load="", fit="load", score="fit")) == ["load", "fit", ""]
    assert roles(graph(load="", fit="load", test="fit load", score="test")) == ["load", "fit test", ""]
