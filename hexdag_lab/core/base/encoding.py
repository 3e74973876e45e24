"""Text files as Notepad and spreadsheets save them: with a byte-order mark, or in UTF-16.

An older encoding, such as Windows-1252, cannot be detected for certain, and a wrong guess would silently change
letters. So such a file is an error.
"""

from __future__ import annotations

import re
from unicodedata import normalize

from .errors import SchemaError

_MARK = "\ufeff"
_MARK_MISREAD = _MARK.encode().decode("cp1252")


def text_of(source: str | bytes) -> str:
    """Decode bytes, or take text as it is, and remove a byte-order mark. Raises `SchemaError`."""
    if isinstance(source, bytes):
        return decode_text(source)
    if source.startswith(_MARK_MISREAD):
        raise SchemaError("the text is UTF-8 but was read with another encoding; use open(file, encoding='utf-8')")
    return source.removeprefix(_MARK)


def decode_text(data: bytes, encoding: str | None = None, *, fix: str = "save the file as UTF-8") -> str:
    """Return the text of a file, without its byte-order mark. Raises `SchemaError`, whose message ends with `fix`.

    Unless `encoding` names a codec of Python, the file is in UTF-8, or in UTF-16 with its mark."""
    import webencodings  # workers import this module, and read no such files

    text: str
    try:
        if encoding is None:
            text, _ = webencodings.decode(data, "utf-8", errors="strict")
        else:
            text = data.decode(encoding)
    except LookupError:
        raise SchemaError(f"there is no encoding {encoding!r}; common ones are utf-8 and cp1252") from None
    except UnicodeDecodeError as error:
        before = error.object[: error.start].decode(error.encoding, "replace")
        line = line_number(before, len(before))
        byte = error.object[error.start]
        name = encoding or error.encoding.upper()
        raise SchemaError(f"line {line}: byte 0x{byte:02x} is not {name}; {fix}") from error
    if "\0" in text:
        cause = "it has NUL characters, like a file in UTF-32, or in UTF-16 without a byte-order mark"
        raise SchemaError(f"line {line_number(text, text.index('\0'))}: {cause}; remove them, or {fix}")
    return text.lstrip(_MARK)


def encode_like(text: str, original: bytes) -> bytes:
    """Return a text in the encoding of a file that `decode_text` reads, and with its byte-order mark."""
    import webencodings

    old_text, encoding = webencodings.decode(original, "utf-8")
    mark = original.removesuffix(webencodings.encode(old_text.lstrip(_MARK), encoding))
    data: bytes = webencodings.encode(text, encoding)
    return mark + data


def line_number(text: str, position: int) -> int:
    """Return the number of the line at a position, whichever line ends a text has."""
    return len(re.findall(r"\r\n?|\n", text[:position])) + 1


def lenient_text(data: bytes) -> str:
    """Return the text of bytes that are only looked at. What is neither UTF-8 nor UTF-16 becomes U+FFFD."""
    import webencodings

    text: str = webencodings.decode(data, "utf-8")[0]
    return text


def composed(name: str) -> str:
    """A name in Unicode form NFC. File names on macOS have é as two characters, e and an accent."""
    return name if name.isascii() else normalize("NFC", name)
