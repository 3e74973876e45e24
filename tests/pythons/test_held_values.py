"""A definition keeps what its names meant when its cell ran. Its result must not pass for that of their new values."""

import pytest

from .programs import printed_by

IMPORTS = """
import dataclasses, enum
from typing import Annotated, Literal, get_args, get_type_hints
from pydantic import BaseModel, Field
import hexdag_lab as hx
"""
LINE = "class Line(BaseModel):\n    units: int = %d"
TEAM = "class Team(enum.Enum):\n    A = %d"
RATE = "RATE = %d"
CALL = "def rate(): return %d"
TOOL_TYPE = "get_type_hints(tool, include_extras=True)['a']"
#: The cell that is edited, the cell that holds what it defines, and an expression that gives the number.
CASES = {
    "field": (LINE, "class A(BaseModel):\n    a: Line | None", "A(a={}).a.units"),
    "quoted field": (LINE, "class A(BaseModel):\n    a: list['Line']", "A(a=[{}]).a[0].units"),
    "field of a field": (
        f"{LINE}\nclass Tree(BaseModel):\n    line: Line = Line()\n    children: list[Tree] = []",
        "class A(BaseModel):\n    a: Tree",
        "A(a={}).a.line.units",
    ),
    "literal": (
        "Kind = Literal[%d]",
        "class A(BaseModel):\n    a: Kind",
        "get_args(A.model_fields['a'].annotation)[0]",
    ),
    "default": (RATE, "class A(BaseModel):\n    a: int = RATE", "A().a"),
    "default in Field": (RATE, "class A(BaseModel):\n    a: int = Field(RATE)", "A().a"),
    "computed default": (CALL, "class A(BaseModel):\n    a: int = rate()", "A().a"),
    "limit": (RATE, "class A(BaseModel):\n    a: Annotated[int, Field(le=RATE)]", "A.model_fields['a'].metadata[0].le"),
    "alias of a field": (
        "NAME = 'a%d'",
        "class A(BaseModel):\n    a: int = Field(0, alias=NAME)",
        "A.model_fields['a'].alias[1]",
    ),
    "recursive alias": (
        "type Kind = Literal[%d] | list[Kind]",
        "class A(BaseModel):\n    a: Kind",
        "A.model_json_schema()['$defs']['Kind']['anyOf'][0]['const']",
    ),
    "base of a model": (LINE, "class A(Line):\n    a: int = 0", "A().units"),
    "base": ("class Base:\n    def f(self): return %d", "class A(Base):\n    def g(self): return self.f()", "A().g()"),
    "dataclass": (TEAM, "@dataclasses.dataclass\nclass A:\n    a: Team", "dataclasses.fields(A)[0].type.A.value"),
    "factory": (
        CALL,
        "@dataclasses.dataclass\nclass A:\n    a: int = dataclasses.field(default_factory=rate)",
        "A().a",
    ),
    "method's default": (RATE, "class A:\n    def f(self, *, a=RATE): return a", "A().f()"),
    "enum": (RATE, "class A(enum.Enum):\n    X = RATE\n    def f(self): return self.value", "A.X.f()"),
    "tool": (TEAM, "def tool(a: Team): return Team(a)", f"{TOOL_TYPE}.A.value"),
    "tool, quoted": (TEAM, "def tool(a: 'Team'): ...", f"{TOOL_TYPE}.A.value"),
    "tool's literal": ("Kind = Literal[%d]", "def tool(a: Kind): ...", f"get_args({TOOL_TYPE})[0]"),
    "tool's limit": (
        RATE,
        "def tool(a: Annotated[int, Field(le=RATE)]): ...",
        f"get_args({TOOL_TYPE})[1].metadata[0].le",
    ),
}

DIGESTS = """
from IPython.core.interactiveshell import InteractiveShell
import hexdag_lab as hx

shell = InteractiveShell.instance()

def after(*cells):
    for cell in cells:
        shell.run_cell(cell, store_history=True).raise_error()
    node = shell.user_ns["node"]
    return f"{{hx.NodeSpec('node', node).code.digest.hex()}}={{node()}}"

for edited, holder, value in {cases!r}:
    shell.reset()
    first = after({imports!r}, edited % 1, holder, f"def node(): return {{value}}")
    print(first, after(edited % 1), after(edited % 2), after(holder))
"""


