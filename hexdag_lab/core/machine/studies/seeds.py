"""Recognises a change that only picks other seeds.

An interval over rows cannot: one seed really gives a better model than another, but not a better method.
"""

from __future__ import annotations

import ast
import re

from ...dag.changeset import Changeset
from ...dag.code_text import SOURCE, is_text, own_params
from ...dag.dag import Dag
from ...dag.node import NodeSpec

_SEED = re.compile(r"(?i:(?:^|_)(?:seed|random_?state|rng|prngkey))$|^Random$")


def only_seeds(dag: Dag, change: Changeset) -> bool:
    """Whether a change leaves code and parameters the same, apart from values that are named like seeds."""
    if change.empty or change.added or change.removed or change.edges:
        return False
    return all(node.new is not None and _same(dag.nodes[name], node.new) for name, node in change.nodes.items())


def _same(old: NodeSpec, new: NodeSpec) -> bool:
    values = [{key: spec.data[key] for key in own_params(spec) if not _is_seed(key)} for spec in (old, new)]
    same_code = not is_text(new) or ((text := _seedless(old)) is not None and text == _seedless(new))
    return values[0] == values[1] and same_code


def _is_seed(name: str | None) -> bool:
    return name is not None and _SEED.search(name) is not None


def _seedless(spec: NodeSpec) -> str | None:
    """A node's own text without seeds, comments and the imports above its function; None if it is not known."""
    source = spec.source
    own = [part.text for part in source.definitions if part.place == (source.module, source.call)] if source else []
    texts = [str(spec.params[SOURCE])] if is_text(spec) else own
    try:
        body = _WithoutSeeds().visit(ast.parse(texts[0])).body if texts else []
    except (SyntaxError, ValueError, RecursionError):
        return None
    return "".join(ast.dump(part) for part in body if not isinstance(part, ast.Import | ast.ImportFrom)) or None


class _WithoutSeeds(ast.NodeTransformer):
    def visit_Call(self, node: ast.Call) -> ast.AST:
        if _is_seed(getattr(node.func, "attr", None) or getattr(node.func, "id", None)):
            node.args = []
        node.keywords = [keyword for keyword in node.keywords if not _is_seed(keyword.arg)]
        return self.generic_visit(node)

    def visit_Assign(self, node: ast.Assign) -> ast.AST | None:
        named = all(isinstance(target, ast.Name) and _is_seed(target.id) for target in node.targets)
        return None if named and isinstance(node.value, ast.Constant) else self.generic_visit(node)

    def visit_arguments(self, node: ast.arguments) -> ast.AST:
        plain = [*node.posonlyargs, *node.args]
        defaults = [*[None] * (len(plain) - len(node.defaults)), *node.defaults, *node.kw_defaults]
        pairs = zip([*plain, *node.kwonlyargs], defaults, strict=True)
        kept = [(ast.arg(arg.arg), default) for arg, default in pairs if not _is_seed(arg.arg)]
        return ast.arguments(
            [], [], node.vararg, [arg for arg, _ in kept], [value for _, value in kept], node.kwarg, []
        )

    def visit_Expr(self, node: ast.Expr) -> ast.AST | None:
        return None if isinstance(node.value, ast.Constant) else self.generic_visit(node)  # a docstring
