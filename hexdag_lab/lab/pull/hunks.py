"""The unified diff of two texts. git makes it if it is installed, so that `git diff` later pairs the same lines."""

from __future__ import annotations

import difflib
import subprocess
import tempfile
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

_GIT = ("git", "-c", "diff.suppressBlankEmpty=false", "diff", "--no-index", "--text", "--unified=3")
_PLAIN = ("--no-color", "--no-ext-diff", "--no-textconv")


def unified(old: Sequence[str], new: Sequence[str], old_name: str, new_name: str) -> list[str]:
    """Return the lines of a diff; none for equal texts. No line has a line end."""
    if old == new:
        return []
    hunks = _from_git(old, new) or list(difflib.unified_diff(old, new, lineterm=""))[2:]
    return [f"--- {old_name}", f"+++ {new_name}", *hunks]


def _from_git(old: Sequence[str], new: Sequence[str]) -> list[str]:
    """Return git's hunks; none if it fails, or if they do not turn one text into the other."""
    with suppress(OSError, UnicodeError, subprocess.SubprocessError), tempfile.TemporaryDirectory() as folder:
        for name, lines in (("old", old), ("new", new)):
            Path(folder, name).write_bytes("".join(f"{line}\n" for line in lines).encode())
        command = [*_GIT, *_PLAIN, "old", "new"]
        done = subprocess.run(
            command, cwd=folder, stdin=subprocess.DEVNULL, capture_output=True, timeout=10, check=False
        )
        output = done.stdout.decode().split("\n")[:-1]
        start = next((index for index, line in enumerate(output) if line.startswith("@@ ")), len(output))
        return output[start:] if _applied(output[start:], old) == list(new) else []
    return []


def _applied(hunks: Sequence[str], old: Sequence[str]) -> list[str]:
    """The lines that result from applying a unified diff to `old`."""
    new, position = list[str](), 0
    for line in hunks:
        if line.startswith("@@ "):
            start = max(0, int(line.split()[1][1:].partition(",")[0]) - 1)
            new += old[position:start]
            position = start
            continue
        if line[:1] != "-":
            new.append(line[1:])
        position += line[:1] != "+"
    return [*new, *old[position:]]
