"""The files that confined code may use. The sandbox, a study's terms and its warnings all ask `ReadablePaths`."""

from __future__ import annotations

import os
import sys
import tempfile
from collections import deque
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cache, cached_property
from importlib.machinery import ModuleSpec, all_suffixes
from importlib.util import spec_from_file_location
from itertools import islice
from pathlib import Path

from hexdag_lab.core.dag.code.own_code import PACKAGE_FOLDERS
from hexdag_lab.core.runs.sandbox import Sandbox
from hexdag_lab.support.new_interpreter import PACKAGE, is_installation
from hexdag_lab.worker.files.stamps import is_below

from .landlock import LIST, READ, WRITE, WRITE_FILES, PathRule
from .servers import PREFIX

MOST_SEARCHED = 250_000  #: entries below one folder that are searched for links or for code
LAB_FOLDER = ".hexdag"
_OF_A_PREFIX = ("bin", "include", "lib", "lib64", "libexec", "share", "pyvenv.cfg", "ssl/cacert.pem", "ssl/cert.pem")
#: People put keys into these: the variables of a kernel spec, Jupyter's tokens, and exports in an activation script.
_PRIVATE_IN_A_PREFIX = """share/jupyter share/jupyterhub share/keyrings share/python_keyring bin/*activate
bin/[aA]ctivate[._]* lib/R/etc/Renviron.site"""
_SYSTEM = """/bin /lib /lib64 /etc/alternatives /etc/fonts /etc/ld.so.cache /etc/localtime /etc/mime.types
/etc/os-release /etc/timezone /etc/matplotlibrc /dev/random /dev/urandom /dev/zero /proc/cpuinfo /proc/loadavg
/proc/meminfo /proc/stat /sys/devices/system/cpu /sys/devices/system/node /sys/fs/cgroup /sys/kernel/mm
/var/cache/fontconfig"""
#: HTTP clients load them when they are made, also to work offline.
_CERTIFICATES = """/etc/ca-certificates /etc/crypto-policies /etc/pki/ca-trust /etc/pki/tls/certs
/etc/pki/tls/openssl.cnf /etc/ssl/cert.pem /etc/ssl/certs /etc/ssl/openssl.cnf"""
_NETWORK = "/etc/gai.conf /etc/host.conf /etc/hosts /etc/nsswitch.conf /etc/protocols /etc/resolv.conf /etc/services"
_GPU = """/opt/rocm* /proc/devices /proc/driver/nvidia* /proc/modules /proc/sys/vm/mmap_min_addr /sys/bus/pci /sys/class
/sys/devices /sys/module /usr/local/cuda*"""
_GPU_DEVICES = "/dev/dri /dev/dxg /dev/kfd /dev/nvidia*"


def installation() -> tuple[str, ...]:
    """Return the files of Python, its packages and the system's libraries."""
    return _installation(tuple(sys.path))


@cache
def _installation(search_path: tuple[str, ...]) -> tuple[str, ...]:
    """The paths of Python, its packages and the system. A prefix may be a project, so only its usual folders count."""
    packages = list(filter(is_installation, search_path))
    paths = [str(Path(prefix, name)) for prefix in _prefixes() for name in _OF_A_PREFIX]
    paths += [*_SYSTEM.split(), *_CERTIFICATES.split(), sys.executable, *packages, *PACKAGE_FOLDERS]
    for folder in packages:  # uv can install a package as links into its cache
        links = filter(Path.is_symlink, Path(folder).glob("*.dist-info/WHEEL"))
        paths += [str(link.resolve().parents[1]) for link in links]
    libraries = os.environ.get("LD_LIBRARY_PATH", "").split(os.pathsep)
    paths += [folder for folder in libraries if Path(folder).is_absolute() and Path(folder).name.startswith("lib")]
    return tuple(dict.fromkeys(os.path.realpath(path) for path in paths if Path(path).exists()))


def _prefixes() -> tuple[str, ...]:
    return sys.prefix, sys.base_prefix, sys.base_exec_prefix, "/usr", "/usr/local"


def _private_files() -> frozenset[str]:
    """Return what may hold keys, although it is among the files of an installation."""
    patterns = _PRIVATE_IN_A_PREFIX.split()
    paths = [path for prefix in set(_prefixes()) for pattern in patterns for path in Path(prefix).glob(pattern)]
    return frozenset(map(os.path.realpath, paths))


