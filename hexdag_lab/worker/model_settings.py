"""Reads and sets the global settings of openai, the OpenAI Agents SDK and LiteLLM, without importing them.

They say where prompts and traces go, so a worker that lacked them would send those to the library's default host.
Assignments on any library are found by `surroundings.assigned`. These lists serve only where no assignment can be seen:
the Agents SDK is configured by calls, a program may have no text, and earlier releases have stored settings this way.
"""

from __future__ import annotations

import logging
import os
import sys
from collections.abc import Callable, Iterator, Mapping
from types import ModuleType
from typing import Any, NamedTuple

import cloudpickle

from hexdag_lab.core.base.secrets import MIN_KNOWN_LENGTH, named_secrets
from hexdag_lab.core.runs.surroundings import NOT_COPIED
from hexdag_lab.pickling.loop_connections import separate_by_loop
from hexdag_lab.pickling.settings.values import attributes_of, secrets_in
from hexdag_lab.pickling.stored_pickles import load_stored
from hexdag_lab.support.import_hooks import on_import
from hexdag_lab.support.private_names import has_private_name, warn_of_change

#: The settings that cannot hold a key, so that code in a sandbox may have them.
SWITCHES = ("set_default_openai_api", "set_tracing_disabled", "set_trace_processors", "drop_params", "modify_params")
_log = logging.getLogger(__name__)
_assigned_secrets: set[str] = set()
_NOT_FOLLOWED = "workers miss its global settings, such as set_tracing_disabled; make them inside the node"
_STAYS_HERE = object()  #: stands for a value that cannot be copied


class _Setting(NamedTuple):
    """Where a library keeps a setting. `to_copy` turns its value into what is pickled."""

    owner: Any
    attribute: str
    defaults: tuple[Any, ...] = (None,)
    to_copy: Callable[[Any], Any] = lambda value: value

    @property
    def value(self) -> Any:
        return getattr(self.owner, self.attribute, self.defaults[0])  # another release may lack it


def _of_openai(openai: Any) -> dict[str, _Setting]:
    names = ("base_url", "default_headers", "default_query", "http_client", "azure_ad_token_provider")
    settings = {name: _Setting(openai, name) for name in names}
    settings["timeout"] = _Setting(openai, "timeout", (openai.DEFAULT_TIMEOUT,))
    settings["max_retries"] = _Setting(openai, "max_retries", (openai.DEFAULT_MAX_RETRIES,))
    # The library fills in the others by itself, and will do so on the worker.
    settings["api_type"] = _Setting(openai, "api_type", (None, "openai"))
    variables = {
        "api_key": "OPENAI_API_KEY",
        "organization": "OPENAI_ORG_ID",
        "project": "OPENAI_PROJECT_ID",
        "api_version": "OPENAI_API_VERSION",
        "azure_endpoint": "AZURE_OPENAI_ENDPOINT",
        "azure_ad_token": "AZURE_OPENAI_AD_TOKEN",
    }
    for name, variable in variables.items():
        settings[name] = _Setting(openai, name, (None, "", os.environ.get(variable)))
    return settings


def _of_litellm(litellm: Any) -> dict[str, _Setting]:
    names = ("api_base", "api_key", "api_version", "organization", "headers", "drop_params", "modify_params")
    return {name: _Setting(litellm, name, (None, False)) for name in names}


def _of_agents(agents: Any) -> dict[str, _Setting]:
    shared = agents.models._openai_shared
    tracing = agents.tracing.get_trace_provider()
    processors = getattr(tracing, "_multi_processor", None)  # the user's own provider has none
    to_openai = agents.tracing.processors.default_processor()
    switch = "_manual_disabled" if hasattr(tracing, "_manual_disabled") else "_disabled"
    settings = {
        "set_default_openai_key": _Setting(shared, "_default_openai_key"),
        "set_default_openai_client": _Setting(shared, "_default_openai_client", to_copy=_ClientCopy),
        "set_default_openai_api": _Setting(shared, "_use_responses_by_default", (True,)),
        "set_tracing_disabled": _Setting(tracing, switch, (None, False)),
        "trace processors": _Setting(processors, "_processors", ((to_openai,), ()), _leave_here),
    }
    for setting in settings.values():
        if setting.owner is not None:
            has_private_name(setting.owner, setting.attribute, "the Agents SDK", _NOT_FOLLOWED)
    # The user's processors stay here. But if they have replaced the export to OpenAI, workers must not do that either.
    current = getattr(processors, "_processors", ())
    unchanged = current if to_openai in current else (to_openai,)
    settings["set_trace_processors"] = _Setting(processors, "_processors", (unchanged,), lambda _: ())

    if processors is None:
        settings["set_trace_provider"] = _Setting(agents.tracing.setup, "GLOBAL_TRACE_PROVIDER", to_copy=_leave_here)
    client = shared._default_openai_client
    if client is not None and type(client._client).__name__ != "AsyncHttpxClientWrapper":
        settings["the default client's http_client"] = _Setting(client, "_client", to_copy=_leave_here)
    return settings


def _leave_here(_: object) -> object:
    return _STAYS_HERE


