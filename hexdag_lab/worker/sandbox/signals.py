"""Lets the processes of an attempt signal each other, on kernels whose Landlock cannot tell them from others.

There seccomp holds each such call, and the server decides it. The target is a number, which cannot change meanwhile.
"""

from __future__ import annotations

import errno
import fcntl
import os
import select
import struct
from contextlib import suppress

_RECEIVE, _SEND = 0xC0502100, 0xC0182101  # on x86 and ARM
_CALL = "=QIIiIQ6Q"  # its id, the caller, flags, the call's number, the machine, the address, the arguments
_ANSWER = "=QqiI"  # the id, the result, the error, flags
_CONTINUE = 1


def decide(listener: int, group: int) -> None:
    """Answer the next call that seccomp holds: it goes on only if its target is in the process group."""
    poll = select.poll()
    poll.register(listener, select.POLLIN)
    if not any(events & select.POLLIN for _, events in poll.poll(0)):  # all have ended, and receiving would block
        return
    with suppress(OSError):  # the caller has ended meanwhile
        held = bytearray(struct.calcsize(_CALL))
        fcntl.ioctl(listener, _RECEIVE, held)
        id_, _, _, _, _, _, first, *_ = struct.unpack(_CALL, held)
        target = int.from_bytes(first.to_bytes(8)[4:], signed=True)
        error = _error(target, group)
        fcntl.ioctl(listener, _SEND, struct.pack(_ANSWER, id_, 0, -error, 0 if error else _CONTINUE))


def _error(target: int, group: int) -> int:
    if target <= 0:
        return 0 if target in (0, -group) else errno.EPERM
    try:
        return 0 if os.getpgid(target) == group else errno.EPERM
    except OSError:
        return errno.ESRCH
