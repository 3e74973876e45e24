"""Recognises a change that only picks other seeds.

An interval over rows cannot: one seed really gives a better model than another, but not a better method.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Container, Iterable, Mapping
from contextlib import suppress
from dataclasses import replace
from typing import Any, NamedTuple

from hexdag_lab.core.base.typed import Typed
from hexdag_lab.core.dag.cells import statements_of
from hexdag_lab.core.dag.code.source.text_nodes import is_text, own_data
from hexdag_lab.core.dag.code.syntax import Function, written_defaults
from hexdag_lab.core.dag.node import SOURCE, NodeSpec

_SEED = re.compile(
    r"(?i:(?:^|[_.-])(?:(?:random|pythonhash)?seed|random[_-]?state|rng|prngkey)(?:_?(?:\d+|all|everything|value))?)$"
    r"|^(?:Random|SeedSequence|PCG64|PCG64DXSM|MT19937|Philox|SFC64)$"
)
_SEEDS = re.compile(r"(?i)(?:^|_)(?:seeds|random_states)$")
_SETTERS = ("update", "setdefault", "set_params")  #: methods that do nothing else than to store their arguments
_UNREADABLE = (SyntaxError, ValueError, TypeError, RecursionError, MemoryError)


class _Code(NamedTuple):
    """A node's own text without seeds, comments and imports.

    Attributes:
        tree: The text as a syntax tree, without the parameters that have `defaults`.
        defaults: The default values that are written out.
        seeds: The variables that it uses only as seeds.
    """

    tree: str
    defaults: Mapping[str, Any]
    seeds: frozenset[str]


def is_same_function(old: NodeSpec, new: NodeSpec) -> bool:
    """Return whether two nodes have the same code and parameters, apart from seeds."""
    before = _code_of(old)
    after = _code_of(new) if is_text(new) else before
    if is_text(new) and not (before.tree and before.tree == after.tree):
        return False
    return _values(old, before) == _values(new, after)


def dump_without_seeds(texts: Iterable[str]) -> str:
    """Return the syntax of some cells without seeds, imports and plain prints; "" if it cannot be read."""
    try:
        tree, _ = _without_seeds(_without_prints(texts))
    except _UNREADABLE:
        return ""
    return _dump_without_imports(tree)


def dump_with_seeds(texts: Iterable[str]) -> str:
    """Return the same as `dump_without_seeds`, but with the seeds."""
    try:
        return _dump_without_imports(_without_prints(texts))
    except _UNREADABLE:
        return ""


def _without_prints(texts: Iterable[str]) -> ast.Module:
    statements = [statement for text in texts for statement in statements_of(text)]
    tree: ast.Module = _WithoutPrints().visit(ast.Module(statements, []))
    return tree


def _dump_without_imports(tree: ast.Module) -> str:
    return "".join(ast.dump(part) for part in tree.body if not isinstance(part, ast.Import | ast.ImportFrom))


def _without_seeds(tree: ast.Module) -> tuple[ast.Module, frozenset[str]]:
    """Remove the seeds from a tree, and return it with the variables that it used only as seeds."""
    variables = _loaded(tree)
    tree = _WithoutSeeds().visit(tree)
    seeds = variables - _loaded(tree)
    return _WithoutSeeds(seeds).visit(tree), seeds


def _values(spec: NodeSpec, code: _Code) -> dict[str, Any]:
    """The values that a node's function gets, without seeds."""
    values = {**code.defaults, **own_data(spec)}
    kept = _seedless({name: value for name, value in values.items() if name not in code.seeds}) or {}
    unset = {
        name for name, value in kept.items() if value is None and (name in code.defaults or values[name] is not None)
    }
    return {name: value for name, value in kept.items() if name not in unset}


def _seedless(value: Any) -> Any:
    """Plain data without the seeds in it, at any depth. A dict of nothing but seeds is like None."""
    if isinstance(value, Typed):
        return replace(value, data=_seedless(value.data), fields=_seedless(value.fields))
    if isinstance(value, list | tuple):
        return [_seedless(item) for item in value]
    if not isinstance(value, Mapping):
        return value
    kept = {key: _seedless(item) for key, item in value.items() if not is_seed(key)}
    for key, item in kept.items():
        if _is_seeds(key) and isinstance(item, list):  # more of them make a larger ensemble
            kept[key] = len(item)
    return kept or None


