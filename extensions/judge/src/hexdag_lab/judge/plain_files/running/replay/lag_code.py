"""The code of the file's lags of the label, which a change must keep as it is."""

from __future__ import annotations

import ast
from collections.abc import Iterable, Iterator, Sequence

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.judge.plain_files.running.tracing.instrument import site_text

from .frozen_code import Bodies
from .lags import LagKey


def code_of_lags(keys: Iterable[LagKey], bodies: Bodies) -> list[str]:
    """Return the code of each lag, with the methods that follow it, as in `sales.shift(1).rolling(7).mean()`."""
    texts = {key.text for key in keys}
    within: set[ast.Call] = set()
    code = []
    for call in _calls_in(bodies.values()):
        chain = list(_chain_of(call))
        if call not in within and not texts.isdisjoint(map(site_text, chain)):
            code.append(ast.unparse(call))
            within.update(chain)
    return list(dict.fromkeys(code))


def _chain_of(node: ast.expr) -> Iterator[ast.Call]:
    """Yield `a.f().g()`, and then `a.f()`."""
    while isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute):
        yield node
        node = node.func.value
    if isinstance(node, ast.Call):
        yield node


def check_lags(lags: Sequence[str], bodies: Bodies) -> None:
    """Raise `SchemaError` if the code of a lag has changed."""
    present = set(map(ast.unparse, _calls_in(bodies.values())))
    for lag in lags:
        if lag not in present:
            raise SchemaError(f"`{lag}` may not change, because it is a lag of the label; keep it as it is")


def _calls_in(bodies: Iterable[Sequence[ast.stmt]]) -> Iterator[ast.Call]:
    """Yield all calls in some code, each before those within it."""
    nodes = (node for body in bodies for statement in body for node in ast.walk(statement))
    return (node for node in nodes if isinstance(node, ast.Call))
