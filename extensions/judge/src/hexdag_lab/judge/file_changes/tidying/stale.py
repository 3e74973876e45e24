"""Finds what still describes the old model: prose, what could not be renamed, and a search without a purpose."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.regions import RegionKey

from .code import ParsedCode, PlacedEdits, called_name
from .comments import CodeComment
from .flow import FlowVariable, ModelFlow
from .kinds import ALL_KINDS, mentions
from .labels import CodeString
from .replacement import ReplacedModel
from .settings import QuotedSetting

MAX_QUOTE_LENGTH = 70
MAX_LINE_LENGTH = 400
_LENGTH_AFTER_NAME = 20  #: the characters that a quote keeps after the model's name
_MARKUP = re.compile(r"</?[a-zA-Z][^<>]*>|!?\[(?=[^\]]*\]\()|\]\([^)]*\)|\*\*|`")


class StaleSpot(NamedTuple):
    """Something that still describes the old model. `line` is None in a Markdown cell."""

    key: RegionKey
    line: int | None
    what: str
    is_search: bool = False


def lines_about_models(markdown: str) -> Iterator[str]:
    """Yield the lines of a Markdown cell that name any model, without their markup."""
    for line in markdown.splitlines():
        plain = " ".join(_MARKUP.sub("", line[: 20 * MAX_LINE_LENGTH]).split())
        if any(mention.is_clear_in_prose for mention in mentions(plain, ALL_KINDS)):
            yield masked_code(plain[:MAX_LINE_LENGTH])


def stale_prose(model: ReplacedModel) -> Iterator[StaleSpot]:
    """Yield the first line of each Markdown cell that names the old model."""
    done = set()
    for cell, line in model.whole.prose:
        clear = [mention for mention in model.renaming.mentions(line) if mention.is_clear_in_prose]
        if clear and cell not in done and not _introduces_namesake(model, cell):
            done.add(cell)
            start = max(0, clear[0].end - MAX_QUOTE_LENGTH + _LENGTH_AFTER_NAME)
            excerpt = "…" + line[start:].partition(" ")[2] if start else line.strip("# ")
            yield StaleSpot(cell, None, f"{'the heading' if line.startswith('#') else 'the text'} {_quote(excerpt)}")


def stale_verdicts(model: ReplacedModel) -> Iterator[StaleSpot]:
    """Yield the prose that names the original model below its code. If it stays, a heading above it is still true."""
    own = (variable for variable in model.flow.variables if variable.models == {model.new.call})
    uses = (text.key for variable in own for text, _ in variable.uses)
    last = max((key for key in uses if isinstance(key, int)), default=0)
    return (spot for spot in stale_prose(model) if isinstance(spot.key, int) and spot.key > last)


def _introduces_namesake(model: ReplacedModel, cell: int) -> bool:
    below = (text for text in model.code if isinstance(text.key, int) and text.key > cell)
    of_cells = (frozenset().union(*map(model.flow.models_at, text.statements)) for text in below)
    models = next(filter(None, of_cells), frozenset())
    return model.new.call not in models and not models.isdisjoint(model.namesakes)


def stale_code(
    variables: Iterable[FlowVariable], strings: Iterable[CodeString], comments: Iterable[CodeComment]
) -> Iterator[StaleSpot]:
    """Yield the names, strings and comments that were not rewritten."""
    for variable in {variable.name: variable for variable in reversed(list(variables))}.values():
        text, node = variable.uses[0]
        yield StaleSpot(text.key, node.lineno, f"the name `{shortened(variable.name, MAX_QUOTE_LENGTH)}`")
    for string in {string.value: string for string in reversed(list(strings))}.values():
        yield StaleSpot(string.text.key, string.text.statement_of(string.node).lineno, _quote(string.value))
    for comment in comments:
        yield StaleSpot(comment.text.key, comment.line, f"the comment {_quote(comment.value.strip('# '))}")


def stale_edits(edits: PlacedEdits) -> Iterator[StaleSpot]:
    """Yield the first place of each word that some edits would rewrite."""
    done = set()
    for text, edit in edits:
        word = text.text[edit.start : edit.end]
        if word not in done:
            done.add(word)
            yield StaleSpot(text.key, text.text.count("\n", 0, edit.start) + 1, _quote(word))


def stale_attributes(model: ReplacedModel) -> Iterator[StaleSpot]:
    """Yield the attributes that get the new model, except those of `self`. Anything may read them, so they stay."""
    for text in model.code:
        for node in text.nodes:
            match node:
                case ast.Assign([ast.Attribute(attr=name) as target], value) if model.renaming.mentions(name):
                    if target not in model.flow.variable_of and model.is_about_new(model.flow.models_of(value)):
                        yield StaleSpot(text.key, node.lineno, f"the name `{shortened(name, MAX_QUOTE_LENGTH)}`")


def stale_settings(quotes: Iterable[QuotedSetting]) -> Iterator[StaleSpot]:
    """Yield the comments and labels that have the old value of an argument."""
    for setting in quotes:
        yield StaleSpot(
            setting.text.key, setting.line, f"the old `{setting.argument}`: {_quote(setting.quote.strip('# '))}"
        )


def pointless_searches(model: ReplacedModel, before: Sequence[ParsedCode]) -> Iterator[StaleSpot]:
    """Yield the searches that no longer tune the scored model, and the settings that nothing reads now."""
    for text in model.code:
        for node in text.nodes:
            if isinstance(node, ast.Call) and (name := called_name(node)).endswith("SearchCV"):
                models = model.flow.models_of(node)
                arguments = [*node.args, *(keyword.value for keyword in node.keywords)]
                if model.new.call in models and any(ast.unparse(value) == "{}" for value in arguments):
                    yield StaleSpot(text.key, node.lineno, f"{name} has nothing left to search", is_search=True)
                elif models and models <= model.namesakes:
                    tuned = min(map(model.flow.classes.name_of, models))
                    what = f"{name} still tunes {tuned}, which is no longer the scored model"
                    yield StaleSpot(text.key, node.lineno, what, is_search=True)
    were_unread = {variable.name for variable in ModelFlow(before).variables if not variable.is_read}
    for variable in model.flow.variables:
        is_settings = any(ast.unparse(value).startswith(("{", "dict(", "[{")) for value in variable.values)
        if is_settings and variable.uses and not variable.is_read and variable.name not in were_unread:
            text, first = variable.uses[0]
            what = f"Nothing uses the settings in `{shortened(variable.name, MAX_QUOTE_LENGTH)}` any more"
            yield StaleSpot(text.key, first.lineno, what, is_search=True)


def _quote(text: str) -> str:
    return f"“{shortened(safe_line(' '.join(masked_code(text).split())), MAX_QUOTE_LENGTH)}”"
