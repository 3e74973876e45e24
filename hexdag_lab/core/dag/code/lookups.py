"""What code looks up beyond the names that it loads: imports, `getattr`, `globals()[…]`, names in strings.

`nodes` is always a flat list of all nodes of a syntax tree, with parents before their children, as from `ast.walk`.
A "chain" is a name with the attributes that are read from it: ("a", "b", "c") for `a.b.c`. `string_of` gives the value
of a string literal, and None for an expression that is computed.
"""

from __future__ import annotations

import ast
import re
import sys
from collections.abc import Iterable, Iterator
from importlib.util import resolve_name
from typing import NamedTuple

from .own_code import package_of
from .syntax import QUERIED, Function, attribute_access, attribute_chain, string_of

ANY_NAME = ".*"  #: the pattern of a name that is computed as a whole
IMPORTED = ("",)  #: the path of a module that is imported, whether or not anything of it is used
WHOLE = ()  #: the path of a module of which any member may be used

WORD = re.compile(r"(?<![\w.])[^\W\d]\w*")
_TABLE = re.compile(r"\b(?:from|join)\s+(\w+)", re.IGNORECASE)  # DuckDB reads frames by their variables
_CALLED = re.compile(r"(?<![\w.])(\w+)(?:\.\w+)*\(")  # a formula, such as "y ~ np.log(x)", calls functions by name
_EVALUATORS = frozenset({("pd", "eval"), ("pandas", "eval"), ("ne", "evaluate"), ("numexpr", "evaluate")})


class Import(NamedTuple):
    """A use of an imported module. `path` are the attributes that are used; empty if the whole module may be."""

    module: str
    level: int
    path: tuple[str, ...]

    def then(self, path: tuple[str, ...]) -> Import:
        """Return this use with more attributes at the end of its path."""
        return self._replace(path=self.path + path)


class Lookups(NamedTuple):
    """The lookups of a piece of code.

    Attributes:
        chains: Each use of a name with all its attributes, also by `getattr`: ("helpers", "clean").
        imports: The uses of the modules that it imports.
        names: The globals that it certainly looks up by a string.
        guesses: Other words in its strings that may be globals.
        patterns: Regular expressions for the globals whose names it computes.
        evaluates: Whether it evaluates a computed string, in which any word may be a global.
        queries: Whether it passes a computed string to `query` or `eval` of some object.
    """

    chains: tuple[tuple[str, ...], ...] = ()
    imports: tuple[Import, ...] = ()
    names: frozenset[str] = frozenset()
    guesses: frozenset[str] = frozenset()
    patterns: tuple[str, ...] = ()
    evaluates: bool = False
    queries: bool = False

    @property
    def any(self) -> bool:
        """Whether the code imports anything, or may name globals in strings. `chains` alone do not count."""
        return bool(self.imports or self.names or self.guesses or self.evaluates or self.queries)


def lookups_in(tree: ast.AST) -> Lookups:
    """Return what some code uses of other modules, and which globals it names in strings, for certain or possibly.

    `globals()["a"]` and `eval("a + 1")` name `a` for certain. `globals()[f"clean_{x}"]` gives the pattern "clean_.*".
    The decorators of an outermost function do not run with it, and are left out."""
    decorators = tree.decorator_list if isinstance(tree, Function) else []
    nodes = [node for child in ast.iter_child_nodes(tree) if child not in decorators for node in ast.walk(child)]
    chains = sorted(set(_chains(nodes)))

    literal_keys, computed_keys = _literal_and_computed(_keys_of_globals(nodes))
    literal_code, computed_code = _literal_and_computed(_evaluated(nodes))
    _, computed_queries = _literal_and_computed(_queried(nodes))
    words_in_code = [word for code in literal_code for word in WORD.findall(code)]
    computes_names = bool(computed_keys or computed_code)
    return Lookups(
        chains=tuple(chains),
        imports=_uses_of_imports(nodes, chains),
        names=frozenset(literal_keys + words_in_code),
        guesses=_possible_globals(nodes, any_word=computes_names),
        patterns=tuple(sorted({_pattern(key) for key in computed_keys})),
        evaluates=computes_names,
        queries=bool(computed_queries),
    )


