"""Recognises an object that a library makes when it is imported, such as `Settings = _Settings()`.

It has to travel by name, because the library would never read a copy.
"""

from __future__ import annotations

import linecache
import re
import sys
from functools import cache, lru_cache
from importlib import import_module
from pathlib import Path
from typing import Any

from hexdag_lab.core.dag.code.own_code import THIS, is_installed, package_of
from hexdag_lab.core.runs.settings import SettingPlace

from .values import MISSING, attributes_of, read

_MADE = re.compile(r"^(\w+)(?: *:[^=\n]+)? *= *[\w.]+\(", re.MULTILINE)
_REBOUND = re.compile(r"^[ \t]+global (.*)", re.MULTILINE)


def home_of(value: Any) -> SettingPlace | None:
    """Return the place of such an object, in the module of its class or a package above; None for other values."""
    module = type(value).__module__
    for place in _made_near(module) if type(module) is str and module in sys.modules else ():
        if attributes_of(sys.modules.get(place.module)).get(place.name, MISSING) is value:
            return place
    return None


def is_vendored(module: str) -> bool:
    """Return whether a module that counts as the user's own was installed, as by `pip install --target`."""
    file = _file_of(package_of(module))
    return bool(file) and _is_recorded(file)


@lru_cache(maxsize=1000)
def _is_recorded(file: str) -> bool:
    path = Path(file)
    return path in installed_in(path.parent.parent if path.stem == "__init__" else path.parent)


@cache
def installed_in(folder: Path) -> set[Path]:
    """Return the files that an installer has put into a folder."""
    records = (record.read_text("utf-8", "replace") for record in folder.glob("*.dist-info/RECORD"))
    return {folder / line.rsplit(",", 2)[0] for record in records for line in record.splitlines()}


def is_library(module: str) -> bool:
    """Return whether an imported module is of another installed package than this one."""
    return is_installed(_file_of(module)) and package_of(module) != THIS


def _file_of(module: str) -> str:
    return str(attributes_of(sys.modules.get(module)).get("__file__"))


@lru_cache(maxsize=4096)
def _made_near(module: str) -> tuple[SettingPlace, ...]:
    if not is_library(module):
        return ()
    text = _text_of(module)
    names = [name for name in _MADE.findall(text) if not is_rebound(module, name)]
    return (*(SettingPlace(module, (name,)) for name in names), *_made_near(module.rpartition(".")[0]))


def _text_of(module: str) -> str:
    file = _file_of(module)
    return "".join(linecache.getlines(file)) if file.endswith(".py") else ""


def is_rebound(module: str, name: str) -> bool:
    """Return whether a library's functions replace one of its globals. Its value may then be the user's."""
    return name in _rebound_in(module)


@lru_cache(maxsize=4096)
def _rebound_in(module: str) -> frozenset[str]:
    return frozenset(re.findall(r"\w+", " ".join(_REBOUND.findall(_text_of(module)))))


def imported(module: str, path: tuple[Any, ...]) -> Any:
    """Return a library's global. Stored code names this."""
    value = read(import_module(module), path)
    if value is MISSING:
        raise ImportError(f"cannot import {SettingPlace(module, path)}")
    return value
