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
    """Return where an import would find a module; None if there is none, or if it was made without an import."""
    if name in sys.modules:
        loaded = getattr(sys.modules[name], "__spec__", None)
        return loaded if isinstance(loaded, ModuleSpec) else None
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
    """Return the packages that this process cannot import."""
    invalidate_caches()  # one may have been installed a moment ago
    return [name for name in packages if name not in sys.modules and spec_of_module(name) is None]


def place_of(spec: ModuleSpec) -> str:
    """Return the file of a module, or the first folder of a namespace package."""
    return spec.origin or next(iter(spec.submodule_search_locations or ()), "")


def file_of(spec: ModuleSpec) -> bytes | None:
    """Return the content of a module's file; None if it has none that can be read."""
    read = getattr(spec.loader, "get_data", None)
    try:
        return read(spec.origin) if read and spec.has_location else None
    except OSError:
        return None


@lru_cache(maxsize=1000)  # a process keeps running the release that it has loaded
def installed_release(package: str) -> str:
    """Return the release of an installed package without loading it; the hash of its file if it has no metadata."""
    from importlib import metadata  # slow to load

    try:
        return metadata.version(package) or ""
    except (metadata.PackageNotFoundError, ValueError):  # it is distributed under another name, as sklearn is
        pass
    starts = (f"\n{package}/", f"\n{package}.", f"\n{package}\n")
    releases = set()
    for distribution in metadata.distributions():
        listed = f"\n{distribution.read_text('top_level.txt') or distribution.read_text('RECORD') or ''}\n"
        if any(start in listed for start in starts):
            releases.add(distribution.version or "")
    spec = None if releases else spec_of_module(package)
    file = spec and file_of(spec)
    return digest(file).hex() if file else " ".join(sorted(releases))
