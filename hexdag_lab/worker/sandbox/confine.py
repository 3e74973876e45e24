"""`confine` locks this process in, and `obstacle` tells whether that works on this machine."""

from __future__ import annotations

import errno
import os
import platform
import struct
import subprocess
import sys
from collections.abc import Iterable
from functools import cache

from hexdag_lab.support.new_interpreter import PACKAGE, command

from . import landlock, seccomp
from .landlock import PathRule
from .libc import PR_SET_NO_NEW_PRIVS, call, prctl

_OTHERWISE = "or pass sandbox=False to run the code unconfined"
_CAPABILITIES_V3 = 0x20080522


def confine(rules: Iterable[PathRule], *, network: bool, gpu: bool = False, abi: int | None = None) -> None:
    """Confine this process, which must have one thread, and its children for good. Raises `OSError` if it cannot.

    `abi` is the version of Landlock to use. It defaults to the kernel's."""
    abi = abi or landlock.version()
    confine_files(rules, abi, network=network)
    seccomp.restrict(abi, network=network, gpu=gpu)


def confine_files(rules: Iterable[PathRule], abi: int, *, network: bool) -> None:
    """Take the first step of `confine`, after which `seccomp.restrict` must follow."""
    capset = seccomp.number_of("capset", platform.machine())  # this loads `seccomp`, while its file is still readable
    prctl(PR_SET_NO_NEW_PRIVS, 1)
    landlock.restrict(rules, abi, network=network)
    call("syscall", capset, struct.pack("Ii", _CAPABILITIES_V3, 0), bytes(24))  # root keeps none of its powers


@cache
def obstacle() -> str:
    """Return why this machine cannot confine code, with the fix; empty if it can. It tries once, in a new process."""
    system, machine = platform.system(), platform.machine()
    if system != "Linux" or machine not in seccomp.MACHINES or sys.maxsize < 2**32:
        text = f"the sandbox needs 64-bit Linux on x86 or ARM, and this is {system} on {machine}"
        return f"{text}; use workers on Linux, {_OTHERWISE}"
    try:
        landlock.version()
    except OSError as error:
        text = f"this kernel or container does not offer Landlock ({error.strerror})"
        return f"{text}; {_how_to_get_landlock(error)}, {_OTHERWISE}"
    tried = subprocess.run(
        command(__name__, "_try"), stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
    if tried.returncode:
        said = tried.stderr.strip().rpartition("\n")[2] or f"exit code {tried.returncode}"
        return f"a process cannot confine itself here ({said}); allow Landlock and seccomp filters, {_OTHERWISE}"
    return ""


def remedy(obstacle: str) -> str:
    """Return the fix that an obstacle names, without the offer to run the code unconfined."""
    return obstacle.rpartition("; ")[2].removesuffix(f", {_OTHERWISE}")


def _how_to_get_landlock(error: OSError) -> str:
    """The errors are those of https://docs.kernel.org/userspace-api/landlock.html#kernel-support."""
    if error.errno == errno.EOPNOTSUPP:  # the kernel has it, but has booted without it
        return "switch it on: boot with lsm=landlock,… followed by the list in /sys/kernel/security/lsm"
    allow_calls = "let the container's seccomp profile allow the landlock_* calls"
    if error.errno == errno.ENOSYS:  # some containers give this answer for calls that they do not know
        return f"use Linux 5.13 or later, built with Landlock and with landlock in its lsm= list, and {allow_calls}"
    return allow_calls


def _try() -> None:
    confine((), network=False)
    try:
        PACKAGE.joinpath("__init__.py").read_bytes()
    except PermissionError:
        os._exit(0)
    sys.exit("files stay readable")
