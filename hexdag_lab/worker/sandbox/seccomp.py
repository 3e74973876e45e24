"""Filters the system calls that Landlock leaves open: sockets, other processes, and the attributes of files."""

from __future__ import annotations

import ctypes
import errno
import os
import platform
import select
import socket
import struct
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from . import landlock
from .libc import PR_SET_DUMPABLE, PR_SET_PDEATHSIG, PR_SET_SECCOMP, call, prctl

MACHINES = {"x86_64": 0xC000003E, "aarch64": 0xC00000B7}  #: with the ids that seccomp has for them
#: the number of each call on these machines; None if one lacks it
NUMBERS: dict[str, tuple[int, int | None]] = {
    "add_key": (248, 217), "bpf": (321, 280), "capset": (126, 91), "chmod": (90, None), "chown": (92, None),
    "clone": (56, 220), "close_range": (436, 436), "epoll_pwait2": (441, 441), "faccessat2": (439, 439),
    "fallocate": (285, 47), "fanotify_init": (300, 262), "fchmod": (91, 52), "fchmodat": (268, 53), "fchown": (93, 55),
    "fchownat": (260, 54), "fcntl": (72, 25), "fremovexattr": (199, 16), "fsetxattr": (190, 7),
    "futex_waitv": (449, 449), "futimesat": (261, None), "inotify_add_watch": (254, 27), "ioctl": (16, 29),
    "ioprio_set": (251, 30), "kcmp": (312, 272), "keyctl": (250, 219), "kill": (62, 129), "lchown": (94, None),
    "lremovexattr": (198, 15), "lsetxattr": (189, 6), "memfd_create": (319, 279), "migrate_pages": (256, 238),
    "move_pages": (279, 239), "mq_open": (240, 180), "mq_unlink": (241, 181), "msgctl": (71, 187), "msgget": (68, 186),
    "msgrcv": (70, 188), "msgsnd": (69, 189), "open": (2, None), "openat": (257, 56), "perf_event_open": (298, 241),
    "prctl": (157, 167), "prlimit64": (302, 261), "process_vm_readv": (310, 270), "process_vm_writev": (311, 271),
    "ptrace": (101, 117), "removexattr": (197, 14), "request_key": (249, 218), "rt_sigqueueinfo": (129, 138),
    "rt_tgsigqueueinfo": (297, 240), "sched_setaffinity": (203, 122), "sched_setattr": (314, 274),
    "sched_setparam": (142, 118), "sched_setscheduler": (144, 119), "semctl": (66, 191), "semget": (64, 190),
    "semop": (65, 193), "semtimedop": (220, 192), "setns": (308, 268), "setpgid": (109, 154),
    "setpriority": (141, 140), "setsid": (112, 157), "setxattr": (188, 5), "shmat": (30, 196), "shmctl": (31, 195),
    "shmget": (29, 194), "socket": (41, 198), "socketpair": (53, 199), "syslog": (103, 116), "tgkill": (234, 131),
    "tkill": (200, 130), "truncate": (76, 45), "unshare": (272, 97), "userfaultfd": (323, 282), "utime": (132, None),
    "utimensat": (280, 88), "utimes": (235, None), "seccomp": (317, 277), "setuid": (105, 146),
}  # fmt: skip

_DENIED = """add_key bpf fanotify_init inotify_add_watch kcmp keyctl migrate_pages move_pages mq_open mq_unlink msgctl
msgget msgrcv msgsnd perf_event_open process_vm_readv process_vm_writev ptrace request_key semctl semget semop
seccomp semtimedop setns shmat shmctl shmget syslog unshare userfaultfd"""
#: These succeed and do nothing, so that `shutil.copy` works, and no process leaves the group that is killed at the end.
_IGNORED = """chmod chown fchmod fchmodat fchown fchownat fremovexattr fsetxattr futimesat ioprio_set lchown
lremovexattr lsetxattr removexattr setpgid setpriority setsid setxattr utime utimes"""
_SCHEDULING = "sched_setaffinity sched_setattr sched_setparam sched_setscheduler"
_SIGNALS = "kill tkill tgkill rt_sigqueueinfo rt_tgsigqueueinfo"
#: Calls from this number on, such as io_uring and clone3, seem not to exist, and libraries fall back to older ones.
_FIRST_RECENT, _RECENT_ALLOWED = 424, "close_range epoll_pwait2 faccessat2 futex_waitv"
_NEW_NAMESPACES = 0x7E020000
_SET_OWNER_OR_LEASE = (8, 15, 1024)  # of `fcntl`: they signal or block other processes
_SET_OWNER_OR_FLAGS = (0x8901, 0x8902, 0x40086602, 0x401C5820, 0x40806685)  # of `ioctl`; the last seals a file

_LOAD, _AND, _IF_EQUAL, _IF_AT_LEAST, _RETURN = 0x20, 0x54, 0x15, 0x35, 0x06
_ALLOW, _ASK, _FAIL, _KILL = 0x7FFF0000, 0x7FC00000, 0x00050000, 0x80000000
_SET_FILTER, _NEW_LISTENER = 1, 8
_DENY, _IGNORE = _FAIL | errno.EPERM, _FAIL

Program = list[bytes]


def number_of(name: str, machine: str) -> int | None:
    """Return the number of a system call on a machine."""
    return NUMBERS[name][list(MACHINES).index(machine)]


