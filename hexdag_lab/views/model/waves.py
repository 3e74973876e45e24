"""The waves of a run as plain data: the name and progress of each."""

from __future__ import annotations

import heapq
from collections import Counter
from collections.abc import Sequence
from typing import Any

from ...core.base.natural_order import natural
from ...core.machine.state import RunState
from ...core.runs.run import SETTLED, NodeState
from . import models

MOST_WAVES = 24  #: waves around the current one
MOST_NODES = 4  #: nodes that a wave lists
MOST_NAMES = 3  #: functions in the name of a wave
#: If a wave has too many nodes to list, those in these states come first.
URGENCY = {NodeState.FAILED: 0, NodeState.SUSPENDED: 1, NodeState.RUNNING: 2}


def wave_progress(state: RunState) -> dict[str, Any]:
    """Return the number of waves, the number of the current one, and the waves around it."""
    current, count = models.wave(state)
    first = max(0, min(current - MOST_WAVES // 2, count - MOST_WAVES))
    shown = state.dag.waves[first : first + MOST_WAVES]
    return {
        "count": count,
        "current": current,
        "shown": [_wave(state, number, names) for number, names in enumerate(shown, first + 1)],
    }


def _wave(state: RunState, number: int, names: Sequence[str]) -> dict[str, Any]:
    states = {name: state.nodes[name].state for name in names}
    count = Counter(states.values())
    listed = heapq.nsmallest(MOST_NODES, names, key=lambda name: URGENCY.get(states[name], len(URGENCY)))
    return {
        "number": number,
        "name": _name(state, names),
        "total": len(names),
        "done": sum(count[each] for each in SETTLED if each not in (NodeState.FAILED, NodeState.BLOCKED)),
        "running": count[NodeState.RUNNING],
        "failed": count[NodeState.FAILED],
        "nodes": [[name, states[name].value] for name in sorted(listed, key=natural)],
    }


def _name(state: RunState, names: Sequence[str]) -> str:
    """Name a wave after its nodes, and several nodes of one function after that: "clean, fit × 12"."""
    by_function: dict[str, list[str]] = {}
    for name in names:
        function = state.dag.nodes[name].code.name
        by_function.setdefault(function if function.isidentifier() else name, []).append(name)
    parts = [nodes[0] if len(nodes) == 1 else f"{function} × {len(nodes)}" for function, nodes in by_function.items()]
    return ", ".join(parts[:MOST_NAMES]) + (", …" if len(parts) > MOST_NAMES else "")
