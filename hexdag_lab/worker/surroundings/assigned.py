"""Reads the settings that this program has assigned on libraries and on its own modules."""

from __future__ import annotations

import io
import logging
import pickle
import re
import sys
import threading
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from functools import cached_property
from hashlib import sha256
from types import FunctionType, ModuleType
from typing import Any

from hexdag_lab.core.base.secrets import is_secret_name
from hexdag_lab.core.dag.code.identity.full_digest import FullDigest
from hexdag_lab.core.dag.code.identity.reading import Reading
from hexdag_lab.core.dag.code.own_code import THIS
from hexdag_lab.core.runs.settings import AssignedSetting, SettingPlace, without_secret
from hexdag_lab.pickling.pickler import Pickler
from hexdag_lab.pickling.settings.assignments import Assignments, SettingAssignment
from hexdag_lab.pickling.settings.call_state import SETTER
from hexdag_lab.pickling.settings.effects import CALLED, COMPUTED
from hexdag_lab.pickling.settings.origins import is_cached_result
from hexdag_lab.pickling.settings.values import CONTAINERS, MISSING, attributes_of, is_plain, secrets_in, value_at
from hexdag_lab.pickling.ship import own_modules, pack_value
from hexdag_lab.pickling.stored_pickles import load_stored
from hexdag_lab.worker import model_settings

MAX_BYTES = 200_000  #: of one setting; a larger value is data, or a local model
MAX_DEPTH = 3  #: of the objects in a setting that are compared by their fields
#: A worker itself runs on these, or `settings` and `process` copy their state.
_OF_THE_PROCESS = re.compile(
    rf"({THIS}|__main__|IPython|ipykernel|asyncio|builtins|dask|distributed|logging|matplotlib|os|pylab|sys|warnings"
    r"|pandas\.options)\b"
)
_OF_A_SERVER = re.compile(r"(?i)url|uri|base|host|endpoint|server|proxy|addr|dsn|key|token|secret|pass|auth|pin\b")
_TELLS_APART = re.compile(r"name|model(_name|_id)?|api_base|base_url")
_FILLED_BY_USE = re.compile(r"_\w*|history|usage")
_WORD = re.compile(r"[A-Za-z_-]{0,20}")
_MODEL = re.compile(r"[\w./-]{1,80}")


def read(known: Iterable[AssignedSetting] = ()) -> tuple[AssignedSetting, ...]:
    """Return the settings of this process. An object comes before what was assigned on it.

    The places of `known` settings are read too, although the code that assigned them may be gone."""
    own = own_modules()
    settings = []
    places = Assignments(own).places
    for old in known:
        if old.data and not places.get(old.place, SettingAssignment()).has_run:
            places[old.place] = SettingAssignment(in_place=old.in_place, by_program=True)
    for place, how in places.items():
        if not _OF_THE_PROCESS.match(str(place)) and (setting := _setting(place, how, place.module in own)):
            settings.append(setting)
    # Setters come first, so that what a worker has put aside for them does not replace a newer value.
    return tuple(sorted(settings, key=lambda setting: (not setting.is_setter, len(setting.place.path))))


def _setting(place: SettingPlace, how: SettingAssignment, is_own: bool) -> AssignedSetting | None:
    """Captures an assigned setting for workers: its pickled value, or that it is lost. None if it is irrelevant."""
    importers = tuple(sorted(how.importers))
    blank = AssignedSetting(
        place,
        is_own=is_own,
        in_place=how.in_place,
        importers=importers,
        by_program=how.by_program,
        setups=tuple(sorted(how.setups)),
    )
    lost = replace(blank, is_lost=how.has_run and not how.by_setup)
    if CALLED in place.path:
        return lost if is_cached_result(place) else None
    if how.is_call:
        return _setting_of_call(lost)
    value = value_at(place) if how.has_run else MISSING
    if value is MISSING:
        return None if is_own else blank
    if how.in_place:
        if not isinstance(value, CONTAINERS):
            return None
        value = next(kind(value) for kind in CONTAINERS if isinstance(value, kind))  # or it might travel by name
    model_settings.note_secrets(place.name, value)
    if is_plain(value) and len(data := pickle.dumps(value)) <= MAX_BYTES:
        is_secret = any(secrets_in(place.name, value))
        return replace(blank, data=data, shown=shown_value(place.name, value), is_plain=True, is_secret=is_secret)
    if place.package in sys.stdlib_module_names:  # a patch of `time.sleep` would also be one for Dask
        return lost
    try:
        with _left_intact(value):
            _check_size(value)
            data = pack_value((value,), str(place))
        return replace(blank, data=data, shown=_shown_object(value), is_patch=type(value) is FunctionType)
    except Exception:  # pickles run users' code
        return lost


