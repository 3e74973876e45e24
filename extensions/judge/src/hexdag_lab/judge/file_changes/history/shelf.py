"""Keeps the code, checks and saved files of a history as blobs. Secrets are only ever stored encrypted."""

from __future__ import annotations

import json
import zlib
from pathlib import Path
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.serial import dumps, loads
from hexdag_lab.core.evidence.file_check import FileCheck
from hexdag_lab.core.evidence.file_history import StoredCode
from hexdag_lab.ports import Blobs
from hexdag_lab.runtime.journal.hmac_key import HmacKey

from .code import FileCode
from .settings import UNKNOWN, FileSettings

_USE = "history"  #: what the lab's key encrypts here


class Shelf(NamedTuple):
    """The blobs and the key of a lab. Both outlive its connection. A missing blob raises `StoreUnavailable`."""

    blobs: Blobs
    hmac_key: HmacKey

    def put_code(self, code: FileCode) -> StoredCode:
        """Store code."""
        masked = code.masked()
        name = self.blobs.put(zlib.compress(_pack(masked)))
        return StoredCode(name, "" if masked == code else self.put_private(_pack(code)))

    def code(self, stored: StoredCode, path: Path) -> FileCode:
        """Return stored code. Without the key that has encrypted them, it lacks its secrets."""
        exact = self._private(stored.exact) if stored.exact else None
        data = json.loads(exact or zlib.decompress(self.blobs.get(stored.masked)))
        prompts = tuple((cell, prompt) for cell, prompt in data["prompts"])
        settings = _unpack_settings(data["settings"]) if "settings" in data else UNKNOWN
        return FileCode(path, dict(data["cells"]), data["modules"], prompts, data["is_partial"], settings)

    def has_secrets_of(self, stored: StoredCode) -> bool:
        """Return whether `code` gives the exact text."""
        return not stored.exact or self._private(stored.exact) is not None

    def put_check(self, check: FileCheck) -> str:
        """Store a check, and return its blob."""
        return self.blobs.put(dumps(check))

    def check(self, blob: str) -> FileCheck:
        """Return a stored check."""
        check: FileCheck = loads(self.blobs.get(blob))
        return check

    def put_private(self, data: bytes) -> str:
        """Store bytes that only the lab's key can read, and return their blob."""
        return self.blobs.put(self.hmac_key.encrypt(_USE, zlib.compress(data)))

    def private(self, blob: str) -> bytes:
        """The inverse of `put_private`. Raises `Refused` without the key."""
        data = self._private(blob)
        if data is None:
            raise missing_key("this file")
        return data

    def _private(self, blob: str) -> bytes | None:
        data = self.hmac_key.decrypt(_USE, self.blobs.get(blob))
        return None if data is None else zlib.decompress(data)


def missing_key(what: str) -> Refused:
    """Return the error for something that another key has encrypted."""
    fix = "copy the file `key` from the lab that has recorded it into this lab's folder"
    return Refused(f"{what} is encrypted with a key that this lab does not have", rule="no-key", fix=fix)


def _pack(code: FileCode) -> bytes:
    cells = list(code.cells.items())  # as pairs, since JSON would turn their numbers into texts
    modules = dict(code.modules)
    data = {"cells": cells, "modules": modules, "prompts": code.prompts, "is_partial": code.is_partial}
    if code.settings.is_known:
        data["settings"] = _pack_settings(code.settings)
    return json.dumps(data).encode()


def _pack_settings(settings: FileSettings) -> dict[str, Any]:
    # Latin-1 has a character for each byte, so a restore gives the bytes back, whatever their encoding is.
    files = {name: content.decode("latin-1") for name, content in settings.files.items()}
    return settings._asdict() | {"files": files}


def _unpack_settings(data: dict[str, Any]) -> FileSettings:
    files = {name: text.encode("latin-1") for name, text in data["files"].items()}
    return FileSettings(**data)._replace(files=files)