def _literal_and_computed(expressions: Iterable[ast.AST]) -> tuple[list[str], list[ast.AST]]:
    """Return the values of those expressions that are string literals, and all other expressions."""
    literals, computed = [], []
    for expression in expressions:
        text = string_of(expression)
        if text is None:
            computed.append(expression)
        else:
            literals.append(text)
    return literals, computed


def _uses_of_imports(nodes: list[ast.AST], chains: list[tuple[str, ...]]) -> tuple[Import, ...]:
    """Return the modules that code imports and the attributes that it uses of them, without the standard library."""
    uses = {*modules_imported(nodes), *_imported_by_call(nodes)}
    for alias, target in aliases_in(nodes):
        uses |= {target.then(chain[1:]) for chain in chains if chain[0] == alias}
    # A relative import, which has a `level`, is never one of the standard library.
    return tuple(sorted(use for use in uses if use.level or package_of(use.module) not in sys.stdlib_module_names))


def _possible_globals(nodes: list[ast.AST], *, any_word: bool) -> frozenset[str]:
    """Return the words in the code's strings that may name globals: "@word" in queries, and names in SQL and formulas.

    With `any_word`, every word counts. That is for code which computes names or code, perhaps from these strings."""
    docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
    strings = [text for node in nodes if node not in docstrings and (text := string_of(node))]
    word_pattern = WORD if any_word else QUERIED
    words = {word for text in strings for word in word_pattern.findall(text)}
    return frozenset({*words, *_in_other_languages(nodes, strings)})


def absolute(target: Import, package: str) -> str:
    """Return the full name of an imported module; empty if a relative import leads nowhere."""
    try:
        return resolve_name("." * target.level + target.module, package)
    except ImportError:
        return ""


def aliases_in(nodes: list[ast.AST]) -> Iterator[tuple[str, Import]]:
    """Yield the names that import statements bind, with what each stands for; "*" for an import of all names."""
    for node in nodes:
        if isinstance(node, ast.Import):
            for alias in node.names:
                module = alias.name if alias.asname else package_of(alias.name)  # `import a.b` binds `a`
                yield alias.asname or module, Import(module, level=0, path=WHOLE)
        elif isinstance(node, ast.ImportFrom):
            for alias in node.names:
                path = WHOLE if alias.name == "*" else (alias.name,)
                yield alias.asname or alias.name, Import(node.module or "", node.level, path)


