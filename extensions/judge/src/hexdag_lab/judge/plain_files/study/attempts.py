"""Puts the process of an attempt where the user's code expects to be, and says which seed it gets."""

from __future__ import annotations

import tempfile
import zlib
from pathlib import Path

from hexdag_lab.core.machine.studies.control import SECOND_RUN
from hexdag_lab.core.runs.sandbox import Confined, Sandbox
from hexdag_lab.judge.plain_files.running.confinement.isolation import isolate, use_stand_in


def enter_attempt(sandbox: Sandbox | None, confined: Confined, code: str) -> None:
    """Let user code write in the attempt's stand-in for its folders. `sandbox` is the one that was asked for."""
    if confined.sandbox is not None:
        use_stand_in(str(Path.cwd()).removesuffix(confined.directory), confined.sandbox, confined.directory)
    elif sandbox is not None:  # this machine has none
        isolate(sandbox, confined.directory, code, False, Path(tempfile.mkdtemp()).resolve())


def seed_of(confined: Confined) -> int | None:
    """Return the seed of a fresh fit, or None for the pinned seeds. Fits differ, as the owner's own runs do.

    The control's second run keeps the pinned ones: two other seeds may agree by chance, which would blame the sandbox.
    """
    return None if confined.fit in ("", SECOND_RUN) else zlib.crc32(confined.fit.encode()) // 2
