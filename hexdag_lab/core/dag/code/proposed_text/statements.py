"""What top-level statements do: which names they bind and read, and which objects and packages they change.

A "text" is code that somebody proposes for a node, and its `entry` is the name of the node's function in it. A "part"
is a node of a syntax tree. What runs "at once" runs with the statement, and not when a function is called later.
"""

from __future__ import annotations

import ast
import builtins
import re
from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import lru_cache
from typing import NamedTuple

from ..source.pieces import identity_of
from ..syntax import (
    Function,
    ImportStatement,
    assigned,
    bound_by,
    global_names,
    has_no_effect,
    is_node,
    name_nodes,
    names_in,
    parsed,
    root_of,
    run_at_once,
)

#: Names of functions that configure their package.
_SETTING = re.compile(
    r"(manual_|set_)?seed|seed_everything|set_(config|option|printoptions|default_\w+|num_\w+)|use_deterministic_\w+"
    r"|seterr|setrecursionlimit|setlocale|setcontext|chdir|putenv|unsetenv|umask"
)
#: Names that only count if the call's result is not used, since `frame.set_index(…)` and the like are harmless.
_SETTING_IF_BARE = re.compile(r"seed|^set_")
_COPIERS = frozenset({"copy", "dict", "list", "sorted", "tuple"})

_OF_SHELLS = frozenset({"copyright", "credits", "display", "exit", "get_ipython", "help", "license", "quit"})
BUILTINS = frozenset(name for name in vars(builtins) if not name.startswith("_")) - _OF_SHELLS
CHANGING_METHODS = frozenset(
    {
        "add",
        "append",
        "clear",
        "discard",
        "extend",
        "insert",
        "pop",
        "popitem",
        "remove",
        "reverse",
        "setdefault",
        "sort",
        "update",
    }
)


class Statement(NamedTuple):
    """A top-level statement.

    Attributes:
        text: Its text, without comments and in one layout.
        binds: The names that it assigns, imports or deletes, also in a loop or a branch.
        changes: The names of the containers and objects that it changes in place.
        reads: The names that it reads, also later, when its functions are called.
        needs: The names that it reads at once.
        calls: The names that it calls at once, also as decorators and base classes.
        stars: The modules from which it imports `*`.
    """

    text: str
    node: ast.stmt
    binds: frozenset[str]
    changes: frozenset[str]
    reads: frozenset[str]
    needs: frozenset[str]
    calls: frozenset[str]
    stars: frozenset[str]

    @property
    def is_import(self) -> bool:
        return isinstance(self.node, ImportStatement)

    @property
    def is_definition(self) -> bool:
        """Whether it only binds names, as a plain `def`, `class`, import or assignment does."""
        return bool(bound_by(self.node)) and not self.changes and not self.stars

    @property
    def acts(self) -> bool:
        """Whether it may have an effect even if nothing uses its names, as a call or a decorator may."""
        is_node_function = any(map(is_node, getattr(self.node, "decorator_list", ())))
        calls_something = bool(self.calls) and not is_node_function
        return calls_something or not self.is_definition

    @property
    def headline(self) -> str:
        """Its first line, for messages."""
        return self.text.partition("\n")[0][:80]

    def writes(self, name: str) -> bool:
        return name in self.binds or name in self.changes

    def meaning(self, name: str) -> bytes:
        """Return bytes that are equal for statements which do the same to a name."""
        if name in bound_by(self.node):
            return identity_of(self.node, name)
        return f"import {name}".encode() if self.is_import else self.text.encode()  # `import a.b` binds a


def statements_in(source: str) -> list[Statement]:
    """Return the statements of a valid proposed text that have an effect."""
    return [statement_at(node, source) for node in parsed(source).body if not has_no_effect(node)]


def statement_at(node: ast.stmt, source: str) -> Statement:
    """Return the `Statement` for a top-level node of the syntax tree of `source`."""
    try:
        return statement_of(ast.unparse(node))
    except (RecursionError, ValueError, SyntaxError):  # Python cannot write all that it can read, such as a long sum
        return statement_of(ast.get_source_segment(source, node) or "pass")


