"""The front end's bundles as text. `make bundles` builds them from static/, and they are committed."""

from __future__ import annotations

from functools import cache
from pathlib import Path
from typing import Literal

STATIC = Path(__file__).parents[1] / "static"


@cache
def bundle_text(name: Literal["workbench", "draft", "first", "report"]) -> str:
    """Return a bundle.

    `workbench` and `draft` are ES modules for anywidget. `first` is the workbench as the script of a served page (see
    static/workbench/first.js), and `report` the script of a report.
    """
    return (STATIC / "bundles" / f"{name}.js").read_text("utf-8")
