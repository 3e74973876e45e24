"""Reads and sets the global settings of pandas, scikit-learn and matplotlib. It never imports one of them.

Only settings that differ from a library's defaults are copied. A worker sets them when the library is imported.
Those of `model_settings` travel with them.
"""

from __future__ import annotations

import logging
import sys
import threading
import warnings
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from typing import Any, Protocol

import cloudpickle

from hexdag_lab.pickling.stored_pickles import load_stored
from hexdag_lab.support.import_hooks import after_import
from hexdag_lab.worker import model_settings

BACKEND = "agg"  #: of matplotlib on a worker, because a GUI needs the main thread
_log = logging.getLogger(__name__)


class Library(Protocol):
    """The settings of an imported library."""

    def changed(self) -> dict[str, Any]:
        """Return the settings that differ from the defaults."""

    def set(self, values: Mapping[str, Any] | None) -> None:
        """Set these values, and reset all others. None: as after a fresh import."""

    def state(self) -> dict[str, Any]:
        """Return the library's own dict of settings. Comparing it with a copy is a quick test for a change."""


class _Pandas:
    def __init__(self, pandas: Any) -> None:
        self._pandas, self._config = pandas, pandas._config.config

    def _options(self) -> Iterator[tuple[str, Any, Any]]:
        for key, option in list(self._config._registered_options.items()):
            group, name = self._config._get_root(key)  # `get_option` would warn about deprecated options
            yield key, group[name], option.defval

    def changed(self) -> dict[str, Any]:
        return {key: value for key, value, default in self._options() if _differs(value, default)}

    def set(self, values: Mapping[str, Any] | None) -> None:
        for key, value, default in self._options():
            if _differs(value, wanted := (values or {}).get(key, default)):
                with suppress(ValueError, ImportError):  # such as a plotting backend that is not installed here
                    self._pandas.set_option(key, wanted)

    def state(self) -> dict[str, Any]:
        found: dict[str, Any] = self._config._global_config
        return found


class _Sklearn:
    """Each thread has its own settings, which begin as a copy of `_global_config`."""

    def __init__(self, sklearn: Any) -> None:
        self._config = sklearn._config
        self._defaults = dict(self._config._global_config)

    def changed(self) -> dict[str, Any]:
        return {key: value for key, value in self.state().items() if _differs(value, self._defaults.get(key))}

    def set(self, values: Mapping[str, Any] | None) -> None:
        for config in (self.state(), self._config._global_config):  # a node with a timeout runs in a new thread
            config.update(self._defaults, **(values or {}))

    def state(self) -> dict[str, Any]:
        found: dict[str, Any] = self._config._get_threadlocal_config()
        return found


class _Matplotlib:
    """A style is a set of rcParams, so it needs no handling of its own."""

    _OF_THE_PROCESS = frozenset({"backend", "backend_fallback", "interactive"})

    def __init__(self, matplotlib: Any) -> None:
        self._matplotlib = matplotlib

    def _params(self, params: dict[str, Any]) -> dict[str, Any]:
        return {key: value for key, value in dict.items(params) if key not in self._OF_THE_PROCESS}

    def changed(self) -> dict[str, Any]:
        defaults, colormaps = self._params(self._matplotlib.rcParamsDefault), self._matplotlib.colormaps
        found = {key: value for key, value in self._params(self.state()).items() if _differs(value, defaults.get(key))}
        name = found.get("image.cmap")
        if isinstance(name, str) and name in colormaps and name not in colormaps._builtin_cmaps:
            found["image.cmap"] = colormaps[name]  # the package that registered it may not be imported on the worker
        return found

    def set(self, values: Mapping[str, Any] | None) -> None:
        matplotlib = self._matplotlib
        defaults = self._params(matplotlib.rcParamsOrig if values is None else matplotlib.rcParamsDefault)
        dict.update(self.state(), _copied({**defaults, **(values or {}), "interactive": False}))
        if dict.get(self.state(), "backend") != BACKEND:
            matplotlib.use(BACKEND)

    def state(self) -> dict[str, Any]:
        found: dict[str, Any] = self._matplotlib.rcParams
        return found


