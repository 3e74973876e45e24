"""Gives a process a private, writable view of some folders at their own paths, with Linux's overlay file system."""

from __future__ import annotations

import os
import re
import stat
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.worker.files.stamps import is_below
from hexdag_lab.worker.sandbox.libc import call
from hexdag_lab.worker.sandbox.private_folders import make_mounts_private

from .foreign_files import ForeignFiles

_BIND = 0x1000  #: MS_BIND of mount(2)


class Overlays(NamedTuple):
    """The folders of which a process gets a private view.

    Attributes:
        project: The folders of the project, whose changes are private.
        hidden: The names that these folders lack.
        outside: Further folders whose changes are private.
        real: Folders below those that stay as they are.
        aliases: Empty folders, each with the folder of which it becomes a private view.
    """

    project: Sequence[str]
    hidden: Sequence[str] = ()
    outside: Sequence[str] = ()
    real: Sequence[str] = ()
    aliases: Mapping[str, str] = {}


def can_overlay(overlays: Overlays, scratch: Path) -> bool:
    """Try it in a fork, because a refusal halfway, as by Docker or Ubuntu's AppArmor, cannot be undone."""
    if sys.platform != "linux":
        return False
    pid = os.fork()
    if not pid:
        try:
            mount_overlays(overlays, scratch, is_trial=True)
            os._exit(0)
        finally:
            os._exit(1)
    return os.waitpid(pid, 0)[1] == 0


def mount_overlays(overlays: Overlays, scratch: Path, *, is_trial: bool = False) -> None:
    """Send this process's changes of some folders to `scratch`.

    The process must have one thread. Raises `OSError` if the kernel refuses."""
    in_user_namespace = make_mounts_private()
    # Only root can rename a folder of the lower layer. Without that right, the attributes need another prefix.
    option = "userxattr" if in_user_namespace else "redirect_dir=on"
    # A mount point cannot be removed, so a folder within another outside one gets no mount of its own.
    inner = [folder for folder in overlays.outside if _is_below_any(str(Path(folder).parent), overlays.outside)]
    tops = [*overlays.project, *(folder for folder in overlays.outside if folder not in inner)]
    folders = dict.fromkeys([*tops, *_mount_points_below(tops)])
    # All is opened first, because an overlay hides the mounts below it, and perhaps `scratch`.
    layers = {}
    uppers = {}
    lowers = {folder: folder for folder in folders} | dict(overlays.aliases)
    for number, (target, lower) in enumerate(lowers.items()):
        upper = uppers[target] = scratch / f"upper{number}"
        work = scratch / f"work{number}"
        upper.mkdir(parents=True)
        work.mkdir()
        for name in overlays.hidden:
            os.mknod(upper / name, stat.S_IFCHR)  # a whiteout
        paths = {"lowerdir": Path(lower), "upperdir": upper, "workdir": work}
        layers[target] = {name: os.open(path, os.O_PATH) for name, path in paths.items()}
    if in_user_namespace and not is_trial:
        _copy_foreign_files(overlays, [*folders, *inner], uppers)
    real = dict(_open_real(overlays))
    for target in sorted({*layers, *real}):  # a folder comes before what is in it
        if target in real:
            _bind(real[target], target)
        if target in layers:
            _overlay(layers[target], target, option)


def _copy_foreign_files(overlays: Overlays, folders: Sequence[str], uppers: Mapping[str, Path]) -> None:
    foreign = ForeignFiles(overlays.hidden)
    for folder in dict.fromkeys(folders):
        mount = max((target for target in uppers if is_below(folder, target)), key=len)
        upper = uppers[mount] / os.path.relpath(folder, mount)
        with suppress(OSError):  # then a write there fails, and the refusal says what to do
            upper.mkdir(parents=True, exist_ok=True)
            foreign.copy_up(folder, upper, is_deep=_is_below_any(folder, overlays.project))


def _open_real(overlays: Overlays) -> Iterator[tuple[str, int]]:
    # No server answers at the twin of its socket, and databases keep theirs in /tmp.
    sockets = [path for path in _socket_paths() if not _is_below_any(path, overlays.real)]
    for path in {*overlays.real, *sockets}:
        if _is_below_any(path, overlays.outside):
            with suppress(OSError):  # it is gone, or not the user's
                yield path, os.open(path, os.O_PATH)


def _overlay(descriptors: Mapping[str, int], target: str, option: str) -> None:
    # By descriptor, because a path with a comma or a colon would split the options.
    options = [f"{name}=/proc/self/fd/{descriptor}" for name, descriptor in descriptors.items()]
    call("mount", b"overlay", os.fsencode(target), b"overlay", 0, ",".join([*options, option]).encode())
    for descriptor in descriptors.values():
        os.close(descriptor)


def _bind(descriptor: int, target: str) -> None:
    with suppress(OSError):  # a socket has gone meanwhile; a folder stays private
        call("mount", f"/proc/self/fd/{descriptor}".encode(), os.fsencode(target), None, _BIND, None)
    os.close(descriptor)


def _is_below_any(path: str, folders: Sequence[str]) -> bool:
    return any(is_below(path, folder) for folder in folders)


def _socket_paths() -> list[str]:
    with suppress(OSError):
        table = Path("/proc/net/unix").read_bytes()
        return [os.path.realpath(os.fsdecode(path)) for path in re.findall(rb"\d (/.*)", table)]
    return []


def _mount_points_below(folders: Sequence[str]) -> list[str]:
    points = []
    for line in Path("/proc/self/mountinfo").read_bytes().splitlines():
        escaped = line.split()[4]
        point = os.fsdecode(re.sub(rb"\\([0-7]{3})", lambda octal: bytes([int(octal[1], 8)]), escaped))
        if _is_below_any(point, folders):
            points.append(point)
    return points
