"""Recognises the pointer that stands for a file of Git LFS until its content is fetched."""

from __future__ import annotations

import re
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from hexdag_lab.core.base.errors import Refused

MAX_POINTER_BYTES = 1024
_POINTER = re.compile(rb"version https://git-lfs\.github\.com/spec/v1\s.*?oid sha256:([0-9a-f]{64})", re.DOTALL)


def pointed_hash(content: bytes) -> str:
    """Return the SHA-256 of the content that a pointer stands for; "" for anything else."""
    pointer = _POINTER.match(content[:MAX_POINTER_BYTES])
    return "" if pointer is None else pointer[1].decode()


def explain_pointer(paths: Iterable[str | Path]) -> Refused | None:
    """Return the refusal for the first of some files that is only a pointer; None if there is none."""
    for path in map(Path, paths):
        with suppress(OSError):
            if path.is_file() and path.stat().st_size <= MAX_POINTER_BYTES and pointed_hash(path.read_bytes()):
                text = f"{path.name} is in Git LFS, and this checkout has only its pointer"
                fix = "run `git lfs pull`; in a GitHub workflow, check out with `lfs: true`"
                return Refused(text, rule="lfs", fix=fix)
    return None
