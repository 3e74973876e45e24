"""Tells whether the large results of a pool get stored without the leader."""

from __future__ import annotations

from ...ports import Pool, Writing


def writes_results(pool: Pool) -> bool:
    """Whether the workers write their results. A pool says with `reaches_blobs` that they cannot at the moment."""
    return isinstance(pool, Writing) and getattr(pool, "reaches_blobs", True)
