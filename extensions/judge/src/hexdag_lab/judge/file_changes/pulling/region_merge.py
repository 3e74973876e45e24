"""Finds the regions of a study in the owner's present code, and merges their changes into it. It reads no file."""

from __future__ import annotations

import difflib
import re
from collections.abc import Mapping, Sequence
from itertools import permutations
from typing import NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.dag.cells import Prompts, place
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.syntax import lines_of
from hexdag_lab.core.dag.regions import RegionKey
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.core.studies.plan_parts import WholeFile
from hexdag_lab.core.studies.prompt_literals import is_code

from .alignment import edited_lines, equal_lines
from .logical_lines import logical_lines, with_newlines
from .three_way import SameLine, merge_text

TextsOverTime = Mapping[int, Sequence[str]]
"""For each cell or block that may change, its text in each version. The last is the one to write."""

MIN_SHARED = 0.5  #: the share of a cell's lines that another must have to be that cell after the user's edits
MAX_QUOTE_LENGTH = 60
_UNKNOWN = "<code that the study has not kept>\n"


def merge_module(file: str, text: str, versions: Sequence[str]) -> str:
    """Return a module with its last version's change. Raises `Refused` for a conflict."""
    try:
        return _with_own_endings(text, merge_text(versions, text))
    except SameLine as line:
        raise _conflict(file, "it", str(line)) from None


def merge_text_file(file: str, text: str, versions: Sequence[str]) -> str:
    """Return the last version of a prompt's file. Two edits of one prompt are a conflict, even in different lines."""
    if _bare_lines(text.rstrip()) not in [_bare_lines(version.rstrip()) for version in versions]:
        raise _conflict(file, "it")
    return _with_own_endings(text, versions[-1])


def merge_cells(file: str, cells: Mapping[int, str], history: TextsOverTime, prompts: Prompts = ()) -> dict[int, str]:
    """Return the new text of each cell that has a change, by its present number. Raises `Refused` for a conflict."""
    unchanged = {texts[0] for texts in history.values() if len(set(texts)) == 1}
    new: dict[int, str] = {}
    for number, texts in _only_changed(history).items():
        what = f"the code at {place(file, number, prompts=prompts)}"
        others = {key: text for key, text in cells.items() if text in texts or text not in unchanged}
        present = _find_cell(others, number, texts)
        if present is None or present in new:
            raise _conflict(file, what)
        text = cells[present]
        try:
            new[present] = texts[-1] if text in texts else _with_own_endings(text, merge_text(texts, text))
        except SameLine as line:
            raise _conflict(file, what, str(line)) from None
    return new


def _find_cell(cells: Mapping[int, str], number: int, texts: Sequence[str]) -> int | None:
    """Return the number of the cell that best matches one of `texts`; None if there is none, or a tie."""
    # A cell is known by its text, because the user may have added or moved cells.
    if cells.get(number) in texts:
        return number
    matches = [key for key, text in cells.items() if text in texts]
    if not matches:
        scores = {key: max(_share_kept(version, text) for version in texts) for key, text in cells.items()}
        best = max([MIN_SHARED, *scores.values()])
        matches = [key for key, score in scores.items() if score == best]
    return matches[0] if len(matches) == 1 else None


def _share_kept(version: str, text: str) -> float:
    """Return the share of a version's statements that a text has. An edited one counts half."""
    old, new = ([line for line in logical_lines(side) if not line.is_comment] for side in (version, text))
    equal = equal_lines(old, new)
    return (len(equal) + len(edited_lines(old, new, equal)) / 2) / max(len(old), 1)


