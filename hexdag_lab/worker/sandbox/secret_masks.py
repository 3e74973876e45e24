"""`SecretMasks`: hides the values of a file's or a database's secret columns in what a model gets from its code.

The code itself reads the true values, so its result is right. Equal values get equal masks, such as `<hidden>#7`, so a
model can still see that two accounts share a password.
"""

from __future__ import annotations

import json
import re
import threading
from bisect import bisect
from collections.abc import Callable, Sequence
from hashlib import sha256
from typing import TYPE_CHECKING, Any

from hexdag_lab.core.base.data_secrets import is_secret_column
from hexdag_lab.core.base.secrets import HIDDEN, MIN_KNOWN_LENGTH
from hexdag_lab.serialization.data_sources import DataSource
from hexdag_lab.worker.process.shared_loop import off_the_loop

from .file_text import GivenFile
from .scratch_child import find_suspects, read_secrets

if TYPE_CHECKING:
    from .scratch import Scratch

MIN_TEXT, MIN_NUMBER = 3, 4  #: characters of a secret. A shorter one would be in nearly any output by chance
MIN_PART = 24  #: characters of the start of a long secret, which pandas cuts off
MAX_COMPARED = 4096  #: characters
MAX_SHOWN = 8000  #: characters at each end of an output; no model gets more
_WORD = re.compile(r"""[^\s'",\[\]{}()]{4,}""")
WITHHELD = "[The output is withheld: the inputs have a column of secrets, which could not be read to mask it]"


class SecretMasks:
    """The masks for one attempt. The secrets are read when the first output needs them. Any thread may use it."""

    def __init__(self, scratch: Scratch) -> None:
        self._scratch = scratch
        self._lock = threading.Lock()
        self._suspects: dict[str, list[Any]] | None = None
        self._masks: dict[str, str] = {}  # by each way in which a secret may be written
        self._forms: list[str] = []  # their keys, sorted
        self._is_read = self._is_complete = False
        self._salt = b""

    def hide(self, text: str) -> str:
        if not text.strip():
            return text
        with off_the_loop(), self._lock:
            if not self._read_secrets(text):
                return WITHHELD
            return _masked(text, self._masks, self._forms) if self._masks else text

    def _read_secrets(self, text: str) -> bool:
        """Return whether all secrets that a text may have are known now."""
        if self._suspects is None:
            self._suspects = self._find_suspects()
        if not any(self._suspects.values()):
            return True
        if not self._is_read:
            outcome = self._scratch.inspect(read_secrets, {**self._suspects, "words": []})
            if outcome.error:
                return False
            secrets, self._is_complete = outcome.value
            self._is_read = True
            # A hash would let its reader try out weak passwords. A rank tells nothing, and is the same in a replay.
            ranks = {secret: rank for rank, secret in enumerate(sorted(secrets, key=_hash), start=1)}
            self._add(secrets, ranks.__getitem__)
            self._salt = _hash("\0".join(secrets))
        words = sorted(set(_WORD.findall(f"{text[:MAX_SHOWN]} {text[-MAX_SHOWN:]}")))
        if self._is_complete or not words:
            return True
        outcome = self._scratch.inspect(read_secrets, {**self._suspects, "words": words})
        if outcome.error:
            return False
        self._add(outcome.value[0], lambda secret: sha256(self._salt + _hash(secret)).hexdigest()[:8])
        return True

    def _find_suspects(self) -> dict[str, list[Any]]:
        sources = (source for group in self._scratch.sources.values() for source in group)
        databases = [source for source in sources if isinstance(source, DataSource)]
        given = self._scratch.given_files()
        of_databases = {path for database in databases for path in database.paths()}
        listed = (file for contents in given.contents.values() for file in contents.files)
        files = [GivenFile(path, path, stat.st_size) for path, stat in listed if path not in of_databases]
        if not files and not databases:
            return {}
        outcome = self._scratch.inspect(find_suspects, {"files": files, "databases": databases})
        if outcome.error:  # a damaged file has crashed its reader. Only a database is sure to be readable
            return {"paths": [], "databases": databases}
        paths, positions = outcome.value
        return {"paths": paths, "databases": [databases[position] for position in positions]}

    def _add(self, secrets: Sequence[str], label_of: Callable[[str], object]) -> None:
        for secret in filter(_is_worth_a_mask, secrets):
            for form in _forms_of(secret):
                self._masks.setdefault(form, f"{HIDDEN}#{label_of(secret)}")
        self._forms = sorted(self._masks)


def _hash(text: str) -> bytes:
    return sha256(text.encode(errors="replace")).digest()


def _is_worth_a_mask(secret: str) -> bool:
    """A column of passwords may also have "none" or "no"."""
    if len(secret) >= MIN_PART:
        return True
    min_length = MIN_NUMBER if secret.isdigit() else MIN_TEXT
    return len(secret) >= min_length and is_secret_column("password", {secret: 1})


def _forms_of(secret: str) -> set[str]:
    """Return a text as it is, and as Python, JSON, CSV and pandas write it."""
    if secret.isascii() and secret.isalnum():
        return {secret}
    in_table = secret.replace("\n", r"\n").replace("\t", r"\t")
    return {secret, repr(secret)[1:-1], json.dumps(secret)[1:-1], secret.replace('"', '""'), in_table}


def _masked(text: str, masks: dict[str, str], forms: list[str]) -> str:
    parts = []
    beginnings = {form[:MIN_TEXT] for form in forms}
    start = 0  # of the text that is not among the parts yet
    for position in range(len(text)):
        if position < start or text[position : position + MIN_TEXT] not in beginnings:
            continue
        length, mask = _secret_at(text, position, masks, forms)
        if length:
            parts += [text[start:position], mask]
            start = position + length
    return "".join([*parts, text[start:]])


def _secret_at(text: str, position: int, masks: dict[str, str], forms: list[str]) -> tuple[int, str]:
    """Return the length and the mask of the longest secret that begins at a position; 0 if none does."""
    rest = text[position : position + MAX_COMPARED]
    index = bisect(forms, rest)  # of sorted texts, one of its two neighbours has most in common with it
    neighbours = forms[max(index - 1, 0) : index + 1]
    common, nearest = max((_common_length(form, rest), form) for form in neighbours)
    if common >= MIN_PART:
        return common, masks.get(rest[:common], masks[nearest])
    for length in range(common, MIN_TEXT - 1, -1):
        # A short one, such as "sun", counts only as a word of its own.
        is_inside_word = text[position - 1 : position].isalnum() or rest[length : length + 1].isalnum()
        if rest[:length] in masks and (length >= MIN_KNOWN_LENGTH or not is_inside_word):
            return length, masks[rest[:length]]
    return 0, ""


def _common_length(first: str, second: str) -> int:
    pairs = enumerate(zip(first, second, strict=False))
    return next((position for position, (one, other) in pairs if one != other), min(len(first), len(second)))
