"""`NumberSources`: where the numbers of a memo, or of an answer's words, may come from."""

from __future__ import annotations

from typing import NamedTuple

from hexdag_lab.core.base.frozen import FrozenDict

from .value import ValueRef


class NumberSources(NamedTuple):
    """What `core.base.written_numbers` searches, before the results are read."""

    results: FrozenDict[ValueRef]  #: by node
    asked: tuple[str, ...]  #: the goal, the questions, their notes and the rules
    inputs_text: str  #: the descriptions of the answers' inputs