def merge_blocks(file: str, text: str, history: TextsOverTime, plan: FilePlan | None = None) -> str:
    """Return a script with the changes of its blocks. Raises `Refused` for a conflict."""
    appended = [texts for texts in _only_changed(history).values() if texts[-1].startswith(texts[0])]
    is_appending = any(map(_only_appends, history.values()))
    if plan is not None and plan.context.whole is not None:
        history = _with_lines_below(history, plan.context.whole)
    changed = _only_changed(history)
    if not changed:
        return text
    # A merge by lines would mistake those that are appended for their twins in the next block.
    if (new := _replace_in_place(text, changed, may_have_moved=is_appending)) is not None:
        return new
    try:
        new = _with_own_endings(text, merge_text(script_versions(history, plan), text, is_excerpt=True))
    except SameLine as line:
        having = (number for number, texts in changed.items() if str(line) in "".join(texts))
        raise _conflict(file, f"the code at {place(file, next(having, min(changed)))}", str(line)) from None
    for texts in appended:
        lines = texts[-1].removeprefix(texts[0]).lstrip("\n")
        first = lines.partition("\n")[0]
        if not contains(text, f"{first}\n") and not contains(new, lines):
            raise _conflict(file, "the code around the new lines", first)
    return new


def _only_appends(texts: Sequence[str]) -> bool:
    return any(new.startswith(old) for old, new in permutations(set(texts), 2))


def _with_lines_below(history: TextsOverTime, whole: WholeFile) -> TextsOverTime:
    """Extend each block to which a change only appends with the lines below it."""
    # Those tell whether the script has the change, and may look much like the appended ones.
    lines = lines_of(whole.cells[0][1])
    blocks = {number: list(texts) for number, texts in sorted(history.items())}
    for number in list(blocks):
        while number in blocks and _only_appends(blocks[number]):
            texts = blocks[number]
            below = number + len(lines_of(texts[0]))
            if below in blocks and below != number:
                blocks[number] = [text + more for text, more in zip(texts, blocks.pop(below), strict=True)]
            elif below <= len(lines) and below not in whole.with_secrets:
                blocks[number] = [text + lines[below - 1] for text in texts]
            else:
                break
    return blocks


def _replace_in_place(text: str, history: TextsOverTime, *, may_have_moved: bool) -> str | None:
    """Replace the blocks if all are where the study had them. Their line numbers tell them from any twin."""
    lines = lines_of(text)
    bare = _bare_lines(text)
    parts: list[str] = []
    end = shift = 0
    for number, texts in history.items():
        start = number - 1 + shift
        blocks = [_bare_lines(version) for version in dict.fromkeys(texts)]
        starts = [at for at in range(end, len(bare)) if any(bare[at : at + len(block)] == block for block in blocks)]
        if may_have_moved and len(starts) == 1:
            start = starts[0]
            shift = start - number + 1
        fitting = [block for block in blocks if bare[start : start + len(block)] == block]
        # If one version begins another, the file's next line may be the rest of that one, edited.
        if not fitting or sum(block[: len(fitting[0])] == fitting[0] for block in blocks) > 1:
            return None
        parts += lines[end:start]
        end = start + len(fitting[0])
        parts.append(_rewrite(lines[start:end], texts[-1], _line_ending(text)))
        shift += len(fitting[0]) - len(blocks[0])
    return "".join(parts + lines[end:])


def script_versions(history: TextsOverTime, plan: FilePlan | None) -> list[str]:
    """Return the script of each version, down to its last block, since a change may move a line between blocks."""
    fixed = []
    if plan is not None:
        _, _, above = plan.context.above.partition("\n")  # it begins with its place
        fixed = [above, *plan.context.gaps]
    if plan is not None and plan.context.whole is not None:  # a tidied change has further blocks
        lines = lines_of(plan.context.whole.cells[0][1])
        ends = [1, *(number + len(lines_of(texts[0])) for number, texts in sorted(history.items()))]
        fixed = ["".join(lines[end - 1 : number - 1]) for end, number in zip(ends, sorted(history), strict=False)]
    parts: list[Sequence[str]] = []
    line = 1
    for index, (number, texts) in enumerate(sorted(history.items())):
        between = with_newlines(fixed[index]) if index < len(fixed) else ""
        missing = number - line - between.count("\n")
        between += "\n" * missing if index < len(fixed) else _UNKNOWN * (missing > 0)
        parts.append([between + with_newlines(text) for text in texts])
        line = number + len(lines_of(texts[0]))
    return ["".join(version) for version in zip(*parts, strict=True)]


