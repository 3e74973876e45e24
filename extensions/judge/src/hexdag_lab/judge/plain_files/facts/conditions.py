"""`ConditionReader`: tells from the code which variables and columns decide whether a filter keeps a row."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable
from contextlib import suppress

from hexdag_lab.judge.plain_files.running.tracing.hooks import CallSite

from .origins import Origins

MAX_STEPS = 6  #: from a variable to its assignment
#: What these return for a row depends on that row's value. `isna`, `shift`, `len` and `predict` are not among them.
_BY_VALUE = re.compile(
    "abs(olute)?|add|all|any|apply|arg(sort|where)|(as)?array|astype|between|div|enumerate|eq|equal|exp|flat(ten|nonzero)"
    "|[gl][et]|is(close|in|_in|_between)|list|log(1p)?|logical_(and|not|or)|map|mul|ne|n(larg|small)est|nonzero|not_"
    "|ravel|round|Series|sort_values|square|sub|to_numpy|tolist|where|zip|zscore"
)
_FILTERS = ("drop", "filter", "query", "remove")


class ConditionReader:
    """Reads the conditions of the user's filters.

    Args:
        skips_signs: Whether to pass over a comparison such as `price > 0`, which only asks for a valid amount.
    """

    def __init__(self, origins: Origins, *, skips_signs: bool) -> None:
        self._origins = origins
        self._skips_signs = skips_signs

    def names_at(self, site: CallSite) -> set[str]:
        """Return the names whose values the subscript or the call at a site goes by."""
        node = self._origins.call_at(site)
        return set() if node is None else self._of_filter(node, MAX_STEPS)

    def _of_filter(self, node: ast.AST, steps: int) -> set[str]:
        """Return the names that a filter's condition reads, following variables back at most `steps` times."""
        match node:
            case ast.Subscript(slice=ast.Tuple(elts=[rows, *_])) | ast.Subscript(slice=rows):
                return self._of_mask(rows, steps)
            case ast.Call(func=ast.Attribute(attr="query"), args=[ast.Constant(value=str(text)), *_]):
                return self._of_query(text)
            case ast.Call(func=ast.Attribute(attr=method), args=args, keywords=keywords) if method in _FILTERS:
                return self._of_all([*args, *(keyword.value for keyword in keywords)], steps)
            case ast.Name(id=name) if steps and (value := self._origins.value_before(node, name)):
                return self._of_filter(value, steps - 1)
            case ast.Call(func=ast.Attribute(attr="nlargest" | "nsmallest")):
                return self._of_value(node, steps)
        return set()

    def _of_query(self, text: str) -> set[str]:
        with suppress(SyntaxError):  # a name in backticks
            tree = ast.parse(text.replace("@", "").strip(), mode="eval")
            return self._of_value(tree.body, 0)
        return set(re.findall(r"\w+", text)) | set(re.findall("`(.+?)`", text))

    def _of_mask(self, node: ast.AST, steps: int) -> set[str]:
        """Return the names that decide a mask. A user's function counts only if it returns the mask itself.

        Any other function may just pass the labels on.
        """
        match node:
            case ast.UnaryOp(operand=operand):
                return self._of_mask(operand, steps)
            case ast.Name(id=name) if steps and (value := self._origins.value_before(node, name)):
                return {name} | self._of_mask(value, steps - 1)
            case ast.Call(func=ast.Name(id=name), args=args) if self._origins.is_own_function(name):
                return set() if "split" in name else self._of_all(args, steps)
        return self._of_value(node, steps)

    def _of_all(self, nodes: Iterable[ast.AST], steps: int) -> set[str]:
        return {name for node in nodes for name in self._of_value(node, steps)}

    def _of_value(self, node: ast.AST, steps: int) -> set[str]:
        """Return the names of the variables and columns from which a value in a condition is computed."""
        match node:
            case ast.Name(id=name):
                return self._follow(node, name, steps, is_column=False)
            case ast.Attribute(attr="index", value=rows):  # as in `df.drop(df[mask].index)`
                return self._of_filter(rows, steps)
            case ast.Attribute(attr="values" | "iloc" | "loc", value=value):
                return self._of_value(value, steps)
            case ast.Attribute(attr=name) | ast.Subscript(slice=ast.Constant(value=str(name))):
                return self._follow(node, name, steps, is_column=True)
            case ast.Subscript(value=value):
                return self._of_value(value, steps)
            case ast.Call():
                return self._of_call(node, steps)
            case ast.Compare(
                left=ast.Name() | ast.Attribute() | ast.Subscript() | ast.Call(func=ast.Attribute(attr="col")),
                comparators=[ast.Constant(value=0)],
            ) if self._skips_signs:
                return set()
        return self._of_all(ast.iter_child_nodes(node), steps)

    def _of_call(self, call: ast.Call, steps: int) -> set[str]:
        """Return the names that a call in a condition reads, if it is of a kind that goes by their values."""
        match call:
            case ast.Call(func=ast.Attribute(attr="col"), args=[ast.Constant(value=str(name))]):
                return {name}
            case ast.Call(func=ast.Attribute(attr=name, value=receiver)) if _BY_VALUE.fullmatch(name):
                return self._of_all([receiver, *call.args], steps)
            case ast.Call(func=ast.Name(id=name)) if _BY_VALUE.fullmatch(name):
                return self._of_all(call.args, steps)
        return set()

    def _follow(self, node: ast.AST, name: str, steps: int, *, is_column: bool) -> set[str]:
        value = self._origins.value_before(node, name, is_column=is_column) if steps else None
        return {name} if value is None else {name} | self._of_value(value, steps - 1)
