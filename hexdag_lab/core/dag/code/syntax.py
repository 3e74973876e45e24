"""Reads Python text without running it: its syntax tree, its lines, and the names that it binds and uses.

Python's `symtable` decides which names are global.
"""

from __future__ import annotations

import ast
import builtins
import re
import symtable
import warnings
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from copy import deepcopy
from functools import lru_cache
from itertools import groupby
from types import CodeType
from typing import Any, NamedTuple, cast

from hexdag_lab.core.base.canon import canonical

ImportStatement = ast.Import | ast.ImportFrom
Function = ast.FunctionDef | ast.AsyncFunctionDef
_LINE = re.compile(r"[^\r\n]*(?:\r\n?|\n)|[^\r\n]+")
QUERIED = re.compile(r"(?<![\w.])@([^\W\d]\w*)")  #: a variable in a query of pandas
_PREDEFINED = frozenset({*vars(builtins), "__builtins__", "__annotations__", "__class__", "display"}) - {"_"}


class TextNames(NamedTuple):
    """The global names of a text.

    Attributes:
        used: Those that it loads and does not bind, also builtins.
        required: Those of them that somebody else has to define. None are if it has `import *`.
        mentioned: Those in query strings, such as "age > @LIMIT".
        assigned: Those that its functions assign with `global`.
        bound: Those that it binds at its top level.
        loaded: All that it loads.
    """

    used: frozenset[str]
    required: frozenset[str]
    mentioned: frozenset[str]
    assigned: frozenset[str]
    bound: frozenset[str]
    loaded: frozenset[str]


# -- texts


def parsed(text: str) -> ast.Module:
    """Parse a text without printing warnings about it. Raises `SyntaxError`."""
    try:
        with warnings.catch_warnings(action="ignore"):
            return ast.parse(text)
    except (ValueError, RecursionError, MemoryError) as error:
        raise SyntaxError(str(error) or "it is nested too deeply") from error


def tree_or_none(text: str | bytes) -> ast.Module | None:
    """Return the syntax tree of a text; None if it is not valid Python."""
    try:
        return ast.parse(text)
    except SyntaxError, ValueError, RecursionError, MemoryError:
        return None


def body_of(text: str | bytes) -> list[ast.stmt]:
    """Return the top-level statements of a text; none if it is not valid Python."""
    tree = tree_or_none(text)
    return [] if tree is None else tree.body


def lines_of(text: str) -> list[str]:
    """Return the lines as Python counts them, with their ends."""
    return _LINE.findall(text)


def with_replaced(text: str, expressions: Mapping[ast.expr, str]) -> str:
    """Return a text with new texts in place of some expressions of its syntax tree, which may span lines."""
    lines = [line.encode("utf-8", "surrogatepass") for line in lines_of(text)]  # the tree's columns count bytes
    # The last expression comes first, so that the positions of the others stay valid.
    for old in sorted(expressions, key=lambda node: (node.lineno, node.col_offset), reverse=True):
        first, last = old.lineno - 1, (old.end_lineno or 1) - 1
        new = expressions[old].encode("utf-8", "surrogatepass")
        lines[first : last + 1] = [lines[first][: old.col_offset] + new + lines[last][old.end_col_offset :]]
    return b"".join(lines).decode("utf-8", "surrogatepass")


def last_line(statement: ast.stmt, lines: Sequence[str]) -> int:
    """Return the number of a statement's last line. Comments that follow a block, indented as its body, count too."""
    end = statement.end_lineno or statement.lineno
    for number, line in enumerate(lines[end:], start=end + 1):
        if hasattr(statement, "body") and line.lstrip().startswith("#") and line.index("#") > statement.col_offset:
            end = number  # a comment inside the block
        elif line.strip():  # code, or a comment outside the block
            break
    return end


