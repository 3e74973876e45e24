"""Limits the files that this process and its children can open, with Linux's Landlock."""

from __future__ import annotations

import os
import stat
import struct
from collections.abc import Iterable
from typing import NamedTuple

from .libc import call

_CREATE_RULESET, _ADD_RULE, _RESTRICT_SELF = 444, 445, 446  # on all architectures
_EXECUTE, _WRITE_FILE, _READ_FILE, _READ_DIR, _TRUNCATE, _IOCTL_DEV = 1, 2, 4, 8, 1 << 14, 1 << 15
_OF_FILES = _EXECUTE | _WRITE_FILE | _READ_FILE | _TRUNCATE | _IOCTL_DEV
_RIGHTS_BY_ABI = {1: 13, 2: 14, 3: 15, 4: 15}  # how many rights on files a version knows; later ones: 16
#: The first version that knows each. Moves are those between folders; scopes are signals and abstract sockets.
MOVES, TRUNCATION, TCP, SCOPES = 2, 3, 4, 6
_KEPT_OPEN = 200  # descriptors

LIST = _READ_DIR
READ = _EXECUTE | _READ_FILE | _READ_DIR
WRITE = (1 << 16) - 1
WRITE_FILES = _READ_FILE | _WRITE_FILE | _TRUNCATE


class PathRule(NamedTuple):
    """Allows rights such as `READ` for a file, or for all below a folder."""

    path: str
    rights: int


def version() -> int:
    """Return the kernel's version of Landlock. Raises `OSError` if it has none."""
    return call("syscall", _CREATE_RULESET, None, 0, 1)


def restrict(rules: Iterable[PathRule], abi: int, *, network: bool) -> None:
    """Forbid all files but these. Paths that do not exist are skipped."""
    known = (1 << _RIGHTS_BY_ABI.get(abi, 16)) - 1
    handled = struct.pack("QQQ", known, 3 if abi >= TCP and not network else 0, 3 if abi >= SCOPES else 0)
    ruleset = call("syscall", _CREATE_RULESET, handled, len(handled), 0)
    try:
        for number, rule in enumerate(rules):
            # On the shared folders of WSL and Docker Desktop, a rule lasts only while its path is open.
            _add(ruleset, rule.path, rule.rights & known, keep_open=number < _KEPT_OPEN)
        call("syscall", _RESTRICT_SELF, ruleset, 0)
    finally:
        os.close(ruleset)


def _add(ruleset: int, path: str, rights: int, *, keep_open: bool) -> None:
    try:
        target = os.open(path, os.O_PATH | os.O_NOFOLLOW)
    except OSError:
        return
    try:
        mode = os.fstat(target).st_mode
        if not stat.S_ISLNK(mode):
            allowed = rights if stat.S_ISDIR(mode) else rights & _OF_FILES
            call("syscall", _ADD_RULE, ruleset, 1, struct.pack("=Qi", allowed, target), 0)
    finally:
        if not keep_open:
            os.close(target)
