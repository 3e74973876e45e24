"""Splits the graph of a queue into its source, its stages and its shared nodes."""

from __future__ import annotations

from functools import lru_cache
from typing import NamedTuple

from hexdag_lab.core.base.speedups import last_answer_to_all

from .dag import Dag
from .structure.entry import Entry


class QueueGraph(NamedTuple):
    """The parts of one version.

    Attributes:
        source: The input or node that holds the cases.
        stages: The nodes that depend on the cases, maps or not, in the order in which a case takes them.
        shared: The other nodes, without the source. They run as in any run.
        needed: The shared nodes directly above a stage. No case begins without them.
    """

    source: str
    stages: tuple[str, ...]
    shared: tuple[str, ...]
    needed: tuple[str, ...]


def source_parameters(entry: Entry, source: str) -> list[str]:
    """Return the parameters of a node that get the cases, if these are an input."""
    spec = entry.spec
    filled = {*spec.params, *(wire.param for wire in entry.wires)}
    return [param for param in spec.wiring.names if param not in filled and spec.input_for(param) == source]


@last_answer_to_all  # each report asks many times, and `lru_cache` compares graphs by their digests
@lru_cache(maxsize=64)
def split_graph(dag: Dag, source: str) -> QueueGraph:
    if source in dag:
        below = dag.below(source)
    else:
        readers = [name for name, entry in dag.entries.items() if source_parameters(entry, source)]
        below = dag.below(*readers).union(readers)
    stages = tuple(sorted(below, key=lambda name: (dag.level(name), name)))
    shared = tuple(sorted(name for name in dag.entries if name not in below and name != source))
    needed = tuple(name for name in shared if dag.dependents(name) & below)
    return QueueGraph(source, stages, shared, needed)
