"""The `outputs` of a node have no code of their own: they change with that node, and no pull defines them twice."""

from dataclasses import replace

import pytest

import hexdag_lab as hx
from hexdag_lab.core.dag.changeset import Handling

PARTS = """\
import hexdag_lab as hx


@hx.node(outputs=("pred", "depth"))
def model():
    return 5, 1


@hx.node
def error(pred):
    return pred


dag = hx.Dag.of(model, error)
"""
PRED = "def pred(model):\n    return model[0] - 1\n"
OWN_NODE = "@hx.node\ndef pred(model):\n    return model[0]\n\n\n@hx.node\ndef error"
PLAIN = PARTS.replace('(outputs=("pred", "depth"))', "").replace("@hx.node\ndef error", OWN_NODE)
PLAIN = PLAIN.replace("(model, error)", "(model, pred, error)")


def become(folder, dag):
    change = hx.Changeset.between(folder.run.dag, dag)
    handling = dict.fromkeys(change.changed, Handling("restart", "rerun"))
    handling |= dict.fromkeys(change.removed, Handling("restart", "keep"))
    folder.approve(folder.run.propose(replace(change, handling=handling)))


@pytest.mark.parametrize(
    "change",
    [
        lambda run: run.rewrite("pred", PRED),
        lambda run: run.edit(code={"pred": PRED}),
        lambda run: run.edit(code={"error": f"{PRED}def error(pred):\n    return 0"}, by="claude"),
        lambda run: run.edit(params={"pred": {"part": "depth"}}),
        lambda run: run.set_params("pred", {"part": "depth"}),
    ],
)
def test_a_change_of_a_part_names_the_node_to_change(folder, change):
    with pytest.raises(hx.SchemaError, match=r"pred is one of the outputs of model.*change model"):
        change(folder.start(PARTS))


def test_an_edit_removes_a_node_with_its_parts(folder):
    run = folder.start(PARTS)
    folder.approve(run.edit(code={"error": "def error():\n    return 0"}, remove=["model"]))
    assert list(run.dag) == ["error"]
    folder.pulled()


@pytest.mark.slow
def test_a_study_changes_a_part_only_through_its_node(folder):
    run = folder.start(PARTS)
    with pytest.raises(hx.Refused, match=r"pred is one of the outputs of model.*name model in may_change"):
        run.improve("error", may_change=["pred"])
    study = run.improve("error", may_change=["model", "pred"])
    assert study.terms.may_change == ("model",)
    with pytest.raises(hx.Refused, match=r"pred, which is one of the outputs of model.*change only model"):
        study.submit(code={"pred": PRED})
    assert study.submit(code={"model": "def model():\n    return 4, 1"}).wait(30).score == 4
    folder.approve(study.propose())
    folder.pulled()
    assert folder.text == PARTS.replace("5, 1", "4, 1")


def test_a_part_that_was_replaced_is_not_pulled_until_that_is_undone(folder):
    run = folder.start(PARTS)
    folder.approve(run.propose(folder.replace("pred", folder.colleague((PARTS, PLAIN)).pred.spec)))
    assert "pred would be both a node and one of the outputs of model" in folder.refusal()
    folder.approve(run.revert(to=1))
    assert run.pull(folder.file) == ""


def test_a_pull_takes_out_the_node_of_a_part_that_is_a_part_again(folder):
    run = folder.start(PARTS)
    folder.approve(run.propose(folder.replace("pred", folder.colleague((PARTS, PLAIN)).pred.spec)))
    folder.approve(run.revert(to=1))
    folder.file.write_text(PLAIN.replace("@hx.node\ndef model", '@hx.node(outputs=("pred", "depth"))\ndef model'))
    folder.pulled()
    assert folder.text == PARTS


@pytest.mark.parametrize(("old", "new"), [(PLAIN, PARTS), (PARTS, PLAIN)], ids=["to a part", "to a node"])
def test_a_node_becomes_a_part_and_a_part_a_node(folder, old, new):
    folder.start(old)
    become(folder, folder.colleague((old, new)).dag)
    folder.pulled()


def test_a_new_node_is_not_written_beside_an_output_that_only_the_file_has(folder):
    folder.start(PARTS)
    folder.rewrite("width", "def width():\n    return 2")
    folder.edit('"depth"', '"width"')
    assert "width would be both a node and one of the outputs of model" in folder.refusal()
