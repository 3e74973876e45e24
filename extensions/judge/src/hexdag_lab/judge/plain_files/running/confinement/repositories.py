"""Stand-ins for the user's git repositories. They tell the root and the commit, and cannot change the originals.

That of the first run borrows the repository's objects, and has neither remotes nor hooks. That of the later runs has no
history, because agents' code runs there, and the commits may hold the data with its labels.
"""

from __future__ import annotations

import hashlib
import os
import re
import shutil
import subprocess
import zlib
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

GIT = ".git"
_SHA256_DIGITS = 64
#: Git sets these for a hook, and they would lead past the stand-in.
LOCATING_VARIABLES = ("GIT_DIR", "GIT_WORK_TREE", "GIT_COMMON_DIR", "GIT_INDEX_FILE", "GIT_OBJECT_DIRECTORY")
_OF_ALL_WORKTREES = ("refs", "packed-refs", "reftable", "shallow", "info")
_OF_ONE_WORKTREE = ("HEAD", "index", "sharedindex.*")
_SECTION = re.compile(r"^[ \t]*\[(core|extensions|user)\].*\n(?:(?![ \t]*\[).*\n)*", re.MULTILINE | re.IGNORECASE)
#: Settings that lead to other folders, programs or servers.
_LEADS_OUT = re.compile(r"^\s*(bare|worktree|hookspath|fsmonitor|partialclone)\b.*\n", re.MULTILINE | re.IGNORECASE)
_SUBMODULE = re.compile(r"^\s*path\s*=\s*(.+?)\s*$", re.MULTILINE)


class Repository(NamedTuple):
    """One of the user's checkouts.

    Attributes:
        root: Its top folder.
        own: The folder with its HEAD: `.git`, or where that file points in a worktree or a submodule.
        common: The folder with its objects and branches.
    """

    root: Path
    own: Path
    common: Path

    def copy_to(self, folder: Path, objects: str) -> None:
        """Write the stand-in of the first run. It finds the repository's objects at the path `objects`."""
        (folder / "objects" / "info").mkdir(parents=True)
        (folder / "objects" / "info" / "alternates").write_bytes(os.fsencode(objects) + b"\n")
        for source, patterns in ((self.common, _OF_ALL_WORKTREES), (self.own, _OF_ONE_WORKTREE)):
            for path in (path for pattern in patterns for path in source.glob(pattern)):
                _copy(path, folder / path.name)
        sections = (section[0] for section in _SECTION.finditer(_read(self.common / "config") + "\n"))
        (folder / "config").write_bytes(os.fsencode(_LEADS_OUT.sub("", "".join(sections))))

    def place(self, folder: Path, root: Path) -> None:
        """Make that stand-in the repository of `root`, the checkout's twin in the private copy."""
        mark = root / GIT
        if self.own == self.root / GIT:
            shutil.copytree(folder, mark)
            return
        mark.unlink(missing_ok=True)
        mark.write_bytes(b"gitdir: " + os.fsencode(folder) + b"\n")


def repositories_in(root: Path) -> Iterator[Repository]:
    """Yield the repository whose top folder this is, if there is one, and its submodules."""
    own = root / GIT
    if pointer := _read(own):  # a folder has no text
        own = (root / pointer.removeprefix("gitdir:").strip()).resolve()
    common = (own / _read(own / "commondir").strip()).resolve()
    if not (_read(own / "HEAD") and os.access(common / "objects", os.R_OK)):
        return
    yield Repository(root, own, common)
    for path in _SUBMODULE.findall(_read(root / ".gitmodules")):
        if root in (root / path).resolve().parents:
            yield from repositories_in((root / path).resolve())


def without_history(root: Path) -> dict[str, bytes]:
    """Return the files of a `.git` that knows only the branch, the commit's id and time, and its description.

    Git takes a commit without files or parents in place of the real one, so no object of the repository is needed."""
    branch = _ask(root, "symbolic-ref", "HEAD")
    head = _ask(root, "rev-list", "-1", "--format=%ct", "HEAD")  # "commit ID", and the time on a second line
    commit, _, time = head.removeprefix("commit ").partition("\n")
    algorithm = "sha256" if len(commit) == _SHA256_DIGITS else "sha1"
    files = {
        "config": _config(algorithm),
        "HEAD": f"ref: {branch or 'refs/heads/main'}\n".encode(),
        "info/exclude": b"*\n",
        "refs/.keep": b"",
    }

    def store(kind: str, text: str) -> str:
        data = f"{kind} {len(text.encode())}\0{text}".encode()
        name = hashlib.new(algorithm, data, usedforsecurity=False).hexdigest()
        files[f"objects/{name[:2]}/{name[2:]}"] = zlib.compress(data)
        return name

    tree = store("tree", "")
    if not commit:
        return files
    nobody = f"nobody <> {time} +0000"
    replacement = store("commit", f"tree {tree}\nauthor {nobody}\ncommitter {nobody}\n\n")
    files[f"refs/replace/{commit}"] = f"{replacement}\n".encode()
    files[branch or "HEAD"] = f"{commit}\n".encode()
    if name := _ask(root, "describe", "--tags"):
        tag = store("tag", f"object {commit}\ntype commit\ntag {name}\ntagger {nobody}\n\n")
        files[f"refs/tags/{name}"] = f"{tag}\n".encode()
    return files


def _config(algorithm: str) -> bytes:
    if algorithm == "sha1":
        return b"[core]\nrepositoryformatversion = 0\n"
    return b"[core]\nrepositoryformatversion = 1\n[extensions]\nobjectformat = sha256\n"


def _ask(root: Path, *arguments: str) -> str:
    """Return what git prints; "" if it fails, or is not installed."""
    with suppress(OSError, subprocess.CalledProcessError):
        output = subprocess.check_output(["git", *arguments], cwd=root, stderr=subprocess.DEVNULL)
        return output.decode(errors="replace").strip()
    return ""


def _read(path: Path) -> str:
    with suppress(OSError):
        return os.fsdecode(path.read_bytes())
    return ""


def _copy(source: Path, target: Path) -> None:
    if source.is_dir():
        shutil.copytree(source, target)
    else:
        shutil.copy2(source, target)  # git compares the time of the index with those of the files
