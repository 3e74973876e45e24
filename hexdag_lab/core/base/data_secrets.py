"""Masks secrets in the data that people decide on: the arguments of calls, items and previews.

In code, `token = "…"` is nearly always a secret. In data it may be a currency, and a mask would hide what is approved.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from functools import lru_cache
from itertools import islice
from typing import Any

from .secrets import (
    HIDDEN,
    IsSecret,
    is_named_secret,
    masked_flags,
    masked_known,
    masked_text,
    may_have_secret,
    snake_case,
)

_UUID = r"[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}"
_OF_LOGIN = re.compile(r"access|admin|api|app|auth|bearer|bot|client|master|passw|private|refresh|secret|session|sign")
#: Names with a second meaning, and the values that have it.
_READABLE = (
    (re.compile(r"(?:^|_)token(?:_|\d?$)"), re.compile(r"\D{1,7}|[A-Z]?[a-z]{1,11}|\d?[A-Z]{1,9}\d?|0x[\da-fA-F]{40}")),
    (re.compile(r"(?:^|_)(?:page|next|continuation|idempotency)_token$"), re.compile(r".*")),
    (re.compile(r"^key$"), re.compile(rf"(?:[A-Z]?[a-z_-]{{3,}}|[\d-]{{4,}})/.*|[\da-f]{{1,16}}|{_UUID}")),
    (re.compile(r"(?:^|_)(?:blob|case|customer|file|invoice|issue|item|order|record|ticket)_key$"), re.compile(r".*")),
)
#: Any text may be a password, so under these names only an `_ANSWER` is readable in a file.
_HOLDS_SECRET = re.compile(
    r"(?:passw(?:or)?d|pass_?phrase|pwd?|pass|keys?|^secret)(?:_(?:answer|confirm\w*|new|old|plain|text|value)|_?\d)?$"
    rf"|(?:{_OF_LOGIN.pattern})\w*(?:secret|token)(?:_?\d)?$"
)
_ASKS = re.compile(r"(?:has|is|needs|asks|mentions|contains|requires|forgot)_")
_ANSWER = re.compile(
    r"yes|no|unknown|(?:not )?(?:given|provided|mentioned|required|changed|reset)|missing|expired|redacted",
    re.IGNORECASE,
)
_KEY_OF_DATA = re.compile(
    r"(?:^|_)(?:article|asset|chunk|content|dedup|dedupe|doc|document|entity|event|hash|image|lookup|message|page"
    r"|product|source|text|thread)_key$"
)
_PLAIN_WORD = re.compile(r"\W*(?:[^\W\d_][^\W\dA-Z_]{0,15}|[A-Za-z]{1,4}|\d{1,4}(?:[-./]\d{1,4}){0,2})(?:'s)?\W*")

# -- columns of a table
MAX_WORDS = 10  #: different ones that are "a few", also where grouping has left each only once
MAX_REPEATED_WORDS = 100  #: different ones, if they are repeated
_YES_OR_NO = re.compile(r"[yntf01-]|yes|no|true|false|unknown|ja|nein|oui|non|s[ií]|", re.IGNORECASE)
_PASSWORD = re.compile(r"(?:passw(?:or)?[dt]s?|pass_?(?:code|phrase)s?|(?:^|_)pwd?)(?:_?\d)?$")
#: Names that also have an everyday meaning, as a nurse's credentials do.
_EVERYDAY_NAME = re.compile(
    rf"(?!(?:{_OF_LOGIN.pattern}|db|login)\w*_)(?:\w+_)?(?:credentials?|auth(?:orization)?|token)(?:_?\d)?"
    rf"|{_ASKS.pattern}\w+|trade_secret|(?:password|secret)_(?:level|policy|required|reset|state|status|strength)"
)
_WORD = r"(?:[^\W\d_][^\W\dA-Z_]{0,19}|[A-Z]{1,15}|[A-Za-z]{1,4}|(?<= )\d{1,2})"
_WORDS = re.compile(rf"(?!(?i:bearer|basic) )(?!.*[a-z]{{3}}/[a-z])(?:{_WORD}(?:[ .,/&'()_-]+|$)){{1,8}}")

_PROGRAM_FIELDS = ("command", "cmd", "program", "executable")
_ENDS_A_WORD = re.compile(r"""[\s"'`\\;&|]""")


@lru_cache(maxsize=1024)  # all rows have the same names
def _may_name_secret(name: str) -> bool:
    return may_have_secret(name)


