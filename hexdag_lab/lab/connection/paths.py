"""Paths and names of a lab: the identity of its store, the directory beside it with its `.gitignore`, and the user."""

from __future__ import annotations

import getpass
import os
import tempfile
from contextlib import suppress
from pathlib import Path
from typing import Any

from hexdag_lab.runtime.stores import where
from hexdag_lab.runtime.temporary_folders import owned, remove_folder


def key_of(store: Any) -> str:
    """The identity of a store within this process; "" for a private one."""
    if not isinstance(store, str):
        return f"{type(store).__name__} {id(store):x}"
    if store == "memory://":
        return ""
    if store.startswith("sqlite:///"):
        return f"sqlite:///{Path(store.removeprefix('sqlite:///')).resolve()}"
    return where(store)


def address_of(store: Any) -> str:
    """A store as other processes open it, from any directory; "" for a private one."""
    if not isinstance(store, str) or store.startswith("memory:"):
        return ""
    return key_of(store) if store.startswith("sqlite:") else store


def home_of(store: Any) -> tuple[Path, tempfile.TemporaryDirectory[str] | None]:
    """The directory beside the store, with the key and, by default, the blobs.

    That of a private store is temporary. For a store on a server it is `.hexdag` in the current directory, so voting
    from another host needs a copy of the key."""
    if isinstance(store, str) and store.startswith("sqlite:///"):
        return Path(store.removeprefix("sqlite:///")).absolute().parent, None
    if isinstance(store, str) and not store.startswith("memory:"):
        return Path(".hexdag").absolute(), None
    temporary = tempfile.TemporaryDirectory(prefix="hexdag-lab-", ignore_cleanup_errors=True)
    return owned(temporary.name), temporary


def remove(home: tempfile.TemporaryDirectory[str]) -> None:
    """Remove a private directory, also while something is being written there."""
    remove_folder(Path(home.name))
    home.cleanup()


def login() -> str:
    """The name of the user who runs this process; behind JupyterHub, the hub's user, because all may have the same
    login."""
    if hub := os.environ.get("JUPYTERHUB_USER"):
        return hub
    try:
        return getpass.getuser()
    except KeyError, OSError:
        return "owner"


# -- Keeps a lab's keys out of git.
#
# `.hexdag` belongs to the lab, so it ignores itself, as `.venv` does. Any other folder may be the user's project, so
# its `.gitignore` only gets lines for the key files.

OWN_FOLDER = ".hexdag"
KEY_PATTERNS = ("/key", "/keys/")


def ignore_keys(home: Path) -> None:
    """Add the missing patterns to the `.gitignore` of the folder with a lab's keys. Existing lines stay."""
    file = home / ".gitignore"
    with suppress(OSError):  # a lab can be read from a folder that is not writable
        # Its journal and blobs have the user's rows. A folder that exists keeps its permissions.
        home.mkdir(mode=0o700, parents=True, exist_ok=True)
        old = file.read_bytes() if file.exists() else b""
        lines = old.decode(errors="replace").splitlines()
        missing = [line for line in (("*",) if home.name == OWN_FOLDER else KEY_PATTERNS) if line not in lines]
        if missing and "*" not in lines:
            gap = [""] if old and not old.endswith(b"\n") else []
            with file.open("a", encoding="utf-8") as out:
                out.write("\n".join([*gap, "# hexdag-lab keeps private keys here", *missing, ""]))
