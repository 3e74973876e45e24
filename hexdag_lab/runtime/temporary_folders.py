"""Temporary folders of labs: private stores' blobs, and the files of a lab's own cluster.

A lab removes its folders when it is closed. A killed lab cannot, so each folder names its owner, and the next lab that
starts removes those whose owner has ended.
"""

from __future__ import annotations

import shutil
import tempfile
import threading
from contextlib import suppress
from pathlib import Path

from .process_ids import owner_id, process_gone

PREFIX = "hexdag-"
CELLS_PREFIX = f"{PREFIX}cells-"  #: of the folder in which a file of the owner runs
OWNER = "owner"  #: the file with the id of the process that made the folder
GONE = "-gone"  #: suffix of a folder that is being removed


def owned(folder: str) -> Path:
    """Mark a new folder, whose name begins with `PREFIX`, as one of this process.

    If the disk is full, this raises `OSError` and removes the folder, because without a mark it would stay for good."""
    new = Path(folder)
    try:
        (new / OWNER).write_text(owner_id(), "utf-8")
    except OSError:
        remove_folder(new)
        raise
    return new


def remove_folder(folder: Path) -> None:
    """Remove a folder, also while something is being written there: it is renamed first. If this is interrupted, the
    next lab continues."""
    gone = folder if folder.name.endswith(GONE) else folder.with_name(folder.name + GONE)
    with suppress(OSError):  # on Windows, a folder with open files keeps its name
        folder.rename(gone)
    shutil.rmtree(gone, ignore_errors=True)
    shutil.rmtree(folder, ignore_errors=True)
    if gone.exists():  # an overlay leaves a folder without permissions
        from hexdag_lab.worker.sandbox.servers import remove_tree

        remove_tree(gone)


def remove_abandoned() -> None:
    """Remove the folders of processes that have ended, on a thread, because gigabytes take a while."""
    threading.Thread(target=_remove_abandoned, name="hexdag-folders", daemon=True).start()


def remove_abandoned_cells() -> None:
    """Remove what a killed `improve` has left, before this returns: it may have copies of the owner's data."""
    _remove_abandoned(CELLS_PREFIX)


def _remove_abandoned(prefix: str = PREFIX) -> None:
    with suppress(OSError):
        for folder in Path(tempfile.gettempdir()).glob(f"{prefix}*"):
            if is_abandoned(folder):
                remove_folder(folder)


def is_abandoned(folder: Path) -> bool:
    """Return whether the process that made a folder has ended."""
    if folder.name.endswith(GONE):
        return True
    try:
        return process_gone((folder / OWNER).read_text("utf-8"))
    except OSError, ValueError:  # without a readable owner, it may be in use
        return False
