"""Maps the requirements of nodes and the capabilities of workers to Dask resources.

A node that requires "gpu" uses one unit of that resource while it runs, so a worker with `gpu=2` runs two such nodes at
once. A label, such as "region:eu", has a colon. It only has to match, and no units of it are used.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping

UNLIMITED = 1000.0  #: units of a capability without a number: more than a worker can use


def needed(requires: Iterable[str]) -> dict[str, float] | None:
    """The resources that a task requires; None if it can run on any worker."""
    return {name: 0.0 if ":" in name else 1.0 for name in sorted(requires)} or None


def counted(requires: Iterable[str], resources: Mapping[str, float]) -> frozenset[str]:
    """Those requirements of which a worker has only some units."""
    return frozenset(name for name in requires if ":" not in name and resources.get(name, UNLIMITED) < UNLIMITED)


def offered(capabilities: Iterable[str]) -> dict[str, float]:
    """The resources that a worker offers: "gpu", "gpu=2", "region:eu". Raises `ValueError` for anything else."""
    found = {}
    for text in capabilities:
        name, equals, count = text.partition("=")
        number = _positive(count) if equals else UNLIMITED
        if not name or name != name.strip() or number is None or (equals and ":" in name):
            raise ValueError(
                f"{text!r} is not a capability; write a name (gpu), a count (gpu=2) or a label (region:eu)"
            )
        found[name] = number
    return found


def _positive(text: str) -> float | None:
    try:
        number = float(text)
    except ValueError:
        return None
    return number if number > 0 and math.isfinite(number) else None
