"""Validates the messages that workbenches really send and receive against their declaration."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import cache
from typing import Any

import pytest
from pydantic import TypeAdapter, ValidationError

from hexdag_lab.views.model.messages import ToPage, ToServer
from hexdag_lab.views.session.workbench import Workbench

adapter_of = cache(TypeAdapter)


def is_declared(message: Any, union: Any) -> bool:
    """Whether a message, as JSON, is exactly one of those in `union`."""
    try:
        adapter_of(union).validate_json(json.dumps(message), strict=True, extra="forbid")
    except ValidationError, TypeError:
        return False
    return True


@contextmanager
def only_declared_messages() -> Iterator[None]:
    """Fails at its end if a workbench of this process has sent or received an undeclared message."""
    undeclared: list[Any] = []

    def watched(method: Callable[[Workbench, Any], None], union: Any) -> Callable[[Workbench, Any], None]:
        def call(bench: Workbench, message: Any) -> None:
            if not is_declared(message, union):
                undeclared.append(message)
            method(bench, message)

        return call

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Workbench, "receive", watched(Workbench.receive, ToServer))
        patch.setattr(Workbench, "_send", watched(Workbench._send, ToPage))
        yield
    assert not undeclared, f"not declared in views/model/messages.py: {undeclared[:3]}"
