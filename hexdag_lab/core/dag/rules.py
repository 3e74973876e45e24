"""The team's rules as text: which of its lines decide an assumption, how a line is added, and what has changed.

Most of the text is prose. A *decided line* has an assumption's question, its name and an option:

    - Are refunds subtracted? `refunds = "ignored"`

People edit the text with any program. So a line also decides with another bullet, with other quotation marks, or when
it is wrapped. It does not decide in a comment or in fenced code.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator
from difflib import SequenceMatcher
from functools import lru_cache
from typing import NamedTuple
from unicodedata import normalize

lazy from markdown_it import MarkdownIt

MAX_RULES = 20_000  #: characters; each prompt has them all

AssumptionKey = tuple[str, str]  #: an assumption's name and question

_LINE = re.compile(r"[^\r\n]+")
_BULLET = re.compile(r"^\s*[-*+]\s+")
#: Markdown's bullets, and those of word processors. The private characters are Word's, in its fonts of symbols.
_ANY_BULLET = re.compile(
    r"\s*(?:(?:[-*+\u2013\u2014\u2212]|\(?(?:\d[\d.]*|[a-zA-Z]|[ivx]+)[.)])\s|[o§?]\t|[•·‣◦▪■●○➢✓\u2043\uf000-\uf0ff])"
    r"\s*(?:\[[ xX]\]\s)?"
)
_QUOTES = "\"'“”„«»「」\u2018\u2019\u201a\u2039\u203a"
_QUESTION_MARKS = ("?", "\uff1f", "\u061f")
#: takes back what a word processor does to typed text
_AS_TYPED = str.maketrans("“”„\u2018\u2019\u201a\u2013\u2014\xa0", "\"\"\"'''-- ", "\xad\u200b")
_SETTING = re.compile(r"`+\s*(?P<name>\w+)\s*=\s*(?P<value>[^`\s](?:[^`]*[^`\s])?)\s*`+")
#: Text that is copied from a rendered page has lost its backticks.
_BARE_SETTING = re.compile(rf"\b(?P<name>\w+)\s*=\s*(?P<value>[{_QUOTES}][^`]*?[{_QUOTES}])(?!\w)")
_HTML_COMMENT = re.compile(r"<!--.*?(?:-->|\Z)", re.DOTALL)


class DecidedLine(NamedTuple):
    """A decided line, with its places in the text."""

    name: str
    question: str
    option: str
    span: tuple[int, int]  #: from its bullet to where a remark may begin
    value_span: tuple[int, int]  #: of the option with its quotation marks


class _HiddenPart(NamedTuple):
    """A comment, or fenced code."""

    start: int
    end: int
    end_mark: str


def decided_line(name: str, question: str, option: str) -> str:
    return f'- {question} `{name} = "{option}"`'


def note_line(note: str) -> str:
    """Return a note as an item of a list."""
    return "- " + "\n".join(_BULLET.sub("", note.strip(), count=1).splitlines())


def squeezed(text: str) -> str:
    """Return a text as it is compared: with single spaces."""
    return " ".join(text.split())


@lru_cache(maxsize=1024)
def plain_question(question: str) -> str:
    """Return a question as it is compared: without the emphasis, typography and capitals that editors add."""
    typed = normalize("NFKC", question).translate(_AS_TYPED).replace("--", "-")
    return re.sub(rf"[\s*_\\{_QUOTES}]", "", typed).lstrip("#-").casefold()


def decided_lines(text: str, assumptions: Iterable[AssumptionKey] = ()) -> dict[AssumptionKey, str]:
    """Return the option of each decided line, by the name and the question of its assumption.

    If a line is about one of `assumptions`, its question is spelled as it is there."""
    spellings: dict[AssumptionKey, list[str]] = {}
    for name, question in assumptions:
        spellings.setdefault((name, plain_question(question)), []).append(question)
    options = {}
    for line in lines_that_decide(text):
        for question in spellings.setdefault((line.name, plain_question(line.question)), [line.question]):
            options[line.name, question] = line.option
    return options


# -- reading


@lru_cache(maxsize=64)
def lines_that_decide(text: str) -> tuple[DecidedLine, ...]:
    visible_text = _visible_text(text)
    lines = []
    item: tuple[int, int] | None = None  # the lines so far that may be the beginning of a decided one
    for line in _LINE.finditer(visible_text):
        if line[0].isspace():
            continue
        start = line.start()
        if item is not None and _is_wrapped(visible_text[item[0] : start], line[0]):
            start = item[0]
        item = start, line.end()
        if decided := _as_decided(visible_text, *item):
            lines.append(decided)
            item = None
    return tuple(lines)


def _is_wrapped(above: str, line: str) -> bool:
    """Whether a line goes on with the text above it. Without bullets, only its sentences can tell."""
    words, first_letter = above.rstrip(), line.lstrip()[0]
    if _ANY_BULLET.match(line) or words.count("`") > 1:
        return False
    if _is_question(words) and (first_letter == "`" or _BARE_SETTING.match(line.lstrip())):
        return True
    if above.count("\n", len(words)) > 1 or words.lstrip().startswith("#"):  # an empty line, or a heading
        return False
    has_bullet = _ANY_BULLET.match(above) is not None
    if "`" in words or (has_bullet and _indent_of(line) > _indent_of(above)):
        return True
    if words.endswith((".", "!", ":", "=", "---", *_QUESTION_MARKS)):
        return first_letter == "`"
    return has_bullet or not first_letter.isupper()


def _indent_of(line: str) -> int:
    return len(line) - len(line.lstrip())


def _is_question(words: str) -> bool:
    return words.rstrip(f" \n*_{_QUOTES}").endswith(_QUESTION_MARKS)


def _as_decided(text: str, start: int, end: int) -> DecidedLine | None:
    bullet = _ANY_BULLET.match(text, start, end)
    question_start = bullet.end() if bullet else start
    setting = _SETTING.search(text, question_start, end) or _BARE_SETTING.search(text, question_start, end)
    if setting is None:
        return None
    question = squeezed(text[question_start : setting.start()].replace("**", ""))
    option = _option_in(setting["value"])
    if not question or "`" in question or question.startswith("~~") or option is None:  # "~~" strikes it out
        return None
    # "- Count rows with `status = "paid"` only" is prose. After a question, there is no such doubt.
    has_remark = bool(text[setting.end() : end].strip())
    has_full_form = bullet and setting.re is _SETTING and setting["value"][0] in _QUOTES and not has_remark
    if not (has_full_form or _is_question(question)):
        return None
    return DecidedLine(setting["name"], question, option, (start, setting.end()), setting.span("value"))


def _option_in(value: str) -> str | None:
    """Return the option that follows an equals sign; None if that is other code."""
    value = re.sub(r"\s*[^\S ]\s*", " ", value)  # a line break, a tab or a no-break space
    if re.fullmatch(r"\w[\w -]*", value):
        return value
    if len(value) == 1 or value[0] not in _QUOTES or value[-1] not in _QUOTES:
        return None
    if value[0] == value[-1] and value[0].isascii():
        return value[1:-1]
    return value[1:-1].translate(_AS_TYPED).strip()


def _visible_text(text: str) -> str:
    """Return a text with spaces in place of its comments, fenced code and marks of quotes. All else keeps its place."""
    text = _with_newlines(text)
    for start, end, _ in _hidden_parts(text):
        text = text[:start] + _LINE.sub(_spaces_for, text[start:end]) + text[end:]
    return re.sub(r"(?m)^[ >]*>", _spaces_for, text)


def _with_newlines(text: str) -> str:
    """Return a text of the same length that has one kind of line end, and no byte-order mark."""
    text = text.replace("\r\n", " \n").replace("\ufeff", " ")
    return re.sub(r"[\r\v\f\x85\u2028\u2029]", "\n", text)


def _spaces_for(match: re.Match[str]) -> str:
    return " " * len(match[0])


def _hidden_parts(text: str) -> Iterator[_HiddenPart]:
    """Yield the comments and the fenced code of a text. Markdown gives only the lines of a block, and no columns."""
    if not any(mark in text for mark in ("<!--", "```", "~~~")):  # most runs then never load the library
        return
    line_starts = [0, *(match.end() for match in re.finditer("\n", text)), len(text)]
    # An indented line is an item that somebody has moved, and no code.
    for token in MarkdownIt("commonmark").disable("code").parse(text):
        if token.map is None:
            continue
        start, end = (line_starts[number] for number in token.map)
        if token.type == "fence":
            yield _HiddenPart(start, end, token.markup)
        elif token.type == "html_block":
            yield from (_HiddenPart(*found.span(), "-->") for found in _HTML_COMMENT.finditer(text, start, end))
        for child in token.children or ():
            if child.type != "html_inline" or not child.content.startswith("<!--"):
                continue
            comment = re.compile(r"[\s>]+".join(map(re.escape, child.content.split())))  # its lines have lost indents
            yield from (_HiddenPart(*found.span(), "-->") for found in comment.finditer(text, start, end))


# -- writing


def with_line(text: str, line: str) -> str:
    """Return a text with a line at its end. If it decides that assumption already, only the option there changes."""
    new_lines = () if "\n" in line else lines_that_decide(line)
    for new in new_lines:
        key = new.name, plain_question(new.question)
        old_lines = [old for old in lines_that_decide(text) if (old.name, plain_question(old.question)) == key]
        for old in reversed(old_lines):
            text = _with_option(text, old, new.option)
        if old_lines:
            return text
    if not new_lines and _visible_lines(line) in _visible_lines(text):
        return text
    first_line_end = re.search(r"\r\n?|\n", text)
    line_end = first_line_end[0] if first_line_end else "\n"
    if text.removeprefix("\ufeff") and not text.endswith(("\n", "\r")):
        text += line_end
    added = line.replace("\n", line_end) + line_end
    for part in _hidden_parts(_with_newlines(text + added)):
        if part.start < len(text) < part.end:  # it was left open, and would hide the line
            return text + part.end_mark + line_end + added
    return text + added


def _visible_lines(text: str) -> str:
    return _plain_lines(re.sub(r"(?m)^\s+", "", _visible_text(text)))


def _with_option(text: str, line: DecidedLine, option: str) -> str:
    """The user's quotation marks stay, if the option reads the same between them."""
    if line.option == option:
        return text
    start, end = line.value_span
    value = f"{text[start]}{option}{text[end - 1]}"
    if _option_in(value) != option:
        value = f'"{option}"'
    return text[:start] + value + text[end:]


