"""Tells how this process differs from the surroundings that a version of a queue holds."""

from __future__ import annotations

import os
import pickle
import re
import sys
from collections.abc import Iterable, Iterator, Mapping
from difflib import unified_diff
from hashlib import sha256
from types import ModuleType

from hexdag_lab.core.base.secrets import HIDDEN, is_secret_name
from hexdag_lab.core.dag.code.identity.clients.history import texts_of
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.runs.pinned import held_variables, is_only_secret
from hexdag_lab.core.runs.settings import AssignedSetting, SettingPlace
from hexdag_lab.core.runs.surroundings import Surroundings
from hexdag_lab.pickling import module_files
from hexdag_lab.pickling.module_files import ModuleFile
from hexdag_lab.pickling.settings import module_state
from hexdag_lab.pickling.settings.library_globals import is_library
from hexdag_lab.pickling.settings.values import SCALARS, attributes_of
from hexdag_lab.pickling.stored_pickles import load_stored

from .assigned import shown_value

ModuleSources = Mapping[str, ModuleFile]

MAX_SHOWN = 300  #: characters of a value
_UNSET = "(not set)"
_DIRECTORY = "the working directory is "
#: Clients read such variables by themselves, so the user's code need not name them.
_OF_A_CLIENT = re.compile(r"(?i)\w*_(URL|URI|BASE|ENDPOINT|HOST|PROXY|REGION|PROFILE|MODEL)|TZ")


def changed_variables(old: Surroundings, now: Surroundings, code: bytes) -> list[str]:
    """Return the variables that differ, are no secrets, and may be read by some code or by its libraries."""
    before = held_variables(old.environment)
    after = held_variables(now.environment)

    def is_read(name: str) -> bool:
        is_for_library = name in (*now.changed, *old.changed) and name.partition("_")[0].lower().encode() in code
        return bool(_OF_A_CLIENT.fullmatch(name)) or os.fsencode(name) in code or is_for_library

    return sorted(name for name in before | after if before.get(name) != after.get(name) and is_read(name))


def process_changes(old: Surroundings, now: Surroundings, code: bytes) -> Iterator[str]:
    """Yield a line for each difference in what all threads of a process share."""
    if old.directory != now.directory and old.host == now.host:
        yield f"{_DIRECTORY}{now.directory}"
    variables = held_variables(now.environment)
    for name in changed_variables(old, now, code):
        if name in variables:
            yield _line(_variable(name), repr(variables[name]))
        else:
            yield _line(_variable(name), repr(HIDDEN) if name in now.environment else _UNSET)
    before = _shown_settings(old)
    after = _shown_settings(now)
    secret = {str(setting.place) for setting in (*old.assigned, *now.assigned) if is_only_secret(setting)}
    defaults = {
        str(setting.place) for setting in now.assigned if str(setting.place) not in before and _is_default(setting, old)
    }
    for name in sorted((before | after).keys() - secret - defaults):
        if before.get(name) != after.get(name):
            yield _line(name, after.get(name, _UNSET))


def without_directory(lines: Iterable[str]) -> list[str]:
    """Return the lines of `process_changes` that still hold after the project has moved."""
    return [line for line in lines if not line.startswith(_DIRECTORY)]


def without_keys(lines: Iterable[str], running: Surroundings, now: Surroundings) -> list[str]:
    """Return the lines of `process_changes` that are not about a variable with a key both in a version and now.

    Such a key needs no proposal, even if an earlier release did not know it for one, and gave it a line."""
    held = held_variables(running.environment) | held_variables(now.environment)
    keys = (running.environment.keys() & now.environment.keys()) - held.keys()
    starts = tuple(_line(_variable(name), "") for name in keys)
    return [line for line in lines if not line.startswith(starts)]


def _variable(name: str) -> str:
    return f"os.environ[{name!r}]"


def _shown_settings(surroundings: Surroundings) -> dict[str, str]:
    shown = {
        str(setting.place): setting.shown
        for setting in surroundings.assigned
        if setting.data and setting.needs_own_worker
    }
    for library, values in surroundings.settings.items():
        for name, data in values.items():
            if data and library != "matplotlib" and not name.startswith("display.") and not is_secret_name(name):
                shown[f"{library}.{name}"] = f"<{_digest(data)}>"
    return shown