def is_seed(name: object) -> bool:
    """Return whether a name is that of a seed, as `random_state` is."""
    return isinstance(name, str) and _SEED.search(name) is not None


def _is_seeds(name: object) -> bool:
    return isinstance(name, str) and _SEEDS.search(name) is not None


def _code_of(spec: NodeSpec) -> _Code:
    """A node's code in a form to compare, with its seeds and defaults set apart; empty if its text is not known."""
    source = spec.source
    parts = {part.name: part.text for part in source.definitions if part.module == source.module} if source else {}
    entry = spec.code.name if source is None else source.call
    try:
        tree = ast.parse(str(spec.params.get(SOURCE, "")) if is_text(spec) else parts.get(entry, ""))
        tree, seeds = _without_seeds(tree)
    except _UNREADABLE:
        return _Code("", {}, frozenset())
    functions = [part for part in tree.body if isinstance(part, Function) and part.name == entry]
    defaults = _take_defaults(functions[0].args, parts) if functions else {}
    for function in functions:
        # proposed text is named after the node, and the user's function may not be
        function.name, function.returns = "", None
    body = (part for part in tree.body if not isinstance(part, ast.Import | ast.ImportFrom))
    return _Code("".join(map(ast.dump, body)), defaults, seeds)


def _loaded(tree: ast.AST) -> frozenset[str]:
    return frozenset(part.id for part in ast.walk(tree) if isinstance(part, ast.Name) and type(part.ctx) is ast.Load)


def _take_defaults(arguments: ast.arguments, constants: Mapping[str, str]) -> dict[str, Any]:
    """Remove the parameters whose defaults are written out, here or in a constant, and return these values."""
    defaults, kept = {}, []
    for argument, default in zip(arguments.kwonlyargs, arguments.kw_defaults, strict=True):
        text = "" if default is None else ast.unparse(default)
        with suppress(*_UNREADABLE):
            defaults[argument.arg] = ast.literal_eval(
                constants[text].partition(" = ")[2] if text in constants else text
            )
        if argument.arg not in defaults:
            kept.append((argument, default))
    arguments.kwonlyargs, arguments.kw_defaults = [pair[0] for pair in kept], [pair[1] for pair in kept]
    return defaults


def _name_of(node: ast.AST | None) -> object:
    """The last name in `seed`, `config.seed`, `params["seed"]` or `"seed"`."""
    match node:
        case ast.Name(id=name) | ast.Attribute(attr=name):
            return name
        case ast.Constant(value=key) | ast.Subscript(slice=ast.Constant(value=key)):
            return key
    return None


def _is_number(node: ast.AST | None) -> bool:
    """Whether an expression is a constant, or is computed from constants and seeds alone."""
    match node:
        case ast.BinOp(left=left, right=right):
            return _is_number(left) and _is_number(right)
        case ast.UnaryOp(operand=operand) | ast.Call(func=ast.Name(id="int" | "str"), args=[operand]):
            return _is_number(operand)
    return isinstance(node, ast.Constant) or is_seed(_name_of(node))


def _is_empty(node: ast.AST) -> bool:
    return isinstance(node, ast.Dict) and not node.keys


def _seeds_a_generator(call: ast.Call) -> bool:
    """Whether a call is like `torch.manual_seed(1)` or `default_rng(1)`, and not like `fit_with_seed(rows, 1)`."""
    named = is_seed(_name_of(call.func)) or ast.unparse(call.func).endswith("random.key")
    return named and len(call.args) <= 1


