"""Rewrites the user's code so that it reports the value of each expression. Lines and columns stay."""

from __future__ import annotations

import ast
import re
from dataclasses import dataclass, field
from typing import Any, NamedTuple, TypeVar

from hexdag_lab.core.dag.code.syntax import Function, copy_tree
from hexdag_lab.judge.file_changes.history.own_calls import ENTRY_POINTS
from hexdag_lab.judge.plain_files.running.tracing.hooks import RawSite
from hexdag_lab.judge.plain_files.running.tracing.instrument import site_text

TRACER = "__hexdag_rows__"  #: the name of the tracer among the builtins
Tree = TypeVar("Tree", bound=ast.AST)
CodePosition = tuple[str, int | None, int | None]
"""A file, and the line and column at which an expression ends."""

_OBSERVED = (
    *(ast.Name, ast.Attribute, ast.Subscript, ast.Call, ast.Await, ast.Compare, ast.BoolOp, ast.BinOp, ast.IfExp),
    *(ast.List, ast.Tuple, ast.Dict, ast.ListComp, ast.DictComp),
)
_READS = re.compile(r"read_|[rR]eader|\bloads?\(|load_|\.split\(")
_COMPILED = re.compile(r"\b(n?jit|(gu)?vectorize|script|compile)\b")
#: A prompt may list the labels. These calls give the same whichever row has which.
_OF_ALL_LABELS = ("set", "frozenset", "unique", "len", "fromkeys")


@dataclass(eq=False)
class CodeStatement:
    """A simple statement, or the head of a compound one.

    Attributes:
        node: As the user has written it.
        parent: The statement that it is nested in.
    """

    node: ast.stmt
    file: str
    parent: CodeStatement | None
    sites: list[int] = field(default_factory=list)

    def enclosing(self) -> list[CodeStatement]:
        """Return the statements that it is nested in, the innermost first."""
        return [] if self.parent is None else [self.parent, *self.parent.enclosing()]

    def function(self) -> CodeStatement | None:
        """Return the function that it is in."""
        return next((outer for outer in self.enclosing() if isinstance(outer.node, Function)), None)


class ValueSite(NamedTuple):
    """An expression, a loop or a function.

    Attributes:
        counter: The variable that its value is added to; else "".
        is_item: Whether its value goes into a list, whose length may be a count of rows.
        is_base: Whether only a part of its value is used, as of `rows` in `rows[0]`.
        is_summarized: Whether only the set of its values, or their number, is used.
        is_read: Whether its value comes from a file, or stands in the code.
    """

    statement: CodeStatement
    node: ast.AST
    counter: str = ""
    is_item: bool = False
    is_base: bool = False
    is_summarized: bool = False
    is_read: bool = False

    @property
    def position(self) -> CodePosition:
        """Where it ends."""
        return position_of(self.statement.file, self.node)


def position_of(file: str, node: ast.AST) -> CodePosition:
    """Return where an expression ends, which a frame tells too."""
    return file, getattr(node, "end_lineno", None), getattr(node, "end_col_offset", None)


class CodeSites:
    """The statements and sites of one version. Each run of it gets the same numbers."""

    def __init__(self) -> None:
        self.sites: list[ValueSite] = []
        self.statements: list[CodeStatement] = []
        self._trees: dict[object, Any] = {}

    def instrument(self, tree: Tree, file: str, *, is_shown: bool = False) -> Tree:
        """Return a copy of a statement or a module that calls the tracer. `is_shown`: a notebook displays its value."""
        key = file, getattr(tree, "lineno", 0), getattr(tree, "col_offset", 0)
        if key not in self._trees:
            rewritten = _Rewriter(self, file, tree).rewrite()
            if is_shown and isinstance(rewritten, ast.Expr):
                rewritten.value = _hook("show", rewritten, rewritten.value)
            self._trees[key] = ast.fix_missing_locations(rewritten)
        instrumented: Tree = self._trees[key]
        return instrumented


