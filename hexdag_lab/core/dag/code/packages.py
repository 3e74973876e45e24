"""Finds modules and the releases of installed packages without importing them."""

from __future__ import annotations

import sys
from collections.abc import Iterable
from functools import lru_cache
from importlib import invalidate_caches
from importlib.machinery import ModuleSpec
from importlib.util import find_spec
from pkgutil import get_importer

from ...base.canon import digest


def spec_of_module(name: str) -> ModuleSpec | None:
    """Where an import would find a module; None if there is none, or if it was made without an import."""
    if name in sys.modules:
        found = getattr(sys.modules[name], "__spec__", None)
        return found if isinstance(found, ModuleSpec) else None
    parent = name.rpartition(".")[0]
    if not parent:
        try:
            return find_spec(name)
        except (ImportError, ValueError):
            return None
    above = spec_of_module(parent)  # `find_spec` would import it
    finders = map(get_importer, (above and above.submodule_search_locations) or ())
    return next((spec for finder in finders if finder and (spec := finder.find_spec(name))), None)


def not_installed(packages: Iterable[str]) -> list[str]:
    """The packages that this process cannot import."""
    invalidate_caches()  # one may have been installed a moment ago
    return [name for name in packages if name not in sys.modules and spec_of_module(name) is None]


def place_of(spec: ModuleSpec) -> str:
    """The file of a module, or the first folder of a namespace package."""
    return spec.origin or next(iter(spec.submodule_search_locations or ()), "")


def file_of(spec: ModuleSpec) -> bytes | None:
    """The content of a module's file; None if it has none that can be read."""
    read = getattr(spec.loader, "get_data", None)
    try:
        return read(spec.origin) if read and spec.has_location else None
    except OSError:
        return None


@lru_cache(maxsize=1000)  # a process keeps running the release that it has loaded
def installed_release(package: str) -> str:
    """The release of an installed package, whether or not it is loaded. Without metadata, the hash of its file."""
    from importlib import metadata  # slow to load

    try:
        return metadata.version(package) or ""
    except (metadata.PackageNotFoundError, ValueError):  # it is distributed under another name, as sklearn is
        pass
    starts = (f"\n{package}/", f"\n{package}.", f"\n{package}\n")
    releases = set()
    for found in metadata.distributions():
        listed = f"\n{found.read_text('top_level.txt') or found.read_text('RECORD') or ''}\n"
        if any(start in listed for start in starts):
            releases.add(found.version or "")
    spec = None if releases else spec_of_module(package)
    file = spec and file_of(spec)
    return digest(file).hex() if file else " ".join(sorted(releases))
