"""Tells the other processes of this user on this machine which cell of a file runs, so that their pictures fill too.

It is a small file in the temporary folder of the run, and so goes with that folder, also after a kill.
"""

from __future__ import annotations

import os
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from hashlib import sha256
from pathlib import Path

from hexdag_lab.runtime.temporary_folders import CELLS_PREFIX, is_abandoned


def _name_for(path: Path) -> str:
    return "running-" + sha256(os.fsencode(path)).hexdigest()[:16]


@contextmanager
def publishing(path: Path, folder: Path) -> Iterator[Callable[[int], None]]:
    """Return a block in which a function publishes the position of the running cell. `folder` is that of the run."""
    file = folder / _name_for(path)

    def publish(position: int) -> None:
        with suppress(OSError):  # a full disk stops the picture, and not the check
            draft = file.with_suffix(".new")
            draft.write_text(str(position), "ascii")
            draft.replace(file)

    publish(0)
    try:
        yield publish
    finally:
        with suppress(OSError):
            file.unlink()


def running_position(path: Path) -> int | None:
    """Return the cell of a file that runs now, or the line of a script; 0 before the first, and None if none does."""
    with suppress(OSError):
        for folder in Path(tempfile.gettempdir()).glob(f"{CELLS_PREFIX}*"):
            file = folder / _name_for(path)
            with suppress(OSError, ValueError):  # it has just ended, or is somebody else's
                if file.stat().st_uid == os.getuid() and not is_abandoned(folder):
                    return int(file.read_text("ascii"))
    return None
