"""The notebook of the demo, and how tests run it."""

from __future__ import annotations

import getpass
from pathlib import Path
from types import SimpleNamespace

import pytest

from hexdag_lab.judge.cli import demo_project

ME = getpass.getuser()
FIRST = Path(demo_project.__file__).with_name("homes.ipynb").read_text("utf-8")
FILE = "hexdag-demo/homes.ipynb"
SCALE_CELL, MODEL_CELL = 5, 6
FIXED = FIRST.replace("fit_transform(X_test)", "transform(X_test)")

INLINE = ("demo", "notebook", "--pool", "inline")


def without_a_sandbox(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        "hexdag_lab.runtime.pools.inline.confine",
        SimpleNamespace(obstacle=lambda: "no Landlock here; pass sandbox=False"),
    )
