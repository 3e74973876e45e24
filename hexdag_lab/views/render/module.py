"""The front end's bundles as text. `make bundles` builds them from static/, and they are committed."""

from __future__ import annotations

from functools import cache
from pathlib import Path

STATIC = Path(__file__).parents[1] / "static"


def workbench_module() -> str:
    """Return the workbench as an ES module for anywidget."""
    return _bundle("workbench")


def first_script() -> str:
    """Return the workbench as the script of a served page: see static/workbench/first.js."""
    return _bundle("first")


def draft_module() -> str:
    """Return a draft's view as an ES module for anywidget."""
    return _bundle("draft")


def report_script() -> str:
    """Return the script of a report."""
    return _bundle("report")


@cache
def _bundle(name: str) -> str:
    return (STATIC / "bundles" / f"{name}.js").read_text("utf-8")
