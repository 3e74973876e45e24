"""Keeps a second `improve` out of a folder that has no lab yet, and so no leader that would refuse it."""

from __future__ import annotations

import fcntl
import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

from hexdag_lab.core.base.errors import Refused


@contextmanager
def lock_working_directory() -> Iterator[None]:
    """Lock the folder itself, which leaves no file, even after a kill. Raises `Refused` if it is locked."""
    # Not `filelock`, which would leave a file in the user's project.
    with ExitStack() as stack:
        try:
            descriptor = os.open(os.curdir, os.O_RDONLY)
            stack.callback(os.close, descriptor)
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            text = "another `hexdag-lab improve` is running in this folder"
            fix = "wait until it has ended, or give this one its own lab with --store sqlite:///.hexdag/second.db"
            raise Refused(text, rule="folder-in-use", fix=fix) from None
        except OSError:
            pass  # NFS cannot lock a folder. There the lab refuses the second command, after its plan.
        yield
