"""Follows code to the owner's definitions that it reaches: by name, through modules, and by imports.

The "owner" is the user whose code a graph runs. Each of the owner's functions, classes, constants and imports is a
`Definition`, whose "place" is the pair (module, name). The `origin` of an import from the owner's modules is the place
that it imports, with the name "" for a whole module. A "file" is a definition with the whole text of a module.
"""

from __future__ import annotations

import ast
from collections import Counter
from collections.abc import Container, Iterable, Iterator, Mapping
from functools import lru_cache
from typing import NamedTuple

from hexdag_lab.core.base.safe_text import python_lines
from hexdag_lab.core.dag.code.lookups import IMPORTED, Import, Lookups, absolute, aliases_in, lookups_in
from hexdag_lab.core.dag.code.source.definitions import Definition, GlobalName, import_of
from hexdag_lab.core.dag.code.source.text_nodes import distinct_sources
from hexdag_lab.core.dag.code.syntax import Function, assigned, body_of, bound_by, first_line, has_no_effect, names_in
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.structure.levels import reached

_Path = tuple[str, tuple[str, ...]]
"""A module, and the attributes that are read from it in a row. Without any, all of it is used."""


_WHOLE_FILE = ""  #: the name in the place of a file


class _FileStatement(NamedTuple):
    name: str | None  #: what it defines; None if it may do more than that, or shares a line with another statement
    lines: range  #: counted from 0
    text: str


class NameGraph:
    """The uses among definitions. A module's file counts statement by statement, and not as a whole.

    Attributes:
        known: The definitions by place, with the statements of the files.
    """

    def __init__(self, known: Mapping[GlobalName, Definition]) -> None:
        self.known = dict(known)
        files = [definition for definition in known.values() if definition.kind == "module"]
        for file in files:
            for definition in _definitions_in(file):
                # A withheld definition is only a stand-in, so the file's version says more about what it uses.
                if definition.place not in known or known[definition.place].kind == "withheld":
                    self.known[definition.place] = definition
        self._modules = {module for module, _ in self.known}

    def of_nodes(self, specs: Iterable[NodeSpec]) -> set[GlobalName]:
        """Return all that the code of some nodes reaches."""
        places = {part.place for source in distinct_sources(specs) for part in source.definitions}
        return places | reached(places, self._uses)

    def with_users(self, reasons: Mapping[GlobalName, str], exempt: Container[GlobalName]) -> dict[GlobalName, str]:
        """Spread marks from some places to all code that uses them, directly or not, and return all marked places.

        `reasons` says why each place is marked. If `report` calls `load`, {load: "test data"} gives
        {load: "test data", report: "test data"}. Places in `exempt` are never marked, and pass nothing on."""
        if not reasons:  # saves finding all users, which is slow
            return {}
        users = self._users_by_place()
        marked = {place: reason for place, reason in reasons.items() if place not in exempt}
        todo = list(marked)
        for place in todo:  # grows during the loop
            for user in users.get(place, ()):
                if user not in marked and user not in exempt:
                    marked[user] = marked[place]
                    todo.append(user)
        return marked

    def _users_by_place(self) -> dict[GlobalName, list[GlobalName]]:
        """Return for each place the definitions that use it directly."""
        users: dict[GlobalName, list[GlobalName]] = {}
        for user in self.known:
            for place in self._uses(user):
                users.setdefault(place, []).append(user)
        return users

    def of_text(self, text: str, module: str) -> list[GlobalName]:
        """Return the places that a text in a module uses directly, without what these use in turn."""
        return [place for path in _paths(text, module) for place in self._follow(*path)]

    def functions_of(self, spec: NodeSpec) -> set[GlobalName]:
        """Return the places that define a node's function: its `def` or its factory's, or a name for its expression."""
        places = {(spec.code.module, spec.code.name.partition(".")[0])}  # "make" for "make.<locals>.fit"
        if (source := spec.source) is not None:
            places.add((source.module, source.call))
        if source is not None and not source.call.isidentifier():
            places.update(place for place, part in self.known.items() if part.text == f"{part.name} = {source.call}")
        return {place for place in places if place in self.known and self.known[place].kind != "import"}

    def wrapped_by(self, spec: NodeSpec) -> set[GlobalName]:
        """Return the place of the helper that a node merely calls with literals, as in `return read("test")`.

        Calling that helper gives the node's result without its inputs. The set is empty for any other node."""
        source = spec.source
        if source is None:
            return set()
        function = self.known.get((source.module, source.call))  # `call` is the function's name, or else a lambda
        helper_name = _only_call(source.call if function is None else function.text)
        if helper_name is None:
            return set()
        definitions = [self.known[place] for place in self.of_text(helper_name, source.module) if place in self.known]
        defined_at = [definition.origin or definition.place for definition in definitions]  # follows an import
        return {place for place in defined_at if place in self.known and self.known[place].kind == "function"}

    def _uses(self, place: GlobalName) -> list[GlobalName]:
        """Return the places that the definition at a place uses directly."""
        definition = self.known.get(place)
        if definition is None:
            return []
        if definition.kind == "module":  # its functions and constants have places of their own
            return [used for text in _other_statements(definition) for used in self.of_text(text, definition.module)]
        if definition.kind == "import":
            return list(definition.uses)
        # The recorded `uses` are incomplete in two cases, in which the text has to be searched as well.
        is_cut_from_file = (definition.module, _WHOLE_FILE) in self.known
        may_import_in_body = "import" in definition.text
        if is_cut_from_file or may_import_in_body:
            return [*definition.uses, *self.of_text(definition.text, definition.module)]
        return list(definition.uses)

    def _follow(self, module: str, path: tuple[str, ...]) -> Iterator[GlobalName]:
        """Yield the places that are passed when the attributes in `path` are read from a module, one after another.

        If main imports helpers, ("helpers", "clean") from "main" yields ("main", "helpers") and ("helpers", "clean").
        """
        may_use_any_name = not path or path[0] == "*" or path[0].startswith("__")  # as through `__dict__`
        if may_use_any_name:
            yield from ((home, name) for home, name in self.known if home == module)
            return
        name, rest = path[0], path[1:]
        yield module, name
        inner_module = self._module_named(module, name)
        if inner_module is not None:
            yield from self._follow(inner_module, rest)

    def _module_named(self, module: str, name: str) -> str | None:
        """Return the owner's module that `module.name` is, as an import or a submodule; None if it is no module."""
        definition = self.known.get((module, name))
        if definition is not None and definition.origin is not None:
            origin, member = definition.origin
            if not member:  # `import origin`
                return origin
            if f"{origin}.{member}" in self._modules:  # `from origin import member`
                return f"{origin}.{member}"
        submodule = f"{module}.{name}"
        return submodule if submodule in self._modules else None


