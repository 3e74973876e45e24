"""Stores the settings, modules and environment of this process for a version of a queue: see `core.runs.pinned`."""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.pinned import FIRST, SETTINGS, pin_name, with_secrets_of
from hexdag_lab.core.runs.surroundings import Surroundings, lost_settings
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.pickling import module_files
from hexdag_lab.pickling.settings.caches import ModuleCaches
from hexdag_lab.pickling.settings.module_state import without
from hexdag_lab.pickling.ship import own_modules
from hexdag_lab.ports import CommitRefused
from hexdag_lab.runtime.artifacts.moved_project import ProjectMoves, store_files
from hexdag_lab.runtime.artifacts.pins import Pins, blobs_of, codes_of, encrypt_pins, files_in, read_pins
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.worker.surroundings import drift
from hexdag_lab.worker.surroundings.process import here

from .connection import Connection
from .last_call import note_bare_digests
from .same_nodes import bare_digests


def pin_first(connection: Connection, run: str, dag: Dag) -> None:
    """Store what a queue with this shipped graph begins with."""
    if connection.in_store(lambda store: store.get(store_schema.summary(run))) is not None:
        return  # another process was first, and the start is going to be refused
    now = here()
    files = drift.files_now(files_in(codes_of(blobs_of(dag), connection.shipping.code)), now)
    caches = ModuleCaches(own_modules())
    first = _pin_surroundings(now, _without_caches(files, caches), caches)
    _write(connection, run, {FIRST: first}, _read(connection, run)[1])
    note_bare_digests(connection, run, dag, bare_digests(dag))


def pin_changes(connection: Connection, run: str, state: RunState, dag: Dag) -> dict[str, ValueRef]:
    """Return the input that gives a version with this graph the surroundings of this process; none for the first."""
    connection.surroundings.update(run)  # a new key needs no proposal
    shipping = connection.shipping
    caches = ModuleCaches(own_modules())
    running = _without_caches(files_in(codes_of(blobs_of(state.dag), shipping.code)), caches)
    codes = codes_of(blobs_of(shipping.dag(dag)), shipping.code)
    while True:
        pins, revision = _read(connection, run)
        now = here(known=pins[FIRST].assigned if pins else ())
        first = pins.get(FIRST) or _pin_surroundings(now, running, caches)  # an imported queue has none
        first_files = running | module_files.loads(first.modules or b"")  # with those that later nodes have added
        pins[FIRST] = replace(first, modules=module_files.dumps(first_files))
        moves = ProjectMoves(connection.in_store(store_files)[0], first, now.directory, now.environment)
        pins = {name: moves.apply(pin) for name, pin in pins.items()}
        first = replace(pins[FIRST], modules=first.modules)

        files = _without_caches(drift.files_now(first_files, now), caches)
        used = files_in(codes) | files
        code = drift.searchable(codes, used)
        pinned = _pin_surroundings(now, files, caches, used)
        lines = [*drift.process_changes(first, now, code), *drift.module_changes(first_files, files, now)]
        lines += drift.changes_outside_state(first, pinned, used)
        inputs = _settings_input(connection, state, pins, lines, now)

        # Only the variables that the proposal shows may change.
        shown = drift.changed_variables(first, now, code)
        environment = {name: value for name, value in first.environment.items() if name not in shown}
        environment |= {name: value for name, value in now.environment.items() if name in shown}
        pins.setdefault(pin_name(inputs), replace(pinned, environment=environment))
        if _write(connection, run, {name: with_secrets_of(pin, now) for name, pin in pins.items()}, revision):
            _warn_of_lost(connection, run, first, now, code)
            return inputs


def _settings_input(
    connection: Connection, state: RunState, pins: Pins, lines: list[str], now: Surroundings
) -> dict[str, ValueRef]:
    """Return the input with these lines. The running one stays if it only names the folder by an earlier path."""
    running = pins.get(pin_name(state.inputs))
    if SETTINGS in state.inputs and running is not None and running.directory == now.directory:
        approved = connection.shipping.read(state.inputs[SETTINGS]).split("\n")
        before, after = (drift.without_keys(drift.without_directory(side), running, now) for side in (approved, lines))
        if before == after:
            return {SETTINGS: state.inputs[SETTINGS]}
    return {SETTINGS: connection.shipping.keep("\n".join(lines))} if lines else {}


def _warn_of_lost(connection: Connection, run: str, first: Surroundings, now: Surroundings, code: bytes) -> None:
    """Warn of new settings that cannot be sent to workers. They make no new version, so no worker would warn."""
    known = {setting.place for setting in first.assigned if setting.is_lost}
    lost = [setting.place for setting in now.assigned if setting.is_lost and setting.by_program]
    new = [place for place in lost if place not in known and place.package.encode() in code]
    if new and not _runs_in_this_process(connection):
        connection.surroundings.tell(run, lost_settings(new))


def _runs_in_this_process(connection: Connection) -> bool:
    return connection.leads and any(worker.id == "inline" for worker in connection.client.workers())


def _without_caches(files: drift.ModuleSources, caches: ModuleCaches) -> dict[str, module_files.ModuleFile]:
    """Return the modules without their caches' content: nobody approves what a try in the notebook has left there."""
    return {name: file._replace(state=without(name, file.state, caches.holds)) for name, file in files.items()}


def _pin_surroundings(
    now: Surroundings, files: drift.ModuleSources, caches: ModuleCaches, used: drift.ModuleSources | None = None
) -> Surroundings:
    # The plain state of any other module comes with the node that first uses it, but not what that state lacks.
    outside = set(drift.outside_state(now.assigned, used or {}))
    assigned = []
    for setting in now.assigned:
        is_used = setting.place.module in files or setting in outside
        if not setting.is_own or setting.needs_own_worker or (is_used and not caches.holds(setting.place)):
            assigned.append(setting)
    return replace(now, assigned=tuple(assigned), modules=module_files.dumps(files), defaults=drift.library_defaults())


def _read(connection: Connection, run: str) -> tuple[Pins, int]:
    return connection.in_store(lambda store: read_pins(store, run, connection.shipping.key))


def _write(connection: Connection, run: str, pins: Pins, revision: int) -> bool:
    key = store_schema.pins(run)
    data = encrypt_pins(pins, run, connection.shipping.key)
    if len(data) > connection.store.limits.value:
        text = f"the settings and modules of the versions of queue {run} are too large for the lab's store"
        raise Refused(text, rule="too-large", fix="install large modules as a package, or use SQLite or Redis")
    outcome = connection.in_store(lambda store: store.commit({key: revision}, {key: data}))
    return not isinstance(outcome, CommitRefused)