def test_one_digest_never_stands_for_two_values_and_an_unchanged_cell_changes_none(tmp_path):
    lines = printed_by(tmp_path, DIGESTS.format(cases=list(CASES.values()), imports=IMPORTS))
    for case, line in zip(CASES, lines, strict=True):
        first, unchanged, half_edited, edited = states = [state.split("=") for state in line.split()]
        assert (first[1], edited[1]) == ("1", "2"), case
        assert unchanged == first, case
        assert len(dict(states)) == len(set(map(tuple, states))), (case, half_edited)


NOTEBOOK = """
from IPython.core.interactiveshell import InteractiveShell

shell = InteractiveShell.instance()
for cell in {cells!r}:
    shell.run_cell(cell, store_history=True).raise_error()
"""
ORDER = "class Order(BaseModel):\n    line: Line"
NODE = "@hx.node\ndef units(): return Order(line={}).line.units"


@pytest.mark.slow
@pytest.mark.parametrize("is_line_first", [True, False])
def test_restart_and_run_all_gives_the_value_of_the_present_cells(tmp_path, is_line_first):
    def units_after(number, *more):
        start = f"lab = hx.Lab(pool='inline', store='sqlite:///{tmp_path}/lab.db')\nrun = lab.live('orders')"
        models = [LINE % number, ORDER] if is_line_first else [ORDER, LINE % number]
        cells = [
            IMPORTS,
            start,
            *models,
            NODE,
            "run.wait(20);",
            *more,
            "print('units', run.wait(20)['units'])",
            "lab.close()",
        ]
        return [line for line in printed_by(tmp_path, NOTEBOOK.format(cells=cells)) if line.startswith("units ")]

    assert units_after(1, LINE % 2, NODE) == ["units 1"], "as in plain Python, `Order` has the old class"
    assert units_after(2) == ["units 2"]


UP_TO_DATE = """
import dataclasses, enum, math
from typing import Annotated
import numpy as np
from pydantic import AfterValidator, BaseModel, Field
from hexdag_lab.core.dag.code.identity.function_code import code_of

TAGS, ZEROS = ["a"], np.zeros(2)
city = "Paris"

class Team(enum.StrEnum):
    SALES = enum.auto()

class Tree[T](BaseModel, use_attribute_docstrings=True, arbitrary_types_allowed=True):
    value: T
    "What the tree holds."
    children: list["Tree"] = Field(default_factory=lambda: [])
    size: Annotated[int, Field(gt=0, default=3), AfterValidator(lambda size: size)]
    team: Team = Team.SALES
    home: Annotated[str, "the city of the Team"] = ""
    tags: list[str] = TAGS
    weight: float = math.nan
    zeros: np.ndarray = ZEROS

@dataclasses.dataclass
class Row:
    rest: list[Row] = dataclasses.field(default_factory=list)
    def tagged(self, tags=TAGS): ...

class Last(Row):
    def size(self): ...

def weather(place: Annotated[str, "the city to look up"]): ...

def work(): return Tree, Last, weather

print(code_of(work).first)
"""


def test_classes_that_are_up_to_date_keep_the_digests_that_were_stored(tmp_path):
    assert printed_by(tmp_path, UP_TO_DATE) == ["b''"], "that is the digest of the first scheme, if it differs"


DEFERRED = """
from pydantic import BaseModel
import hexdag_lab as hx

class Shelf:
    size = 3

class Base(BaseModel, defer_build=True):
    shelf: Shelf

class Shop(Base, arbitrary_types_allowed=True): ...

def size(): return Shop(shelf=Shelf()).shelf.size

with hx.Lab(pool="inline", store="memory://") as lab:
    print(lab.start(hx.Dag.of(size)).wait(20))
"""


def test_a_base_that_only_its_subclass_can_build_stops_no_node(tmp_path):
    assert printed_by(tmp_path, DEFERRED) == ["{'size': 3}"]