@dataclass(frozen=True)
class ReadablePaths:
    """The files that confined code can read. All paths are absolute, and only those in `spelled` have links.

    Attributes:
        spelled: The paths that the owner allows, as the owner spells them.
        allowed: Those paths, and the targets of the links below them.
        installed: Python, its packages and the system's libraries.
        editable: The folders of the packages that are installed for editing, by name.
        code: The modules in those folders. Their other files are the project's data.
        hidden: What stays unreadable, whatever else is allowed.
        given: The paths that a person has given to one task, each with its target. No link below them counts.
        closed: What those do not open. It is readable only if something else allows it, as in a project's .venv.
    """

    spelled: tuple[str, ...]
    allowed: frozenset[str]
    installed: frozenset[str]
    editable: Mapping[str, str]
    code: frozenset[str]
    hidden: frozenset[str] = frozenset()
    given: Mapping[str, str] = field(default_factory=dict)
    closed: frozenset[str] = frozenset()

    @classmethod
    def of(cls, read: Iterable[str], directory: str) -> ReadablePaths:
        """Resolve the paths of a `Sandbox`, which are relative to `directory`. This searches their folders."""
        editable = _editable()
        code = frozenset(file for folder in editable.values() for file in _modules_in(folder))
        readable = cls((), frozenset(), frozenset(installation()), editable, code, _private_files())
        readable = readable.with_files(read, directory)
        return replace(readable, allowed=_with_link_targets(readable.allowed))

    def with_files(self, paths: Iterable[str], directory: str) -> ReadablePaths:
        """Return the same with further paths."""
        joined = [os.path.join(directory, os.path.expanduser(path)) for path in paths]
        allowed = self.allowed.union(map(os.path.realpath, joined))
        return replace(self, spelled=(*self.spelled, *map(os.path.abspath, joined)), allowed=allowed)

    def with_given(self, paths: Iterable[str], closed: Iterable[str]) -> ReadablePaths:
        """Return the same with the absolute paths of a task, apart from what is closed below them."""
        given = {path: os.path.realpath(path) for path in paths}
        return replace(self, given=given, closed=frozenset(map(os.path.realpath, closed)))

    def without(self, paths: Iterable[str]) -> ReadablePaths:
        """Return the same without some paths, and without the folders of labs."""
        labs = [os.path.join(path, LAB_FOLDER) for path in self.allowed]
        temporary = Path(tempfile.gettempdir()).resolve()
        # Labs keep secrets there, and attempts their files.
        if not self.allowed.union(self.given.values()).isdisjoint(lineage(str(temporary))):
            labs += map(str, temporary.glob("hexdag-*"))
        hidden = (os.path.realpath(path) for path in (*paths, *labs) if os.path.lexists(path))
        return replace(self, hidden=self.hidden.union(hidden))

    def covers(self, path: str) -> bool:
        """Return whether a file can be read, however its absolute path is spelled."""
        folders = lineage(os.path.realpath(path))
        is_listed = any(folder in self.allowed or folder in self.installed for folder in folders)
        return (is_listed or folders[0] in self.code or self._is_given(folders)) and self.hidden.isdisjoint(folders)

    def _is_given(self, folders: list[str]) -> bool:
        """The nearest folder decides, because a second path may lead into a folder that the first one closes."""
        for folder in folders:
            if folder in self._given_targets:
                return True
            if folder in self.closed:
                return False
        return False

    @cached_property
    def _given_targets(self) -> frozenset[str]:
        return frozenset(self.given.values())

    def hides(self, path: str) -> bool:
        """Return whether a file stays unreadable even if it is allowed."""
        return not self.hidden.isdisjoint(lineage(os.path.realpath(path)))

    def link_targets(self) -> list[str]:
        """Return what is allowed only because a link below an allowed folder leads to it."""
        targets = self.allowed.difference(map(os.path.realpath, self.spelled))
        return sorted(path for path in targets if self.installed.isdisjoint(lineage(path)) and not self.hides(path))


def absolute(path: str, directory: str) -> str:
    """Return a path of the owner's without `~` and `..`. Its links stay."""
    return os.path.abspath(os.path.join(directory, os.path.expanduser(path)))


def lineage(path: str) -> list[str]:
    """Return a path and all folders above it."""
    paths = [path]
    while (parent := os.path.dirname(paths[-1])) != paths[-1]:
        paths.append(parent)
    return paths


def entries_below(top: str) -> Iterator[os.DirEntry[str]]:
    """Yield the entries below a folder, the nearest first. Links and the folders of tools are not entered."""
    folders = deque([top])
    while folders:
        with suppress(OSError), os.scandir(folders.popleft()) as entries:
            for entry in entries:
                yield entry
                if entry.is_dir(follow_symlinks=False) and not _is_of_a_tool(entry):
                    folders.append(entry.path)