@lru_cache(maxsize=1000)
def _paths(text: str, module: str) -> tuple[_Path, ...]:
    """Return what a text in `module` reads, each as a module and the attributes that are read from it in a row.

    In "main", `cfg.seed` gives ("main", ("cfg", "seed")), and `import io2; io2.read()` gives ("io2", ("read",))."""
    try:
        tree, names = ast.parse(text), names_in(text)
    except SyntaxError, ValueError, RecursionError:
        return ()
    lookups = lookups_in(tree)
    global_chains = [chain for chain in lookups.chains if chain[0] in names.used and not chain[0].startswith("__")]
    named_in_strings = sorted(names.mentioned | lookups.names)
    paths: list[_Path] = [(module, chain) for chain in global_chains]
    paths += [(module, (name,)) for name in named_in_strings]
    for use in _uses_of_imports(tree, lookups):
        paths += [(imported, use.path) for imported in _modules_meant(use, module)]
    return tuple(paths)


def _uses_of_imports(tree: ast.AST, lookups: Lookups) -> list[Import]:
    """Return what a text uses of the modules that it imports. A mere `import module` uses nothing."""
    member_uses = [use for use in lookups.imports if use.path != IMPORTED]
    # In `from package import name`, the name may be a module, whose file then runs even if nothing of it is used.
    from_imports = [target for _, target in aliases_in(list(ast.walk(tree))) if target.path]
    return member_uses + [target.then((_WHOLE_FILE,)) for target in from_imports]


