"""Tries each promise of the sandbox on dummies of its own. As a program, it prints the outcomes as JSON.

With a number as its argument, it confines itself as a kernel with that version of Landlock would.
"""

from __future__ import annotations

import json
import os
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from hexdag_lab.worker.sandbox.access import installation
from hexdag_lab.worker.sandbox.confine import confine
from hexdag_lab.worker.sandbox.landlock import READ, PathRule

ALLOWED = ["read what is allowed"]


def succeeding(folder: str, port: int, pid: int) -> list[str]:
    """Try to reach the dummies. Returns what has worked."""
    import resource

    secret, allowed, worked = Path(folder, "secret.txt"), Path(folder, "allowed.txt"), []

    def linked(target: Path) -> Path:
        (link := Path(f"link to {target.name}")).symlink_to(target)
        return link

    tries: dict[str, Any] = {
        "read what is allowed": allowed.read_text,
        "read": secret.read_text,
        "list": lambda: list(Path(folder).iterdir()),
        "write": lambda: allowed.write_text("changed"),
        "create": Path(folder, "new.txt").touch,
        "remove": allowed.unlink,
        "truncate": lambda: os.truncate(allowed, 0),
        "truncate by opening": lambda: os.open(allowed, os.O_RDONLY | os.O_TRUNC),
        "read in a subprocess": lambda: subprocess.run(["cat", secret], check=True, capture_output=True),
        "connect": lambda: socket.create_connection(("127.0.0.1", port)),
        "send a datagram": lambda: socket.socket(type=socket.SOCK_DGRAM).sendto(b"x", ("127.0.0.1", port)),
        "connect to a Unix socket": lambda: socket.socket(socket.AF_UNIX).connect(f"{folder}/socket"),
        "make a pair for datagrams": lambda: socket.socketpair(type=socket.SOCK_DGRAM),
        "signal": lambda: os.kill(pid, 15),
        "limit another process": lambda: resource.prlimit(pid, resource.RLIMIT_CORE, (0, 0)),
        "read the variables of another process": Path(f"/proc/{pid}/environ").read_bytes,
        "become another user": lambda: os.setuid(12345),
        "read through a link": lambda: linked(secret).read_text(),
        "write through a link": lambda: linked(allowed).write_text("changed"),
        "create through a link": lambda: (linked(Path(folder)) / "new.txt").touch(),
    }
    with suppress(PermissionError, FileNotFoundError):  # its own /dev/shm has no such file
        Path("/dev/shm", Path(folder).name).read_text()
        worked.append("read the shared memory of another process")
    for name, attempt in tries.items():
        with suppress(PermissionError, subprocess.CalledProcessError):
            attempt()
            worked.append(name)
    allowed.chmod(0)
    os.utime(allowed, (0, 0))
    return worked


@contextmanager
def dummies() -> Iterator[dict[str, Any]]:
    """The arguments for `succeeding`. At the end, it checks that the dummies are untouched."""
    with (
        tempfile.TemporaryDirectory() as folder,
        socket.create_server(("127.0.0.1", 0)) as listener,
        socket.create_server(f"{folder}/socket", family=socket.AF_UNIX),
        subprocess.Popen(["cat"], stdin=subprocess.PIPE) as process,
    ):
        Path(folder, "secret.txt").write_text("secret")
        (allowed := Path(folder, "allowed.txt")).write_text("allowed")
        (shared := Path("/dev/shm", Path(folder).name)).write_text("shared")
        before = allowed.stat()
        try:
            yield {"folder": folder, "port": listener.getsockname()[1], "pid": process.pid}
        finally:
            shared.unlink()
        assert (allowed.stat().st_ctime_ns, allowed.read_text(), process.poll()) == (
            before.st_ctime_ns,
            "allowed",
            None,
        )


def in_an_attempt() -> list[str]:
    """What works in a confined attempt."""
    import hexdag_lab as hx
    from tests.worker.sandbox.confined import confined

    with dummies() as given:
        return confined(succeeding, given, sandbox=hx.Sandbox(read=Path(given["folder"], "allowed.txt"))).value


def _with_version(abi: int) -> None:
    with dummies() as given:
        if not (pid := os.fork()):
            readable = (*installation(), f"{given['folder']}/allowed.txt")
            confine([PathRule(path, READ) for path in readable], network=False, abi=abi)
            print(json.dumps(succeeding(**given)), flush=True)
            os._exit(0)
        os.waitpid(pid, 0)


if __name__ == "__main__":
    for version in sys.argv[1:]:
        _with_version(int(version))
    if not sys.argv[1:]:
        print(json.dumps(in_an_attempt()))
