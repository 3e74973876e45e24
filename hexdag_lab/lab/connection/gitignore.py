"""Keeps a lab's keys out of git.

`.hexdag` belongs to the lab, so it ignores itself, as `.venv` does. Any other folder may be the user's project, so its
`.gitignore` only gets lines for the key files.
"""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

OWN_FOLDER = ".hexdag"
KEY_PATTERNS = ("/key", "/keys/")


def ignore_keys(home: Path) -> None:
    """Add the missing patterns to the `.gitignore` of the folder with a lab's keys. Existing lines stay."""
    file = home / ".gitignore"
    with suppress(OSError):  # a lab can be read from a folder that is not writable
        home.mkdir(parents=True, exist_ok=True)
        old = file.read_bytes() if file.exists() else b""
        lines = old.decode(errors="replace").splitlines()
        missing = [line for line in (("*",) if home.name == OWN_FOLDER else KEY_PATTERNS) if line not in lines]
        if missing and "*" not in lines:
            gap = [""] if old and not old.endswith(b"\n") else []
            with file.open("a", encoding="utf-8") as out:
                out.write("\n".join([*gap, "# hexdag-lab keeps private keys here", *missing, ""]))
