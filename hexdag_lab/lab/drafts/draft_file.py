"""A draft as a file that travels: the copy, and the code that its nodes name.

Code is named by its SHA-256 and checked against it, so taking it in can replace nothing. That it may run is another
matter: the reference in the draft is signed with the key of the lab that wrote it.
"""

from __future__ import annotations

import hashlib
import zipfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from ...core.base.errors import SchemaError
from ...core.base.limits import MOST_FILE
from ...core.dag.node import NodeSpec
from ...core.replica.packing import from_bytes, to_bytes
from ...core.replica.replica import Replica
from ...ports import Blobs
from ...runtime.journal.export_import import add_part

DRAFT, CODE = "draft", "code/"


def written(replica: Replica, blobs: Blobs, path: Path) -> None:
    """Write a copy into a file. Code that is not available here is left out, because its author has it."""
    with zipfile.ZipFile(path, "w") as archive:
        add_part(archive, DRAFT, to_bytes(replica))
        for digest in sorted(set(_code(replica))):
            if blobs.has(digest):
                add_part(archive, f"{CODE}{digest}", blobs.get(digest))


def taken_in(path: Path, blobs: Blobs) -> Replica:
    """Read a copy from a file, and store its code with the lab's. Raises `SchemaError` if it is not a draft."""
    with path.open("rb") as file:
        with _damage_said(path):
            archive = zipfile.ZipFile(file)
            replica = from_bytes(_part(archive, DRAFT))
        for name in archive.namelist():
            if name.startswith(CODE):
                with _damage_said(path):
                    code = _checked(name, _part(archive, name))
                blobs.put(code)
    return replica


@contextmanager
def _damage_said(path: Path) -> Iterator[None]:
    """Turns every error while a part of the file is read into a `SchemaError` that names the file."""
    try:
        yield
    except SchemaError as error:
        raise SchemaError(f"{path}: {error}") from error
    except Exception as error:  # a damaged archive makes `zipfile` raise a dozen kinds, OSError among them
        raise SchemaError(f"{path} is not a file that draft.save wrote, or is damaged ({error})") from error


def _code(replica: Replica) -> Iterator[str]:
    for write in replica.log.values():
        if isinstance(write.value, NodeSpec) and write.value.blob:
            yield write.value.blob.partition(".")[0]


def _part(archive: zipfile.ZipFile, name: str) -> bytes:
    if archive.getinfo(name).file_size > MOST_FILE:
        raise SchemaError(f"its part {name} is larger than {MOST_FILE:,} bytes; a draft has no such part")
    return archive.read(name)


def _checked(name: str, data: bytes) -> bytes:
    if hashlib.sha256(data).hexdigest() != name.removeprefix(CODE):
        raise SchemaError(f"its part {name} does not match its digest; save and send the draft again")
    return data