def modules_imported(nodes: list[ast.AST]) -> Iterator[Import]:
    """Yield the modules that import statements run."""
    for node in nodes:
        if isinstance(node, ast.Import):
            yield from (Import(alias.name, 0, IMPORTED) for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            yield Import(node.module or "", node.level, IMPORTED)


def _imported_by_call(nodes: list[ast.AST]) -> Iterator[Import]:
    """Yield the modules that `import_module("name")` and `__import__("name")` import by a literal name."""
    for call in _calls_with_arguments(nodes):
        name = string_of(call.args[0])
        function = attribute_chain(call.func, by_getattr=True)
        if name and function and function[-1] in ("import_module", "__import__"):
            module = name.lstrip(".")
            yield Import(module, level=len(name) - len(module), path=WHOLE)  # the level is the number of leading dots


def _calls_with_arguments(nodes: list[ast.AST]) -> Iterator[ast.Call]:
    return (node for node in nodes if isinstance(node, ast.Call) and node.args)


def _chains(nodes: list[ast.AST]) -> Iterator[tuple[str, ...]]:
    """Yield each use of a name with all its attributes: ("a", "b", "c") for `a.b.c`, but not also ("a", "b")."""
    inside_longer_chain = set()
    for node in nodes:
        if access := attribute_access(node, by_getattr=True):
            left_of_dot, _ = access
            inside_longer_chain.add(left_of_dot)
    for node in nodes:
        if node in inside_longer_chain:
            continue
        chain = attribute_chain(node, by_getattr=True)
        if "__dict__" in chain[1:]:  # `a.__dict__` may reach any attribute, so it counts as a use of `a` itself
            yield chain[: chain.index("__dict__", 1)]
        elif chain:
            yield chain


def _is_globals(node: ast.AST) -> bool:
    """Return whether an expression is `globals()` or `sys.modules[__name__]`."""
    match node:
        case (
            ast.Call(func=ast.Name(id="globals"))
            | ast.Subscript(value=ast.Attribute(attr="modules"), slice=ast.Name(id="__name__"))
        ):
            return True
    return False


def _keys_of_globals(nodes: list[ast.AST]) -> Iterator[ast.AST]:
    """Yield the expression of each key that code looks up in `globals()`, such as `name` in `globals()[name]`.

    Any other use, such as `f(globals())`, may look up any key. It yields the call `globals()`, as a computed key."""
    handled = set()  # each `globals()` whose parent, which comes earlier in `nodes`, has matched a case below
    for node in nodes:
        match node:
            case ast.Subscript(value=namespace, slice=key) if _is_globals(namespace):
                handled.add(namespace)
                if isinstance(node.ctx, ast.Load):  # `globals()[key] = …` looks nothing up
                    yield key
            case (
                ast.Call(func=ast.Attribute(value=namespace, attr="get"), args=[key, *_])  # globals().get(key)
                | ast.Call(func=ast.Name(id="getattr"), args=[namespace, key, *_])  # getattr(this_module, key)
                | ast.Compare(left=key, comparators=[namespace])  # key in globals()
            ) if _is_globals(namespace):
                handled.add(namespace)
                yield key
            case ast.Call(func=ast.Name(id="eval" | "exec"), args=[_, namespace, *_]):
                handled.add(namespace)  # `eval(code, globals())` has no key; its names are found in the code
            case _ if _is_globals(node) and node not in handled:
                yield node


def _pattern(node: ast.AST) -> str:
    """Return a regular expression for the values of an expression: `clean_.*` for `f"clean_{kind}"`."""
    match node:
        case ast.Constant(value=str(text)):
            return re.escape(text)
        case ast.JoinedStr(values=pieces):
            pattern = "".join(map(_pattern, pieces))
        case ast.BinOp(op=ast.Add(), left=left, right=right):
            pattern = _pattern(left) + _pattern(right)
        case _:
            return ANY_NAME
    return pattern if pattern.replace(ANY_NAME, "") else ANY_NAME  # ".*.*" has no fixed text, and is just ".*"


def _evaluated(nodes: list[ast.AST]) -> Iterator[ast.AST]:
    """Yield the first argument of each call that runs a string with the code's globals: `eval`, `exec`, `pd.eval`."""
    for call in _calls_with_arguments(nodes):
        function = attribute_chain(call.func, by_getattr=True)
        has_own_namespace = len(call.args) > 1 and not _is_globals(call.args[1])  # as in eval(text, {})
        if function in _EVALUATORS or (function in (("eval",), ("exec",)) and not has_own_namespace):
            yield call.args[0]


def _queried(nodes: list[ast.AST]) -> Iterator[ast.AST]:
    """Yield the expressions for the strings that are passed to `query` or `eval` of some object."""
    for node in nodes:
        match node:
            case ast.Call(func=ast.Attribute(attr="query" | "eval"), args=arguments, keywords=keywords):
                yield from [*arguments[:1], *(keyword.value for keyword in keywords if keyword.arg == "expr")]


def _in_other_languages(nodes: list[ast.AST], strings: list[str]) -> Iterator[str]:
    """Yield the words in some strings that may be variables: tables in DuckDB's SQL, and functions in formulas."""
    uses_sql = any(getattr(node, "id", "") == "duckdb" or getattr(node, "attr", "") == "sql" for node in nodes)
    for text in strings:
        if uses_sql:
            yield from _TABLE.findall(text)
        if "~" in text:  # a formula, such as "y ~ scale(x)"
            yield from _CALLED.findall(text)
