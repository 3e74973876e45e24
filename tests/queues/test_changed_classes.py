"""Cases outlive the code of their classes."""

import subprocess
import sys
from dataclasses import dataclass
from types import ModuleType

import pytest

from hexdag_lab.serialization import stored, values
from tests.queues.walking import PATIENCE

IMPORTS = "import attrs, dataclasses, pydantic, typing\n"


@pytest.mark.parametrize(
    ("head", "default"),
    [
        ("@dataclasses.dataclass\nclass Ticket", "dataclasses.field(default_factory=lambda: ['new'])"),
        ("@dataclasses.dataclass(frozen=True, slots=True)\nclass Ticket", "('new',)"),
        ("class Ticket(pydantic.BaseModel, frozen=True)", "['new']"),
        ("class Ticket(pydantic.BaseModel)", "pydantic.Field(default_factory=lambda data: [data['order']])"),
        ("@pydantic.dataclasses.dataclass\nclass Ticket", "pydantic.Field(default_factory=lambda: ['new'])"),
        ("@attrs.frozen\nclass Ticket", "('new',)"),
        ("@attrs.define\nclass Ticket", "attrs.Factory(lambda self: [self.order], takes_self=True)"),
        ("class Ticket(typing.NamedTuple)", "('new',)"),
    ],
)
def test_an_old_value_gets_the_new_defaults_of_its_class(monkeypatch, head, default):
    models = ModuleType("desk_models")
    monkeypatch.setitem(sys.modules, "desk_models", models)
    old = f"{IMPORTS}{head}:\n    order: str\n"
    exec(old, vars(models))
    ref = values.encode({"tickets": [models.Ticket(order="new")]})
    exec(f"{old}    tags: typing.Sequence = {default}\n", vars(models))
    (ticket,) = stored.read_for_case(ref, bytes)["tickets"]
    assert ticket == models.Ticket(order="new")
    assert list(ticket.tags) == ["new"]


class NotLoaded:
    """Like a lazy relationship of a row whose session has ended."""

    def __get__(self, record, kind):
        if record is None:
            return self
        raise RuntimeError("the row is not bound to a session")

    def __set__(self, record, value):
        pass


@dataclass
class Row:
    order: str
    lines: NotLoaded = NotLoaded()


def test_a_field_that_is_loaded_on_demand_is_left_alone():
    assert vars(stored.read_for_case(values.encode(Row("O-1")), bytes)) == {"order": "O-1"}


MODELS = "from pydantic import BaseModel\n\nclass Ticket(BaseModel):\n    order: str\n"
DESK = """
import sys
import hexdag_lab as hx
from models import Ticket

@hx.tool
def confirm(order):
    print(order, file=open("book", "a"))

@hx.node(each="tickets")
def solve(ticket: Ticket):
    confirm(ticket.order)
    return ticket.urgency, 'models'

if __name__ == "__main__":
    with hx.Lab(owner="dana", **OPTIONS) as lab:
        desk = lab.queue("desk", hx.Dag.of(solve))
        for change in desk.inbox():
            change.vote("dana", "approve")
            change.wait(PATIENCE)
        if not desk.cases:
            desk.add({"T1": Ticket(order="O-1")})
        desk.retry()
        desk.wait(PATIENCE)
        row = desk.cases.to_pandas().loc["T1"]
        print(row["value.order"], row["solve"], row["error"])
"""


@pytest.mark.slow
@pytest.mark.process
@pytest.mark.parametrize("options", [{"pool": "inline"}, pytest.param({"workers": 1}, marks=pytest.mark.dask)])
def test_a_case_goes_on_once_its_moved_class_has_its_old_name_again(tmp_path, options):
    def start(module):
        script = DESK.replace("models", module).replace("OPTIONS", repr(options))
        (tmp_path / "desk.py").write_text(script.replace("PATIENCE", str(PATIENCE)))
        return subprocess.check_output([sys.executable, "-B", "desk.py"], cwd=tmp_path, text=True, timeout=3 * PATIENCE)

    (tmp_path / "models.py").write_text(MODELS)
    assert "no attribute 'urgency'" in start("models")
    (tmp_path / "models.py").unlink()
    (tmp_path / "schemas.py").write_text(MODELS + "    urgency: int = 3\n")
    said = start("schemas")
    assert said.startswith("O-1 None")
    assert "`from NEW_MODULE import Ticket` in models.py" in said
    (tmp_path / "models.py").write_text("from schemas import Ticket\n")
    assert start("schemas") == "O-1 (3, 'schemas') None\n"
    assert (tmp_path / "book").read_text() == "O-1\n"
