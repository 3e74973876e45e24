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
    if not (parent := name.rpartition(".")[0]):  # a top-level module
        try:
            return find_spec(name)
        except (ImportError, ValueError):
            return None
    parent_spec = spec_of_module(parent)  # `find_spec(name)` would import the parent, so search its folders instead
    folders = parent_spec.submodule_search_locations if parent_spec else None
    specs = (finder.find_spec(name) for finder in map(get_importer, folders or ()) if finder)
    return next(filter(None, specs), None)  # the first that is found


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
    # Find the distributions whose list of packages or files has a line that begins with this package.
    line_starts = (f"\n{package}/", f"\n{package}.", f"\n{package}\n")
    releases = set()
    for distribution in metadata.distributions():
        listing = f"\n{distribution.read_text('top_level.txt') or distribution.read_text('RECORD') or ''}\n"
        if any(start in listing for start in line_starts):
            releases.add(distribution.version or "")
    if releases:
        return " ".join(sorted(releases))
    spec = spec_of_module(package)
    content = file_of(spec) if spec else None
    return digest(content).hex() if content else ""
