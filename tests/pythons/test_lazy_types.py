"""Annotations that Python evaluates late count as code where they can matter, and reach a worker."""

import pytest

from .programs import printed_by

TOOLS = """
import enum
from typing import Literal, get_type_hints
import pydantic
import hexdag_lab as hx

class Team(enum.Enum):
    FIRST = {team!r}

class Ticket(pydantic.BaseModel):
    team: Literal[{team!r}]

type Alias = Literal[{team!r}]
Assigned = Literal[{team!r}]

def route(team: Team | None): ...
def file(ticket: Ticket): ...
def label() -> Alias: ...
def sort(*teams: Assigned): ...

@hx.tool
def marked(team: Team): ...

TOOLS = [route]

class Desk:
    def hints(self): return get_type_hints(route)

def of_enum(): return get_type_hints(route)
def of_model(): return get_type_hints(file)
def of_alias(): return get_type_hints(label)
def of_assigned(): return get_type_hints(sort)
def of_marked(): return get_type_hints(marked)
def of_list(): return get_type_hints(TOOLS[0])
def of_method(): return Desk().hints()
def only_called(): return route(None)

nodes = of_enum, of_model, of_alias, of_assigned, of_marked, of_list, of_method, only_called
for name, spec in hx.Dag.of(*nodes).nodes.items():
    print(name, spec.code.digest.hex())
print("named", dict(hx.NodeSpec("node", of_enum).code.reached)["Team"])
"""


def test_the_types_of_a_function_count_if_it_is_passed_on_and_not_if_it_is_only_called(tmp_path):
    before, after = (printed_by(tmp_path, TOOLS.format(team=team)) for team in ("sales", "billing"))
    assert len(before) == 9
    assert [line.split()[0] for line in before if line in after] == ["only_called"]
    assert printed_by(tmp_path, TOOLS.format(team="sales")) == before


REDEFINED = """
import enum
from typing import get_type_hints
import hexdag_lab as hx

def team(): return get_type_hints(route)["team"].FIRST.value

def show(lab):
    print(team(), lab.start(hx.Dag.of(team)).wait(20)["team"])

with hx.Lab(pool="inline", store="memory://") as lab:
    class Team(enum.Enum):
        FIRST = "sales"
    def route(team: Team): ...
    show(lab)
    class Team(enum.Enum):
        FIRST = "billing"
    show(lab)
    def route(team: Team): ...
    show(lab)
"""


def test_a_node_gets_the_class_that_a_function_holds_while_their_cells_run_again_in_turn(tmp_path):
    assert printed_by(tmp_path, REDEFINED) == ["sales sales", "sales sales", "billing billing"]


UNDEFINED = """
from typing import Literal
import hexdag_lab as hx

type Money = Decimal | Literal[{word!r}]
UNRELATED = {unrelated}

class Row:
    amount: Money = 1.0

def work(): return Row().amount

print(hx.NodeSpec("work", work).code.digest.hex())
"""


def test_an_alias_with_an_undefined_name_counts_by_its_text_and_not_by_all_globals(tmp_path):
    digest = printed_by(tmp_path, UNDEFINED.format(word="free", unrelated=1))
    assert printed_by(tmp_path, UNDEFINED.format(word="free", unrelated=2)) == digest
    assert printed_by(tmp_path, UNDEFINED.format(word="gift", unrelated=1)) != digest


ON_A_WORKER = """
from functools import wraps
import pandas as pd
from pydantic import BaseModel
import hexdag_lab as hx

class Order(BaseModel):
    lines: list[Line]

class Line(BaseModel):
    units: int

class Link:
    rest: "Link" | None = None

def passing(fn):
    return wraps(fn)(lambda *args, **kwargs: fn(*args, **kwargs))

def order(): return Order(lines=[{"units": "2"}]).model_dump()
def link(): return Link().rest
def prices() -> pd.Series[float]: return pd.Series([1.5, 2.0])

@passing
def total(prices: pd.Series[float], times: int = 2): return float(prices.sum()) * times

if __name__ == "__main__":
    with hx.Lab(workers=1, store="memory://") as lab:
        results = lab.start(hx.Dag.of(order, link, prices, total)).wait(100)
        print(results["order"], results["link"], results["total"])
"""


@pytest.mark.slow
@pytest.mark.dask
def test_later_classes_and_annotations_for_type_checkers_reach_a_worker(tmp_path):
    assert printed_by(tmp_path, ON_A_WORKER) == ["{'lines': [{'units': 2}]} None 7.0"]
