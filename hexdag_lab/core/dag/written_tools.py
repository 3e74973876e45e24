"""Takes the `ToolMark` of each tool that is spelled out in a node's stored text.

These stand in where there are no live objects to compare: for a tool that is made inside a function, for code that was
proposed as text, and for a version that an earlier release has stored.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable, Iterator, Mapping
from copy import copy
from functools import lru_cache

from hexdag_lab.core.base.canon import digest

from .code.display.exported_clients import runnable_text
from .code.source.definitions import MARK_SIZE, Definition, GlobalName, NodeSource, ToolMark, needed
from .code.syntax import Function, attribute_chain, bound_by, global_names, string_of, tree_or_none, written_defaults

_WORD = re.compile(r"\w+")


@lru_cache(maxsize=256)
def written_tools(source: NodeSource) -> tuple[ToolMark, ...]:
    """Return a mark for each use of `hx.tool` in a source."""
    known = {part.place: part for part in source.definitions}
    marks: list[ToolMark] = []
    for part in source.definitions:
        if "tool" in part.text and (tree := tree_or_none(runnable_text(part))) is not None:
            try:
                marks += _ToolText(part, tree, known).marks()
            except RecursionError:  # no code of an agent may keep a proposal from opening
                continue
    return tuple(marks)


class _ToolText:
    """The text of one definition."""

    def __init__(self, part: Definition, tree: ast.Module, known: Mapping[GlobalName, Definition]) -> None:
        self._part, self._known = part, known
        self._nodes = list(ast.walk(tree))

    def marks(self) -> Iterator[ToolMark]:
        """Yields a `ToolMark` for each use of `hx.tool` in the text, as a decorator or as a call."""
        for node in self._nodes:
            if isinstance(node, Function):
                bare = copy(node)
                bare.decorator_list = []
                yield from (self._mark(use, node.name, bare) for use in node.decorator_list if self._is_mark(use))
            elif isinstance(node, ast.Call) and node.args and self._is_mark(node.func):
                use = node.func if isinstance(node.func, ast.Call) else node  # `hx.tool(approve=True)(pay)`
                name = attribute_chain(node.args[0]) or ("a tool",)
                yield self._mark(use, name[-1], node.args[0])

    def _is_mark(self, use: ast.expr) -> bool:
        """Whether `use` is our `hx.tool`, and not a framework's decorator of the same name."""
        names = attribute_chain(use.func if isinstance(use, ast.Call) else use)
        if names[-1:] != ("tool",):
            return False
        imported = self._known.get((self._part.module, names[0]))
        return names[0] in ("hx", "hexdag_lab") or (imported is not None and "hexdag_lab" in imported.text)

    def _mark(self, use: ast.expr, name: str, function: ast.AST) -> ToolMark:
        """Builds the `ToolMark` for one use of `hx.tool`, from its `name=`, `read_only=` and `approve=`."""
        options = {keyword.arg: keyword.value for keyword in use.keywords} if isinstance(use, ast.Call) else {}
        if "name" in options:
            name = string_of(options["name"]) or name
        if "read_only" in options and ast.unparse(options["read_only"]) == "True":
            return ToolMark(name)
        code, _ = self._read([function])
        approve = options.get("approve") or options.get(None)  # it may be among `**options`
        if approve is None or ast.unparse(approve) == "False":
            return ToolMark(name, code=code)
        rule, reads = self._read(filter(None, [approve, options.get("read_only")]))
        return ToolMark(name, rule, code, reads)

    def _read(self, roots: Iterable[ast.AST]) -> tuple[str, tuple[str, ...]]:
        """Return the digest of some code with all that it uses, and the names that it takes from outside."""
        texts = list(map(ast.unparse, roots))
        names = set[str]()
        for text in texts:  # grows during the loop
            for name in sorted(global_names(text) - names):
                names.add(name)
                texts += map(ast.unparse, self._bindings_of(name))
        words = set(_WORD.findall(" ".join(texts)))  # `settings.LIMIT` has a place of its own
        places = sorted(place for place in self._part.uses if place[1] in words)
        for used in needed(places, self._known):
            tree = tree_or_none(runnable_text(used))
            texts.append(used.text if tree is None else ast.unparse(tree))
            names.add(used.name)
        names.update(re.findall(r"\.(\w+)\b", " ".join(texts)))
        return digest(*(text.encode(errors="replace") for text in texts))[:MARK_SIZE].hex(), tuple(sorted(names))

    def _bindings_of(self, name: str) -> Iterator[ast.AST]:
        """Yield what gives a name its value within this definition, as in the function around a tool."""
        for node in self._nodes:
            if name in bound_by(node):
                yield node
            elif isinstance(node, ast.arguments) and (default := written_defaults(node).get(name)):
                yield default
