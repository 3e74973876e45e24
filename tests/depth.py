"""How deep laws and exhaustive checks look: enough for each change in CI, all there is in `make test-deep`."""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from typing import Any

import pytest
from hypothesis import HealthCheck, settings

DEEP = os.environ.get("HEXDAG_DEPTH") == "deep"
QUICK = 10  #: `make test` draws one example in so many


deep = pytest.mark.skipif(not DEEP, reason="`make test-deep` runs it")


def either[T](quick: T, deep: T) -> T:
    """What a check takes: a part in `make test`, the whole before a release."""
    return deep if DEEP else quick


def first_or_all[T](cases: Sequence[T]) -> Sequence[T]:
    """The cases of a test that repeat one wiring: the first for each change, and all before a release."""
    return either(cases[:1], cases)


def examples(count: int) -> Callable[[Any], Any]:
    """So many examples of a law before a release, and others each time; a part of them, always the same, until then."""
    return settings(
        max_examples=either(max(count // QUICK, 20), count),
        derandomize=not DEEP,
        database=None,
        deadline=None,  # a law says nothing of how long it takes on a busy machine
        suppress_health_check=[HealthCheck.too_slow, HealthCheck.data_too_large],
    )
