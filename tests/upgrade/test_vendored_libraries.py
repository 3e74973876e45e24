"""A library from `pip install --target` counts as the user's code, but is not searched for settings."""

import importlib
import sys

import pytest

from hexdag_lab.core.runs.settings import SettingPlace
from hexdag_lab.pickling.settings.assignments import Assignments
from hexdag_lab.pickling.settings.module_state import state_of

TEXT = "import calendar\nbase = 'live'\nif not base:\n    calendar.c = None\n"


@pytest.fixture
def modules(tmp_path, monkeypatch):
    (tmp_path / "till-1.dist-info").mkdir()
    (tmp_path / "till-1.dist-info/RECORD").write_text("till/__init__.py,,\n")
    (tmp_path / "till").mkdir()
    (tmp_path / "till/__init__.py").write_text(TEXT)
    (tmp_path / "beside_till.py").write_text(TEXT)
    monkeypatch.syspath_prepend(tmp_path)
    yield {name: importlib.import_module(name) for name in ("till", "beside_till")}
    del sys.modules["till"], sys.modules["beside_till"]


def test_only_the_users_module_in_the_same_folder_is_searched(modules):
    assert Assignments(modules).places[SettingPlace("calendar", ("c",))].importers == {"beside_till"}


def test_its_state_travels_only_if_the_program_assigns_on_it(modules):
    for module in modules.values():
        module.base = "test"
    assert state_of("beside_till", list)
    assert not state_of("till", list)
    assert state_of("till", lambda: [SettingPlace("till", ("base",))])
