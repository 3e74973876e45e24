"""The surroundings that a version of a queue holds: which parts stay as they were, and which follow its process.

A version whose surroundings differ from the first one's has the input `SETTINGS`, a text that lists the differences.
So they are proposed, shown, signed and reverted like any other change. Their values stay out of the journal.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import replace
from functools import lru_cache
from hashlib import sha256

from hexdag_lab.core.base.secrets import HIDDEN, has_key_or_login, is_secret_name, is_secret_variable

from .attempt import Task
from .settings import AssignedSetting, without_secret
from .surroundings import Surroundings
from .value import ValueRef

SETTINGS = "(settings)"  #: no parameter can have this name
FIRST = ""  #: the name of the surroundings that a queue began with
_OF_VERSION = " at v"  #: the id of a run has no space
#: These belong to a login or a kernel, and may point to nothing once that has ended.
_OF_THE_SESSION = re.compile(
    r"(CONDA|DBUS|JPY|JUPYTER\w*|KRB5\w*|PYTEST|SSH|VSCODE|XDG)(_\w+)?|DISPLAY|(OLD)?PWD|PATH|TE?MP(DIR)?|VIRTUAL_ENV|_"
)


def pin_name(inputs: Mapping[str, ValueRef]) -> str:
    """Return the name under which the surroundings of a version with these inputs are stored."""
    return inputs[SETTINGS].sha256 if SETTINGS in inputs else FIRST


def version_key(run: str, version: int) -> str:
    """Return what a pool gets in place of a run's id with the surroundings of one version."""
    return f"{run}{_OF_VERSION}{version}"


def is_version_key(key: str) -> bool:
    return _OF_VERSION in key


def key_for(task: Task, known: Mapping[str, Surroundings]) -> str:
    """Return the key of a task's surroundings among those that a pool was given."""
    key = version_key(task.run, task.pinned_version)
    return key if key in known and known[key].modules is not None else task.run


def held_variables(environment: Mapping[str, str]) -> dict[str, str]:
    """Return the variables that a version holds, as they may be shown."""
    return {name: text for name, value in environment.items() if (text := _held_text(name, value)) != HIDDEN}


@lru_cache(maxsize=2000)
def _held_text(name: str, value: str) -> str:
    if _OF_THE_SESSION.fullmatch(name):
        return HIDDEN
    is_secret = is_secret_name(name) or is_secret_variable(name, value) or has_key_or_login(value)
    return without_secret(value) if is_secret else value


def variable_digest(name: str, value: str | None) -> str | None:
    """Identify a variable's value; empty if it is not set. None for a key, and for what belongs to a login."""
    text = held_variables({name: value or ""}).get(name)
    if text is None:
        return None
    return "" if value is None else sha256(text.encode(errors="replace")).hexdigest()[:16]


def changed_variable(variables: Iterable[tuple[str, str]], environment: Mapping[str, str]) -> str:
    """Name the first of a result's variables that has another value now; empty if none has."""
    for name, digest in variables:
        if variable_digest(name, environment.get(name)) not in (None, digest):
            return f"the environment variable {name} changed"
    return ""


def is_only_secret(setting: AssignedSetting) -> bool:
    return setting.is_secret and setting.shown == repr(HIDDEN)


def secrets_of(surroundings: Surroundings) -> set[tuple[object, str | bytes]]:
    """Return the keys that `with_secrets_of` passes on, each with its place."""
    secrets = set[tuple[object, str | bytes]]()
    for name, value in surroundings.environment.items():
        if not _OF_THE_SESSION.fullmatch(name) and _held_text(name, value) != value:
            secrets.add((name, value))
    secrets.update((setting.place, setting.data) for setting in surroundings.assigned if setting.is_secret)
    for library, values in surroundings.settings.items():
        secrets.update(((library, name), values[name]) for name in filter(is_secret_name, values))
    return secrets


def with_secrets_of(pinned: Surroundings, now: Surroundings) -> Surroundings:
    """Return the surroundings of a version for the process that has the queue now. A key that it lacks stays."""
    held = held_variables(pinned.environment)
    held_now = held_variables(now.environment)
    environment = {name: value for name, value in pinned.environment.items() if not _OF_THE_SESSION.fullmatch(name)}
    environment |= {name: value for name, value in now.environment.items() if held.get(name) == held_now.get(name)}

    assigned = {setting.place: setting for setting in pinned.assigned}
    for setting in now.assigned:
        old = assigned.get(setting.place)
        if is_only_secret(setting) or (setting.is_secret and old is not None and old.shown == setting.shown):
            assigned[setting.place] = setting
        elif old is None and not setting.is_own:  # a later node may assign it, and no other run must see that
            assigned[setting.place] = AssignedSetting(setting.place)

    settings = {library: dict(values) for library, values in pinned.settings.items()}
    for library, values in now.settings.items():
        for name in filter(is_secret_name, values):
            settings.setdefault(library, {})[name] = values[name]

    kept = replace(pinned, environment=environment, assigned=tuple(assigned.values()), settings=settings)
    kept = replace(kept, engine_sockets=now.engine_sockets)
    if (pinned.host, pinned.python) != (now.host, now.python):  # its folders are those of another installation
        return replace(kept, directory=now.directory, path=now.path, host=now.host, python=now.python)
    return replace(kept, path=tuple(dict.fromkeys((*pinned.path, *now.path))))
