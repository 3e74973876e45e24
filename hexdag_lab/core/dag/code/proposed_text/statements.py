"""What top-level statements do: which names they bind and read, and which objects and packages they change.

A "text" is code that somebody proposes for a node, and its `entry` is the name of the node's function in it. A "part"
is a node of a syntax tree. What runs "at once" runs with the statement, and not when a function is called later.
The "root" of the expression `a.b[0]` is the name "a".
"""

from __future__ import annotations

import ast
import builtins
import re
from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from typing import NamedTuple

from hexdag_lab.core.dag.code.source.pieces import identity_of
from hexdag_lab.core.dag.code.syntax import (
    Function,
    ImportStatement,
    assigned,
    bound_by,
    global_names,
    has_no_effect,
    is_node,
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
    except RecursionError, ValueError, SyntaxError:  # Python cannot write all that it can read, such as a long sum
        return statement_of(ast.get_source_segment(source, node) or "pass")


@lru_cache(maxsize=4096)
def statement_of(text: str) -> Statement:
    """Return which global names one valid statement binds, changes, reads and calls."""
    [node] = parsed(text).body
    parts_run_at_once = list(run_at_once(node))
    augmented = {root_of(part.target) for part in parts_run_at_once if isinstance(part, ast.AugAssign)}
    globals_read = global_names(text) | augmented  # `a += 1` reads a, which Python's symbol table does not say
    names_at_once = {part.id for part in parts_run_at_once if isinstance(part, ast.Name)}
    names_changed = {_name_changed_by(part) for part in parts_run_at_once}
    names_called = {root_of(callee) for part in parts_run_at_once for callee in _called_by(part)}
    return Statement(
        text,
        node,
        binds=_bound(text, node),
        changes=globals_read & names_changed,
        reads=globals_read,
        needs=globals_read & names_at_once,
        calls=globals_read & names_called,
        stars=_star_imported_modules(parts_run_at_once),
    )


def _called_by(part: ast.AST) -> list[ast.expr]:
    """Return the expressions whose code a part runs: a call's function, decorators other than `@node`, base classes."""
    if isinstance(part, ast.Call):
        return [part.func]
    if not isinstance(part, Function | ast.ClassDef):
        return []
    decorators = [decorator for decorator in part.decorator_list if not is_node(decorator)]
    return decorators + part.bases if isinstance(part, ast.ClassDef) else decorators


def _star_imported_modules(parts: Iterable[ast.AST]) -> frozenset[str]:
    """Return the module of each `from module import *`, with the leading dots of a relative import."""
    imports = [part for part in parts if isinstance(part, ast.ImportFrom) and part.names[0].name == "*"]
    return frozenset("." * part.level + (part.module or "") for part in imports)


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
    """Return all global names that a statement binds, also in a loop or a branch. `node` is the tree of `text`."""
    if isinstance(node, ast.AnnAssign) and node.value is None:  # `x: int` gives x no value
        return frozenset()
    try:
        return names_in(text).bound
    except SyntaxError:  # it parses, but does not compile
        return frozenset(bound_by(node))


def _name_changed_by(part: ast.AST) -> str:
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

    def in_new_container(self) -> _Share:
        return _Share(self.name, self.depth + 1)

    def in_item(self) -> _Share:
        return _Share(self.name, max(self.depth - 1, 0))

    def in_shallow_copy(self) -> _Share:
        return _Share(self.name, max(self.depth, 1))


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
            for part, globals_there in self._parts_run_by(statement)
            if (target := _object_changed_by(part)) is not None and root_of(target) in globals_there
        ]
        return sorted({name for target in targets for name in self._names_changed_with(target)})

    def touched(self, statement: Statement) -> set[str]:
        """Return the `changed` names, and the objects of the text that it may advance, as `rng.random()` does."""
        objects = {name for other in self._text if isinstance(assigned(other.node), ast.Call) for name in other.binds}
        called = (part.func for part, _ in self._parts_run_by(statement) if isinstance(part, ast.Call))
        receivers = {root_of(function) for function in called if isinstance(function, ast.Attribute)}
        return {*self.changed(statement), *(objects & receivers)}

    def setting(self, statement: Statement, imported: Container[str]) -> str:
        """Return the first code by which a statement configures or changes a package, for a message; else "".

        Examples are "np.random.seed(…)" and "setting os.environ['TZ']". `imported` are the names of the packages."""
        for part, globals_there in self._parts_run_by(statement):
            expression = part.value if isinstance(part, ast.Expr) else part
            if isinstance(expression, ast.Call):
                root = root_of(expression.func)
                calls_package = root in globals_there and root in imported
                configures = calls_package and _configures(expression, result_is_unused=isinstance(part, ast.Expr))
                if configures or self._changes_package(part, globals_there, imported):
                    return f"{ast.unparse(expression.func)}(…)"
            elif self._changes_package(part, globals_there, imported):
                return f"setting {ast.unparse(part)}"
        return ""

    def _changes_package(self, part: ast.AST, globals_there: Container[str], imported: Container[str]) -> bool:
        """Return whether a part changes an object of an `imported` package, as `sys.path.append(…)` does."""
        changed = _object_changed_by(part)
        if changed is None or _is_function_of_package(part, imported):
            return False
        if isinstance(changed, ast.Call):  # `getcontext().prec = 5` changes the package of `getcontext`
            changed = changed.func
        is_global = root_of(changed) in globals_there
        return is_global and any(name in imported for name in self._names_changed_with(changed))

    def _names_changed_with(self, target: ast.expr) -> set[str]:
        """Return the names whose objects change if that of `target` does: its root, and what that is an alias of."""
        return {share.name for share in _shares(target, self._aliases) if share.depth == 0}

    def _parts_run_by(self, statement: Statement) -> Iterator[tuple[ast.AST, frozenset[str]]]:
        """Yield each part that runs with a statement, also in the functions that it calls, directly or not.

        Each part comes with the names that are global where it stands, to tell them from local variables."""
        globals_of_statement = statement.reads | statement.binds
        for part in run_at_once(statement.node):
            yield part, globals_of_statement
        for function in self._functions_called_by(statement):
            for part in ast.walk(function.node):
                yield part, function.reads

    def _functions_called_by(self, statement: Statement) -> list[Statement]:
        """Return the `def` of each function that a statement calls, and of those that these use in turn.

        The functions of the text count, and those of the owner that decorate the statement."""
        decorators = getattr(statement.node, "decorator_list", ())
        decorator_names = {root_of(part.func if isinstance(part, ast.Call) else part) for part in decorators}
        owner_decorators = [function for function in self._owner_functions if function.binds & decorator_names]
        functions = [other for other in (*self._text, *owner_decorators) if isinstance(other.node, Function)]

        def first_def(name: str) -> list[Statement]:
            return [function for function in functions if name in function.binds][:1]

        return [function for name in reached(statement.calls, first_def) for function in first_def(name)]


