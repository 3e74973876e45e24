"""The probes of a change, for an edit and for the proposal of a study. A new one is a file, named in `PROBES`.

A probe runs the changed code under other conditions, such as false test labels, and yields findings. Begin with
`probed_change.py`, which says what a probe may ask for, and with `false_labels.py` as an example.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator

from hexdag_lab.core.evidence.finding import Finding

from .false_labels import false_labels
from .later_rows import later_rows
from .probed_change import ProbedChange
from .row_order import row_order
from .saved_model import saved_model

PROBES: tuple[Callable[[ProbedChange], Iterator[Finding]], ...] = (false_labels, later_rows, row_order, saved_model)


def run_probes(change: ProbedChange) -> Iterator[Finding]:
    """Yield what the probes find. Each runs only when its findings are asked for."""
    for probe in PROBES:
        yield from probe(change)
