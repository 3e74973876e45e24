"""Sends cases to a queue, from any process."""

from __future__ import annotations

import shlex
import time
from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Any

from hexdag_lab.core.base.errors import Refused, SchemaError
from hexdag_lab.core.base.wording import first_few
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.queues.commands import STALE_GROUP
from hexdag_lab.core.machine.queues.table import queue_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.cases import CaseRecord
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.results import warn_user
from hexdag_lab.serialization.case_offers import batches, new_cases
from hexdag_lab.worker.steps.dry_guards import is_loading_dry_run
from hexdag_lab.worker.steps.dry_listing import dry_scope, is_dry_child

from .known_records import MAX_NAMED, KnownRecords
from .sending import send

MAX_BATCH = 500_000  #: bytes of one command, so that running cases get their turn between two


def add_cases(
    connection: Connection, name: str, cases: Mapping[str, Any], fields: tuple[str, ...] = (), *, done: bool, by: str
) -> list[str]:
    """Return the new keys, once they are journaled. All values are checked before the first is sent."""
    if is_loading_dry_run.is_set() or is_dry_child() or dry_scope() is not None:
        fix = 'add them in an hx.tool, or below `if __name__ == "__main__":`'
        raise Refused(f"a dry run cannot add real cases to queue {name}", rule="dry-run", fix=fix)
    try:
        return _add(connection, connection.feed(name).state, cases, fields, done=done, by=by)
    except Refused as refused:
        if refused.rule != STALE_GROUP:
            raise
    # Another process has just given the queue its groups.
    return _add(connection, connection.read(name), cases, fields, done=done, by=by)


def _add(
    connection: Connection, state: RunState, cases: Mapping[str, Any], fields: tuple[str, ...], *, done: bool, by: str
) -> list[str]:
    """Send the cases in batches, warn of known keys with other values, and return the keys that are new."""
    name = state.run
    before = queue_of(state)
    group = before.terms.group
    shipping = connection.shipping
    offered = [replace(case, value=shipping.seal(case.value)) for case in new_cases(cases, shipping.blobs.put, group)]
    for case in offered:
        if case.failure is not None and before.case(case.key) is None:  # a known case stays in its group
            raise SchemaError(case.failure.message)
    known = KnownRecords(name, before, shipping.read)
    if not done:
        offered = known.drop_rekeyed(offered, cases, fields)
    parts = batches(offered, min(MAX_BATCH, connection.store.limits.value))
    new = send(connection, name, [ms.AddCases(time.time(), by, part, done, group) for part in parts])
    after = queue_of(connection.feed(name).state)
    if after.changed > before.changed:
        rows = ((before.case(key), after.case(key)) for key in cases)
        known.warn_of_flagged([now for old, now in rows if old and now and now.has_changed > old.has_changed], cases)
    if done:
        _warn_of_unfinished(name, filter(None, map(after.cases.get, cases)))
    return new


def _warn_of_unfinished(name: str, rows: Iterable[CaseRecord]) -> None:
    """Warn of begun cases that `done=True` does not end."""
    # If one was handled by hand, an approval or a `retry()` would handle it again.
    if keys := [row.key for row in rows if row.leases and (row.is_open or row.state == "failed")]:
        text = f"queue {name} has already begun {first_few(keys, MAX_NAMED)}, and done=True does not end such a case"
        command = shlex.join(["hexdag-lab", "cases", name, "--cancel", *keys[:MAX_NAMED]])
        if len(keys) > MAX_NAMED:
            command += ", and then add them again to see the others"
        warn_user(f"{text}. To keep it from acting, call cancel(items=[…]), or run {command}", UserWarning)