class _Rewriter(ast.NodeTransformer):
    def __init__(self, code: CodeSites, file: str, tree: ast.AST) -> None:
        self._code = code
        self._file = file
        self._tree = copy_tree(tree)
        self._originals = dict(zip(ast.walk(self._tree), ast.walk(tree), strict=True))
        self._statement: CodeStatement | None = None
        self._roles: dict[ast.AST, dict[str, Any]] = {}
        self._untouched: set[ast.AST] = set()
        self._summarized: set[ast.AST] = set()

    def rewrite(self) -> Any:
        return self.visit(self._tree)

    def _site(self, node: ast.AST, **roles: Any) -> ast.expr:
        assert self._statement is not None
        self._statement.sites.append(len(self._code.sites))
        self._code.sites.append(ValueSite(self._statement, self._originals[node], **roles))
        return ast.Constant(self._statement.sites[-1])

    def visit(self, node: ast.AST) -> Any:
        """Wrap an expression in the hook that reports its value, if it is of a kind that is traced."""
        if node in self._untouched or isinstance(node, ast.pattern | ast.arg):
            return node
        if isinstance(node, ast.stmt):
            return self._visit_statement(node)
        roles = self._roles.get(node, {})
        is_load = isinstance(getattr(node, "ctx", ast.Load()), ast.Load)
        is_term = bool(roles.get("counter") or roles.get("is_item"))
        if not (is_load and (isinstance(node, _OBSERVED) or is_term)) or _has_slice(node):
            return super().visit(node)
        site = self._site(node, **roles, is_summarized=node in self._summarized, is_read=_is_read(node))
        return _hook("see", node, site, super().visit(node))

    def _visit_statement(self, node: ast.stmt) -> Any:
        """Register a statement, and rewrite it as the one to which its expressions belong."""
        original = self._originals[node]
        assert isinstance(original, ast.stmt)
        outer = self._statement
        self._statement = CodeStatement(original, self._file, outer)
        self._code.statements.append(self._statement)
        try:
            return super().visit(node)
        finally:
            self._statement = outer

    # -- statements

    def visit_FunctionDef(self, node: ast.FunctionDef | ast.AsyncFunctionDef) -> ast.AST:
        """Wrap a function's body in the hook that reports each call and its arguments."""
        if any(_COMPILED.search(ast.unparse(decorator)) for decorator in node.decorator_list):
            return node
        is_generator = any(isinstance(part, ast.Yield | ast.YieldFrom) for part in ast.walk(node))
        first = int(ast.get_docstring(node) is not None)
        body = [self.visit(statement) for statement in node.body[first:]]
        if body and not is_generator:  # a generator would keep its iteration open while others run
            parameters = [*node.args.posonlyargs, *node.args.args, *node.args.kwonlyargs]
            arguments = ast.Tuple([ast.Name(parameter.arg, ast.Load()) for parameter in parameters], ast.Load())
            invocation = ast.withitem(_hook("invoke", node, self._site(node), arguments))
            body = [ast.copy_location(ast.With([invocation], body), node)]
        node.body[first:] = body
        return node

    visit_AsyncFunctionDef = visit_FunctionDef

    def visit_ClassDef(self, node: ast.ClassDef) -> ast.AST:
        node.body = [self.visit(statement) for statement in node.body]
        return node

    def visit_AnnAssign(self, node: ast.AnnAssign) -> ast.AST:
        self._untouched.add(node.annotation)  # dataclasses read its text
        return self.generic_visit(node)

    def visit_AugAssign(self, node: ast.AugAssign) -> ast.AST:
        if isinstance(node.op, ast.Add):
            self._roles[node.value] = {"counter": ast.unparse(node.target)}
        return self.generic_visit(node)

    def visit_Assign(self, node: ast.Assign) -> ast.AST:
        match node:
            case ast.Assign([target], ast.BinOp(left, ast.Add(), right)) if ast.unparse(target) == ast.unparse(left):
                self._roles[right] = {"counter": ast.unparse(target)}
        return self.generic_visit(node)

    def visit_For(self, node: ast.For | ast.AsyncFor | ast.comprehension) -> ast.AST:
        items = node.iter
        site = self._site(items, is_read=_is_read(items), is_summarized=True)
        self.generic_visit(node)
        is_async = isinstance(node, ast.AsyncFor) or getattr(node, "is_async", False)
        node.iter = _hook("loop_async" if is_async else "loop", items, site, node.iter)
        return node

    visit_comprehension = visit_For

    def visit_AsyncFor(self, node: ast.AsyncFor) -> ast.AST:
        self.visit_For(node)
        return ast.copy_location(ast.With([ast.withitem(_hook("leaving", node))], [node]), node)

    def visit_While(self, node: ast.While) -> ast.AST:
        site = self._site(node)
        self.generic_visit(node)
        if node.orelse:
            return node
        stop = ast.If(ast.UnaryOp(ast.Not(), node.test), [ast.Break()], [])
        target = ast.Name(f"{TRACER}turn__", ast.Store())
        return ast.copy_location(ast.For(target, _hook("repeat", node, site), [stop, *node.body], []), node)

    # -- expressions

    def visit_Attribute(self, node: ast.Attribute | ast.Subscript) -> ast.AST:
        self._roles[node.value] = {"is_base": True}
        return self.generic_visit(node)

    visit_Subscript = visit_Attribute

    def visit_ListComp(self, node: ast.ListComp | ast.GeneratorExp) -> ast.AST:
        self._roles[node.elt] = {"is_item": True}
        return self.generic_visit(node)

    visit_GeneratorExp = visit_ListComp

    def visit_SetComp(self, node: ast.SetComp) -> ast.AST:
        self._summarized.update(ast.walk(node))
        return self.generic_visit(node)

    def visit_Call(self, node: ast.Call) -> ast.AST:
        """Route a call through the `call` hook, and mark what it appends or summarises."""
        name = callee_name(node)
        if name in ENTRY_POINTS and ast.unparse(node.func).count(".") == 1:  # the run must still see our own calls
            self._untouched.add(node.func)
            return self.generic_visit(node)
        if name in _OF_ALL_LABELS:
            self._summarized.update(part for argument in node.args for part in ast.walk(argument))
        if name == "append" and len(node.args) == 1 and not isinstance(node.args[0], ast.Starred):
            self._roles[node.args[0]] = {"is_item": True}
        text = site_text(node)
        raw: RawSite = (text, text, self._file, node.lineno, (node.end_lineno or 0, node.end_col_offset or 0), False)
        site = self._site(node)
        function = super().visit(node.func)
        self._untouched.add(node.func)
        self.generic_visit(node)
        node.func = _hook("call", node, site, ast.Constant(raw), function)  # type: ignore[arg-type]
        return node


def callee_name(node: ast.Call) -> str:
    """Return "mean" for `np.mean(x)`."""
    return str(getattr(node.func, "attr", None) or getattr(node.func, "id", ""))


def _has_slice(node: ast.AST) -> bool:
    return isinstance(node, ast.Tuple) and any(isinstance(part, ast.Slice) for part in node.elts)


def _is_read(node: ast.AST) -> bool:
    if isinstance(node, ast.List | ast.Tuple | ast.Dict):
        return not any(isinstance(part, ast.Name) for part in ast.walk(node))
    return isinstance(node, ast.Call) and _READS.search(ast.unparse(node)) is not None


def _hook(name: str, place: ast.AST, *arguments: ast.expr) -> ast.expr:
    function = ast.Attribute(ast.Name(TRACER, ast.Load()), name, ast.Load())
    return ast.copy_location(ast.Call(function, list(arguments), []), place)
