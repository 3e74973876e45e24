"""The title of the user's own edit, from what it changes: "max_depth=6 instead of 1", or "Add df['age'] = …"."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator, Mapping, Sequence
from difflib import SequenceMatcher
from typing import NamedTuple

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.word_diff import LineSegment, compare_words
from hexdag_lab.core.base.wording import listed, shortened
from hexdag_lab.core.dag.code.syntax import attribute_chain

from .code import FileCode, changed_modules, changed_settings, settings_texts
from .diffs import head_like
from .own_calls import sort_cells
from .settings import spell_name

FIRST_TITLE = "First version"
MAX_LENGTH = 60
MAX_PART_LENGTH = 28  #: of each side of "… instead of …"
_DISPLAYS = frozenset({"display", "print", "plt", "sns"})
_SETTINGS_FILES = (".yaml", ".yml", ".toml", ".json", ".ini", ".cfg", ".conf", ".csv", ".tsv")
_SENTENCE = re.compile(r"^[^#=\n]*?(?:[^\W\d_]{1,30},? ){3}[^\W\d_]", re.MULTILINE)  #: four words in a row
#: A key with its value, in YAML, TOML, INI or JSON.
_SETTING = re.compile(r"""(?<![\w.-])([\w.-]+)["']?[ \t]*[:=][ \t]*(\[[^\]]*\]|"[^"\n]*"|[^\s,{}#][^\r\n,{}#]*)""")


class _Change(NamedTuple):
    """Imports and displays only accompany a change, so they name it only if there is nothing else."""

    words: str
    is_minor: bool


def title_of_edit(old: FileCode, new: FileCode) -> str:
    """Return a short title without secrets."""
    before = old.masked()
    after = new.masked()
    after = head_like(after, before) if before.is_partial else after
    changes = list(_changes(_statements(before.cells), _statements(after.cells)))
    for name in changed_modules(before, after):
        sides = (_statements({1: code.modules[name]}) for code in (before, after))
        changes += [change._replace(words=f"{name}: {change.words}") for change in _changes(*sides)]
    texts = settings_texts(before, after)
    for name in changed_settings(before, after):
        find_edits = _edits_of_prose if _is_prose(name, *texts.get(name, ("", ""))) else _edits_of_settings
        edits = [f"{name}: {words}" for words in find_edits(*texts.get(name, ("", "")))]
        changes += [_Change(words, is_minor=False) for words in edits or [f"Change {spell_name(name)}"]]
    if not changes:
        return "Edit the code" if old.is_partial else "Change a secret"
    major = [change for change in changes if not change.is_minor] or changes
    words = list(dict.fromkeys(change.words for change in major))
    more = f", and {len(words) - 1} more" if len(words) > 1 else ""
    return shortened(safe_line(words[0]), MAX_LENGTH - len(more)) + more


def _is_prose(name: str, old: str, new: str) -> bool:
    """Whether a text file has sentences, as a prompt does, and no settings or list."""
    return bool(old) and not name.lower().endswith(_SETTINGS_FILES) and bool(_SENTENCE.search(old + "\n" + new))


def _edits_of_prose(old: str, new: str) -> Iterator[str]:
    """Name the words that differ. A prompt is so long that its beginning would be the title of every edit."""
    removed, added = map(_changed_words, compare_words(old, new))
    if added and removed:
        yield _instead("", removed, added)
    elif added or removed:
        yield f"Add {added}" if added else f"Remove {removed}"


def _changed_words(stretches: Sequence[LineSegment]) -> str:
    phrases = [" ".join(text.split()) for text, is_changed in stretches if is_changed and text]
    words = " … ".join(filter(None, (phrase.strip(" ,:;") for phrase in phrases)))
    return words and f"“{words}”"


def _edits_of_settings(old: str, new: str) -> Iterator[str]:
    """Name the values that differ, or else the lines, as in a list of columns."""
    if not old:
        return
    was = [(key, value.strip()) for key, value in _SETTING.findall(old)]
    now = [(key, value.strip()) for key, value in _SETTING.findall(new)]
    if was != now and [key for key, _ in was] == [key for key, _ in now]:
        for (key, before), (_, after) in zip(was, now, strict=True):
            if before != after:
                is_prose = len(after) > MAX_PART_LENGTH and _SENTENCE.search(after)
                edits = [f"{key}: {words}" for words in _edits_of_prose(before, after)] if is_prose else []
                yield from edits or [_instead(f"{key}=", before, after)]
        return
    old_lines = dict.fromkeys(filter(None, map(str.strip, old.splitlines())))
    new_lines = dict.fromkeys(filter(None, map(str.strip, new.splitlines())))
    yield from (f"Add {line}" for line in new_lines if line not in old_lines)
    yield from (f"Remove {line}" for line in old_lines if line not in new_lines)


def _statements(cells: Mapping[int, str]) -> list[ast.stmt]:
    return [statement for cell in sort_cells(cells).values() for statement in cell.user_statements]


def _changes(old: Sequence[ast.stmt], new: Sequence[ast.stmt]) -> Iterator[_Change]:
    """Yield a phrase for each statement that was added, removed, moved or edited."""
    was = list(map(ast.dump, old))
    now = list(map(ast.dump, new))
    for tag, a, b, c, d in SequenceMatcher(None, was, now, autojunk=False).get_opcodes():
        if tag == "equal":
            continue
        removed = [old[index] for index in range(a, b) if now.count(was[index]) < was.count(was[index])]
        for index in range(c, d):
            added = new[index]
            edited = next((node for node in removed if _subject(node) == _subject(added)), None)
            if was.count(now[index]) >= now.count(now[index]):
                yield _Change(f"Move {_text(added)}", _is_minor(added))
            elif edited is None:
                yield _Change(f"Add {_text(added)}", _is_minor(added))
            else:
                removed.remove(edited)
                yield from _edits(edited, added)
        yield from (_Change(f"Remove {_text(node)}", _is_minor(node)) for node in removed)


def _subject(node: ast.stmt) -> object:
    """Return what stays when a statement is edited: what it assigns, defines or calls."""
    match node:
        case ast.Assign(targets=[target, *_]) | ast.AnnAssign(target=target) | ast.AugAssign(target=target):
            return ast.unparse(target)
        case ast.FunctionDef(name=name) | ast.ClassDef(name=name):
            return name
        case ast.Expr(value=ast.Call(func=function)):
            return attribute_chain(function)
    return type(node)


def _is_minor(node: ast.stmt) -> bool:
    match node:
        case ast.Expr(value=ast.Call(func=function)):
            return not _DISPLAYS.isdisjoint(attribute_chain(function)[:1])
    return isinstance(node, ast.Import | ast.ImportFrom)


def _edits(old: ast.stmt, new: ast.stmt) -> Iterator[_Change]:
    old_body = getattr(old, "body", None)
    new_body = getattr(new, "body", None)
    inside = list(_changes(old_body, new_body)) if old_body and new_body else []
    if inside:
        yield from inside
        return
    for words in list(_differences(old, new, "")) or [f"Change {_text(new)}"]:
        yield _Change(words, _is_minor(new))


def _differences(old: ast.AST, new: ast.AST, name: str) -> Iterator[str]:
    """Name the innermost parts that differ. `name` is the variable, argument or call that they belong to."""
    if ast.dump(old) == ast.dump(new):
        return
    match old, new:
        case ast.Assign(), ast.Assign():
            yield from _differences(old.value, new.value, f"{_text(new.targets[0])} = ")
        case (ast.Expr(was), ast.Expr(now)) | (ast.Return(ast.expr() as was), ast.Return(ast.expr() as now)):
            yield from _differences(was, now, name)
        case ast.UnaryOp(op, was), ast.UnaryOp(new_op, now) if type(op) is type(new_op) and isinstance(now, ast.Call):
            yield from _differences(was, now, name)  # as in -cross_val_score(…)
        case ast.Call(), ast.Call():
            yield from _differences_of_calls(old, new)
        case ast.Subscript(), ast.Subscript():
            yield from _differences(old.value, new.value, "")
            yield from _differences(old.slice, new.slice, f"{_text(new.value)}: ")
        case (ast.List(old_items), ast.List(items)) | (ast.Tuple(old_items), ast.Tuple(items)):
            yield from _differences_of_items(old_items, items, name)
        case ast.Dict(), ast.Dict() if _texts(old.keys) == _texts(new.keys):
            for key, was, now in zip(_texts(new.keys), old.values, new.values, strict=True):
                yield from _differences(was, now, f"{key}: ")
        case ast.Attribute(was, attr), ast.Attribute(now, new_attr) if attr == new_attr and _is_long(new):
            yield from _differences(was, now, name)  # as in create(…).choices[0].message.content
        case ast.Await(was), ast.Await(now):
            yield from _differences(was, now, name)
        case ast.ListComp(was, loops), ast.ListComp(now, new_loops) if _is_long(new) and _are_same(loops, new_loops):
            yield from _differences(was, now, name)
        case ast.expr(), ast.expr() if _is_long_text(old, new):
            place = name.rstrip("=: ")
            edits = _edits_of_prose(_string_of(old), _string_of(new))
            yield from (f"{place}: {words}" if place else words for words in edits)
        case ast.expr(), ast.expr():
            yield _instead(name, _text(old), _text(new))


def _is_long(node: ast.AST) -> bool:
    """Whether a title would end before the node does, and so perhaps before its difference."""
    return len(_text(node)) > MAX_LENGTH


def _are_same(old: Sequence[ast.AST], new: Sequence[ast.AST]) -> bool:
    return list(map(ast.dump, old)) == list(map(ast.dump, new))


def _is_long_text(old: ast.expr, new: ast.expr) -> bool:
    was, now = _string_of(old), _string_of(new)
    return bool(was and now) and max(len(was), len(now)) > MAX_PART_LENGTH and bool(_SENTENCE.search(f"{was}\n{now}"))


def _string_of(node: ast.expr) -> str:
    """Return the text of a string, an f-string or a sum of them, with other values in braces; "" for anything else."""
    match node:
        case ast.Constant(value=str() as text):
            return text
        case ast.JoinedStr(values=parts):
            return "".join(map(_string_of, parts))
        case ast.FormattedValue(value=value):
            return f"{{{ast.unparse(value)}}}"
        case ast.BinOp(left, ast.Add(), right):
            texts = _string_of(left), _string_of(right)
            if any(texts):
                return (texts[0] or f"{{{ast.unparse(left)}}}") + (texts[1] or f"{{{ast.unparse(right)}}}")
    return ""


def _differences_of_calls(old: ast.Call, new: ast.Call) -> Iterator[str]:
    """Yield a phrase for each difference between two calls, in their function or their arguments."""
    called = _callee_name(new)
    if _callee_name(old) != called:
        yield _instead("", _callee_name(old), called)
        return
    if isinstance(old.func, ast.Attribute) and isinstance(new.func, ast.Attribute):
        yield from _differences(old.func.value, new.func.value, "")
    was = {keyword.arg: keyword.value for keyword in old.keywords}
    now = {keyword.arg: keyword.value for keyword in new.keywords}
    for key, value in now.items():
        prefix = "**" if key is None else f"{key}="
        if key in was:
            yield from _differences(was[key], value, prefix)
        else:
            yield f"{prefix}{shortened(_text(value), MAX_PART_LENGTH)} in {called}"
    yield from (f"{called} without {key or '**'}" for key in was if key not in now)
    yield from _differences_of_items(old.args, new.args, f"{called}: ")


def _differences_of_items(old: Sequence[ast.expr], new: Sequence[ast.expr], name: str) -> Iterator[str]:
    """Yield phrases for how two lists differ, such as "Add 'age' to features"."""
    was = _texts(old)
    now = _texts(new)
    added = [text for text in now if text not in was]
    removed = [text for text in was if text not in now]
    place = name.rstrip("=: ")
    if was == now:
        return
    if added and not removed:
        yield f"Add {listed(added, most=3)}" + (f" to {place}" if place else "")
    elif removed and not added:
        yield f"Remove {listed(removed, most=3)}" + (f" from {place}" if place else "")
    elif not added:
        yield f"{name}{', '.join(now)} in another order"
    elif len(old) == len(new):
        for before, after in zip(old, new, strict=True):
            yield from _differences(before, after, f"{place}: " if place else "")
    else:
        yield _instead(name, ", ".join(removed), ", ".join(added))


def _instead(name: str, old: str, new: str) -> str:
    if len(old) > MAX_PART_LENGTH or len(new) > MAX_PART_LENGTH:
        return f"{name}{new}"
    return f"{name}{new} instead of {old}"


def _callee_name(call: ast.Call) -> str:
    return call.func.attr if isinstance(call.func, ast.Attribute) else _text(call.func)


def _texts(nodes: Sequence[ast.expr | None]) -> list[str]:
    return ["**" if node is None else _text(node) for node in nodes]


def _text(node: ast.AST) -> str:
    if isinstance(node, ast.FunctionDef | ast.ClassDef):
        return node.name
    return ast.unparse(node).partition("\n")[0].removesuffix(":")
