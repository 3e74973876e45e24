"""`AppliedSettings`: gives the modules of a worker the settings of one run at a time, and takes them back."""

from __future__ import annotations

import sys
from collections.abc import Callable
from contextlib import suppress
from functools import lru_cache
from hashlib import sha256
from importlib import import_module
from itertools import accumulate
from types import ModuleType
from typing import NamedTuple

from hexdag_lab.core.runs.settings import AssignedSetting
from hexdag_lab.core.runs.surroundings import RunNotice, lost_settings
from hexdag_lab.pickling import module_files
from hexdag_lab.pickling.sent_modules import SentModules
from hexdag_lab.pickling.settings import module_state
from hexdag_lab.pickling.settings.call_state import snapshot_attributes, snapshot_call
from hexdag_lab.pickling.settings.effects import CALLED, COMPUTED
from hexdag_lab.pickling.settings.values import CONTAINERS, MISSING, attributes_of, backing_field, read, write
from hexdag_lab.pickling.ship import unpack
from hexdag_lab.pickling.stored_pickles import load_stored
from hexdag_lab.support.import_hooks import after_imports
from hexdag_lab.worker import model_settings

from .notices import warn_user
from .undone import UndoneSettings

MAX_PUT_ASIDE = 2000  #: values of other runs that a worker keeps
_files_in = lru_cache(maxsize=64)(module_files.loads)


class _Applied(NamedTuple):
    module: ModuleType
    restore: Callable[[], None]


class AppliedSettings:
    """For a process whose attempts are all of one run. A module gets its settings when it is imported.

    What a node or a `setup=` has assigned is put aside while another run has the worker."""

    def __init__(self) -> None:
        self._scope = ""
        self._wanted: tuple[AssignedSetting, ...] = ()
        self._files: dict[str, module_files.ModuleFile] = {}
        self._say: Callable[[RunNotice], None] = lambda _: None
        self._applied: dict[AssignedSetting, _Applied] = {}
        self._aside: dict[tuple[str, AssignedSetting], _Applied] = {}
        self._hooked: set[str] = set()
        self.undone = UndoneSettings()

    def leave_for(self, wanted: tuple[AssignedSetting, ...], scope: str) -> None:
        """Undo the current settings, unless they are these."""
        if (scope, wanted) == (self._scope, self._wanted):
            return
        while self._applied:
            setting, (module, restore) = self._applied.popitem()
            self._aside[self._scope, setting] = _Applied(module, snapshot(module, setting))
            restore()
        for key in list(self._aside)[:-MAX_PUT_ASIDE]:
            del self._aside[key]
        self._scope = scope
        self._wanted = wanted
        self._files = {}
        self.undone.enter(scope)

    def apply(self, files: bytes, say: Callable[[RunNotice], None]) -> None:
        """Set the wanted settings, and the state of the modules whose `files` came with an attempt's code."""
        if not (files or self._wanted):
            return
        self._say = say
        self._files = self._files | _files_in(files)
        if not self._hooked:
            after_imports(self._hooked, self._imported)
        self._hooked.update(self._files)
        for setting in self._wanted:
            self._hooked.update(_with_packages(setting.place.module), setting.importers)
        for setting in self._wanted:
            if setting.is_lost and CALLED in setting.place.path:  # a module that travels by value loses it too
                self._warn(setting)
            # Loading an object imports its modules, which would fail in the middle of their own import.
            elif setting.data and not (setting.is_plain or setting.is_own):
                with suppress(Exception):  # a node that needs the library reports the error
                    import_module(setting.place.module)
        self._imported(None)

    def _imported(self, new: ModuleType | None) -> None:
        """After an import, applies the settings whose modules have now finished loading."""
        name = "" if new is None else new.__name__
        has_new_state = False
        # The state is that after all imports, which may still add to a registry.
        if not any(_is_loading(other) for other in self._files if other != name):
            has_new_state = self._set_state()
        for setting in self._wanted:
            place = setting.place
            module = sys.modules.get(place.module)
            awaited = {place.module} if setting.is_own else _with_packages(place.module)
            if module is None or any(map(_is_loading, awaited - {name})):
                continue
            if setting not in self._applied or self._applied[setting].module is not module:
                self._begin(module, setting)
            elif setting.by_program and (name in setting.importers or (setting.is_own and has_new_state)):
                self._set(module, setting)

    def _set_state(self) -> bool:
        is_new = False
        for name, file in self._files.items():
            module = sys.modules.get(name)
            if module is not None and not module_state.has(module, file.state):
                is_new = True
                for notice in lost_settings(module_state.apply(module, file.state, keeps_environment=False)):
                    self._say(notice)
        return is_new

    def _begin(self, module: ModuleType, setting: AssignedSetting) -> None:
        self._applied[setting] = _Applied(module, snapshot(module, setting))
        earlier = self._aside.pop((self._scope, setting), None)
        is_repeatable = not (setting.in_place or setting.is_patch)
        if earlier is not None and earlier.module is module:
            earlier.restore()
        elif setting.by_program or is_repeatable or not any(map(self._is_coming, setting.importers)):
            self._set(module, setting)
        if not setting.data:  # only a node makes it
            self.undone.watch(setting)

    def _is_coming(self, module: str) -> bool:
        """Whether a module's own statements are going to run. They must not append or wrap a second time."""
        return _is_loading(module) or (module in self._files and module not in sys.modules)

    def _set(self, module: ModuleType, setting: AssignedSetting) -> None:
        with self.undone.ignoring():
            is_assigned = _assign(module, setting, self._scope)
        if not is_assigned:
            self._warn(setting)

    def _warn(self, setting: AssignedSetting) -> None:
        if setting.by_program or self._files.keys().isdisjoint(setting.importers):  # else the import assigns it
            for notice in lost_settings([setting.place]):
                self._say(notice)


