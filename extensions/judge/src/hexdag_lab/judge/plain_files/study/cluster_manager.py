"""Asks a scheduler whether a cluster manager, such as that of dask-jobqueue, starts its workers."""

from __future__ import annotations


def has_manager(address: str) -> bool:
    """Return whether a manager has registered. It may start workers only when there are tasks."""
    from distributed import Client

    try:
        with Client(address, set_as_default=False) as client:
            return bool(client.get_metadata(["cluster-manager-info"], None))
    except OSError:  # the pool reports a scheduler that is gone
        return False
