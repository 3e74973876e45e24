"""Simulates other kernels, with a module that the sandbox's server imports."""

from __future__ import annotations

import subprocess
import sys
from functools import cache
from hashlib import sha256
from pathlib import Path

import pytest

from hexdag_lab.worker.sandbox.confine import obstacle
from tests.worker.sandbox.confined import write

KERNELS = [
    pytest.param("", id="this"),
    *(
        pytest.param(f"v = min({abi}, landlock.version()); landlock.version = lambda: v", id=f"v{abi}")
        for abi in (1, 4)
    ),
]
NO_MOUNTS = "private_folders.shared_memory_can_be_private = lambda: False"


def simulated(change: str, folder: Path, monkeypatch: pytest.MonkeyPatch) -> tuple[str, ...]:
    """Return the `preload` of a server that has run the statement `change`."""
    if not change:
        return ()
    name = f"kernel_{sha256(change.encode()).hexdigest()[:8]}"
    text = f"from hexdag_lab.worker.sandbox import landlock, limits, private_folders\n{change}\n"
    write(folder / "site-packages", {f"{name}.py": text})
    monkeypatch.setattr(sys, "path", [*sys.path, str(folder / "site-packages")])
    return (name,)


@cache
def can_mount() -> bool:
    """Whether an attempt gets private shared memory here."""
    return not obstacle() and subprocess.call("unshare -Urm mount -t tmpfs tmpfs /dev/shm", shell=True) == 0
