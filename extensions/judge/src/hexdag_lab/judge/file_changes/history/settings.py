"""`FileSettings`: what decides on the result of a version, apart from its code and the rows that it scores."""

from __future__ import annotations

import codecs
import os
import re
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path, PurePath
from typing import NamedTuple

from hexdag_lab.core.base.secrets import is_secret_name, masked_settings
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.runs.files import Files, LabLocation
from hexdag_lab.worker.files.stamps import Disk

MAX_SETTINGS_BYTES = 64_000
ARGUMENTS = "$@"  #: stands for a script's arguments among the names of files
_BOMS = {  # UTF-32 comes first, since its mark begins with that of UTF-16
    codecs.BOM_UTF32_LE: "utf-32-le",
    codecs.BOM_UTF32_BE: "utf-32-be",
    codecs.BOM_UTF16_LE: "utf-16-le",
    codecs.BOM_UTF16_BE: "utf-16-be",
}
_CONTROL_CHARACTER = re.compile(r"[\x00-\x08\x0e-\x19\x1c-\x1f]")
_SECRET_FILE = re.compile(
    r"^\.env|\.(env|pem|key|p12|pfx|jks|keytab)$|^[._](netrc|pgpass|pypirc|npmrc|my\.cnf)$|^id_(rsa|dsa|ecdsa|ed25519)"
    r"|^kaggle\.json$|^keys?\.|service[_-]?account|(^|[._-])(secrets?|credentials?|creds|passwords?)([._-]|$)"
)
_SECRET_FOLDER = re.compile(r"\.?(secrets?|credentials?)|\.(env|ssh|aws|kaggle)")


class FileSettings(NamedTuple):
    """The files that a run has read, and how it was called. A file is named by its path from the code's folder.

    Attributes:
        files: The content of the small text files. A base runs with these, and a restore writes them.
        digests: Of those, and of the settings that cannot be kept, such as `.env` or the `ARGUMENTS`.
        tables: The digests of the large tables that have no scored rows.
        rows: A digest of the files that have them.
        is_whole: Whether all cells have run, so that no file is missing.
        is_known: False for a version of release 0.5. It has only `digests`, and those of its data too.
        variables: The digests of the environment variables that its code reads. They make no version.
    """

    files: Mapping[str, bytes] = {}
    digests: Mapping[str, str] = {}
    tables: Mapping[str, str] = {}
    rows: str = ""
    is_whole: bool = False
    is_known: bool = True
    variables: Mapping[str, str] = {}

    @property
    def texts(self) -> dict[str, str]:
        """The `files` as texts."""
        return {name: text_of(content) for name, content in self.files.items()}

    def masked(self) -> FileSettings:
        """Return them with "<hidden>" for each secret."""
        return self._replace(files={name: _mask(name, content) for name, content in self.files.items()})

    def on_disk(self, home: Path) -> FileSettings:
        """Return the same files as they are now. Only a run can tell whether the code still reads them."""
        digests = {name: digest_of_file(path_of(name, home)) for name in self.digests if name != ARGUMENTS}
        contents = {name: read_settings(path_of(name, home)) for name in self.files}
        files = {name: content for name, content in contents.items() if content is not None}
        return self._replace(files=files, digests={**self.digests, **digests})


UNKNOWN = FileSettings(is_known=False)


def digest_of_file(path: Path) -> str:
    """Return the digest that the stamp of a file has now; "" if there is no such file."""
    return Disk(LabLocation()).stamp(str(path), "file", name=path.name).digest


def settings_of_release_05(sources: Files, home: Path) -> FileSettings:
    """Return what the stamps of a check tell about a version that has kept no settings."""
    folder = sources.folder if home.is_relative_to(sources.folder) else home  # the project may have moved
    stamps = (stamp for stamp in sources.stamps if stamp.kind == "file")
    return UNKNOWN._replace(digests={name_of(Path(folder, stamp.path), home): stamp.digest for stamp in stamps})


def changed_between(old: FileSettings, new: FileSettings) -> list[str]:
    """Return the settings that both have, with another content."""
    if not (old.is_known or new.is_known):
        return []
    before = dict(old.digests)
    after = dict(new.digests)
    if old.rows == new.rows:  # together with new rows, another table is new data and no edit
        before.update(old.tables)
        after.update(new.tables)
    return sorted(name for name in before.keys() & after.keys() if before[name] != after[name])


def changed_variables(old: FileSettings, new: FileSettings) -> list[str]:
    """Return the environment variables that both have read, with another value, as in "$ALPHA"."""
    shared = old.variables.keys() & new.variables.keys()
    return sorted(f"${name}" for name in shared if old.variables[name] != new.variables[name])


def read_by_only_one(old: FileSettings, new: FileSettings) -> list[str]:
    """Return the settings that only one of two runs has read, such as an optional file that was added."""
    if not (old.is_whole and new.is_whole):
        return []
    names = old.digests.keys() ^ new.digests.keys()
    return sorted(names - old.tables.keys() - new.tables.keys())


def spell_name(name: str) -> str:
    """Return what a message calls a setting."""
    return "the script's arguments" if name == ARGUMENTS else name


def name_of(path: Path | str, home: Path) -> str:
    """Return the name of a file, which is its path from the code's folder."""
    name = Path(os.path.relpath(path, home)).as_posix()
    return f"./{name}" if name == ARGUMENTS else name


def path_of(name: str, home: Path) -> Path:
    """The inverse of `name_of`."""
    return Path(os.path.normpath(home / name))


def is_secret_file(path: PurePath) -> bool:
    """Return whether the name of a file, or of its folder, says that it holds secrets."""
    name = path.name.lower()
    if _SECRET_FILE.search(name) or _SECRET_FOLDER.fullmatch(path.parent.name.lower()):
        return True
    return is_secret_name(path.stem)


def read_settings(path: Path) -> bytes | None:
    """Return the content of a file; None if it is gone, or if a version may not keep it."""
    with suppress(OSError):
        is_secret = is_secret_file(path) or is_secret_file(path.resolve())
        if path.is_file() and path.stat().st_size <= MAX_SETTINGS_BYTES and not is_secret:
            content = path.read_bytes()
            return content if is_small_text(content) else None
    return None


def is_small_text(content: bytes) -> bool:
    """Return whether a version may keep some content."""
    return len(content) <= MAX_SETTINGS_BYTES and not _CONTROL_CHARACTER.search(text_of(content))


def encoding_of(content: bytes) -> str:
    """Return an encoding that reads some content, and writes the same bytes again."""
    # Not `webencodings`: it drops the mark, and stored versions may be in UTF-32, whose secrets must be masked too.
    marked = (encoding for mark, encoding in _BOMS.items() if content.startswith(mark))
    encoding = next(marked, "utf-8")
    try:
        content.decode(encoding)
    except UnicodeError:
        return "latin-1"
    return encoding


def text_of(content: bytes) -> str:
    """Return the text of a settings file."""
    return content.decode(encoding_of(content)).removeprefix("\ufeff")


def masked_text_of(name: str, text: str) -> str:
    """Return the text of a settings file without its secrets. It keeps its lines."""
    if not name.endswith(".py"):
        return masked_settings(text)
    masked = masked_code(text, keep_lines=True)
    return text if masked.split() == text.split() else masked  # masking also changes line endings


def _mask(name: str, content: bytes) -> bytes:
    encoding = encoding_of(content)
    return masked_text_of(name, content.decode(encoding)).encode(encoding)
