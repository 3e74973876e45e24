"""`Surroundings`: the state of a process that a node's code sees besides its arguments.

They hold secrets, so they are not a record: they cannot be written to the journal, and their `repr` shows no variable.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from hashlib import sha256
from typing import NamedTuple

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.wording import first_few

from .settings import AssignedSetting, SettingPlace

MOST_NAMES = 5  #: that one sentence lists
NOT_COPIED = b""  #: in place of the pickle of a setting that has none


class EngineSocket(NamedTuple):
    """The Unix socket on which a process answers queries with the engines that it has been given."""

    path: str
    token: str
    scope: str = ""  #: the lab and the run whose surroundings have it; see `QueryRoute`


@dataclass(frozen=True, slots=True)
class Surroundings:
    """The surroundings of a process at one moment.

    Attributes:
        directory: The working directory; empty if it was deleted.
        environment: All environment variables.
        changed: The variables that the program has set or removed since it started.
        path: `sys.path`.
        settings: For each imported library, its settings that differ from the defaults, each as a pickle.
        host: The name of the machine.
        python: `sys.prefix`.
        pid: The id of the process.
        assigned: What the program has assigned on anything imported.
        modules: The files of the user's modules that a version of a queue holds; None for any other run.
        defaults: For such a version, hashes of its libraries' plain variables. To assign one of those is no change.
        engine_sockets: Where the processes that have given engines to the run answer its queries.
    """

    directory: str
    environment: Mapping[str, str] = field(repr=False)
    changed: tuple[str, ...]
    path: tuple[str, ...]
    settings: Mapping[str, Mapping[str, bytes]] = field(repr=False)
    host: str
    python: str
    pid: int
    assigned: tuple[AssignedSetting, ...] = field(default=(), repr=False)
    modules: bytes | None = field(default=None, repr=False)
    defaults: frozenset[str] = field(default=frozenset(), repr=False)
    engine_sockets: tuple[EngineSocket, ...] = field(default=(), repr=False)

    def described(self, imports: Iterable[str] = ()) -> WorkerSurroundings:
        """Return what is needed to compare these surroundings with others. `imports`: a node's own modules."""
        variables = [_mark(name, value) for name, value in self.environment.items()]
        settings = [_mark(key, value) for values in self.settings.values() for key, value in values.items()]
        settings += [_mark(str(setting.place), setting.data) for setting in self.assigned]
        settings += [_mark("import", name) for name in imports]
        return WorkerSurroundings(self.directory, tuple(self.environment), (*variables, *settings))

    def differences(self, found: WorkerSurroundings) -> Iterator[RunNotice]:
        """Yield a notice for each part of these surroundings that a worker lacks."""
        if found.directory != self.directory:
            text = f"nodes run in the working directory {found.directory}, not in {self.directory}"
            yield RunNotice("directory", f"{text}; use absolute paths")
        if names := [name for name in self.changed if self._lacks(found, name)]:
            variables = first_few(names, MOST_NAMES)
            text = f"nodes do not see this program's changes of the environment variables {variables}"
            yield RunNotice(f"variables {names}", f"{text}; set them where the workers start")
        for library, values in self.settings.items():
            if names := [key for key, value in values.items() if _mark(key, value) not in found.marks]:
                yield _missing_settings(library, names)
        needed = [
            setting for setting in self.assigned if setting.needs_own_worker and not _is_made_there(setting, found)
        ]
        yield from lost_settings(
            setting.place for setting in needed if _mark(str(setting.place), setting.data) not in found.marks
        )

    def not_copied(self) -> Iterator[RunNotice]:
        """Yield a notice for the settings that even the lab's own workers lack."""
        for library, values in self.settings.items():
            if names := [key for key, value in values.items() if value == NOT_COPIED]:
                yield _missing_settings(library, names)

    def _lacks(self, found: WorkerSurroundings, variable: str) -> bool:
        if variable in self.environment:
            return _mark(variable, self.environment[variable]) not in found.marks
        return variable in found.variables


def with_all_fields(stored: Surroundings) -> Surroundings:
    """Give the default to each field that did not exist when some surroundings were pickled."""
    fields = {name: getattr(stored, name) for name in Surroundings.__slots__ if hasattr(stored, name)}
    if not isinstance(fields.get("engine_sockets", ()), tuple):  # 0.12 has stored passwords in that place
        del fields["engine_sockets"]
    return Surroundings(**fields)


@record
class WorkerSurroundings:
    """A worker's report of its own surroundings. `marks` are hashes of its variables and settings with their values."""

    directory: str
    variables: tuple[str, ...]
    marks: tuple[str, ...]


@record
class RunNotice:
    """A warning for the process that holds a run. It is shown once for each `key`, and is not journaled."""

    key: str
    text: str


def _is_made_there(setting: AssignedSetting, worker: WorkerSurroundings) -> bool:
    is_imported = any(_mark("import", name) in worker.marks for name in setting.importers)
    return bool(setting.setups) or (is_imported and not setting.by_program)


def lost_settings(places: Iterable[SettingPlace]) -> Iterator[RunNotice]:
    """Yield a notice for each module with settings that a worker lacks."""
    names: dict[str, list[str]] = {}
    for place in places:
        names.setdefault(place.module, []).append(str(place).removeprefix(f"{place.module}."))
    for module, lost in names.items():
        yield _missing_settings(module, lost)


def _missing_settings(library: str, names: list[str]) -> RunNotice:
    text = f"nodes do not see this program's settings of {library} ({first_few(names, MOST_NAMES)})"
    return RunNotice(f"{library} {names}", f"{text}; set them in a function, and pass that as @hx.node(setup=…)")


def _mark(name: str, value: str | bytes) -> str:
    return sha256(ascii((name, value)).encode()).hexdigest()[:16]
