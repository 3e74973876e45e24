"""Prepares an input once for all tries of an attempt. A large one is in sealed memory, which each child maps.

So a try costs the same with a thousand rows as with millions, and what it does to a table stays in its own process.
"""

from __future__ import annotations

from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.dag.wiring import MANY
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.serialization.memory import Sealed
from hexdag_lab.serialization.original import Original, original
from hexdag_lab.worker.services import WorkerServices

from .job import SMALLEST, SharedInput, shared


class ScratchInput(NamedTuple):
    """An input as a child gets it: `reference` has its bytes, unless it is `shared`."""

    reference: ValueRef
    shared: SharedInput | None = None
    original: Original | None = None  #: keeps the sealed file open


def prepare_input(name: str, value: Any, task: Task, services: WorkerServices) -> ScratchInput:
    """Raises `SchemaError` if the value cannot be sent to another process."""
    if (cached := _shared(name, _cached_by_worker(name, task, services))) is not None:
        return cached
    try:
        made = original(value)
        sealed = made.sealed() if isinstance(made, Original) and made.size >= SMALLEST else None
        return _shared(name, sealed) or ScratchInput(made.kept())
    except SchemaError as error:
        raise SchemaError(f"the input {name} cannot be sent to it: {error}") from error


def _cached_by_worker(name: str, task: Task, services: WorkerServices) -> Original | None:
    """Return the worker's own copy of a stored input, which all of its attempts can share."""
    if services.recent is None or task.sample:  # a trial's node has got only a sample of it
        return None
    for given in task.inputs:
        given_name = given.up if given.param == MANY else given.param
        if given_name == name and given.kept is not None and not given.kept.servers:  # these lack their routes
            return services.recent.get(given.kept)
    return None


def _shared(name: str, sealed: Original | None) -> ScratchInput | None:
    """Return None if the value is not in sealed memory, or a child could not find that."""
    if sealed is None or not sealed.buffers or not isinstance(sealed.buffers[0], Sealed):
        return None
    reference = ValueRef(sealed.codec, len(sealed.data), name, where="blob")  # only the child looks this name up
    shared_input = shared(reference, sealed)
    return None if shared_input is None else ScratchInput(reference, shared_input, sealed)