def is_secret_field(name: str, value: str) -> bool:
    """Return whether a text is a secret under this name: `token="x7Kq92…"` is, and `token="USDC"` is not."""
    if not (_may_name_secret(name) and is_named_secret(name, value)):
        return False
    words = snake_case(name)
    if name.isupper() or _OF_LOGIN.search(words):
        return True
    return not any(names.search(words) and values.fullmatch(value) for names, values in _READABLE)


def looks_secret(name: str, value: str) -> bool:
    """Like `is_secret_field`, for a file. A program reads its masks as data, so plain words stay.

    `credentials="MD, PhD"` and `has_password="yes"` are no secrets, and `password="swordfish"` is one."""
    if not is_secret_field(name, value) or _ANSWER.fullmatch(value):
        return False
    words = snake_case(name)
    if _KEY_OF_DATA.search(words):
        return False
    if _HOLDS_SECRET.search(words) and not _ASKS.match(words):
        return True
    return not all(map(_PLAIN_WORD.fullmatch, value.split()))


def is_password_name(name: str) -> bool:
    """Return whether a column of this name has passwords, whatever they look like."""
    words = snake_case(name).strip("_")
    return bool(_PASSWORD.search(words)) and not _ASKS.match(words)


def is_secret_column(name: str, counts: Mapping[str, int]) -> bool:
    """Return whether a column's name makes its texts secrets. `counts` says how often it has each text."""
    field = "password" if is_password_name(name) else snake_case(name).strip("_")
    texts = (text for text in counts if not _YES_OR_NO.fullmatch(text.strip()))
    secrets = list(islice((text for text in texts if is_secret_field(field, text)), MAX_REPEATED_WORDS + 1))
    if not secrets or _KEY_OF_DATA.search(field):
        return False
    is_repeated = sum(counts[text] for text in secrets) >= 2 * len(secrets)
    are_few = len(secrets) <= (MAX_REPEATED_WORDS if is_repeated else MAX_WORDS)
    return not (are_few and _EVERYDAY_NAME.fullmatch(field) and all(map(_WORDS.fullmatch, secrets)))


def may_hold_secret(text: str, known: Sequence[str]) -> bool:
    """Return False, and quickly, for most texts that `masked_field` leaves as they are. That includes plain links."""
    has_login = "://" in text and "@" in text
    return has_login or may_have_secret(text.replace("://", " ")) or any(secret in text for secret in known)


def masked_field(name: str, text: str, known: Sequence[str], is_secret: IsSecret = is_secret_field) -> str:
    """Return a text, which may be a command, without secrets. Those that are `known` are masked anywhere."""
    if is_secret(name, text):
        return HIDDEN
    text = masked_known(text, known)
    if not may_have_secret(text):
        return text
    return masked_text(masked_flags(text, is_secret_field), is_secret_field)


def masked_data(
    name: str,
    value: Any,
    known: Sequence[str],
    *,
    most: int | None = None,
    program: str = "",
    is_secret: IsSecret = is_secret_field,
) -> Any:
    """Return JSON data without secrets.

    Args:
        most: Cuts each text, list and dict to this length first, for a caller that shows far less.
        program: The program whose arguments the value may be.
        is_secret: Decides about the whole text of a field.
    """
    if isinstance(value, str):
        return masked_field(name, value[:most], known, is_secret)
    if isinstance(value, list):
        parts = masked_argv(value[:most], program)
        return [masked_data(name, part, known, most=most, is_secret=is_secret) for part in parts]
    if not isinstance(value, dict | frozendict):
        return value
    program = next((value[field] for field in _PROGRAM_FIELDS if isinstance(value.get(field), str)), "")
    fields = islice(value.items(), most)
    return {
        key: masked_data(str(key), part, known, most=most, program=program, is_secret=is_secret) for key, part in fields
    }


def masked_argv(words: Sequence[Any], program: str = "") -> list[Any]:
    """Mask the passwords in a list such as `["curl", "-u", "ada:…"]`. Any other list stays as it is."""
    if not any(isinstance(word, str) and word.startswith(("-", "login")) for word in words):
        return list(words)
    # No shell reads them, so a blank or a quote is part of its word.
    plain = [_ENDS_A_WORD.sub("_", word) if isinstance(word, str) else "_" for word in words]
    line = masked_flags(" ".join([program, *plain]), is_secret_field)
    shown = list(words)
    for position, masked in enumerate(line.split(" ")[-len(words) :]):
        if masked != plain[position] and HIDDEN in masked:
            shown[position] = str(words[position])[: masked.index(HIDDEN)] + HIDDEN
    return shown
