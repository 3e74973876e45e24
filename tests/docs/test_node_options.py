"""The manual's table of node options has every option, each with an example that works."""

import re
from pathlib import Path
from typing import Any

from pydantic import BaseModel

import hexdag_lab as hx
from hexdag_lab.core.dag import node

PAGE = Path(__file__).parents[2] / "docs" / "node-reference.md"


class Fit(BaseModel):
    error: float


def step(rows: Any = (), depth: int = 3) -> None: ...


def test_every_option_has_an_example_that_works() -> None:
    rows = re.findall(r"(?m)^\| (`[^|]+) \|.+\| `@(hx\.node\(.+\))` \|$", PAGE.read_text("utf-8"))
    assert {option for names, _ in rows for option in re.findall(r"\w+", names)} == node._OPTIONS
    for _, example in rows:
        assert isinstance(eval(example, {"hx": hx, "Fit": Fit})(step), hx.Node)