class CarriedOver(NamedTuple):
    """The cells and files that an earlier study's change alters now, and its regions that have a conflict."""

    cells: dict[int, str]
    files: dict[str, str]
    conflicts: list[RegionKey]


def carry_over(
    changed: Mapping[RegionKey, tuple[str, str]], cells: Mapping[int, str], files: Mapping[str, str]
) -> CarriedOver:
    """Merge the old and new text of each `changed` region into the `cells` and `files` of a later study."""
    new_cells = dict(cells)
    new_files = dict(files)
    conflicts: list[RegionKey] = []
    for key, texts in changed.items():
        try:
            if isinstance(key, int):
                new_cells |= merge_cells("", new_cells, {key: texts})
            elif key in files:
                new_files[key] = (merge_module if is_code(key) else merge_text_file)(key, files[key], texts)
            else:
                conflicts.append(key)
        except Refused:
            conflicts.append(key)
    new_cells = {key: text for key, text in new_cells.items() if text != cells[key]}
    new_files = {key: text for key, text in new_files.items() if text != files[key]}
    return CarriedOver(new_cells, new_files, conflicts)


def with_user_edits(old: str, new: str, open_cells: Sequence[str]) -> tuple[str, str]:
    """Return a changed cell without and with its change, as an editor has it now. A conflict leaves both as given."""
    cells = dict(enumerate(open_cells, 1))
    try:
        [(number, text)] = merge_cells("", cells, {0: [old, new]}).items()
        if text != cells[number]:
            return cells[number], text
        return merge_cells("", {number: text}, {number: [new, old]})[number], text
    except Refused:
        return old, new


def contains(text: str, block: str) -> bool:
    """Return whether a text has some lines, one after the other, whatever their line endings are."""
    return f"\n{with_newlines(block)}" in f"\n{with_newlines(text)}"


def _only_changed(history: TextsOverTime) -> dict[int, Sequence[str]]:
    return {number: texts for number, texts in sorted(history.items()) if len(set(texts)) > 1}


def _with_own_endings(old: str, new: str) -> str:
    return old if new == old else _rewrite(lines_of(old), new, _line_ending(old))


def _rewrite(old: Sequence[str], text: str, ending: str) -> str:
    """Return a text in place of some lines. Those that stay keep their line ending, and so does the last."""
    before = _bare_lines("".join(old))
    after = _bare_lines(text)
    old_endings = [line.removeprefix(bare) for line, bare in zip(old, before, strict=True)]
    endings = [ending] * len(after)
    for was, now, size in difflib.SequenceMatcher(None, before, after, autojunk=False).get_matching_blocks():
        endings[now : now + size] = [kept or ending for kept in old_endings[was : was + size]]
    if before and after:
        endings[-1] = old_endings[-1]
    return "".join(line + end for line, end in zip(after, endings, strict=True))


def _bare_lines(text: str) -> list[str]:
    return [line.rstrip("\r\n") for line in lines_of(text)]


def _line_ending(text: str) -> str:
    first = re.search(r"\r\n?|\n", text)
    return first[0] if first else "\n"


def _conflict(file: str, what: str, line: str = "") -> Refused:
    text = f"cannot pull into {file}: {what} was edited since the study began, a conflict"
    if line:
        first = masked_code(line).partition("\n")[0]
        text += f" at `{shortened(safe_line(first), MAX_QUOTE_LENGTH)}`"
    return Refused(text, rule="pull-conflict", fix="undo that edit and pull again, or copy the change by hand")