_KINDS: dict[str, Callable[[Any], Library]] = {"pandas": _Pandas, "sklearn": _Sklearn, "matplotlib": _Matplotlib}
_libraries: dict[str, Library] = {}
_in_main_thread: dict[str, Any] = {}  # scikit-learn's settings, as they were last seen there


def _library(name: str) -> Library:
    if name not in _libraries:
        _libraries[name] = _KINDS[name](sys.modules[name])
    return _libraries[name]


def _differs(value: Any, other: Any) -> bool:
    try:
        return value is not other and bool(value != other)
    except ValueError:  # an array
        return True


def _copied(state: dict[str, Any]) -> dict[str, Any]:
    """Copy nested dicts and lists, but not the objects in them, which may be equal only to themselves."""
    return {
        key: _copied(value) if type(value) is dict else list(value) if type(value) is list else value
        for key, value in dict.items(state)
    }


def _changed(name: str) -> dict[str, Any] | None:
    try:
        return _library(name).changed() if name in sys.modules else None
    except Exception as error:  # another thread is still importing it, or this release keeps its settings elsewhere
        _log.info("cannot read the settings of %s: %r", name, error)
        return None


def remember_main_thread() -> None:
    """Note the settings that only the main thread sees, so that other threads can read them for a notebook."""
    if threading.current_thread() is threading.main_thread():
        _in_main_thread.clear()
        _in_main_thread.update(_changed("sklearn") or {})


def read(*, of_main_thread: bool) -> dict[str, dict[str, bytes]]:
    """Return the changed settings of the imported libraries, each as a pickle."""
    found = {name: values for name in _KINDS if (values := _changed(name)) is not None}
    if of_main_thread and "sklearn" in found:
        remember_main_thread()
        found["sklearn"] = found["sklearn"] or dict(_in_main_thread)
    pickled = {name: _each(cloudpickle.dumps, values) for name, values in found.items()}
    return pickled | model_settings.read()


def without_keys(found: Mapping[str, Mapping[str, bytes]]) -> dict[str, Mapping[str, bytes]]:
    """Return the settings that cannot hold a key."""
    kept = dict(found)
    for library in found.keys() - _KINDS.keys():
        kept[library] = {name: data for name, data in found[library].items() if name in model_settings.SWITCHES}
    return kept


def _each(convert: Callable[[Any], Any], values: Mapping[str, Any]) -> dict[str, Any]:
    converted = {}
    for key, value in values.items():
        try:
            converted[key] = convert(value)
        except Exception as error:  # pickles run users' code
            _log.warning("the setting %s cannot be copied to a worker: %s", key, error)
    return converted


class WorkerSettings:
    """Keeps the libraries of a worker process at the wanted settings, also those that a node imports."""

    def __init__(self) -> None:
        self._wanted: Mapping[str, Mapping[str, bytes]] = {}
        self._set: dict[str, dict[str, Any]] = {}  # by library, its state after the wanted settings were set
        self._of_models = model_settings.WorkerModelSettings()
        for name in _KINDS:
            after_import(name, lambda module: self._apply(module.__name__))

    def apply(self, wanted: Mapping[str, Mapping[str, bytes]]) -> None:
        """Set these settings, undo all others, and close all figures."""
        if wanted is not self._wanted:
            self._wanted, self._set = wanted, {}
            self._of_models.apply(wanted)
        if (figures := sys.modules.get("matplotlib._pylab_helpers")) is not None and figures.Gcf.figs:
            figures.Gcf.destroy_all()
        for name in _KINDS:
            if name in sys.modules and not self._is_set(name):
                self._apply(name)

    def _is_set(self, name: str) -> bool:
        try:
            return name in self._set and dict.__eq__(self._set[name], _libraries[name].state())
        except ValueError:  # an array
            return False

    def _apply(self, name: str) -> None:
        values = self._wanted.get(name)
        try:
            with warnings.catch_warnings(action="ignore"):  # the notebook has shown them
                _library(name).set(None if values is None else _each(load_stored, values))
            self._set[name] = _copied(_library(name).state())
        except Exception as error:  # this release keeps its settings elsewhere
            _log.warning("cannot set the settings of %s: %r", name, error)
