"""Encrypts packed code for the blobs, because its global variables and modules may hold secrets.

Each piece of code has a key of its own, which follows from its content and the lab's key. So equal code is stored once.
A worker gets the code *opened*: in plain, behind that key. With it, the worker can check the code against the hash of
its blob, and learns nothing about other blobs. That hash is signed, so the cipher need not authenticate.
"""

from __future__ import annotations

from collections.abc import Callable

from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes

Mac = Callable[[str, bytes], str]
"""Returns the hexadecimal HMAC of some data for one use, under the lab's key."""

_ENCRYPTED = b"hexdag-encrypted-1\n"  #: followed by the salt and the encrypted code
_OPENED = b"hexdag-opened-1\n"  #: followed by the salt, the key and the code
_SIZE = 32  #: bytes of a salt, and of a key


def with_key(code: bytes, mac: Mac) -> bytes:
    """Return code that was just packed in its opened form."""
    salt = bytes.fromhex(mac("code-salt", code))
    return _OPENED + salt + _key_for(salt, mac) + code


def to_blob(data: bytes) -> bytes:
    """Return opened code as it is stored. Other data, such as the code of earlier releases, stays as it is."""
    if not data.startswith(_OPENED):
        return data
    start = start_of_code(data)
    head = data[len(_OPENED) : start]
    salt, key = head[:_SIZE], head[_SIZE:]
    return _ENCRYPTED + salt + _apply_cipher(key, data[start:])


def from_blob(blob: bytes, mac: Mac) -> bytes:
    """The inverse of `to_blob`."""
    if not blob.startswith(_ENCRYPTED):
        return blob
    start = len(_ENCRYPTED) + _SIZE
    salt = blob[len(_ENCRYPTED) : start]
    key = _key_for(salt, mac)
    return _OPENED + salt + key + _apply_cipher(key, blob[start:])


def start_of_code(data: bytes) -> int:
    """Return where the packed code begins in data that may be opened code."""
    return len(_OPENED) + 2 * _SIZE if data.startswith(_OPENED) else 0


def without_key(data: bytes) -> bytes:
    """The inverse of `with_key`."""
    return data[start_of_code(data) :]


def _key_for(salt: bytes, mac: Mac) -> bytes:
    return bytes.fromhex(mac("code-key", salt))


def _apply_cipher(key: bytes, data: bytes) -> bytes:
    """Encrypt or decrypt. A key serves one text only, so its counter can start at zero."""
    return Cipher(algorithms.AES(key), modes.CTR(bytes(16))).encryptor().update(data)