class _WithoutSeeds(ast.NodeTransformer):
    """Removes seeds from code, so that code with any seed and code without one are equal.

    `variables` hold seeds, whatever their names."""

    def __init__(self, variables: Container[str] = ()) -> None:
        self._variables = variables

    def visit_Call(self, node: ast.Call) -> ast.AST:
        if _seeds_a_generator(node):
            node.args = []
        elif node.args and isinstance(node.args[0], ast.Constant) and is_seed(node.args[0].value):
            node.args = node.args[:1]  # params.get("seed", 1)
        node.keywords = [keyword for keyword in node.keywords if not is_seed(keyword.arg)]
        self.generic_visit(node)
        node.keywords = [keyword for keyword in node.keywords if keyword.arg or not _is_empty(keyword.value)]
        if not (isinstance(node.func, ast.Name) and node.func.id == "dict") or len(node.args) > 1:
            return node
        keys = [None if keyword.arg is None else ast.Constant(keyword.arg) for keyword in node.keywords]
        values = [keyword.value for keyword in node.keywords]
        return self.visit_Dict(ast.Dict([*(None for _ in node.args), *keys], [*node.args, *values]))

    def visit_Dict(self, node: ast.Dict) -> ast.AST:
        pairs = zip(node.keys, node.values, strict=True)
        kept = [(key, value) for key, value in pairs if not (isinstance(key, ast.Constant) and is_seed(key.value))]
        node.keys, node.values = [key for key, _ in kept], [self.visit(value) for _, value in kept]
        return node.values[0] if node.keys == [None] else node  # {**params}

    def visit_BinOp(self, node: ast.BinOp) -> ast.AST:
        self.generic_visit(node)
        return node.left if isinstance(node.op, ast.BitOr) and _is_empty(node.right) else node

    def visit_Assign(self, node: ast.Assign) -> ast.AST | None:
        if all(map(self._holds_a_seed, node.targets)) and _is_number(node.value):
            return None
        if all(_is_seeds(_name_of(target)) for target in node.targets):
            node.value = _counted(node.value)
        return self.generic_visit(node)

    def visit_AnnAssign(self, node: ast.AnnAssign) -> ast.AST | None:
        return None if self._holds_a_seed(node.target) and _is_number(node.value) else self.generic_visit(node)

    def visit_For(self, node: ast.For | ast.comprehension) -> ast.AST:
        node.iter = _counted(node.iter) if self._holds_a_seed(node.target) else node.iter
        return self.generic_visit(node)

    visit_comprehension = visit_For

    def _holds_a_seed(self, target: ast.expr) -> bool:
        return is_seed(_name_of(target)) or (isinstance(target, ast.Name) and target.id in self._variables)

    def visit_arguments(self, node: ast.arguments) -> ast.AST:
        pairs = written_defaults(node).items()
        kept = [(name, default) for name, default in pairs if not (is_seed(name) or name in self._variables)]
        names = [ast.arg(name) for name, _ in kept]
        return self.generic_visit(ast.arguments([], [], node.vararg, names, [pair[1] for pair in kept], node.kwarg, []))

    def visit_Import(self, node: ast.Import) -> ast.AST | None:
        """Drops imports, except aliases: a package may be imported only to be seeded, and any other use shows."""
        node.names = [alias for alias in node.names if alias.asname and alias.asname not in self._variables]
        return node if node.names else None

    def visit_Expr(self, node: ast.Expr) -> ast.AST | None:
        self.generic_visit(node)
        match node.value:
            case ast.Constant():  # a docstring
                return None
            case ast.Call() as call if _seeds_a_generator(call):
                return None
            case ast.Call(func=ast.Attribute(attr=method), args=args, keywords=[]) if method in _SETTERS:
                return None if all(_is_empty(arg) or is_seed(_name_of(arg)) for arg in args) else node
        return node


class _WithoutPrints(ast.NodeTransformer):
    """Removes the prints that call nothing. They change no model, but would hide that a variable is only a seed."""

    def visit_Expr(self, node: ast.Expr) -> ast.AST | None:
        match [part for part in ast.walk(node) if isinstance(part, ast.Call | ast.NamedExpr)]:
            case [ast.Call(func=ast.Name(id="print"))]:
                return None
        return node


def _counted(seeds: ast.expr) -> ast.expr:
    """Replace a list of seeds by its length."""
    if isinstance(seeds, ast.List | ast.Tuple) and all(map(_is_number, seeds.elts)):
        return ast.Constant(len(seeds.elts))
    return seeds