class _ClientCopy:
    """Is unpickled as a client of openai with the same address, key and options."""

    def __init__(self, client: Any) -> None:
        self._client = client

    def __reduce__(self) -> tuple[Any, ...]:
        client = self._client
        openai = sys.modules["openai"]
        options = {name: getattr(client, name) for name in ("organization", "project", "timeout", "max_retries")}
        options["base_url"] = str(client.base_url)
        options["api_key"] = getattr(client, "_api_key_provider", None) or client.api_key
        options["default_headers"] = client._custom_headers
        options["default_query"] = client._custom_query
        if not isinstance(client, openai.AsyncAzureOpenAI):
            return _make_client, (openai.AsyncOpenAI, options)
        for name in ("api_version", "azure_ad_token", "azure_ad_token_provider"):
            options[name] = getattr(client, f"_{name}")
        if client._azure_endpoint is not None:
            del options["base_url"]
            options["azure_endpoint"] = str(client._azure_endpoint)
            options["azure_deployment"] = client._azure_deployment
        return _make_client, (openai.AsyncAzureOpenAI, options)


def _make_client(kind: type, options: dict[str, Any]) -> Any:
    """Stored surroundings name this function."""
    client = kind(**options)
    separate_by_loop(client)
    return client


_LIBRARIES = {"openai": _of_openai, "agents": _of_agents, "litellm": _of_litellm}


def _settings_of(library: str) -> dict[str, _Setting]:
    if library not in sys.modules:
        return {}
    try:
        return _LIBRARIES[library](sys.modules[library])
    except Exception as error:  # it is the user's own `agents.py`, or another thread is still importing it
        _log.info("cannot find the settings of %s: %r", library, error)
        if isinstance(error, AttributeError) and hasattr(sys.modules[library], "set_default_openai_key"):
            warn_of_change("the Agents SDK", str(error.name), _NOT_FOLLOWED)
        return {}


def read() -> dict[str, dict[str, bytes]]:
    """Return the settings that differ from the defaults, by library, each as a pickle or as `NOT_COPIED`."""
    changed: dict[str, dict[str, bytes]] = {}
    for library in _LIBRARIES:
        for name, setting in _settings_of(library).items():
            if setting.value not in setting.defaults:
                changed.setdefault(library, {})[name] = _to_pickle(setting.to_copy(setting.value))
    return changed


def _to_pickle(value: Any) -> bytes:
    if value is _STAYS_HERE:
        return NOT_COPIED
    try:
        return bytes(cloudpickle.dumps(value))
    except Exception:  # pickles run users' code
        return NOT_COPIED


def note_secrets(name: str, value: Any) -> None:
    """Remember the keys in any library's setting, so that no error quotes them."""
    secrets = secrets_in(name, [value, attributes_of(value)])
    _assigned_secrets.update(secret for secret in secrets if len(secret) >= MIN_KNOWN_LENGTH)


def forget_client(module: ModuleType) -> None:
    """Call this when a module's settings have changed: openai's client remembers the address that it was made with."""
    if module.__name__ == "openai":
        vars(module)["_client"] = None


def secrets() -> Iterator[str]:
    """Yield the keys among the settings of this process."""
    yield from list(_assigned_secrets)
    for library in _LIBRARIES:
        for name, setting in _settings_of(library).items():
            if isinstance(key := getattr(setting.value, "api_key", None), str):
                yield from named_secrets({"api_key": key})
            elif isinstance(setting.value, str):
                yield from named_secrets({name: setting.value})


class _AppliedSetting(NamedTuple):
    setting: _Setting
    old: Any
    new: Any


class WorkerModelSettings:
    """Gives the libraries of a worker process the wanted settings, also those that a node imports.

    It undoes only its own changes: a module that sets a key when a node imports it does not do so a second time."""

    def __init__(self) -> None:
        self._wanted: dict[str, Mapping[str, bytes]] = {}
        self._changes: dict[str, list[_AppliedSetting]] = {}

    def apply(self, wanted: Mapping[str, Mapping[str, bytes]]) -> None:
        """Replace the settings of the last call with these."""
        for library in _LIBRARIES:
            values = wanted.get(library, {})
            if values == self._wanted.get(library, {}):
                continue
            has_hook = library in self._wanted
            self._wanted[library] = values
            if library in sys.modules or not has_hook:
                on_import(library, self._set)

    def _set(self, module: ModuleType) -> None:
        library = module.__name__
        for setting, old, new in self._changes.pop(library, ()):
            if setting.value is new:
                setattr(setting.owner, setting.attribute, old)
        for name, setting in _settings_of(library).items():
            data = self._wanted[library].get(name, NOT_COPIED)
            if data == NOT_COPIED:
                continue
            try:
                change = _AppliedSetting(setting, setting.value, load_stored(data))
                setattr(setting.owner, setting.attribute, change.new)
            except Exception as error:  # pickles run users' code
                _log.warning("cannot copy the setting %s of %s: %s", name, library, type(error).__name__)
            else:
                self._changes.setdefault(library, []).append(change)
        forget_client(module)