def _only_call(function: str) -> str | None:
    """Return "read" for the text of a function that only returns `read("test")` or a part of that; else None.

    All arguments of the call must be literals."""
    match body_of(function):
        case (
            [ast.Expr(ast.Lambda(body=result)), *_]
            | [ast.FunctionDef(body=[ast.Return(ast.expr() as result)]), *_]
            | [ast.FunctionDef(body=[ast.Expr(), ast.Return(ast.expr() as result)]), *_]  # as after a docstring
        ):
            return _called_with_literals(result)
    return None


def _called_with_literals(expression: ast.expr) -> str | None:
    """Return "read" for `read("test")`; None if the expression is no call, or has an argument that is no literal."""
    while isinstance(expression, ast.Subscript | ast.Attribute):  # `read("test").x[0]` is a part of the call's result
        expression = expression.value
    if not isinstance(expression, ast.Call):
        return None
    arguments = [*expression.args, *(keyword.value for keyword in expression.keywords)]
    return ast.unparse(expression.func) if all(isinstance(part, ast.Constant) for part in arguments) else None


def _modules_meant(target: Import, module: str) -> list[str]:
    """Return the full names that an import in `module` may refer to.

    A relative import has two, because it is not known whether `module` is a plain file or a package's `__init__.py`."""
    names = [absolute(target, package) for package in (module.rpartition(".")[0], module)]
    return [name for name in dict.fromkeys(names) if name]


@lru_cache(maxsize=100)
def _split(file: Definition) -> tuple[_FileStatement, ...]:
    """Return the top-level statements of a file, without docstrings and `if __name__ == "__main__":`.

    A definition gets its name only if it has its lines to itself, so that it can be cut out of the file."""
    body = body_of(file.text)
    statements_on_line = Counter(line for node in body for line in _line_indexes(node))
    statements = []
    for node in body:
        if has_no_effect(node):
            continue
        lines = _line_indexes(node)
        is_definition = isinstance(node, Function | ast.ClassDef) or assigned(node) is not None
        has_own_lines = all(statements_on_line[line] == 1 for line in lines)
        name = bound_by(node)[0] if is_definition and has_own_lines else None
        statements.append(_FileStatement(name=name, lines=lines, text=ast.unparse(node)))
    return tuple(statements)


def _line_indexes(statement: ast.stmt) -> range:
    """Return the lines of a statement with its decorators, counted from 0."""
    return range(first_line(statement) - 1, statement.end_lineno or statement.lineno)


def _definitions_in(file: Definition) -> Iterator[Definition]:
    """Yield a definition for each name that a module's file imports or defines.

    If several statements define one name, its definition has all of them. A class counts as a "function"."""
    yield from _imports_in(file)
    texts_by_name: dict[str, list[str]] = {}
    for statement in _split(file):
        if statement.name is not None:
            texts_by_name.setdefault(statement.name, []).append(statement.text)
    for name, texts in texts_by_name.items():
        last_statement = ast.parse(texts[-1]).body[0]
        is_code = isinstance(last_statement, Function | ast.ClassDef)
        yield Definition(file.module, name, kind="function" if is_code else "constant", text="\n".join(texts))


def _imports_in(file: Definition) -> Iterator[Definition]:
    """Yield a definition for each name that a module's file imports at its top level."""
    for text in _other_statements(file):
        for name, target in aliases_in(list(ast.parse(text).body)):
            member = target.path[0] if target.path else ""  # "" for a whole module
            if modules := _modules_meant(target, file.module):
                yield import_of(file.module, name, origin=(modules[0], member))


def _other_statements(file: Definition) -> list[str]:
    """Return the text of each statement in a file that is no plain definition, such as an import or a call."""
    return [statement.text for statement in _split(file) if statement.name is None]


def file_without(file: Definition, places: Container[GlobalName]) -> Definition:
    """Return a module's file without the statements that define some places. Other lines keep their numbers."""
    removed = [statement for statement in _split(file) if statement.name and (file.module, statement.name) in places]
    if not (gone := {line for statement in removed for line in statement.lines}):
        return file
    lines = ("" if number in gone else line for number, line in enumerate(python_lines(file.text)))
    return file._replace(text="\n".join(lines))
