"""A value has the class of its name in the code that reads it, also if that code is text: as in the pulled file."""

import importlib
import sys

import pytest

import hexdag_lab as hx

SHAPES = """
from __future__ import annotations
import enum
from dataclasses import dataclass

class Kind(enum.Enum):
    A = "a"
    B = "b"

@dataclass(frozen=True)
class Config:
    depth: int = 1
    kind: Kind = Kind.A

@dataclass
class Row:
    n: int
"""
PIPELINE = """
from __future__ import annotations
import enum
from dataclasses import dataclass
from typing import TYPE_CHECKING, ClassVar, NamedTuple
from pydantic import BaseModel
import hexdag_lab as hx
from shapes_of_classes import Config, Kind, Row

if TYPE_CHECKING:
    from numpy.typing import NDArray

@dataclass
class Data:
    n: int
    unit: ClassVar[str] = "m"

    class Part:
        pass

class Pair(NamedTuple):
    n: int = 0

class Label(enum.Enum):
    YES = 1

class Options(BaseModel):
    n: int = 0

class Record(BaseModel):
    label: Label

@hx.node
def train():
    return [Data(1), Data.Part(), Pair(1), Record(label=Label.YES), Row(1), Label.YES]

@hx.node
def model(train: NDArray, kind: Kind = Kind.A, config: Config = Config(), pair=Pair(), options: Options = Options()):
    return 1000 * (kind is Kind.B) + 100 * (config == Config(4, Kind.B)) + 10 * pair.n + options.n

@hx.node
def score(model, train):
    return model if isinstance(model, int) else sum(a == b for a, b in zip(model, train))

@hx.node(when=lambda train: isinstance(train[0], Data))
def guarded(train):
    return 0

@hx.node
def given(row=None):
    return 0

dag = hx.Dag.of(train, model, score, guarded, given)
"""
COUNT = """def model(train):
    match train[0]:
        case Data(n):
            same = [train[0] == Data(n), train[3] == Record(label=1), train[4] == Row(1), train[5] is Label.YES]
            return sum(map(isinstance, train, [Data, Data.Part, Pair, Record, Row, Label])) + sum(same)
    return 0
"""
SHARED = "class Box:\n    pass\n\n\n"


@pytest.fixture
def pipeline(tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    (tmp_path / "shapes_of_classes.py").write_text(SHAPES)
    (tmp_path / "pipeline_of_classes.py").write_text(PIPELINE)
    yield importlib.import_module("pipeline_of_classes")
    for name in ("pipeline_of_classes", "shapes_of_classes"):
        del sys.modules[name]


@pytest.fixture
def run(lab, pipeline):
    made = lab.start(pipeline.dag)
    made.wait(30)
    return made


@pytest.fixture
def study(run):
    return run.improve("score", best="max", may_change=["model"])


def score_of(study, base="baseline", **change):
    experiment = study.submit(base=base, **change)
    experiment.wait(60)
    assert experiment.error is None
    return experiment.score


def rewritten(run, node, text):
    run.rewrite(node, text).wait(30)
    return run.wait(30)[node]


class TestRewrite:
    def test_inputs_have_the_classes_of_the_text(self, run):
        assert rewritten(run, "model", COUNT) == 10
        assert run.debug("model", lambda fn, **values: fn(**values)) == 10

    def test_a_result_equals_that_of_a_function_in_a_node_that_names_no_class(self, run):
        text = "def model():\n    return [Data(1), None, None, Record(label=1), Row(1), Label.YES]\n"
        run.edit(code={"model": text}).wait(30)
        assert run.wait(30)["score"] == 4

    def test_the_text_and_the_condition_of_its_node_see_one_class(self, run):
        assert rewritten(run, "guarded", "def guarded(train):\n    return isinstance(train[0], Data)\n") is True

    def test_a_value_that_was_set_by_hand_has_the_class_of_the_text(self, run, pipeline):
        run.set_result("given", pipeline.Row(2), reason="by hand").wait(30)
        assert rewritten(run, "same", "def same(given):\n    return given == Row(2)\n") is True

    def test_a_parameter_keeps_its_class_through_several_texts(self, run, pipeline):
        assert rewritten(run, "given", "def given(row=None):\n    return 1\n") == 1
        run.set_params("given", {"row": pipeline.Row(3)}).wait(30)
        assert rewritten(run, "given", "def given(row):\n    return row.n\n") == 3
        assert rewritten(run, "given", "def given(row):\n    return row == Row(3)\n") is True

    def test_an_annotation_may_have_a_name_that_the_owner_imports_for_type_checkers(self, run):
        assert rewritten(run, "model", "def model(train: NDArray) -> int:\n    return 7\n") == 7
        for text in ("def model(train: NDArray):\n    return NDArray\n", "def model(train: Frame):\n    return 7\n"):
            with pytest.raises(hx.SchemaError, match="is not defined"):
                run.rewrite("model", text)


@pytest.mark.slow
class TestStudy:
    def test_inputs_have_the_classes_of_the_text(self, study):
        assert score_of(study, code={"model": COUNT}) == 10
        assert "True" in str(study.inspect("def look(train):\n    return isinstance(train[0], Data)\n"))

    def test_two_texts_share_a_class_that_both_define(self, study, run, tmp_path):
        code = {
            "boxed": f"{SHARED}def boxed(train):\n    return Box(), Data(2)\n",
            "model": "def model(boxed):\n    return isinstance(boxed[0], Box) + (boxed[1] == Data(2))\n",
        }
        with pytest.raises(hx.Refused, match=r"the text of boxed has it, .* repeat that definition"):
            study.submit(code=code)
        with pytest.raises(hx.Refused, match="has another class Box"):
            study.submit(code=code | {"model": SHARED.replace("pass", "size = 1") + code["model"]})
        assert score_of(study, code=code | {"model": SHARED + code["model"]}) == 2
        study.propose().vote("dana", "approve")
        assert run.wait(30)["score"] == 2
        run.pull(tmp_path / "pipeline_of_classes.py")
        assert (tmp_path / "pipeline_of_classes.py").read_text().count("class Box") == 1

    def test_parameters_can_be_objects(self, study, run, pipeline, tmp_path):
        kind, config = pipeline.Kind.B, pipeline.Config(4, pipeline.Kind.B)
        values = {"kind": kind, "config": config, "pair": pipeline.Pair(2), "options": pipeline.Options(n=3)}
        assert score_of(study, params={"model": values}) == 1123
        study.propose().vote("dana", "approve")
        assert run.wait(30)["score"] == 1123
        assert "Config(depth=4, kind=Kind.B)" in run.pull(tmp_path / "pipeline_of_classes.py")

    def test_json_becomes_the_class_of_its_parameter(self, study):
        values = {"kind": "b", "config": {"depth": 4, "kind": "b"}, "pair": [2], "options": {"n": 3}}
        assert score_of(study, params={"model": values}) == 1123
        text = "def model(train, kind: Kind = Kind.A):\n    return 2000 * (kind is Kind.B)\n"
        assert score_of(study, code={"model": text}, params={"model": {"kind": "B"}}) == 2000

    @pytest.mark.parametrize(
        ("code", "values", "said"),
        [
            ({}, {"config": {"dept": 4}}, "takes Config, .*no field dept"),
            ({}, {"kind": "c"}, "takes Kind, not 'c'"),
            ({"model": "def model(row: Row):\n    return 1\n"}, {"row": {"n": 1}}, "takes Row, which cannot be made"),
        ],
    )
    def test_json_that_cannot_become_it_is_refused(self, study, code, values, said):
        with pytest.raises(hx.Refused, match=said):
            study.submit(code=code, params={"model": values})
