"""Keeps the comments and labels true that quote a setting which the change has tuned, as in `# max_depth=4`."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from hexdag_lab.judge.file_changes.text_edits import TextEdit, span

from .code import ParsedCode, PlacedEdits, called_name
from .comments import comments_at
from .kinds import ALL_KINDS, VECTORIZERS, kind_of
from .replacement import ModelSite, sites_in

#: What people call an argument before its value, and what they count with it.
_WORDS = {
    "n_estimators": ("trees|estimators", "(decision )?trees|estimators|rounds"),
    "max_depth": ("depth", "levels"),
    "n_neighbors": ("k|neighbou?rs", "(nearest )?neighbou?rs"),
    "max_iter": ("iterations", "iterations"),
}
#: For a forest, "Top 10 features" is the title of a plot, and has nothing to do with its `max_features`.
_WORDS_OF_VECTORIZERS = {"max_features": ("top", "(most \\w+ )?(features|words|terms)")}


class QuotedSetting(NamedTuple):
    """A place that has the old value of an argument. `edit` is None unless it surely means that argument."""

    text: ParsedCode
    line: int
    quote: str
    argument: str
    edit: TextEdit | None


def quoted_settings(before: Sequence[ParsedCode], code: Sequence[ParsedCode]) -> Iterator[QuotedSetting]:
    """Yield where the user's text at a model or a vectorizer has a value that is no longer its own."""
    old = sites_in(before, ALL_KINDS)
    new = sites_in(code, ALL_KINDS)
    if len(old) != len(new):
        return
    for original, site in zip(old, new, strict=True):
        if original.class_name != site.class_name:
            continue
        values = {keyword.arg: keyword.value for keyword in original.call.keywords}
        is_alone = [other.class_name for other in new].count(site.class_name) == 1
        for keyword in site.call.keywords:
            value = values.get(keyword.arg)
            if isinstance(value, ast.Constant) and ast.dump(value) != ast.dump(keyword.value):
                yield from _quotes_of(site, keyword, str(value.value), code if is_alone else [])


def _quotes_of(site: ModelSite, keyword: ast.keyword, old: str, code: Sequence[ParsedCode]) -> Iterator[QuotedSetting]:
    """Yield the comments and labels that quote an argument's old value, each with its edit if that is safe."""
    name = str(keyword.arg)
    new = str(keyword.value.value) if isinstance(keyword.value, ast.Constant) else ast.unparse(keyword.value)
    words = _WORDS_OF_VECTORIZERS if kind_of(site.class_name) in VECTORIZERS else _WORDS
    called, counted = words.get(name, (name, "(?!)"))
    value = rf"(?<![\w.]){re.escape(old)}(?![\w%]|\.\d)"
    spelled = name.replace("_", "[_ ]")
    sure = rf"(?i)\b({spelled}|{called})( of | is |\s*[=:]?\s*)['\"]?(?P<after>{value})|(?P<before>{value}) ({counted})"

    def edits_in(start: int, written: str) -> Iterator[TextEdit]:
        for match in re.finditer(sure, written):
            first, last = match.span("after" if match["after"] else "before")
            yield TextEdit(start + first, start + last, new)

    for comment in comments_at(site.text, site.call):
        edits = list(edits_in(comment.start, comment.value))
        # A reason for the original value, or a score that it gave, does not hold for the new one.
        is_claim = re.search(r"(?i)\b(because|best|optimal|gave|gives|default)\b|\d%", comment.value)
        if edits and not is_claim:
            yield from (QuotedSetting(site.text, comment.line, comment.value, name, edit) for edit in edits)
        elif edits or (comment.line == keyword.lineno and re.search(value, comment.value)):
            yield QuotedSetting(site.text, comment.line, comment.value, name, None)
    for text in code:
        for node in text.nodes:
            match node:
                case ast.Call(args=[ast.Constant(str()) | ast.JoinedStr() as label, *_]):
                    if re.fullmatch(r"print|(set_|sup)?title", called_name(node)):
                        written = text.source(label)
                        for edit in edits_in(span(text.text, label)[0], written):
                            yield QuotedSetting(text, label.lineno, written, name, edit)


def allowed_edits(quotes: Sequence[QuotedSetting]) -> PlacedEdits:
    """Return the edits that may be made."""
    return [
        (setting.text, setting.edit)
        for setting in quotes
        if setting.edit is not None and setting.text.allows(setting.edit, is_inert=setting.quote.startswith("#"))
    ]