def _setting_of_call(lost: AssignedSetting) -> AssignedSetting | None:
    place = lost.place
    copied = model_settings.read().get(place.package, {})
    is_undone_elsewhere = place.name in copied and not lost.setups  # that covers only the program's own value
    if place.package in sys.stdlib_module_names or is_undone_elsewhere:
        return None
    if place.package == "agents":
        return AssignedSetting(place, is_setter=True)
    if place.package in ("pandas", "sklearn"):  # `settings` resets their options
        return lost
    if place.name == COMPUTED:
        return replace(lost, is_setter=not copied)
    return replace(lost, is_setter=SETTER.fullmatch(place.name) is not None)


def _shown_object(value: Any) -> str:
    fields = [(name, item) for name, item in attributes_of(value).items() if type(item) is str and item]
    named = [f"{name}={shown_value(name, item)}" for name, item in fields if _TELLS_APART.fullmatch(name)]
    digest = sha256(ascii(_content(value, MAX_DEPTH)).encode()).hexdigest()[:12]
    return f"<{' '.join([type(value).__name__, *named, digest])}>"


def _content(value: Any, depth: int) -> object:
    """Return what tells two settings apart. Using an object fills its private fields, so of those only texts count."""
    fields = attributes_of(value)
    if isinstance(value, list | tuple) and depth:
        return [_content(item, depth - 1) for item in value]
    if not depth or not fields or isinstance(value, (FunctionType, type, ModuleType, *CONTAINERS)):
        return FullDigest((value,), Reading()).digest()
    content = {"": type(value).__qualname__}
    for name, item in sorted(fields.items()):
        if type(item).__name__ in ("str", "URL"):
            content[name] = str(item)
        elif not _FILLED_BY_USE.fullmatch(name) and not isinstance(getattr(type(value), name, None), cached_property):
            content[name] = ascii(_content(item, depth - 1))
    return content


def shown_value(name: str, value: Any) -> str:
    """Return a plain value as a text without secrets."""
    text = repr(sorted(value, key=repr) if type(value) in (set, frozenset) else value)
    for secret in secrets_in(name, value):
        text = text.replace(repr(secret)[1:-1], without_secret(secret))
    return text


@contextmanager
def _left_intact(value: Any) -> Iterator[None]:
    """Put back the attributes that a `__getstate__` deletes from the live object, as that of LlamaIndex does."""
    spaces = [attributes_of(value), getattr(value, "__pydantic_private__", None)]
    copies = [(space, dict(space)) for space in spaces if type(space) is dict]
    thread = threading.get_ident()

    def is_of_other_thread(record: logging.LogRecord) -> bool:
        return record.thread != thread

    logging.root.addFilter(is_of_other_thread)  # it also logs each of them, at each start of a run
    try:
        yield
    finally:
        logging.root.removeFilter(is_of_other_thread)
        for space, copy in copies:
            space.update({name: copy[name] for name in copy.keys() - space.keys()})


class _SmallFile(io.BytesIO):
    def write(self, data: Any) -> int:
        if self.tell() + memoryview(data).nbytes > MAX_BYTES:
            raise OverflowError
        return super().write(data)


def _check_size(value: Any) -> None:
    """Raise `OverflowError` for a large value, before all of it is pickled."""
    with suppress(TypeError, pickle.PicklingError):  # a client may still travel as the statement that makes it
        Pickler(_SmallFile(), protocol=5).dump(value)


def for_sandbox(settings: Iterable[AssignedSetting]) -> tuple[AssignedSetting, ...]:
    """Return the settings that can be neither a key nor a server: switches, numbers, words and names of models."""
    return tuple(setting for setting in settings if setting.is_plain and _is_harmless(setting))


def _is_harmless(setting: AssignedSetting) -> bool:
    value = load_stored(setting.data)
    name = setting.place.name
    if type(value) in (bool, int, float, type(None)):
        return not is_secret_name(name)
    if type(value) is not str or setting.is_secret or _OF_A_SERVER.search(str(setting.place._replace(module=""))):
        return False
    pattern = _MODEL if "model" in name.lower() else _WORD
    return pattern.fullmatch(value) is not None
