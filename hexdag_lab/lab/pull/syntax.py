"""Edits of Python text that keep its comments and layout."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from typing import Any

import libcst as cst

Item = Any  #: an argument, an element or an imported name; libcst has no common type for them


def indented(text: str, *, prefix: str, unit: str, newline: str) -> str:
    """Return statements with a file's indentation and line ends. Strings of several lines keep their content."""
    module = cst.parse_module(re.sub(r"\r\n?", "\n", text).rstrip("\n") + "\n")
    if prefix:
        body = [module.body[0].with_changes(leading_lines=module.header), *module.body[1:]]
        block = cst.If(cst.Name("True"), cst.IndentedBlock(body, indent=prefix))
        code = cst.Module([block], default_indent=unit).code.partition("\n")[2]
    else:
        code = module.with_changes(default_indent=unit).code
    return code.replace("\n", newline)


def with_keyword(call: str, keyword: str, value: str | None) -> str:
    """Return a call with a keyword argument set, or without it for None. A bare name becomes a call."""

    def edit(tree: Any) -> cst.BaseExpression:
        tree = tree if isinstance(tree, cst.Call) else cst.Call(tree)
        tight = cst.AssignEqual(cst.SimpleWhitespace(""), cst.SimpleWhitespace(""))
        new = None if value is None else cst.Arg(cst.parse_expression(value), cst.Name(keyword), tight)
        return _set(tree, "args", lambda arg: arg.keyword is not None and arg.keyword.value == keyword, new)

    return _edited(call, edit)


def with_entry(mapping: str, key: str, value: str | None) -> str:
    """Return the expression of a dict with an entry set, or without it for None."""
    if re.match(r"dict\(", mapping) and key.isidentifier():
        return with_keyword(mapping, key, value)

    def edit(tree: Any) -> cst.BaseExpression:
        tree = tree if isinstance(tree, cst.Dict) else cst.Dict([cst.StarredDictElement(tree)])
        new = None if value is None else cst.DictElement(cst.SimpleString(f'"{key}"'), cst.parse_expression(value))
        return _set(tree, "elements", lambda item: _string(getattr(item, "key", None)) == key, new)

    return _edited(mapping, edit)


def with_argument(call: str, value: str) -> str:
    """Return a call with one more argument."""
    return _edited(call, lambda tree: _set(tree, "args", lambda _: False, cst.Arg(cst.parse_expression(value))))


def without_item(text: str, index: int) -> str:
    """Return a call, a list, a tuple or a set without one of its items."""

    def edit(tree: Any) -> cst.BaseExpression:
        field = "args" if isinstance(tree, cst.Call) else "elements"
        item = getattr(tree, field)[index]
        if not isinstance(tree, cst.Call) and len(tree.elements) == 1:
            return cst.Tuple([]) if isinstance(tree, cst.Tuple) else cst.List([])
        return _set(tree, field, lambda other: other is item, None)

    return _edited(text, edit)


def without_import(statement: str, index: int) -> str:
    """Return an import statement without one of its several names."""
    module = cst.parse_module(statement)
    tree: Any = cst.ensure_type(module.body[0], cst.SimpleStatementLine).body[0]
    return module.code_for_node(tree.with_changes(names=_without(tree.names, index)))


def _edited(text: str, edit: Callable[[Any], cst.BaseExpression]) -> str:
    newline = found[0] if (found := re.search(r"\r\n?|\n", text)) else "\n"
    config = cst.PartialParserConfig(default_newline=newline)
    return cst.Module([], default_newline=newline).code_for_node(edit(cst.parse_expression(text, config)))


def _string(node: object) -> object:
    return node.evaluated_value if isinstance(node, cst.SimpleString) else None


def _set(tree: Any, field: str, wanted: Callable[[Any], bool], new: Any) -> cst.BaseExpression:
    """Return a bracketed expression in which an item has a new value, is added, or is removed."""
    items = list(getattr(tree, field))
    index = next((index for index, item in enumerate(items) if wanted(item)), None)
    if new is None:
        items = items if index is None else _without(items, index)
    elif index is None:
        items = _appended(items, new, _opening(tree))
    else:
        items[index] = items[index].with_changes(value=new.value)
    edited: cst.BaseExpression = tree.with_changes(**{field: items})
    return edited


def _opening(tree: Any) -> Any:
    return tree.whitespace_before_args if isinstance(tree, cst.Call) else tree.lbrace.whitespace_after


def _end(item: Any) -> dict[str, Any]:
    return {name: getattr(item, name) for name in ("comma", "whitespace_after_arg") if hasattr(item, name)}


def _appended(items: list[Item], new: Item, opening: Any) -> list[Item]:
    """Add an item, on a line of its own if the others have one. A comment stays behind its item."""
    if not items:
        return [new]
    last = items[-1]
    gap = getattr(items[-2].comma, "whitespace_after", None) if len(items) > 1 else opening
    if not isinstance(gap, cst.ParenthesizedWhitespace):
        between, end = cst.Comma(whitespace_after=cst.SimpleWhitespace(" ")), _end(last)
    else:
        has_comma = isinstance(last.comma, cst.Comma)
        after = last.comma.whitespace_after if has_comma else getattr(last, "whitespace_after_arg", None)
        gap, end = gap.with_changes(first_line=cst.TrailingWhitespace(), empty_lines=()), _end(last)
        if isinstance(after, cst.ParenthesizedWhitespace):
            gap = gap.with_changes(first_line=after.first_line)
            closing = after.with_changes(first_line=cst.TrailingWhitespace())
            end = {"comma": cst.Comma(whitespace_after=closing)} if has_comma else {"whitespace_after_arg": closing}
        between = cst.Comma(whitespace_after=gap)
    bare = {"whitespace_after_arg": cst.SimpleWhitespace("")} if isinstance(last, cst.Arg) else {}
    return [*items[:-1], last.with_changes(comma=between, **bare), new.with_changes(**end)]


def _without(items: Sequence[Item], index: int) -> list[Item]:
    kept = [*items[:index], *items[index + 1 :]]
    if kept and index == len(kept):  # the item before it now ends the list, and keeps its comment
        end = _end(items[index])
        own, closing = (getattr(item.comma, "whitespace_after", None) for item in (kept[-1], items[index]))
        if isinstance(own, cst.ParenthesizedWhitespace) and own.first_line.comment:
            last_line = closing.last_line if isinstance(closing, cst.ParenthesizedWhitespace) else own.last_line
            end = {"comma": cst.Comma(whitespace_after=own.with_changes(last_line=last_line))}
        kept[-1] = kept[-1].with_changes(**end)
    return kept
