"""Checks and stores the value of a variable that a question takes."""

from __future__ import annotations

import os
import sys
from contextlib import suppress
from io import IOBase
from types import ModuleType
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import HexdagError, Refused, SchemaError
from hexdag_lab.core.dag.code.identity.live_objects import is_live
from hexdag_lab.core.dag.node import Node, NodeSpec
from hexdag_lab.core.dag.tasks import ESCAPED_INPUTS
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.runtime.artifacts.shipping import Shipping
from hexdag_lab.serialization.data_values import leaves_of
from hexdag_lab.serialization.picture import Picture
from hexdag_lab.worker.code_inputs import secret_in
from hexdag_lab.worker.databases.database import with_databases

from .live_inputs import value_digest

READ_FIRST = "read the data into a variable, such as a table, and name that"

# Many questions take one large table, which is searched and read only once.
_without_secret: set[tuple[str, bytes]] = set()  # by variable and digest
_digests: dict[str, bytes] = {}  # of stored values, by their hash


class TakenValue(NamedTuple):
    """The value of a variable. `digest` is equal for equal values, whose pickles can differ, as after a restart."""

    variable: str
    value: Any
    digest: bytes


def take_value(variable: str, value: Any) -> TakenValue:
    """Return a value as a question gets it. Raises `Refused` if an agent must not get it, or could not use it."""
    value = Picture.replace_figures(value)  # as in an answer's result, which this is after *Take the code*
    try:
        value = with_databases(value)
    except Refused as refused:
        raise Refused(f"{variable}: {refused.message}", rule=refused.rule, fix=refused.fix) from None
    for leaf in leaves_of(value):
        if (unfit := _why_unfit(leaf)) is not None:
            verb = "is" if leaf is value else "holds"
            raise Refused(f"{variable} {verb} {unfit[0]}, which is no data", rule="question-input", fix=unfit[1])
    digest = _digest(value)
    if (variable, digest) not in _without_secret and (secret := secret_in(variable, value)) is not None:
        raise Refused(secret.problem(variable), rule="secret", fix=secret.fix)
    _without_secret.add((variable, digest))
    return TakenValue(variable, value, digest)


def _why_unfit(value: Any) -> tuple[str, str] | None:
    """Return what a value is and what to do instead; None if it may be data."""
    kind = type(value)
    if isinstance(value, ModuleType):
        return "a module", "leave it out, since the agent imports what it needs"
    if isinstance(value, IOBase):
        return "a file object", READ_FIRST
    if hasattr(kind, "cursor") or hasattr(kind, "fetchall") or hasattr(kind, "raw_connection"):  # PEP 249, SQLAlchemy
        return "a cursor or a query's result", "name its connection or engine, or read the rows into a table"
    if isinstance(value, Node | NodeSpec):
        return f"the node {value.name}", "name that node itself in the brackets"
    if is_live(value) or value is os.environ:
        return f"a live {kind.__name__}", READ_FIRST
    return None


def kept_value(shipping: Shipping, state: RunState, name: str, taken: TakenValue) -> ValueRef:
    """Store the value that the question `name` takes, unless a question has taken an equal one from that variable."""
    variable, value, digest = taken
    suffix = f".{ESCAPED_INPUTS.get(variable, variable)}"
    keys = [name + suffix, *(key for key in state.inputs if key.endswith(suffix))]
    earlier = dict.fromkeys(state.inputs[key] for key in keys if key in state.inputs)
    for kept in (*_former_result(state, variable), *earlier):
        if _stored_digest(shipping, kept) == digest and shipping.renew(kept):
            return kept
    try:
        kept = shipping.keep_input(value)
    except SchemaError as error:
        raise Refused(f"{variable} cannot be stored ({error})", rule="question-input", fix=READ_FIRST) from None
    _digests[kept.sha256] = digest
    return kept


def _former_result(state: RunState, variable: str) -> list[ValueRef]:
    """Return the stored result of the node whose place a variable has taken, as after *Take the code*.

    The words of a follow-up were written for those very bytes."""
    all_records = (state.nodes, *(version.nodes for version in reversed(state.versions)))
    record = next((records[variable] for records in all_records if variable in records), None)
    return [record.result] if record is not None and record.result is not None and record.result.sha256 else []


def _digest(value: Any) -> bytes:
    """Return a value's digest. That of a table of pandas does not depend on how its columns are grouped in memory."""
    pandas = sys.modules.get("pandas")
    if pandas is None or type(value) is not pandas.DataFrame:
        return value_digest(value)
    columns = [value_digest(column.array.copy()) for _, column in value.items()]
    return value_digest((pandas.DataFrame, value.columns, value.index, value.attrs, columns))


def _stored_digest(shipping: Shipping, kept: ValueRef) -> bytes | None:
    """Return the digest of a stored value; None if it cannot be read here."""
    if kept.sha256 not in _digests:
        with suppress(HexdagError, OSError):
            _digests[kept.sha256] = _digest(shipping.read(kept))
    return _digests.get(kept.sha256)
