"""Gives a base its own settings, and names those that differ from today's although it cannot run with them."""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import PurePath

from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.forms.seeds import is_seed
from hexdag_lab.judge.file_changes.history.code import FileCode, changed_settings, has_same_statements
from hexdag_lab.judge.file_changes.history.settings import changed_variables, path_of, spell_name, text_of
from hexdag_lab.worker.files.stamps import UNSTEADY

from .base_code import BaseCode

MAX_NAMED_FILES = 3
TABLE_SUFFIXES = (".arff", ".csv", ".feather", ".gz", ".jsonl", ".parquet", ".tab", ".tsv", ".xls", ".xlsx", ".zip")
_NAMED_NUMBER = re.compile(r"""(?<![\w.-])([\w.-]+)["']?[ \t]*[:=][ \t]*["']?(?:-?\d+|null|None)\b""")


def with_own_settings(base: BaseCode, present: FileCode) -> BaseCode:
    """Return a base as it has to run beside the present code, whose run has shown its settings."""
    own = base.all_settings
    today = present.settings
    other = {name: content for name, content in own.files.items() if own.digests[name] != today.digests.get(name)}
    pairs = [(content, today.files.get(name, b"")) for name, content in other.items()]
    names = uncompared_names(base, present)
    return base._replace(
        settings={str(path_of(name, present.path.parent)): content for name, content in other.items()},
        has_only_other_seeds=bool(pairs) and all(_differ_only_in_seeds(*pair) for pair in pairs),
        uncompared=base.uncompared or _explain(names, base, present),
    )


def uncompared_names(base: BaseCode, present: FileCode) -> list[str]:
    """Return the settings that differ, and of which the base cannot be given its own."""
    own = base.all_settings
    today = present.settings

    def is_compared(name: str) -> bool:
        # An old table lacks the keys of new rows, which would look like a gain of the new one.
        is_outdated = PurePath(name).suffix.lower() in TABLE_SUFFIXES and own.rows != today.rows
        return name in own.files and bool(today.digests.get(name)) and not is_outdated

    return [name for name in _changes(base, present) if not is_compared(name)]


def _changes(base: BaseCode, present: FileCode) -> list[str]:
    old = base.as_file(present.path)
    return [*changed_settings(old, present), *changed_variables(old.settings, present.settings)]


def is_only_uncompared(base: BaseCode, present: FileCode) -> bool:
    """Return whether two versions differ, and only in what cannot be compared."""
    if UNSTEADY in present.settings.digests.values():  # saved during the run, so the next check can compare it
        return False
    old = base.as_file(present.path)
    names = uncompared_names(base, present)
    return bool(names) and names == _changes(base, present) and has_same_statements(old, present)


def spell_names(names: Sequence[str]) -> str:
    """Return some settings or files as a message lists them."""
    return listed(list(map(spell_name, names)), most=MAX_NAMED_FILES)


def _explain(names: Sequence[str], base: BaseCode, present: FileCode) -> str:
    if not names:
        return ""
    reason = f"The change of {spell_names(names)} cannot be compared, since {base.name} runs with today's."
    if base.version is None:
        return f"{reason} Review it by hand, and merge it apart from other edits."
    if is_only_uncompared(base, present):
        return f"{reason} Undo it unless you mean it. Your next edit gets a verdict either way."
    return f"{reason} For a verdict, undo it, or check it without any other edit first."


def _differ_only_in_seeds(old: bytes, new: bytes) -> bool:
    texts = [text_of(content) for content in (old, new)]
    rests = [_NAMED_NUMBER.sub(_without_seed, text).split() for text in texts]
    return rests[0] == rests[1] and texts[0].split() != texts[1].split()


def _without_seed(setting: re.Match[str]) -> str:
    return setting[1] if is_seed(setting[1]) else setting[0]
