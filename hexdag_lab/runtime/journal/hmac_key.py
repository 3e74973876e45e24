"""The lab's key authenticates pickles, code and commands.

Loading a pickle can run code. So pickles from a store are loaded only if their hash has an HMAC made with the lab's
key. Commands from other processes need one as well. The key is in a file that only its owner can read.
"""

from __future__ import annotations

import hmac
import os
import secrets
from functools import cached_property, lru_cache
from hashlib import sha256
from pathlib import Path

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from hexdag_lab.core.base.encoding import text_of
from hexdag_lab.core.base.errors import NotAllowed, SchemaError
from hexdag_lab.core.runs.value import DATA_CODECS, ValueRef

NONCE_BYTES = 12


class HmacKey:
    """Signs and checks with one key."""

    def __init__(self, key: bytes | None = None) -> None:
        self._blank = hmac.new(key or secrets.token_bytes(32), digestmod=sha256)
        self.code_digest = lru_cache(maxsize=1000)(self._code_digest)  # needed for each attempt

    @classmethod
    def of_file(cls, path: Path) -> HmacKey:
        """Read the key from a file, which is created with mode 0600 if it does not exist."""
        if not path.exists():
            make_secret(path, "the lab's key")
        return cls(secret_of(path, "the lab's key"))

    @cached_property
    def signer(self) -> bytes:
        """The secret half of the Ed25519 key with which the lab signs the heads of journals: 32 bytes."""
        return bytes.fromhex(self.mac("ed25519", "journal"))

    @property
    def fingerprint(self) -> bytes:
        """Identifies this key without revealing it."""
        return self.mac("lab", "key").encode()

    def mac(self, what: str, data: bytes | str) -> str:
        """The HMAC-SHA256 of some data in hexadecimal; `what` separates its different uses."""
        body = data.encode() if isinstance(data, str) else data
        mac = self._blank.copy()  # twice as fast as `hmac.digest`, which also releases the GIL
        mac.update(what.encode() + b"\0" + body)
        return mac.hexdigest()

    def good(self, mac: str, what: str, data: bytes | str) -> bool:
        """Whether `mac` is the HMAC of this data with this key."""
        return hmac.compare_digest(mac.encode(), self.mac(what, data).encode())

    def encrypt(self, what: str, data: bytes, about: bytes = b"") -> bytes:
        """Encrypt data for one use, `what`. Decrypting it needs the same `about`."""
        nonce = secrets.token_bytes(NONCE_BYTES)
        return nonce + self._cipher(what).encrypt(nonce, data, about)

    def decrypt(self, what: str, data: bytes, about: bytes = b"") -> bytes | None:
        """The inverse of `encrypt`; None if the data is damaged, or another key has encrypted it."""
        try:
            return self._cipher(what).decrypt(data[:NONCE_BYTES], data[NONCE_BYTES:], about)
        except InvalidTag, ValueError:
            return None

    def _cipher(self, what: str) -> AESGCM:
        return AESGCM(bytes.fromhex(self.mac("aes-gcm", what)))

    def code(self, digest: str) -> str:
        """A signed reference to code: "SHA-256.HMAC"."""
        return f"{digest}.{self.mac('code', digest)}"

    def _code_digest(self, reference: str) -> str:
        """The SHA-256 in a reference to code. Raises `NotAllowed` if it is not signed with this key."""
        digest, _, mac = reference.partition(".")
        if not self.good(mac, "code", digest):
            raise NotAllowed(
                "this code is not signed with the lab's key, so it is not run",
                rule="unsigned-code",
                fix="propose it from a process that can read the lab's key file",
            )
        return digest

    def value(self, ref: ValueRef) -> ValueRef:
        """Sign a value if it is a pickle. A value that is only in the pool has no hash yet, and is not signed."""
        if ref.codec in DATA_CODECS or ref.where == "pool":
            return ref
        return ref._replace(mac=self.mac("value", _signed(ref)))

    def check_value(self, ref: ValueRef, what: str = "this value") -> None:
        """Raises `NotAllowed` if this value is a pickle that is not signed with this key."""
        if ref.codec not in DATA_CODECS and not self.good(ref.mac, "value", _signed(ref)):
            raise NotAllowed(
                f"{what} is a pickle that is not signed with the lab's key, so it is not read",
                rule="unsigned-value",
                fix="attach the run from a process that can read the lab's key file, or run its node again",
            )


def _signed(ref: ValueRef) -> str:
    return "".join((ref.codec, ref.sha256, *ref.parts))


def secret_of(path: Path, what: str) -> bytes:
    """Read a secret of 32 bytes from a file with 64 hexadecimal digits, and make the file private. Raises
    `SchemaError`."""
    try:
        if os.name == "posix" and path.stat().st_mode & 0o077:
            path.chmod(0o600)
        secret = bytes.fromhex(text_of(path.read_bytes()).strip())
    except (ValueError, OSError) as error:
        raise SchemaError(f"{what} in {path} cannot be read: {error}; move it elsewhere to get a new one") from error
    if len(secret) != 32:
        raise SchemaError(f"{what} in {path} is not 32 bytes; move it elsewhere to get a new one")
    return secret


def make_secret(path: Path, what: str) -> None:
    """Write a new secret to a file of mode 0600, unless it exists. Raises `SchemaError` if it cannot be written."""
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        _make(path)
    except OSError as error:
        raise SchemaError(f"{what} cannot be written to {path}: {error}") from error


def _make(path: Path) -> None:
    """Create the file atomically, because another process may do the same."""
    aside = path.with_name(f".{path.name}.{secrets.token_hex(8)}")
    try:
        with open(os.open(aside, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "w") as file:  # noqa: PTH123
            file.write(secrets.token_bytes(32).hex())
        try:
            os.link(aside, path)
        except FileExistsError:
            pass  # another process has created it
        except OSError:  # the file system does not support links
            if not path.exists():
                aside.replace(path)
    finally:
        aside.unlink(missing_ok=True)