@lru_cache(maxsize=4096)
def statement_of(text: str) -> Statement:
    """Return what one valid statement binds, changes, reads and calls."""
    [node] = parsed(text).body
    parts = list(run_at_once(node))
    augmented = {root_of(part.target) for part in parts if isinstance(part, ast.AugAssign)}  # `a += 1` reads a
    reads = global_names(text) | augmented
    called = [
        *(part.func for part in parts if isinstance(part, ast.Call)),
        *(decorator for part in parts for decorator in getattr(part, "decorator_list", ()) if not is_node(decorator)),
        *(base for part in parts if isinstance(part, ast.ClassDef) for base in part.bases),
    ]
    stars = (part for part in parts if isinstance(part, ast.ImportFrom) and part.names[0].name == "*")
    return Statement(
        text,
        node,
        binds=_bound(text, node),
        changes=reads.intersection(map(_changed, parts)),
        reads=reads,
        needs=reads.intersection(part.id for part in parts if isinstance(part, ast.Name)),
        calls=reads.intersection(map(root_of, called)),
        stars=frozenset("." * part.level + (part.module or "") for part in stars),
    )


def reached(names: Iterable[str], writers: Callable[[str], Iterable[Statement]]) -> list[str]:
    """Return `names` and all that they depend on. A name depends on what its `writers` read, and so on."""
    all_names = sorted(names)
    for name in all_names:  # grows during the loop
        all_names += sorted({read for statement in writers(name) for read in statement.reads}.difference(all_names))
    return all_names


def names_used(statements: Sequence[Statement], entry: str) -> list[str]:
    """Return the global names that a text's function reaches, and those that its statements with an effect reach."""
    read_by_effects = {name for statement in statements if statement.acts for name in statement.reads}
    return reached({entry, *read_by_effects}, lambda name: (writer for writer in statements if writer.writes(name)))


def names_pulled(statements: Sequence[Statement], entry: str) -> list[str]:
    """Return the names that `pull` brings into a file: the `names_used`, and unused definitions with an effect."""
    with_effect = [statement for statement in statements if statement.is_definition and statement.acts]
    return sorted({*names_used(statements, entry), *(name for statement in with_effect for name in statement.binds)})


def _bound(text: str, node: ast.stmt) -> frozenset[str]:
    """Return all global names that a statement binds, also in a loop or a branch."""
    if isinstance(node, ast.AnnAssign) and node.value is None:
        return frozenset()
    # From Python 3.12 on, the symbol table also has the variables of comprehensions.
    targets = (part.target for part in run_at_once(node) if isinstance(part, ast.comprehension))
    in_comprehensions = {name.id for name in name_nodes(*targets)}.difference(bound_by(node))
    with suppress(SyntaxError):
        return names_in(text).bound - in_comprehensions
    return frozenset(bound_by(node))  # it parses, but does not compile


def _changed(part: ast.AST) -> str:
    """Return "a" for `a.b = …`, `del a[0]` and `a.append(…)`; "" if a part changes no object."""
    match part:
        case ast.Attribute(ctx=ast.Store() | ast.Del()) | ast.Subscript(ctx=ast.Store() | ast.Del()):
            return root_of(part)
        case ast.Expr(ast.Call(ast.Attribute(value=owner, attr=method))) if method in CHANGING_METHODS:
            return root_of(owner)
    return ""


class _Share(NamedTuple):
    """Says that a value shares memory with the object of a name.

    At `depth` 0 the value is that object or a part of it, so changing the value changes the object. At depth 1 only
    the value's items are shared, as after `list(name)`, at depth 2 only their items, and so on."""

    name: str
    depth: int