def library_defaults() -> frozenset[str]:
    """Return hashes of the plain variables of the libraries that the script or notebook has imported."""
    marks = set()
    for module in list(attributes_of(sys.modules.get("__main__")).values()):
        if type(module) is ModuleType and is_library(module.__name__):
            for name, value in list(vars(module).items()):
                if type(value) in SCALARS and not name.startswith("_"):
                    marks.add(_mark(SettingPlace(module.__name__, (name,)), pickle.dumps(value)))
    return frozenset(marks)


def _mark(place: SettingPlace, data: bytes) -> str:
    return _digest(str(place).encode() + data)


def _is_default(setting: AssignedSetting, old: Surroundings) -> bool:
    """Whether a setting was put back to what it was. For a library that was imported later, its text tells."""
    if _mark(setting.place, setting.data) in old.defaults:
        return True
    text = "".join(texts_of(attributes_of(sys.modules.get(setting.place.module))))
    return setting.is_plain and module_state.values_in(text, "").get(setting.place.path) == setting.data


def module_changes(
    old: ModuleSources, new: ModuleSources, now: Surroundings, *, only_assigned: bool = False
) -> Iterator[str]:
    """Yield the lines that show the edits of the user's modules, and the changes of their plain state."""
    assigned = [setting.place for setting in now.assigned]
    for name, file in new.items():
        if name not in old:
            continue
        if file.text != old[name].text:
            yield f"the module {name} was edited ({_digest(file.text.encode())}):"
            old_lines, lines = (masked_code(side.text).splitlines() for side in (old[name], file))
            yield from (f"    {line}" for line in list(unified_diff(old_lines, lines, n=1, lineterm=""))[2:])
        before = module_state.values_in(file.text, old[name].state)
        for path, data in module_state.values_in(file.text, file.state).items():
            place = SettingPlace(name, path)
            value = load_stored(data)
            is_assigned = any(SettingPlace(side.module, side.path[: len(path)]) == place for side in assigned)
            is_same = path in before and (before[path] == data or load_stored(before[path]) == value)
            # A module that had not been imported had no state to compare with.
            if not is_same and (is_assigned or (path in before and not only_assigned)):
                yield _line(str(place), shown_value(place.name, value))


def outside_state(settings: Iterable[AssignedSetting], files: ModuleSources) -> Iterator[AssignedSetting]:
    """Yield the plain settings that the state of their module lacks, such as an entry of a `ConfigParser`."""
    for setting in settings:
        place = setting.place
        if setting.data and not setting.needs_own_worker and place.module in files:
            state = module_state.values_in(files[place.module].text, files[place.module].state)
            if not any(place.path[: len(path)] == path for path in state):
                yield setting


def changes_outside_state(old: Surroundings, now: Surroundings, files: ModuleSources) -> Iterator[str]:
    """Yield a line for each such setting that differs."""
    before = {setting.place: setting.shown for setting in outside_state(old.assigned, files)}
    after = {setting.place: setting.shown for setting in outside_state(now.assigned, files)}
    for place in sorted(before | after, key=str):
        if before.get(place) != after.get(place) and place.module in sys.modules:
            yield _line(str(place), after.get(place, _UNSET))


def _line(name: str, value: str) -> str:
    if len(value) > MAX_SHOWN:
        value = f"{value[:MAX_SHOWN]}… ({_digest(value.encode())})"
    return f"{name} = {value}"


def _digest(data: bytes) -> str:
    return sha256(data).hexdigest()[:12]


def files_now(files: ModuleSources, now: Surroundings) -> dict[str, ModuleFile]:
    """Return some modules as this process has them. One that it has not imported keeps its state."""
    collected = module_files.with_state(
        module_files.collect(files, {}), lambda: [setting.place for setting in now.assigned]
    )
    for name, file in files.items():
        if name not in collected or (name not in sys.modules and collected[name].text == file.text):
            collected[name] = file
    return dict(sorted(collected.items()))


def searchable(codes: Iterable[bytes], files: ModuleSources) -> bytes:
    """Return packed code and the texts of its modules, in which to look for the names of variables."""
    return b"\n".join([*codes, *(file.text.encode() for file in files.values())])