def compiled(module: ast.Module) -> CodeType | None:
    """Return the code of a module; None if it cannot be compiled."""
    try:
        return cast(CodeType, compile(module, "<source>", "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT, dont_inherit=True))
    except SyntaxError, ValueError, RecursionError:
        return None


def first_line(node: ast.stmt) -> int:
    """Return the number of a statement's first line, which may be that of a decorator."""
    decorators: list[ast.expr] = getattr(node, "decorator_list", [])
    return min([node.lineno, *(decorator.lineno for decorator in decorators)])


def is_node(decorator: ast.expr) -> bool:
    """Return whether a decorator is `@node` or `@anything.node`, with or without arguments."""
    function = decorator.func if isinstance(decorator, ast.Call) else decorator
    if isinstance(function, ast.Attribute):
        return function.attr == "node"
    return isinstance(function, ast.Name) and function.id == "node"


def lines_of_node_decorators(definition: Function | ast.ClassDef) -> set[int]:
    """Return the numbers of the lines that a definition's `@node` takes."""
    decorators = filter(is_node, definition.decorator_list)
    return {number for part in decorators for number in range(part.lineno, (part.end_lineno or part.lineno) + 1)}


# -- statements


def has_no_effect(statement: ast.stmt) -> bool:
    """Return whether a statement does nothing outside the main module: a docstring, or `if __name__ == …`."""
    if isinstance(statement, ast.If):
        return not statement.orelse and ast.unparse(statement.test) == "__name__ == '__main__'"
    return isinstance(statement, ast.Expr) and isinstance(statement.value, ast.Constant)


def assigned(statement: ast.AST) -> ast.expr | None:
    """Return the right side of `name = …`; None for any other statement."""
    match statement:
        case ast.Assign(targets=[ast.Name()], value=value) | ast.AnnAssign(target=ast.Name(), value=value):
            return value
    return None


def bound_by(statement: ast.AST) -> list[str]:
    """Return the names that a definition, an import or an assignment spells out, in order: "a.b" for `import a.b`."""
    match statement:
        case ast.FunctionDef(name) | ast.AsyncFunctionDef(name) | ast.ClassDef(name):
            return [name]
        case ast.Import(names=aliases) | ast.ImportFrom(names=aliases):
            return [alias.asname or alias.name for alias in aliases]
        case ast.Assign(targets=targets):
            return [name.id for name in name_nodes(*targets) if isinstance(name.ctx, ast.Store)]
        case ast.AnnAssign(target=ast.Name(id=name), value=ast.expr()) | ast.TypeAlias(name=ast.Name(id=name)):
            return [name]
    return []


def written_defaults(args: ast.arguments) -> dict[str, ast.expr | None]:
    """Return the named parameters of a function in order, each with the expression for its default, if any."""
    positional = [*args.posonlyargs, *args.args]
    required_count = len(positional) - len(args.defaults)  # the defaults belong to the last positional parameters
    defaults = [None] * required_count + args.defaults + args.kw_defaults
    return {arg.arg: default for arg, default in zip([*positional, *args.kwonlyargs], defaults, strict=True)}


def single_imports(statement: ImportStatement) -> dict[str, str]:
    """Return one import statement for each name: {"a": "import a", "c": "import b as c"} for `import a, b as c`."""
    prefix = (
        "import"
        if isinstance(statement, ast.Import)
        else f"from {'.' * statement.level}{statement.module or ''} import"
    )
    return {alias.asname or alias.name: f"{prefix} {ast.unparse(alias)}" for alias in statement.names}


def required_imports(tree: ast.AST) -> Iterator[ImportStatement]:
    """Yield the absolute imports of a text, except optional ones: those in a `try` that has an `except`."""
    stack = [tree]
    while stack:
        node = stack.pop()
        if isinstance(node, ast.Import) or (isinstance(node, ast.ImportFrom) and not node.level):
            yield node
        elif not (isinstance(node, ast.Try) and node.handlers):
            stack += ast.iter_child_nodes(node)


def packages_in(tree: ast.AST) -> set[str]:
    """Return the top-level packages that a text needs: "a" for `import a.b` or `from a.b import c`."""
    return {
        str(node.module if isinstance(node, ast.ImportFrom) else alias.name).partition(".")[0]
        for node in required_imports(tree)
        for alias in node.names
    }


def global_statements(body: Iterable[ast.AST], *, in_loops: bool) -> Iterator[ast.stmt]:
    """Yield the statements that run at a module's top level. `if`, `try` and `with` give their content instead.

    With `in_loops`, so do `for` and `while`. Without it, a loop is yielded as one statement."""
    for node in body:
        is_block = isinstance(node, ast.If | ast.Try | ast.TryStar | ast.ExceptHandler | ast.With | ast.AsyncWith)
        if is_block or (in_loops and isinstance(node, ast.For | ast.AsyncFor | ast.While)):
            yield from global_statements(ast.iter_child_nodes(node), in_loops=in_loops)
        elif isinstance(node, ast.stmt):
            yield node


def run_at_once(node: ast.AST, *, annotations: bool = False) -> Iterator[ast.AST]:
    """Yield the nodes of a statement that run when it does, so not the bodies of its functions and lambdas.

    Type annotations are only included with `annotations`."""
    stack = [node]
    while stack:
        part = stack.pop()
        yield part
        for field, value in ast.iter_fields(part):
            is_function_body = field == "body" and isinstance(part, Function | ast.Lambda)
            is_skipped_annotation = field in ("annotation", "returns") and not annotations
            if not (is_function_body or is_skipped_annotation):
                children = value if isinstance(value, list) else [value]
                stack += [child for child in children if isinstance(child, ast.AST)]


# -- expressions


def name_nodes(*trees: ast.AST) -> list[ast.Name]:
    """Return all names in some trees, whether they are read or assigned."""
    return [part for tree in trees for part in ast.walk(tree) if isinstance(part, ast.Name)]


def string_of(node: ast.AST) -> str | None:
    """Return the value of a string literal; None for anything else."""
    return node.value if isinstance(node, ast.Constant) and isinstance(node.value, str) else None


def attribute_access(node: ast.AST, *, by_getattr: bool) -> tuple[ast.AST, str] | None:
    """Return (the node of `a`, "b") for `a.b`; None for any other expression.

    With `by_getattr`, `getattr(a, "b")` and `hasattr(a, "b")` count as `a.b`."""
    match node:
        case ast.Attribute(value=owner, attr=name):
            return owner, name
        case ast.Call(ast.Name("getattr" | "hasattr"), [owner, ast.Constant(str(name)), *_]) if by_getattr:
            return owner, name
    return None


def attribute_chain(node: ast.AST, *, by_getattr: bool = False) -> tuple[str, ...]:
    """Return ("a", "b", "c") for `a.b.c`; () if the expression does not begin with a name.

    With `by_getattr`, `getattr(a, "b")` counts as `a.b`."""
    attributes: list[str] = []
    while access := attribute_access(node, by_getattr=by_getattr):
        node, name = access
        attributes.append(name)
    return (node.id, *reversed(attributes)) if isinstance(node, ast.Name) else ()


def root_of(expression: ast.expr, *, through_calls: bool = False) -> str:
    """Return the name with which `a.b[0].c` begins, or with `through_calls` also `a().b`; "" if there is none."""
    while isinstance(expression, ast.Attribute | ast.Subscript) or (through_calls and isinstance(expression, ast.Call)):
        expression = expression.func if isinstance(expression, ast.Call) else expression.value
    return expression.id if isinstance(expression, ast.Name) else ""


# -- scopes


@lru_cache(maxsize=4096)
def names_in(text: str) -> TextNames:
    """Return the global names that a text reads and binds, and those that it needs from outside. Raises `SyntaxError`.

    `y = len(x)` binds y. It uses len and x, and of these it requires x, since Python defines len."""
    top_level, globals_in_functions = _global_symbols(text)
    bound = _assigned_names(top_level)
    assigned_with_global = _assigned_names(globals_in_functions)
    read = frozenset(symbol.get_name() for symbol in (*top_level, *globals_in_functions) if symbol.is_referenced())
    from_outside = read - bound

    parts = list(ast.walk(parsed(text)))
    has_star_import = any(isinstance(part, ast.alias) and part.name == "*" for part in parts)  # may define any name
    in_query_strings = frozenset(word for part in parts for word in QUERIED.findall(string_of(part) or ""))
    return TextNames(
        used=from_outside,
        required=frozenset() if has_star_import else from_outside - _PREDEFINED - assigned_with_global,
        mentioned=in_query_strings - bound,  # LIMIT in `frame.query("age > @LIMIT")`
        assigned=assigned_with_global,
        bound=bound,
        loaded=read,
    )


def _global_symbols(text: str) -> tuple[list[symtable.Symbol], list[symtable.Symbol]]:
    """Return the symbols at the top level of a text, and the global symbols in all of its functions and classes."""
    with warnings.catch_warnings(action="ignore"):
        module_table = symtable.symtable(text, "<text>", "exec")
    inner_tables = list(module_table.get_children())
    for table in inner_tables:  # grows during the loop
        inner_tables += table.get_children()
    inner_globals = [symbol for table in inner_tables for symbol in table.get_symbols() if _is_global(symbol)]
    # The table also has the x of `[… for x in …]`, and a helper of annotations. Neither is a variable of the text.
    symbols = (symbol for symbol in module_table.get_symbols() if not symbol.is_comp_iter())
    return [symbol for symbol in symbols if symbol.get_name() != "__conditional_annotations__"], inner_globals


def _assigned_names(symbols: Iterable[symtable.Symbol]) -> frozenset[str]:
    return frozenset(symbol.get_name() for symbol in symbols if symbol.is_assigned() or symbol.is_imported())


def _is_global(symbol: symtable.Symbol) -> bool:
    """Return whether a name in a function is global."""
    # `is_global` alone is not enough: Python mistakes a function named "top" for the module, and calls its
    # local variables global too.
    return symbol.is_declared_global() or (symbol.is_global() and not symbol.is_local())


def global_names(text: str) -> frozenset[str]:
    """Return the global names that a text reads; none if it is not valid Python."""
    with suppress(SyntaxError):
        return names_in(text).loaded
    return frozenset()


def is_local(node: ast.AST, around: Iterable[ast.AST]) -> bool:
    """Return whether a node is a name that refers to a local variable. `around` are the nodes that enclose it."""
    if not isinstance(node, ast.Name):
        return False
    functions = [tree for tree in around if isinstance(tree, Function | ast.Lambda)]
    for function in functions:
        try:
            globals_read = names_in(ast.unparse(function)).loaded
        except SyntaxError, RecursionError:  # one with `nonlocal` is not valid alone; the function around it decides
            continue
        if node.id not in globals_read:
            return True
    return False


def bindings(text: str) -> dict[str, str]:
    """Return the names that a text binds at its top level, each with its statement as `ast.unparse` writes it.

    The result is empty if the text is not valid Python."""
    statements: dict[str, str] = {}
    with suppress(SyntaxError, ValueError, RecursionError):
        for statement in body_of(text):
            if isinstance(statement, ImportStatement):
                statements |= single_imports(statement)
            else:
                normal = ast.unparse(statement)
                statements |= dict.fromkeys(sorted(names_in(normal).bound), normal)
        return statements
    return {}


def only_in_annotations(text: str) -> set[str]:
    """Return the names that a valid text has in annotations, and nowhere else."""
    tree = parsed(text)
    annotations = (getattr(part, field, None) for part in ast.walk(tree) for field in ("annotation", "returns"))
    inside = set(name_nodes(*filter(None, annotations)))
    outside = set(name_nodes(tree)) - inside
    return {name.id for name in inside} - {name.id for name in outside}


# -- trees as bytes, for digests

_SKIPPED_FIELDS = frozenset({"ctx", "type_comment", "kind"})


class _Punctuation(bytes):
    """Punctuation in the output of `tree_bytes`, as opposed to constants of the tree."""


def tree_bytes(tree: ast.AST) -> bytes:
    """Return a syntax tree as bytes for hashing, like `Name(id=…)`. They are equal on all versions of Python.

    Layout and docstrings are left out, and so are the decorators of `tree` itself if it is a function."""
    outer_function = None if isinstance(tree, ast.ClassDef) else tree
    output: list[bytes] = []
    # What is still to be written, the next item last. A tree can be too deep for recursion.
    stack: list[Any] = [tree]
    while stack:
        item = stack.pop()
        if type(item) is _Punctuation:  # ready to be written, unlike a bytes literal in the code
            output.append(item)
        elif isinstance(item, ast.AST):  # push `Type(field=value…)`, from right to left
            stack.append(_Punctuation(b")"))
            for name in sorted(item._fields, reverse=True):
                if name in _SKIPPED_FIELDS or (name == "decorator_list" and item is outer_function):
                    continue
                value = _hashed_field(item, name)
                if value is not None and value != []:  # skips the empty fields that newer Pythons add
                    stack += [value, _Punctuation(name.encode() + b"=")]
            stack.append(_Punctuation(type(item).__name__.encode() + b"("))
        elif isinstance(item, list):  # push `[items…]`, from right to left
            stack += [_Punctuation(b"]"), *reversed(item), _Punctuation(b"[")]
        else:  # an identifier or the value of a literal
            output.append(b"..." if item is Ellipsis else canonical(item))
    return b"".join(output)


def _hashed_field(node: ast.AST, name: str) -> Any:
    """Return the field `name` of a syntax node, without the differences that must not change a hash.

    A body loses its docstring. Python versions parse f-strings differently, so these are brought into one form."""
    value: Any = getattr(node, name, None)
    if name == "body" and isinstance(node, Function | ast.ClassDef):
        if ast.get_docstring(node, clean=False) is None:
            return value
        return value[1:] or [ast.Pass()]  # a body with only a docstring counts as `pass`
    if name == "values" and isinstance(node, ast.JoinedStr):
        return _f_string_parts(value)
    if name == "format_spec" and isinstance(value, ast.JoinedStr) and not _f_string_parts(value.values):
        return None  # an empty format, as in f"{x:}", counts as none
    return value


def _f_string_parts(values: list[ast.expr]) -> list[ast.expr]:
    """Return the parts of an f-string as in Python 3.12: no empty text, and adjacent texts merged."""
    parts: list[ast.expr] = []
    for is_text, run in groupby(values, key=lambda value: isinstance(value, ast.Constant)):
        if not is_text:
            parts += run
        elif text := "".join(str(constant.value) for constant in cast("Iterable[ast.Constant]", run)):
            parts.append(ast.Constant(text))
    return parts


def copy_tree[Tree: ast.AST](tree: Tree) -> Tree:
    """Return a deep copy of a syntax tree, which shares its operators and contexts, as all parsed trees do.

    IPython's tracebacks give those a `parent`, through which `deepcopy` alone would copy whole other modules."""
    shared_kinds = ast.expr_context | ast.operator | ast.boolop | ast.unaryop | ast.cmpop
    return deepcopy(tree, {id(node): node for node in ast.walk(tree) if isinstance(node, shared_kinds)})
