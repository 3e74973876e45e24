"""The files that confined code may use."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import cache
from importlib.machinery import ModuleSpec, PathFinder
from importlib.util import spec_from_file_location
from pathlib import Path

from ...core.runs.sandbox import Sandbox
from .confine import PACKAGE
from .landlock import LIST, READ, WRITE, PathRule

LAB_FOLDER = ".hexdag"
_OF_A_PREFIX = ("bin", "include", "lib", "lib64", "libexec", "share", "pyvenv.cfg", "ssl/cacert.pem", "ssl/cert.pem")
_SYSTEM = """/bin /lib /lib64 /etc/alternatives /etc/fonts /etc/ld.so.cache /etc/localtime /etc/mime.types
/etc/os-release /etc/timezone /etc/matplotlibrc /dev/random /dev/urandom /dev/zero /proc/cpuinfo /proc/loadavg
/proc/meminfo /proc/stat /sys/devices/system/cpu /sys/devices/system/node /sys/fs/cgroup /sys/kernel/mm
/var/cache/fontconfig"""
_NETWORK = """/etc/ca-certificates /etc/crypto-policies /etc/gai.conf /etc/host.conf /etc/hosts /etc/nsswitch.conf
/etc/pki/ca-trust /etc/pki/tls/certs /etc/pki/tls/openssl.cnf /etc/protocols /etc/resolv.conf /etc/services
/etc/ssl/cert.pem /etc/ssl/certs /etc/ssl/openssl.cnf"""
_GPU = "/opt/rocm* /proc/devices /proc/driver/nvidia /sys/bus/pci /sys/class /sys/devices /sys/module /usr/local/cuda*"
_GPU_DEVICES = "/dev/dri /dev/dxg /dev/kfd /dev/nvidia*"


def is_installation(entry: str) -> bool:
    """Whether an entry of `sys.path` is a folder of installed packages, and not a project."""
    return Path(entry).name in ("site-packages", "dist-packages") or any(Path(entry).glob("*.dist-info"))


@cache
def installation() -> tuple[str, ...]:
    """The files of Python, its packages and the system's libraries. A prefix may be a project, so only its usual
    folders count."""
    prefixes = (sys.prefix, sys.base_prefix, sys.base_exec_prefix, "/usr", "/usr/local")
    found = [str(Path(prefix, name)) for prefix in prefixes for name in _OF_A_PREFIX]
    found += [*_SYSTEM.split(), sys.executable, *filter(is_installation, sys.path), *_editable().values()]
    libraries = os.environ.get("LD_LIBRARY_PATH", "").split(os.pathsep)
    found += [folder for folder in libraries if Path(folder).is_absolute() and Path(folder).name.startswith("lib")]
    return tuple(dict.fromkeys(os.path.realpath(path) for path in found if Path(path).exists()))


@cache
def _editable() -> dict[str, str]:
    """The folders of the packages that are installed for editing, by name."""
    found: dict[str, str] = {}
    for entry in sys.path:  # a .pth file names the project, of which only the packages are installed
        if not is_installation(entry):
            found |= {marker.parent.name: str(marker.parent) for marker in Path(entry).glob("*/__init__.py")}
    for name, module in list(sys.modules.items()):
        if name.startswith("__editable__"):  # setuptools' finder
            found |= getattr(module, "MAPPING", {})
    return found | {PACKAGE.name: str(PACKAGE)}


class EditableFinder:
    """Finds packages that are installed for editing. Python's own finder would have to list their project's folder."""

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        """Find a top-level package."""
        if path is not None or name not in _editable():
            return None
        marker = Path(_editable()[name], "__init__.py")
        return spec_from_file_location(name, marker) if marker.is_file() else PathFinder.find_spec(name)


def path_rules(sandbox: Sandbox, read: Iterable[str], hidden: Iterable[str], folder: Path) -> Iterator[PathRule]:
    """Yield what one attempt may use.

    Args:
        sandbox: Its sandbox.
        read: The owner's files and folders that it may read.
        hidden: Paths that stay unreadable, whatever else is allowed.
        folder: Its own folder, in that of its server, in the temporary folder of the machine.
    """
    given = [os.path.realpath(path) for path in read]
    system = [*(_NETWORK.split() if sandbox.network else ()), *(_matches(_GPU) if sandbox.gpu else ()), "/proc/self"]
    labs = [str(Path(path, LAB_FOLDER)) for path in given]
    temporary = folder.resolve().parents[1]
    if any(map(temporary.is_relative_to, given)):  # labs keep secrets there, and other attempts their files
        labs += map(str, temporary.glob("hexdag-*"))
    secret = [Path(os.path.realpath(path)) for path in (*hidden, *labs) if os.path.lexists(path)]
    for path in (*installation(), *map(os.path.realpath, system), *given):
        yield from _readable(Path(path), secret)
    for path in (os.path.realpath(folder), os.devnull, *(_matches(_GPU_DEVICES) if sandbox.gpu else ())):
        yield PathRule(path, WRITE)


def _matches(patterns: str) -> list[str]:
    return [str(path) for pattern in map(Path, patterns.split()) for path in pattern.parent.glob(pattern.name)]


def _readable(path: Path, hidden: list[Path]) -> Iterator[PathRule]:
    """Landlock has no exceptions, so a folder with something hidden in it is allowed entry by entry."""
    if any(path.parts[: len(secret.parts)] == secret.parts for secret in hidden):
        return
    below = [secret for secret in hidden if secret.parts[: len(path.parts)] == path.parts]
    yield PathRule(str(path), LIST if below else READ)
    if below:
        with suppress(OSError):
            for entry in path.iterdir():
                yield from _readable(entry, below)