def prepare_sent(
    settings: tuple[AssignedSetting, ...] | None, sent: SentModules, new: ModuleType, is_last: bool
) -> None:
    """Give modules that were loaded from sent files their state. `settings` is None on another cluster's worker.

    `is_last`: no other import of these files is under way."""
    modules = {new.__name__: new}
    lost = []
    for name, module in list(sent.loaded.items()) if is_last else ():
        if not module_state.has(module, sent.files[name].state):
            modules[name] = module
            lost += module_state.apply(module, sent.files[name].state, keeps_environment=settings is None)
    for setting in settings or ():
        target = modules.get(setting.place.module)
        if target is None and setting.by_program and new.__name__ in setting.importers:
            target = sent.loaded.get(setting.place.module) if setting.is_own else sys.modules.get(setting.place.module)
        is_by_import = not setting.by_program and not sent.files.keys().isdisjoint(setting.importers)
        if target is not None and not is_by_import and not _assign(target, setting, sent.scope):
            lost.append(setting.place)
    for notice in lost_settings(lost):
        warn_user(notice.text)


def _with_packages(module: str) -> set[str]:
    return set(accumulate(module.split("."), "{}.{}".format))


def _is_loading(name: str) -> bool:
    spec = attributes_of(sys.modules.get(name)).get("__spec__")
    return bool(getattr(spec, "_initializing", False))


def _assign(module: ModuleType, setting: AssignedSetting, scope: str) -> bool:
    """Return whether the module now has what the program has."""
    if not setting.data:
        return not setting.is_lost
    *path, step = setting.place.path
    try:
        if setting.is_plain:
            value = load_stored(setting.data)
        else:
            [value] = unpack(setting.data, sha256(setting.data).hexdigest(), scope=scope)
        model_settings.note_secrets(setting.place.name, value)
        write(read(module, path), step, value, in_place=setting.in_place)
    except Exception:  # pickles and properties run users' code
        return False
    model_settings.forget_client(module)
    return True


def snapshot(module: ModuleType, setting: AssignedSetting) -> Callable[[], None]:
    """Return a function that gives a place its present value again."""
    *path, step = setting.place.path
    owner = read(module, path)
    if setting.is_setter and step == COMPUTED:
        return snapshot_attributes(owner)
    if setting.is_setter:
        return snapshot_call(read(owner, [step]), setting.place.package)
    step = backing_field(owner, step) or step
    value = read(owner, [step])
    if isinstance(owner, type) and step not in vars(owner):  # it is inherited
        value = MISSING
    content = next((kind(value) for kind in CONTAINERS if isinstance(value, kind)), None)

    def restore() -> None:
        with suppress(Exception):  # a place that cannot be assigned has not changed
            if read(owner, [step]) is not value:
                write(owner, step, value)
                model_settings.forget_client(module)
            if content is not None:
                write(owner, step, content, in_place=True)

    return restore