class Effects:
    """Finds what the statements of a text change, also through aliases and through the functions that they call.

    Args:
        text: The statements of the text.
        owner_functions: Those of the owner's functions that the text may use as decorators."""

    def __init__(self, text: Sequence[Statement], owner_functions: Sequence[Statement] = ()) -> None:
        self._text, self._owner_functions = text, owner_functions
        self._aliases: dict[str, list[_Share]] = {}
        for part in (part for statement in text for part in run_at_once(statement.node)):
            for name, value in _assignments(part):
                self._aliases[name] = [*self._aliases.get(name, ()), *_shares(value, self._aliases)]

    def changed(self, statement: Statement) -> list[str]:
        """Return the global names whose objects a statement changes in place."""
        targets = [
            target
            for part, globals_there in self._parts(statement)
            if (target := _target(part)) is not None and root_of(target) in globals_there
        ]
        return sorted({name for target in targets for name in self._names_changed_with(target)})

    def touched(self, statement: Statement) -> set[str]:
        """Return the `changed` names, and the objects of the text that it may advance, as `rng.random()` does."""
        objects = {name for other in self._text if isinstance(assigned(other.node), ast.Call) for name in other.binds}
        called = (part.func for part, _ in self._parts(statement) if isinstance(part, ast.Call))
        receivers = {root_of(function) for function in called if isinstance(function, ast.Attribute)}
        return {*self.changed(statement), *(objects & receivers)}

    def setting(self, statement: Statement, imported: Container[str]) -> str:
        """Return how a statement configures or changes an `imported` package, such as "np.random.seed(…)"; else ""."""
        for part, globals_there in self._parts(statement):
            call = part.value if isinstance(part, ast.Expr) else part
            if (
                isinstance(call, ast.Call)
                and root_of(call.func) in globals_there
                and root_of(call.func) in imported
                and _configures(call, is_bare=isinstance(part, ast.Expr))
            ):
                return f"{ast.unparse(call.func)}(…)"
            if (target := _target(part)) is None or _is_function_of_package(part, imported):
                continue
            changed = target.func if isinstance(target, ast.Call) else target  # as in `getcontext().prec = 5`
            changes_package = any(name in imported for name in self._names_changed_with(changed))
            if root_of(changed) in globals_there and changes_package:
                return f"{ast.unparse(call.func)}(…)" if isinstance(call, ast.Call) else f"setting {ast.unparse(part)}"
        return ""

    def _names_changed_with(self, target: ast.expr) -> set[str]:
        return {share.name for share in _shares(target, self._aliases) if share.depth == 0}

    def _parts(self, statement: Statement) -> Iterator[tuple[ast.AST, frozenset[str]]]:
        """Yield the parts of a statement and of the functions that it calls, each with the names global there."""
        yield from ((part, statement.reads | statement.binds) for part in run_at_once(statement.node))
        decorators = getattr(statement.node, "decorator_list", ())
        decorator_names = {root_of(getattr(decorator, "func", decorator)) for decorator in decorators}
        known = [*self._text, *(function for function in self._owner_functions if function.binds & decorator_names)]

        def first_def(name: str) -> list[Statement]:
            return [other for other in known if name in other.binds and isinstance(other.node, Function)][:1]

        called = [function for name in reached(statement.calls, first_def) for function in first_def(name)]
        yield from ((part, function.reads) for function in called for part in ast.walk(function.node))


def _configures(call: ast.Call, *, is_bare: bool) -> bool:
    """Return whether a call's name says that it configures its package. `is_bare`: its result is not used."""
    name = ast.unparse(call.func).rpartition(".")[2]
    if name in (
        "filterwarnings",
        "simplefilter",
    ):  # only the action "error" changes results, and a variable may hold it
        actions = [*call.args[:1], *(keyword.value for keyword in call.keywords if keyword.arg == "action")]
        return not all(isinstance(action, ast.Constant) and action.value != "error" for action in actions)
    return bool(_SETTING.fullmatch(name) or (is_bare and _SETTING_IF_BARE.search(name)))


