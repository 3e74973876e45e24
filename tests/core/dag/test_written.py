"""Words without quotes are what the parameter's annotation says; without one YAML 1.2 decides, or the line is named."""

from dataclasses import dataclass
from datetime import date, timedelta
from decimal import Decimal
from enum import StrEnum
from pathlib import Path
from typing import Any, Literal

import pytest
from pydantic import BaseModel

import hexdag_lab as hx
from hexdag_lab.core.dag.formats.untyped import argument, fitted


class Mode(StrEnum):
    FAST = "fast"


@dataclass
class Settings:
    depth: int
    release: str = ""


class Model(BaseModel):
    rate: float


def said(wants):
    """A function that takes a value of that type, or one without an annotation."""

    def step(v):
        return v

    step.__annotations__ = {} if wants is None else {"v": wants}
    return step


def read(word, fn):
    """What a word in a YAML file arrives as at a function."""
    text = hx.Dag.of(hx.NodeSpec("x", fn, params={"v": "HERE"})).to_yaml().replace("HERE", word)
    return hx.Dag.from_yaml(text, {"step": fn}).nodes["x"].params["v"]


WORDS = [
    ("3.10", str, "3.10"), ("3.10", float, 3.1), ("3.10", Decimal, Decimal("3.10")), ("3.10", str | None, "3.10"),
    ("1e-3", float, 0.001), ("1e-3", str, "1e-3"), ("1", float, 1), ("0.5", int, 0.5), ("02142", str, "02142"),
    ("02142", int, 2142), ("80331", str, "80331"), ("NO", str, "NO"), ("no", bool, False), ("Yes", bool, True),
    ("true", str, "true"), ("true", bool, True), ("null", str, None), ("Null", str, "Null"), ("~", int, None),
    ("auto", float, "auto"), ("2026-05-01", date, date(2026, 5, 1)), ("2026-05-01", str, "2026-05-01"),
    ("'2026-05-01'", date, date(2026, 5, 1)),
    ("'0.25'", float, 0.25), ("''", int, ""), ("'no'", None, "no"),
    ("data/x.csv", Path, Path("data/x.csv")), ("fast", Mode, Mode.FAST),
    ("90", timedelta, timedelta(seconds=90)), ("fast", Literal["fast", "slow"], "fast"),
    ("[3.10, 3.9]", list[str], ["3.10", "3.9"]), ("{a: 1.0, b: no}", dict[str, str], {"a": "1.0", "b": "no"}),
    ("[1, 2]", tuple[int, ...], [1, 2]), ("{depth: 3, release: 3.10}", Settings, Settings(3, "3.10")),
    ("{rate: 1e-3}", Model, Model(rate=0.001)), ("3.10", Any, "line"), ("3.10", str | float, "line"),
    ("0,5", float, "line"), ("fsat", Mode, "line"), ("2026-13-01", date, "line"), (".nan", float, "line"),
    # without an annotation
    ("1e-3", None, 0.001), ("NO", None, "NO"), ("089", None, "089"), ("12:30", None, "12:30"), ("0.25", None, 0.25),
    ("1.0e-05", None, 1e-05), ("-3", None, -3), ("True", None, True), ("2026-05-01", None, "2026-05-01"),
    ("12e4567", None, "12e4567"), ("'3.10'", None, "3.10"), ("3.10", None, "line"), ("02142", None, "line"),
    ("0x1F", None, "line"), ("1_000", None, "line"),
]  # fmt: skip


@pytest.mark.parametrize(("word", "wants", "value"), WORDS)
def test_a_word_in_a_graph_file(word, wants, value):
    if value == "line":
        with pytest.raises(hx.SchemaError, match=r"^line 14: .*'v' of x\b"):
            read(word, said(wants))
    else:
        found = read(word, said(wants))
        assert (type(found), found) == (type(value), value)


def test_a_default_tells_where_there_is_no_annotation():
    def step(v="3.12"):
        return v

    def rate(v=0.1):
        return v

    def deep(v=False):
        return v

    assert (read("3.10", step), read("3.10", rate), read("no", deep)) == ("3.10", 3.1, False)


@pytest.mark.parametrize(
    "text",
    ["1e-3", "1.5e3", "-.5", "3.10", "NO", "02142", "089", "12:30", "true", "null", "~", "", "2026-05-01", "0o17"],
)
def test_texts_that_look_like_something_else_are_texts_again(text):
    dag = hx.Dag.of(hx.NodeSpec("x", said(None), params={"v": [text]}))
    assert hx.Dag.from_yaml(dag.to_yaml()) == dag
    assert hx.Dag.from_json(dag.to_json()) == dag


def test_options_of_nodes_are_what_they_take():
    dag = hx.Dag.of(hx.NodeSpec("x", said(None), version="3.10", agent="no", cache=True, backoff=1.5))
    text = dag.to_yaml().replace("'3.10'", "3.10").replace("'no'", "no").replace("true\n  backoff", "true\n  backoff")
    assert hx.Dag.from_yaml(text.replace("cache: true", "cache: yes").replace("1.5", "1.50")) == dag


def test_json_numbers_that_are_meant_as_text_are_text():
    fn = said(str)
    text = hx.Dag.of(hx.NodeSpec("x", fn, params={"v": "HERE"})).to_json()
    assert hx.Dag.from_json(text.replace('"HERE"', "3.10"), {"step": fn}).nodes["x"].params == {"v": "3.10"}
    assert hx.Dag.from_json(text.replace('"HERE"', "3.10")).nodes["x"].params == {"v": 3.1}


def test_an_object_finds_its_class_where_the_function_names_it():
    def step(v: Settings):
        return v

    def other(v):
        return Mode

    def ignorant(v):
        return v

    dag = hx.Dag.of(hx.NodeSpec("x", step, params={"v": Settings(3)}))
    assert hx.Dag.from_json(dag.to_json(), {"step": step}).nodes["x"].params == {"v": Settings(3)}
    dag = hx.Dag.of(hx.NodeSpec("x", other, params={"v": Mode.FAST}))
    assert hx.Dag.from_yaml(dag.to_yaml(), {"other": other}).nodes["x"].params["v"] is Mode.FAST

    class Hidden(StrEnum):
        A = "a"

    dag = hx.Dag.of(hx.NodeSpec("x", ignorant, params={"v": Hidden.A}))
    assert hx.Dag.from_json(dag.to_json()) == dag
    with pytest.raises(hx.SchemaError, match=r"'v' of x: cannot find the class of Hidden\('A'\)"):
        hx.Dag.from_json(dag.to_json(), {"ignorant": ignorant})


@pytest.mark.parametrize(
    ("text", "wants", "value"),
    [
        ("3.10", str, "3.10"), ("true", bool, True), ("True", bool, True), ("1e-3", float, 0.001),
        ("[1, 2]", None, [1, 2]), ("02142", int, 2142), ("02142", None, "02142"), ("NaN", None, "NaN"),
        ("a=b", None, "a=b"), ("", str, ""),
        ('"3.10"', None, "3.10"), ("2026-05-01", date, date(2026, 5, 1)), ("~/data", Path, Path("~/data")),
    ],
)  # fmt: skip
def test_a_word_on_a_command_line(text, wants, value):
    assert fitted({"v": argument(text)}, said(wants), "x") == {"v": value}