def _is_of_a_tool(folder: os.DirEntry[str]) -> bool:
    """Whether a folder is of git, a virtual environment or the like, or of attempts, whose links must not count."""
    if folder.name in (".git", LAB_FOLDER, "__pycache__", "node_modules") or folder.name.startswith(PREFIX):
        return True
    return os.path.exists(os.path.join(folder, "pyvenv.cfg"))


def _with_link_targets(paths: frozenset[str]) -> frozenset[str]:
    """Adds the targets of links below `paths`, in which DVC and git-annex keep data. Landlock would deny them."""
    allowed, unsearched = set(paths), [] if os.sep in paths else list(paths)
    while unsearched:
        links = [entry for entry in islice(entries_below(unsearched.pop()), MOST_SEARCHED) if entry.is_symlink()]
        for link in filter(os.path.exists, links):
            target = os.path.realpath(link)
            leads_up = is_below(link.path, target)  # it would open the whole project, or the whole disk
            if allowed.isdisjoint(lineage(target)) and not leads_up and LAB_FOLDER not in target.split(os.sep):
                allowed.add(target)
                unsearched.append(target)
    return frozenset(allowed)


def _editable() -> dict[str, str]:
    """A .pth file names a project, of which only the packages are installed."""
    packages: dict[str, str] = {}
    for folder in filter(is_installation, sys.path):
        for project in _named_by_pth_files(Path(folder)):
            packages |= {marker.parent.name: str(marker.parent) for marker in project.glob("*/__init__.py")}
    for name, module in list(sys.modules.items()):
        if name.startswith("__editable__"):  # setuptools' finder
            packages |= getattr(module, "MAPPING", {})
    packages.pop(PACKAGE.name, None)
    return {name: os.path.realpath(folder) for name, folder in packages.items()}


def _named_by_pth_files(folder: Path) -> Iterator[Path]:
    for file in folder.glob("*.pth"):
        with suppress(OSError, ValueError):
            paths = [os.path.abspath(folder / line.rstrip()) for line in file.read_text("utf-8").splitlines()]
            yield from (Path(path) for path in paths if path in sys.path and not is_installation(path))


def _modules_in(package: str) -> list[str]:
    suffixes = tuple(all_suffixes())
    files = [entry.path for entry in islice(entries_below(package), MOST_SEARCHED) if entry.name.endswith(suffixes)]
    return [os.path.realpath(file) for file in (*files, f"{package}.py") if os.path.isfile(file)]


class EditableFinder:
    """Finds packages that are installed for editing. Python's own finder would have to list their project's folder."""

    def __init__(self, packages: Mapping[str, str]) -> None:
        self._packages = packages

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        """Find a top-level package."""
        if path is not None or name not in self._packages:
            return None
        marker = Path(self._packages[name], "__init__.py")
        return spec_from_file_location(name, marker) if marker.is_file() else None


def path_rules(sandbox: Sandbox, readable: ReadablePaths) -> Iterator[PathRule]:
    """Yield what an attempt may use outside its own folder."""
    system = [*(_NETWORK.split() if sandbox.network else ()), *(_matches(_GPU) if sandbox.gpu else ()), "/proc/self"]
    above_hidden = {folder for path in readable.hidden for folder in lineage(path)[1:]}
    for path in (*readable.installed, *map(os.path.realpath, system), *readable.allowed, *readable.code):
        if not readable.hidden or readable.hidden.isdisjoint(lineage(path)):
            yield from _read_rules(path, readable.hidden, above_hidden)
    above_closed = above_hidden.union(folder for path in readable.closed for folder in lineage(path)[1:])
    for path in readable.given.values():
        if readable.hidden.isdisjoint(lineage(path)):
            yield from _read_rules(path, readable.hidden | (readable.closed - {path}), above_closed)
    yield from (PathRule(folder, LIST) for folder in readable.editable.values())
    yield PathRule(os.devnull, WRITE)
    if sandbox.gpu:
        yield from (PathRule(device, WRITE) for device in _matches(_GPU_DEVICES))
        yield PathRule(os.path.realpath("/proc/self/task"), WRITE_FILES)  # NVIDIA's driver names its threads


def _matches(patterns: str) -> list[str]:
    return [str(path) for pattern in map(Path, patterns.split()) for path in pattern.parent.glob(pattern.name)]


def _read_rules(path: str, hidden: frozenset[str], above_hidden: set[str]) -> Iterator[PathRule]:
    """Landlock has no exceptions, so a folder with something hidden in it is allowed entry by entry."""
    if path in hidden:  # also if it has hidden entries, as the lab's folder has its store beside its keys
        return
    if path in above_hidden:
        yield PathRule(path, LIST)
        with suppress(OSError), os.scandir(path) as entries:
            for entry in entries:
                yield from _read_rules(entry.path, hidden, above_hidden)
    else:
        yield PathRule(path, READ)
