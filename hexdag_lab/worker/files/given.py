"""What a path opens when a person gives it to a task. The sandbox, the description and the stamps all ask here."""

from __future__ import annotations

import os
import subprocess
import tempfile
from collections.abc import Sequence
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from stat import S_ISREG
from typing import NamedTuple

from hexdag_lab.core.base.data_secrets import looks_secret, may_hold_secret
from hexdag_lab.core.base.encoding import lenient_text
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.secrets import has_key_or_login, has_secret_setting, is_secret_name, known_secrets

from .databases import SUFFIXES, is_companion, may_be_locked

MAX_FILES = 20_000  #: below one path
MAX_SMALL_TEXT = 65_536  #: bytes; a larger file is taken for data, and is not searched for secrets
TABLE_SUFFIXES = (".csv", ".tsv", ".tab")
_TEXT_SUFFIXES = (*TABLE_SUFFIXES, ".json", ".jsonl", ".md", ".txt")
_BINARY_SUFFIXES = (*SUFFIXES, ".gz", ".jpg", ".npy", ".parquet", ".png", ".xlsx", ".zip")
_NOT_DATA = "name a file or a folder with data"


class Contents(NamedTuple):
    """What is below a given path. All paths begin with that one."""

    files: list[tuple[str, os.stat_result]]  #: the open ones, sorted; at most one more than `MAX_FILES`
    closed: list[str]  #: files and folders. Links are left out, since the sandbox judges a link by its target
    withheld: dict[str, str]  #: why a file is closed that its owner may take for data, as in "holds a secret"


def contents_of(top: str, own: Sequence[str]) -> Contents:
    """List an absolute path. `own` has the lab's files and folders."""
    contents = Contents([], [], {})
    if os.path.isdir(top):
        _add_folder(contents, top, os.path.realpath(top), list(map(os.path.realpath, own)))
    elif os.path.isfile(top):
        contents.files.append((top, os.stat(top)))
    return contents


def check_path(path: str, own: Sequence[str], name: str, *, place: str = "") -> None:
    """Raise `Refused` unless a task may be given a path. `name` is its input, and `place` the worker, if any."""
    if (obstacle := _obstacle(path, own, place)) is not None:
        raise Refused(f"{name} names {path}, {obstacle[0]}", rule="question-input", fix=obstacle[1])


def _obstacle(path: str, own: Sequence[str], place: str) -> tuple[str, str] | None:
    """Return what is wrong with a path, and the fix."""
    top, real = os.path.abspath(path), os.path.realpath(path)
    if not os.path.exists(top):
        start = "" if os.path.isabs(path) else f" in {os.getcwd()}"
        fix = "correct the path, or put the data there. To give only a name, as of an output folder, pass str(path)"
        if path.startswith("~"):
            fix = "call its .expanduser()"
        return f"which does not exist{start}{place}", fix
    if Path.home().resolve().is_relative_to(real):
        return "which would open the whole home folder", "name the folder that has the data"
    if any(map(Path(real).is_relative_to, own)) or ".hexdag" in Path(real).parts:
        return "which belongs to the lab", _NOT_DATA
    if _is_closed_name(os.path.basename(top)) or _is_closed_name(os.path.basename(real)):
        return "but no agent may read a hidden file, a hidden folder or a notebook", f"rename it, or {_NOT_DATA}"
    if not (os.path.isdir(top) or os.path.isfile(top)):
        return "which is neither a file nor a folder", _NOT_DATA
    if not os.access(top, os.R_OK):
        return f"which cannot be read{place}", "change its permissions"
    if os.path.isfile(top) and _has_secret(top, os.stat(top)):
        return "which holds a key or a password that no model may see", "pass a copy without the secret"
    if len(contents_of(top, own).files) > MAX_FILES:
        return f"which has over {MAX_FILES:,} files", "name a folder inside it, or only the files that matter"
    return None


