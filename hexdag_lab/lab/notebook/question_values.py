"""Checks and stores the value of a variable that a question takes."""

from __future__ import annotations

import os
from contextlib import suppress
from io import IOBase
from types import ModuleType
from typing import Any

from hexdag_lab.core.base.errors import HexdagError, Refused, SchemaError
from hexdag_lab.core.dag.asked import own_inputs
from hexdag_lab.core.dag.code.identity.live_objects import is_live
from hexdag_lab.core.dag.node import Node, NodeSpec
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.runtime.artifacts.shipping import Shipping
from hexdag_lab.serialization.data_values import leaves_of
from hexdag_lab.serialization.picture import Picture
from hexdag_lab.worker.code_inputs import holds_secret

from .live_inputs import value_digest

READ_FIRST = "read the data into a variable, such as a table, and name that"

_digests: dict[str, bytes] = {}  # of stored values, by their hash, so that a large table is read only once


def check_value(variable: str, value: Any) -> None:
    """Raise `Refused` if an agent must not get a value, or could do nothing with it."""
    for leaf in leaves_of(value):
        if (unfit := _why_unfit(leaf)) is not None:
            verb = "is" if leaf is value else "holds"
            raise Refused(f"{variable} {verb} {unfit[0]}, which is no data", rule="question-input", fix=unfit[1])
    if holds_secret(variable, value):
        fix = "leave it out, or name a copy without the secret, such as a table without that column"
        raise Refused(f"{variable} holds a key or a password, which no model may see", rule="secret", fix=fix)


def _why_unfit(value: Any) -> tuple[str, str] | None:
    """Return what a value is and what to do instead; None if it may be data."""
    kind = type(value)
    if isinstance(value, ModuleType):
        return "a module", "leave it out, since the agent imports what it needs"
    if isinstance(value, IOBase):
        return "a file object", READ_FIRST
    if hasattr(kind, "cursor") or hasattr(kind, "fetchall") or hasattr(kind, "raw_connection"):  # PEP 249, SQLAlchemy
        return "a database connection", "read the rows first, as with pd.read_sql(…), and name that table"
    if isinstance(value, Node | NodeSpec):
        return f"the node {value.name}", "name that node itself in the brackets"
    if is_live(value) or value is os.environ:
        return f"a live {kind.__name__}", READ_FIRST
    return None


def kept_value(shipping: Shipping, state: RunState, name: str, variable: str, value: Any) -> ValueRef:
    """Store the value that the question `name` takes, unless a question has taken an equal one from that variable."""
    value = Picture.replace_figures(value)  # as in an answer's result, which this is after *Take the code*
    specs = sorted(state.dag.nodes.values(), key=lambda spec: spec.name != name)
    keys = (own_inputs(spec).get(variable, "") for spec in specs)
    earlier = dict.fromkeys(state.inputs[key] for key in keys if key in state.inputs)
    try:
        digest = value_digest(value)  # pickles of equal values can differ, above all after a restart
        for kept in earlier:
            if _digest_of(shipping, kept) == digest and shipping.renew(kept):
                return kept
        kept = shipping.keep(value)
    except SchemaError as error:
        raise Refused(f"{variable} cannot be stored ({error})", rule="question-input", fix=READ_FIRST) from None
    _digests[kept.sha256] = digest
    return kept


def _digest_of(shipping: Shipping, kept: ValueRef) -> bytes | None:
    """Return the digest of a stored value; None if it cannot be read here."""
    if kept.sha256 not in _digests:
        with suppress(HexdagError, OSError):
            _digests[kept.sha256] = value_digest(shipping.read(kept))
    return _digests.get(kept.sha256)
