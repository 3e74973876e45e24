"""Checks that the result of a replayed try is still on the disk. `gc` keeps only that of a node's latest try."""

from __future__ import annotations

from collections.abc import Callable

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.machine.execution.pruning import blobs_in
from hexdag_lab.core.runs.run import Tried


def renew_blobs(tried: Tried, fetch: Callable[[str], bytes], keep: Callable[[bytes], str]) -> bool:
    """Write the blobs of a try again, so that no `gc` deletes them before its proposal. Return whether all exist."""
    try:
        for name in blobs_in([tried.result, tried.preview, tried.output]):
            keep(fetch(name))
    except HexdagError, OSError:
        return False
    return True
