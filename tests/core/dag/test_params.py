"""Parameters arrive as they were given: from Python, through a journal, through JSON and YAML."""

import re
from collections import Counter, OrderedDict, defaultdict
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from enum import Enum, Flag, IntEnum, StrEnum, auto
from hashlib import sha256
from pathlib import Path
from typing import NamedTuple
from uuid import UUID
from zoneinfo import ZoneInfo

import numpy as np
import pytest
from pydantic import BaseModel, PrivateAttr

import hexdag_lab as hx
from hexdag_lab.core.base.serial import dumps, loads
from hexdag_lab.core.dag.keys import spec_key
from hexdag_lab.pickling.ship import load, pack


class Settings(NamedTuple):
    depth: int
    rate: float


class Mode(StrEnum):
    FAST = "fast"


class Level(IntEnum):
    HIGH = 3


class Rights(Flag):
    READ = auto()
    WRITE = auto()


class Bare(Enum):
    A = object()


@dataclass
class Plan:
    steps: list[int] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.total = sum(self.steps)


@dataclass(frozen=True, slots=True)
class Frozen:
    plan: Plan
    mode: Mode = Mode.FAST


class Model(BaseModel):
    a: int
    b: str = "x"
    _seen: int = PrivateAttr(default=4)


class Token(str):
    __slots__ = ()


BERLIN = ZoneInfo("Europe/Berlin")
VALUES = [
    Settings(3, 0.1), Mode.FAST, Level.HIGH, Rights.READ | Rights.WRITE, Rights(0), Bare.A, Plan([1, 2]),
    Frozen(Plan([3])), Model(a=1), Model(a=1, b="x"), Token("ab"), OrderedDict(b=1, a=2), Counter("aab"),
    defaultdict(list, a=[Mode.FAST]), date(2026, 5, 1), datetime(2026, 5, 1, 12, tzinfo=UTC),
    datetime(2026, 10, 25, 2, 30, tzinfo=BERLIN), datetime(2026, 10, 25, 2, 30, tzinfo=BERLIN, fold=1), time(12, 30),
    timedelta(days=-1, microseconds=3), timezone(timedelta(hours=1)), BERLIN, Decimal("1.10"), Path("data/x.csv"),
    UUID(int=7), np.float32(0.1), np.float64("nan"), np.int8(3), np.bool_(True), np.str_("ä"),
    np.datetime64("2026-05-01", "D"), np.timedelta64(3, "s"), {Mode.FAST: {Settings(1, 2.0)}},
    [frozenset({date(2026, 5, 1)}), (Path("a"), {"b": Decimal(1)})],
]  # fmt: skip
BY_TYPE = [pytest.param(value, id=f"{number}-{type(value).__name__}") for number, value in enumerate(VALUES)]


def step(v):
    return v


def same(one, other):
    return type(one) is type(other) and shown(one) == shown(other)


def shown(value):
    return re.sub("0x[0-9a-f]+", "", repr(value))  # where an object lies is no part of it


@pytest.mark.parametrize("value", BY_TYPE)
class TestAValue:
    def test_is_in_the_spec_what_it_was(self, value):
        assert same(hx.NodeSpec("x", step, params={"v": value}).params["v"], value)

    def test_comes_out_of_a_journal_on_a_worker_as_it_went_in(self, value):
        spec = hx.NodeSpec("x", step, params={"v": value})
        journaled = loads(dumps(spec))
        code = pack(spec)
        there = load(code, sha256(code).hexdigest()).values(journaled.data)["v"]
        assert type(there).__qualname__ == type(value).__qualname__  # the class that came with the code
        assert shown(there) == shown(value)

    def test_goes_through_json_and_yaml(self, value):
        dag = hx.Dag.of(hx.NodeSpec("x", step, params={"v": value}))
        for text, read in ((dag.to_json(), hx.Dag.from_json), (dag.to_yaml(), hx.Dag.from_yaml)):
            assert read(text) == dag


@pytest.mark.parametrize("member", [Bare.A, Rights.READ | Rights.WRITE, Level.HIGH])
def test_a_member_of_any_enum_arrives_from_a_graph_file(member):
    dag = hx.Dag.of(hx.NodeSpec("x", step, params={"v": member}))
    for text, read in ((dag.to_json(), hx.Dag.from_json), (dag.to_yaml(), hx.Dag.from_yaml)):
        assert read(text, hx.Catalog(step)).nodes["x"].params["v"] is member


def test_objects_are_those_of_the_classes_that_the_function_knows():
    def is_known(settings, mode):
        return isinstance(settings, Settings) and mode is Mode.FAST

    with hx.Lab(pool="inline", store="memory://") as lab:
        node = hx.NodeSpec("x", is_known, params={"settings": Settings(1, 2.0), "mode": Mode.FAST})
        run = lab.start(hx.Dag.of(node))
        assert run.wait(20) == {"x": True}
        assert run.inputs("x") == {"settings": Settings(1, 2.0), "mode": Mode.FAST}


def test_another_type_or_another_class_is_another_node():
    def digest(value):
        return hx.NodeSpec("x", step, params={"v": value}).digest

    class Other(StrEnum):
        FAST = "fast"

    values = [Mode.FAST, Other.FAST, "fast", Settings(1, 2.0), (1, 2.0), Decimal("1.1"), Decimal("1.10"), 1.1]
    assert len({digest(value) for value in values}) == len(values)


def test_plain_data_has_the_digest_that_it_always_had():
    spec = hx.NodeSpec("x", step, version="1", params={"v": ["fast", (3, 1.5), {"a": {None}}]})
    assert (spec.digest.hex()[:16], spec_key(spec).hex()[:16]) == ("90a1277cdf5135fd", "fd65fdda829d2530")


def test_a_spec_shares_nothing_with_what_it_was_given():
    plan = Plan([1])
    spec = hx.NodeSpec("x", step, params={"v": plan})
    plan.steps.append(2)
    assert spec.params["v"] == Plan([1])


@pytest.mark.parametrize(
    "value", [defaultdict(lambda: 1), datetime(2026, 5, 1, tzinfo=timezone(timedelta(hours=1), "X")), np.longdouble(1)]
)
def test_what_would_come_back_as_something_else_is_refused_where_it_is_given(value):
    with pytest.raises(hx.SchemaError, match=r"^x: .*pass it as an input of the run"):
        hx.NodeSpec("x", step, params={"v": value})
