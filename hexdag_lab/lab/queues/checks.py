"""Checks and stores the `tests=` of `Lab.queue`."""

from __future__ import annotations

import inspect
import time
from typing import Any

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.field_types import brief
from hexdag_lab.core.dag.code.identity.function_code import code_of
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.stages import split_graph
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.queues.table import queue_of
from hexdag_lab.core.runs.ratings import ACTIONS, MESSAGES, CheckFunction
from hexdag_lab.lab.connection.connection import Connection


def ship_tests(connection: Connection, tests: Any, dag: Dag, source: str) -> tuple[CheckFunction, ...]:
    if not isinstance(tests, list | tuple):
        raise SchemaError(f"tests must be a list of functions, as in tests=[no_late_refund], not {brief(tests)}")
    offered = (source, *split_graph(dag, source).stages, ACTIONS, MESSAGES)
    shipped: dict[str, CheckFunction] = {}
    for test in tests:
        if not inspect.isfunction(test):
            raise SchemaError(f"a test is a plain function, not {brief(test)}; write one with def, and no decorator")
        name = test.__name__
        if name in shipped:
            raise SchemaError(f"two tests are called {name}; each needs a def with its own name, for its column")
        for parameter in inspect.signature(test).parameters.values():
            if parameter.name not in offered and parameter.default is parameter.empty:
                raise SchemaError(f"test {name} takes {parameter.name!r}, but a test can take: {', '.join(offered)}")
        code = connection.shipping.function(test, f"test {name}")
        shipped[name] = CheckFunction(name, code, code_of(test).digest.hex())
    return tuple(shipped.values())


def set_tests(connection: Connection, queue: str, tests: tuple[CheckFunction, ...]) -> None:
    if tests != tuple(column.test for column in queue_of(connection.feed(queue).state).tests):
        connection.command(queue, ms.SetChecks(time.time(), connection.owner.id, tests))