def restrict(abi: int, *, network: bool, gpu: bool = False, supervisor: socket.socket | None = None) -> None:
    """Filter the calls of this process and its children. `abi` is the version of Landlock that confines it.

    If that cannot limit signals, the `supervisor` gets a descriptor on which to decide them. Without one, or in a
    container that has such a descriptor itself, only this process can be signalled."""
    machine = platform.machine()
    if supervisor is not None and abi < landlock.SCOPES:
        with suppress(OSError), _described(program(machine, abi, network=network, gpu=gpu, asks=True)) as steps:
            listener = call("syscall", number_of("seccomp", machine), _SET_FILTER, _NEW_LISTENER, steps)
            try:
                socket.send_fds(supervisor, [b"l"], [listener])
            finally:
                os.close(listener)  # with it, the code could allow its own calls
            return
    with _described(program(machine, abi, network=network, gpu=gpu)) as steps:
        prctl(PR_SET_SECCOMP, 2, steps)


@contextmanager
def _described(steps: Program) -> Iterator[bytes]:
    """A program as the kernel takes it: its length, and an address that is valid meanwhile."""
    code = ctypes.create_string_buffer(b"".join(steps))
    yield struct.pack("HP", len(steps), ctypes.addressof(code))


def program(machine: str, abi: int, *, network: bool, gpu: bool = False, asks: bool = False) -> Program:
    """Return the filter as classic BPF."""
    steps = [_step(_LOAD, 4), _step(_IF_EQUAL, MACHINES[machine], 1), *_answer(_KILL), _step(_LOAD, 0)]
    for names, body in _rules(abi, network, gpu, asks):
        for number in (number_of(name, machine) for name in names.split()):
            if number is not None:
                steps += [_step(_IF_EQUAL, number, 0, len(body)), *body]
    return [*steps, _step(_IF_AT_LEAST, _FIRST_RECENT, 0, 1), *_answer(_FAIL | errno.ENOSYS), *_answer(_ALLOW)]


def _rules(abi: int, network: bool, gpu: bool, asks: bool) -> Iterator[tuple[str, Program]]:
    """Yields the seccomp filter as pairs: the names of system calls, and the program that answers them."""
    yield _DENIED, _answer(_DENY)
    yield _IGNORED, _answer(_IGNORE)
    yield _RECENT_ALLOWED, _answer(_ALLOW)
    yield "utimensat", _by_argument(2, (0,), _DENY, _IGNORE)  # `Path.touch` creates a file only if this fails
    yield "memfd_create", _answer(_ALLOW if gpu else _FAIL | errno.ENOSYS)  # NVIDIA's driver needs it
    yield "setuid", _by_argument(0, (os.getuid(),), _ALLOW, _DENY)  # the same error with a namespace of users
    yield "fallocate", _answer(_FAIL | errno.EOPNOTSUPP)  # it could fill the disk between two checks
    yield "socket", _by_argument(0, (socket.AF_INET, socket.AF_INET6) if network else (), _ALLOW, _DENY)
    yield "socketpair", _by_argument(1, (socket.SOCK_STREAM,), _ALLOW, _DENY, mask=0xF)  # datagrams can go anywhere
    yield "clone", _by_argument(0, (0,), _ALLOW, _DENY, mask=_NEW_NAMESPACES)
    yield "prlimit64", _by_argument(0, (0, os.getpid()), _ALLOW, _DENY)
    yield _SCHEDULING, _by_argument(0, (0, os.getpid()), _ALLOW, _IGNORE)
    yield "prctl", _by_argument(0, (PR_SET_PDEATHSIG, PR_SET_DUMPABLE), _IGNORE, _ALLOW)  # to stay in sight
    yield "fcntl", _by_argument(1, _SET_OWNER_OR_LEASE, _DENY, _ALLOW)
    yield "ioctl", _by_argument(1, _SET_OWNER_OR_FLAGS, _DENY, _ALLOW)
    if abi < landlock.SCOPES:
        yield _SIGNALS, _by_argument(0, (os.getpid(),), _ALLOW, _ASK if asks else _DENY)
    if abi < landlock.TRUNCATION:
        yield "truncate", _answer(_DENY)
        for name, flags in (("open", 1), ("openat", 2)):  # O_TRUNC also empties a file that is not opened for writing
            yield name, _by_argument(flags, (os.O_TRUNC, os.O_TRUNC | 3), _DENY, _ALLOW, mask=os.O_TRUNC | 3)


def _by_argument(place: int, values: tuple[int, ...], then: int, otherwise: int, mask: int = 0xFFFFFFFF) -> Program:
    """Answer `then` if the masked lower half of an argument is one of `values`."""
    tests = [_step(_IF_EQUAL, value, len(values) - done) for done, value in enumerate(values)]
    return [_step(_LOAD, 16 + 8 * place), _step(_AND, mask), *tests, *_answer(otherwise), *_answer(then)]


def _answer(action: int) -> Program:
    return [_step(_RETURN, action)]


def _step(code: int, value: int, skip_if_true: int = 0, skip_if_false: int = 0) -> bytes:
    return struct.pack("HBBI", code, skip_if_true, skip_if_false, value)


# -- Lets the processes of an attempt signal each other, on kernels whose Landlock cannot tell them from others.
#
# There seccomp holds each such call, and the server decides it. The target is a number, which cannot change meanwhile.

_RECEIVE, _SEND = 0xC0502100, 0xC0182101  # on x86 and ARM
_CALL = "=QIIiIQ6Q"  # its id, the caller, flags, the call's number, the machine, the address, the arguments
_ANSWER = "=QqiI"  # the id, the result, the error, flags
_CONTINUE = 1


def decide_signal(listener: int, group: int) -> None:
    """Answer the next call that seccomp holds: it goes on only if its target is in the process group."""
    import fcntl  # Windows has none, and must get as far as the advice to use WSL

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
