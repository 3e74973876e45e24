"""Finds modules and the releases of installed packages without importing them."""

from __future__ import annotations

import sys
from collections.abc import Iterable
from contextlib import suppress
from functools import lru_cache
from importlib import invalidate_caches
from importlib.machinery import ModuleSpec
from importlib.util import find_spec
from pkgutil import get_importer
from typing import TYPE_CHECKING

from hexdag_lab.core.base.canon import digest

if TYPE_CHECKING:
    from importlib.metadata import Distribution


def spec_of_module(name: str) -> ModuleSpec | None:
    """Return where an import would find a module; None if there is none, or if it was made without an import."""
    if name in sys.modules:
        loaded_spec = getattr(sys.modules[name], "__spec__", None)
        return loaded_spec if isinstance(loaded_spec, ModuleSpec) else None
    if package := name.rpartition(".")[0]:
        return _spec_of_submodule(name, package)
    try:
        return find_spec(name)
    except ImportError, ValueError:
        return None


def _spec_of_submodule(name: str, package: str) -> ModuleSpec | None:
    """Search the folders of a package for the module with a full `name`. `find_spec` would import the package."""
    package_spec = spec_of_module(package)
    if package_spec is None:
        return None
    for folder in package_spec.submodule_search_locations or ():
        finder = get_importer(folder)
        if finder is not None and (spec := finder.find_spec(name)):
            return spec
    return None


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
    """Return the version of an installed package without loading it; the hash of its file if it has no metadata."""
    from importlib import metadata  # slow to load

    with suppress(metadata.PackageNotFoundError, metadata.MetadataNotFound, ValueError):
        return metadata.version(package) or ""
    # It may be distributed under another name, as sklearn is, or by several distributions.
    versions = set[str]()
    for distribution in metadata.distributions():
        with suppress(metadata.MetadataNotFound):
            if _provides(distribution, package):
                versions.add(distribution.version or "")
    if versions:
        return " ".join(sorted(versions))
    spec = spec_of_module(package)
    content = file_of(spec) if spec else None
    return digest(content).hex() if content else ""


def _provides(distribution: Distribution, package: str) -> bool:
    """Return whether a distribution lists a package: as a line "pkg", or by a file such as "pkg/a.py" or "pkg.py"."""
    listing = distribution.read_text("top_level.txt") or distribution.read_text("RECORD") or ""
    lines = f"\n{listing}\n"  # so that the first and the last line have a line end on both sides, too
    return any(f"\n{package}{next_character}" in lines for next_character in ("\n", "/", "."))