def _is_function_of_package(part: ast.AST, imported: Container[str]) -> bool:
    """Return whether a call only looks like that of a changing method, as `np.append(…)` and `np.char.add(…)` do."""
    if not isinstance(part, ast.Call) or not isinstance(part.func, ast.Attribute):
        return False
    path = ast.unparse(part.func).split(".")
    containers = {"environ", "path", "modules", "rcParams"}  # `sys.path.append(…)` does change something
    return path[0] in imported and containers.isdisjoint(path)


def _target(part: ast.AST) -> ast.expr | None:
    """Return the expression whose object a part changes, such as `a.b` for `a.b[0] = 1`; None if it changes none."""
    match part:
        case (
            ast.Attribute(value=target, ctx=ast.Store() | ast.Del())
            | ast.Subscript(value=target, ctx=ast.Store() | ast.Del())
            | ast.AugAssign(target=ast.Name() as target)
            | ast.Call(ast.Name("setattr" | "delattr" | "shuffle") | ast.Attribute(attr="shuffle"), [target, *_])
        ):
            return target
        case ast.Call(ast.Attribute(value=target, attr=method)) | ast.Expr(
            ast.Call(ast.Attribute(value=target, attr=method))
        ) if method in CHANGING_METHODS:
            return target
    return None


def _assignments(part: ast.AST) -> Iterator[tuple[str, ast.expr]]:
    """Yield the names that a part of a statement assigns, each with an expression for its value."""
    match part:
        case ast.Assign(targets=targets, value=value):
            for target in targets:
                yield from _unpacked(target, value)
        case ast.AnnAssign(target=target, value=ast.expr() as value) | ast.NamedExpr(target=target, value=value):
            yield from _unpacked(target, value)
        case ast.For(target=target, iter=value):
            yield from _unpacked(target, ast.Subscript(value, ast.Constant(0)))  # `value[0]` stands for any item


def _unpacked(target: ast.expr, value: ast.expr) -> Iterator[tuple[str, ast.expr]]:
    """Yield each name in the target of an assignment with its value: (a, x) and (b, y) for `a, b = x, y`."""
    if isinstance(target, ast.Name):
        yield target.id, value
    elif isinstance(target, ast.Tuple | ast.List):
        items = value.elts if isinstance(value, ast.Tuple | ast.List) else []
        if len(items) != len(target.elts):
            items = [ast.Subscript(value, ast.Constant(0))] * len(target.elts)  # `value[0]` stands for any item
        for name, item in zip(target.elts, items, strict=True):
            yield from _unpacked(name, item)


def _shares(value: ast.expr, aliases: Mapping[str, list[_Share]]) -> set[_Share]:
    """Return the names whose objects a value shares memory with. `aliases` has this answer for earlier variables."""

    def shared_by(parts: Sequence[ast.expr], deeper: int = 0) -> set[_Share]:
        return {_Share(name, max(depth + deeper, 0)) for part in parts for name, depth in _shares(part, aliases)}

    def shallow_copy_of(parts: Sequence[ast.expr]) -> set[_Share]:
        return {_Share(name, max(depth, 1)) for name, depth in shared_by(parts)}

    match value:
        case ast.Name(id=name):
            return {_Share(name, 0), *aliases.get(name, ())}
        case ast.Subscript(value=whole, slice=ast.Slice()) | ast.Call(ast.Attribute(whole, "copy"), []):
            return shallow_copy_of([whole])
        case ast.Subscript(value=whole) | ast.Call(ast.Attribute(whole, "get")):
            return shared_by([whole], deeper=-1)  # an item is one level closer to what is shared
        case ast.Attribute(value=whole):
            return shared_by([whole])
        case ast.IfExp() | ast.BoolOp():
            return shared_by([value.body, value.orelse] if isinstance(value, ast.IfExp) else value.values)
        case ast.List(elts=items) | ast.Tuple(elts=items) | ast.Dict(values=items):
            return shared_by(items, deeper=1)  # a new container is one level further from it
        case ast.Call(ast.Name(id=function) | ast.Attribute(attr=function), arguments) if function in _COPIERS:
            return shallow_copy_of(arguments)
    return set()
