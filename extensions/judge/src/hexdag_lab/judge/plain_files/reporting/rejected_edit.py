"""Says that an idea was tried on top of a rejected edit, so that it is not blamed for the loss of that."""

from __future__ import annotations

import re
from collections import Counter

from hexdag_lab.judge.file_changes.history.code import FileCode, code_lines
from hexdag_lab.judge.file_changes.history.history import FileHistory
from hexdag_lab.judge.file_changes.history.version import FileVersion

_WORD = re.compile(r"\d[\w.]*|\w+")


def find_rejected_edit(version: FileVersion, base: int, history: FileHistory) -> int | None:
    """Return the first version since the base that was "worse", if its whole edit is still there beside a new one."""
    base_code = history.version(base).stored_code
    edit = _difference(base_code, version.stored_code)
    for earlier in history:
        if base < earlier.number < version.number and (earlier.verdict, earlier.base) == ("worse", base):
            rejected = _difference(base_code, earlier.stored_code)
            if rejected and rejected < edit:
                return earlier.number
    return None


def _difference(old: FileCode | None, new: FileCode | None) -> Counter[str]:
    """Return the added and the removed words. Lines would not do, since both edits may be in one list of columns."""
    if old is None or new is None:
        return Counter()
    before = _count_words(old)
    after = _count_words(new)
    added = Counter(f"+{word}" for word in (after - before).elements())
    removed = Counter(f"-{word}" for word in (before - after).elements())
    return added + removed


def _count_words(code: FileCode) -> Counter[str]:
    texts = [*code_lines(code.cells), *code.modules.values(), *code.settings.texts.values()]
    return Counter(_WORD.findall("\n".join(texts)))
