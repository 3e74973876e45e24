"""Writes a graph in the DOT language of Graphviz, with the package `graphviz`."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

import graphviz


class DotGraph(graphviz.Digraph):  # type: ignore[misc]  # the package has no types
    """A `graphviz.Digraph`. A cell shows its text if the program `dot`, which draws it, is not installed."""

    def _repr_mimebundle_(
        self, include: Iterable[str] | None = None, exclude: Iterable[str] | None = None, **options: Any
    ) -> dict[str, Any]:
        try:
            drawn: dict[str, Any] = super()._repr_mimebundle_(include, exclude, **options)
            return drawn
        except graphviz.ExecutableNotFound:
            return {"text/plain": self.source}


def digraph(waves: Iterable[Iterable[str]], edges: Iterable[tuple[str, str]]) -> DotGraph:
    """A graph with its nodes in columns, one for each wave."""
    lines = ["rankdir=LR;", "node [shape=box, style=rounded];"]
    lines += ["{rank=same; " + " ".join(f'"{name}";' for name in wave) + "}" for wave in waves]
    lines += [f'"{up}" -> "{down}";' for up, down in sorted(edges)]
    return DotGraph("hexdag", body=[f"  {line}\n" for line in lines])
