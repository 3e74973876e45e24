"""Rewrites the short comments that name the old model on the new one's statements."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from typing import NamedTuple

from hexdag_lab.core.dag.code.syntax import first_line, lines_of
from hexdag_lab.judge.file_changes.text_edits import TextEdit, span

from .code import ParsedCode, PlacedEdits, are_allowed
from .labels import edits_at
from .replacement import ReplacedModel

MAX_WORDS = 18  #: a longer comment says something about the old model that another name would make untrue
_CLAIM = re.compile(r"(?i)\d%|\d\.\d|\b(because|since|are|is|has|handles?|works?|gives?|gave|performs?)\b")
_DEFINITION = re.compile(r"#+\s*\w+(Classifier|Regressor|Regression)\s*(→|->|=>|:| - )\s*\w")
_OLD_CODE = re.compile(r"#+\s*(from \S+ import|import |[\w.,\[\]'\" ]+ ?= ?\S|[\w.]+\()")


class CodeComment(NamedTuple):
    """A comment, with its offset and its line."""

    text: ParsedCode
    start: int
    line: int
    value: str


def rename_comments(
    model: ReplacedModel, names: dict[str, str], original: ast.stmt | None
) -> tuple[PlacedEdits, list[CodeComment]]:
    """Return the edits, and the comments that stay. `names` are renamed; the statement `original` keeps its model."""
    edits: PlacedEdits = []
    kept: list[CodeComment] = []
    for comment in (comment for text in model.code for comment in _comments_in(text)):
        mentions = model.renaming.mentions(comment.value)
        statement = _statement_at(comment) if mentions else None
        if not mentions or _OLD_CODE.match(comment.value) or (statement is not None and statement is original):
            continue
        models = model.models_near(comment.text, statement) if statement else frozenset()
        is_about_new = model.is_about_new(models)
        quoted = [word for word in re.finditer(r"\w+", comment.value) if word[0] in names and is_about_new]
        quoted = [word for word in quoted if _looks_like_variable(word[0])]
        mentions = [
            mention for mention in mentions if mention.is_clear_in_prose and not _is_within(mention.start, quoted)
        ]
        own = [TextEdit(comment.start + word.start(), comment.start + word.end(), names[word[0]]) for word in quoted]
        own += edits_at(model, comment.value, comment.start, mentions)
        of_comment = [(comment.text, edit) for edit in own]
        is_label = len(comment.value.split()) <= MAX_WORDS and not _CLAIM.search(comment.value)
        is_label &= not _DEFINITION.match(comment.value)
        if is_about_new and is_label and are_allowed(of_comment, is_inert=True):
            edits += of_comment
        elif mentions and (is_about_new or not model.namesakes):
            kept.append(comment)
    return edits, kept


def comments_on_arguments(model: ReplacedModel, original: ast.Call) -> Iterator[CodeComment]:
    """Yield the comments at the new model that explain an argument which only the original model had."""
    text, call = model.new.text, model.new.call
    dropped = {keyword.arg for keyword in original.keywords} - {keyword.arg for keyword in call.keywords}
    for comment in comments_at(text, call):
        if not dropped.isdisjoint(re.findall(r"\w+_\w+|\w+(?==)", comment.value)):
            yield comment


def comments_at(text: ParsedCode, call: ast.Call) -> Iterator[CodeComment]:
    """Yield the comments above and within the statement of a call, except code that is commented out."""
    for comment in _comments_in(text):
        is_old_code = re.search(r"\w\(", comment.value) and _OLD_CODE.match(comment.value)
        if _statement_at(comment) is text.statement_of(call) and not is_old_code:
            yield comment


def _looks_like_variable(word: str) -> bool:
    """Whether a word in a comment quotes a variable, as "rf" and "forest_model" do. "forest" is English."""
    return not word.isalpha() or len(word) <= len("dtree")


def _is_within(offset: int, words: list[re.Match[str]]) -> bool:
    return any(word.start() <= offset < word.end() for word in words)


def _comments_in(text: ParsedCode) -> Iterator[CodeComment]:
    """Yield the comments, each from a # that is in no string. The tokenizer would fail on magics."""
    strings = [node for node in text.nodes if isinstance(node, ast.Constant | ast.JoinedStr)]
    outermost = (node for node in strings if not any(isinstance(outer, ast.JoinedStr) for outer in text.around(node)))
    spans = [span(text.text, node) for node in outermost if "#" in ast.unparse(node)]
    offset = 0
    for number, line in enumerate(lines_of(text.text), 1):
        marks = (offset + mark.start() for mark in re.finditer("#", line))
        start = next((mark for mark in marks if not any(first <= mark < last for first, last in spans)), None)
        if start is not None:
            yield CodeComment(text, start, number, line[start - offset :].rstrip())
        offset += len(line)


def _statement_at(comment: CodeComment) -> ast.stmt | None:
    """The statement on a comment's line, or else the next one, or else the last."""
    statements = sorted((node for node in comment.text.nodes if isinstance(node, ast.stmt)), key=first_line)
    simple = (node for node in statements if not hasattr(node, "body"))
    around = (node for node in simple if node.lineno <= comment.line <= (node.end_lineno or 0))
    below = (node for node in statements if first_line(node) >= comment.line)
    return next(around, None) or next(below, None) or next(reversed(statements), None)