def _configures(call: ast.Call, *, result_is_unused: bool) -> bool:
    """Return whether the name of a called function says that it configures its package, as `np.random.seed` does."""
    name = ast.unparse(call.func).rpartition(".")[2]
    if name in ("filterwarnings", "simplefilter"):
        return _may_turn_warnings_into_errors(call)  # other filters do not change results
    if _SETTING.fullmatch(name):
        return True
    return result_is_unused and bool(_SETTING_IF_BARE.search(name))


def _may_turn_warnings_into_errors(call: ast.Call) -> bool:
    """Return whether the action in a call of `warnings.filterwarnings` is "error", or is computed and so may be."""
    actions = [*call.args[:1], *(keyword.value for keyword in call.keywords if keyword.arg == "action")]
    return any(not isinstance(action, ast.Constant) or action.value == "error" for action in actions)


def _is_function_of_package(part: ast.AST, imported: Container[str]) -> bool:
    """Return whether a call only looks like that of a changing method, as `np.append(…)` and `np.char.add(…)` do."""
    if not isinstance(part, ast.Call) or not isinstance(part.func, ast.Attribute):
        return False
    path = ast.unparse(part.func).split(".")
    containers = {"environ", "path", "modules", "rcParams"}  # `sys.path.append(…)` does change something
    return path[0] in imported and containers.isdisjoint(path)


def _object_changed_by(part: ast.AST) -> ast.expr | None:
    """Return the expression whose object a part changes, such as `a.b` for `a.b[0] = 1`; None if it changes none."""
    match part:
        case ast.Attribute(value=target) | ast.Subscript(value=target) if not isinstance(part.ctx, ast.Load):
            return target  # `target.x = …`, `del target[0]`
        case ast.AugAssign(target=ast.Name() as target):
            return target  # `target += …`
        case ast.Call(func=ast.Name(id="setattr" | "delattr" | "shuffle"), args=[target, *_]):
            return target
        case ast.Call(func=ast.Attribute(attr="shuffle"), args=[target, *_]):
            return target  # `rng.shuffle(target)`
        case ast.Call(func=ast.Attribute(value=target, attr=method)) if method in CHANGING_METHODS:
            return target  # `target.append(…)`
        case ast.Expr(ast.Call(func=ast.Attribute(value=target, attr=method))) if method in CHANGING_METHODS:
            return target  # the same call as a statement of its own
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
    """Return the variables whose objects a value shares memory with, and how many containers deep the sharing begins.

    `a` and `a.b` give ("a", depth 0): changing the value changes `a`. `[a]` and `list(a)` give ("a", depth 1): only
    changing one of its items does. `aliases` has this answer for the variables that were assigned earlier."""

    def shares_of(*parts: ast.expr) -> set[_Share]:
        return {share for part in parts for share in _shares(part, aliases)}

    match value:
        case ast.Name(id=name):
            return {_Share(name, depth=0), *aliases.get(name, ())}
        case ast.Attribute(value=whole):
            return shares_of(whole)
        case ast.IfExp(body=first, orelse=second):
            return shares_of(first, second)
        case ast.BoolOp(values=alternatives):
            return shares_of(*alternatives)
        case ast.List(elts=items) | ast.Tuple(elts=items) | ast.Dict(values=items):
            return {share.in_new_container() for share in shares_of(*items)}
        case ast.Subscript(value=whole, slice=ast.Slice()) | ast.Call(ast.Attribute(whole, "copy"), args=[]):
            return {share.in_shallow_copy() for share in shares_of(whole)}  # `whole[1:]`, `whole.copy()`
        case ast.Subscript(value=whole) | ast.Call(ast.Attribute(whole, "get")):
            return {share.in_item() for share in shares_of(whole)}  # `whole[key]`, `whole.get(key)`
        case ast.Call(ast.Name(id=function) | ast.Attribute(attr=function), arguments) if function in _COPIERS:
            return {share.in_shallow_copy() for share in shares_of(*arguments)}  # `list(a)`, `copy.copy(a)`
    return set()
