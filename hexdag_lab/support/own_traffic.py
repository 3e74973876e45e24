"""Marks the lab's own requests, as to a bucket or a store. A node may cause them, but they are not its writes."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

is_own_traffic = ContextVar("hexdag_lab_is_own_traffic", default=False)


@contextmanager
def own_traffic() -> Iterator[None]:
    token = is_own_traffic.set(True)
    try:
        yield
    finally:
        is_own_traffic.reset(token)
