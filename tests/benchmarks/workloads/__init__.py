"""Pipelines, each with a series of experiments that a language model wrote: `NAME.py` and `NAME.toml`."""

from __future__ import annotations

import tomllib
from pathlib import Path
from typing import Any, NamedTuple

HERE = Path(__file__).parent


class Idea(NamedTuple):
    """An experiment: new code and parameters by node, on top of the earlier experiment `base`."""

    name: str
    base: str
    reason: str
    code: dict[str, str]
    params: dict[str, dict[str, Any]]


class Workload(NamedTuple):
    """The text of a pipeline, and the terms of its study. Lower scores are better, and the holdout is `final`."""

    name: str
    source: str
    objective: str
    may_change: list[str]
    ideas: list[Idea]


def workload(name: str, first: int | None = None) -> Workload:
    """Read a workload, with all its experiments or only the first few."""
    series = tomllib.loads((HERE / f"{name}.toml").read_text("utf-8"))
    ideas = [Idea(**{"code": {}, "params": {}, **fields}) for fields in series["experiment"][:first]]
    source = (HERE / f"{name}.py").read_text("utf-8")
    return Workload(name, source, series["objective"], series["may_change"], ideas)