def _add_folder(contents: Contents, folder: str, real_top: str, own: Sequence[str]) -> None:
    real_folder = os.path.realpath(folder)
    entries = []
    with suppress(OSError), os.scandir(folder) as listing:  # then no code can read it either
        entries = sorted(listing, key=lambda entry: entry.name)
    for entry in entries:
        if len(contents.files) > MAX_FILES:
            return
        with suppress(OSError):  # it was deleted meanwhile, or is a broken link
            if entry.is_symlink():
                _add_link(contents, entry, real_top, own)
            elif _is_closed(real_folder, entry.name, own):
                contents.closed.append(entry.path)
            elif not entry.is_dir():
                _add_file(contents, entry.path, entry.stat())
            elif os.path.exists(os.path.join(entry.path, "pyvenv.cfg")):
                contents.closed.append(entry.path)
            else:
                _add_folder(contents, entry.path, real_top, own)


def _add_file(contents: Contents, path: str, stat: os.stat_result) -> None:
    if is_companion(path):  # it is open, but counts as a part of its database
        return
    if not S_ISREG(stat.st_mode):
        contents.closed.append(path)
    elif _has_secret(path, stat):
        contents.closed.append(path)
        contents.withheld[path] = "holds a key or a password"
    else:
        contents.files.append((path, stat))


def _add_link(contents: Contents, link: os.DirEntry[str], real_top: str, own: Sequence[str]) -> None:
    if _is_closed_name(link.name):
        return
    target = Path(os.path.realpath(link))
    if not target.is_relative_to(real_top):
        contents.withheld[link.path] = "is a link that leads out of the folder"
        return
    way = [target, *target.parents][: len(target.relative_to(real_top).parts)]
    is_closed = any(_is_closed(str(step.parent), step.name, own) for step in way)
    if is_closed or (link.is_file() and _has_secret(str(target), link.stat())):
        contents.withheld[link.path] = "is a link to what no agent may read"
    elif link.is_file():  # the files of a linked folder are listed under their own names
        contents.files.append((link.path, link.stat()))


def _is_closed_name(name: str) -> bool:
    return name.startswith(".") or name.endswith(".ipynb")


def _is_closed(real_folder: str, name: str, own: Sequence[str]) -> bool:
    if _is_closed_name(name) or name in ("__pycache__", "node_modules"):
        return True
    if name.startswith("hexdag-") and real_folder == os.path.realpath(tempfile.gettempdir()):
        return True  # labs keep secrets there, and attempts their files
    return os.path.join(real_folder, name) in own


def _has_secret(path: str, stat: os.stat_result) -> bool:
    if stat.st_size > MAX_SMALL_TEXT or path.endswith(_BINARY_SUFFIXES):
        return False
    return _is_text_with_secret(path, (stat.st_size, stat.st_mtime_ns, stat.st_ctime_ns, stat.st_ino))


@lru_cache(maxsize=4 * MAX_FILES)
def _is_text_with_secret(path: str, _version: tuple[int, ...]) -> bool:
    text = lenient_text(_read(path))
    if "\0" in text:
        return False
    known = list(known_secrets())
    if path.lower().endswith(TABLE_SUFFIXES):  # a column of passwords is masked in the description
        return may_hold_secret(text, known) and (has_key_or_login(text) or any(secret in text for secret in known))
    is_bare_secret = is_secret_name(Path(path).stem) and len(text.split()) == 1  # as in token.txt
    return is_bare_secret or any(secret in text for secret in known) or has_secret_setting(text, looks_secret)


def _read(path: str) -> bytes:
    try:
        if not path.endswith(_TEXT_SUFFIXES) and may_be_locked(path, os.stat(path)):
            # Closing a database here would take the user's lock away.
            return subprocess.run(["cat", path], capture_output=True, check=False).stdout
        return Path(path).read_bytes()
    except OSError:  # then no code can read it either
        return b""