def with_plain_line(text: str, line: str) -> str:
    """Do `with_line`, knowing only the plain form of a decided line. Journals fold with this, so it never changes."""
    form = re.compile(r"""\ufeff?\s*[-*+]\s([^`]+)`\s*(\w+)\s*=\s*(["'])(?P<option>[^`]*)\3\s*`(.*)""")

    def key_of(match: re.Match[str] | None) -> AssumptionKey | None:
        if match is None or (match[5].strip() and not match[1].strip().endswith("?")):
            return None
        return match[2], squeezed(match[1])

    if "\n" not in line and (new := form.fullmatch(line)) and (key := key_of(new)):
        matches = (form.fullmatch(text, *each.span()) for each in _LINE.finditer(text))
        spans = [old.span("option") for old in matches if old and key_of(old) == key]
        for start, end in reversed(spans):
            text = text[:start] + new["option"] + text[end:]
        if spans:
            return text
    if _plain_lines(line) in _plain_lines(text):
        return text
    line_end = "\r\n" if "\r\n" in text else "\n"
    is_open = text.removeprefix("\ufeff") and not text.endswith(("\n", "\r"))
    return text + (line_end if is_open else "") + line.replace("\n", line_end) + line_end


def _plain_lines(text: str) -> str:
    """Return a text's lines without bullets, each between two line breaks, so that only whole lines match."""
    lines = (squeezed(_BULLET.sub("", line)) for line in _LINE.findall(text.removeprefix("\ufeff")))
    return "\n".join(["", *lines, ""])


# -- comparing


def prose_of(text: str, notes: Collection[str] = ()) -> list[str]:
    """Return the lines of a text, without the decided ones and without those that remembered notes have added."""
    noted_lines = {line for note in notes for line in _plain_lines(note).split("\n")}
    for start, end in reversed([line.span for line in lines_that_decide(text)]):
        text = text[:start] + text[end:]
    lines = (line for line in _LINE.findall(text) if squeezed(_BULLET.sub("", line)) not in noted_lines)
    return [squeezed(line) for line in lines if line.strip()]


def changed_lines(old: list[str], new: list[str]) -> list[str]:
    """Return the lines that differ, each with "-" or "+". A paragraph that is only wrapped anew is the same."""
    if " ".join(old) == " ".join(new):
        return []
    changes = []
    for _, old_start, old_end, new_start, new_end in SequenceMatcher(None, old, new, autojunk=False).get_opcodes():
        removed, added = old[old_start:old_end], new[new_start:new_end]
        if " ".join(removed) != " ".join(added):
            changes += [f"- {line}" for line in removed]
            changes += [f"+ {line}" for line in added]
    return changes
