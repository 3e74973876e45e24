"""Detects an SQLite store on a network file system, where its locks and shared memory do not work reliably."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

import psutil

FIX = "put it on a local disk, as in sqlite:////var/tmp/lab/lab.db, or use a server such as Redis"
_NETWORK = frozenset({
    "9p", "afpfs", "afs", "beegfs", "ceph", "ceph-fuse", "cifs", "davfs", "gcsfuse", "glusterfs", "gpfs", "lustre",
    "nfs", "nfs4", "panfs", "rclone", "s3fs", "smb3", "smbfs", "sshfs", "webdav", "wekafs",
})  # fmt: skip


def network_problem(file: Path) -> str:
    """Return a sentence if a store's file is on a network file system; else empty."""
    path, kinds = file.resolve(), {}
    with suppress(OSError, psutil.Error):  # there is no /proc
        kinds = {Path(disk.mountpoint): disk.fstype for disk in psutil.disk_partitions(all=True)}  # the last one counts
    kind = next((kinds[folder] for folder in path.parents if folder in kinds), "")
    if kind.removeprefix("fuse.") not in _NETWORK:
        return ""
    return f"the store {path} is on a network file system ({kind}), where SQLite can lose data"
