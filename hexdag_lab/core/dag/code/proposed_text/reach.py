"""Follows code to the owner's definitions that it reaches: by name, through her modules, and by imports.

A "place" is a module and a name in it. A "file" is a definition with the whole text of a module.
"""

from __future__ import annotations

import ast
from collections import Counter
from collections.abc import Container, Iterable, Iterator, Mapping
from functools import lru_cache
from typing import NamedTuple

from ....base.safe_text import python_lines
from ...node import NodeSpec
from ..lookups import IMPORTED, Import, absolute, aliases_in, lookups_in
from ..source.definitions import Definition, GlobalName, import_of
from ..source.text_nodes import distinct_sources
from ..syntax import Function, assigned, body_of, bound_by, first_line, has_no_effect, names_in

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
        files = (part for part in known.values() if part.kind == "module")
        self.known = dict(known)
        for part in (part for file in files for part in _statements(file)):
            if part.place not in known or known[part.place].kind == "withheld":
                self.known[part.place] = part
        self._modules = {module for module, _ in self.known}

    def of_nodes(self, specs: Iterable[NodeSpec]) -> set[GlobalName]:
        """Return all that the code of some nodes reaches."""
        reached = set[GlobalName]()
        new = {part.place for source in distinct_sources(specs) for part in source.definitions}
        while new:
            reached |= new
            new = {used for place in new for used in self._uses(place)} - reached
        return reached

    def with_users(self, reasons: Mapping[GlobalName, str], exempt: Container[GlobalName]) -> dict[GlobalName, str]:
        """Return `reasons`, extended by each place that uses one of its places, directly or not.

        Such a user gets the reason of what it uses. Places in `exempt` are left out, and pass nothing on."""
        users: dict[GlobalName, list[GlobalName]] = {}
        for user in self.known if reasons else ():  # this is slow, and needless without reasons
            for place in self._uses(user):
                users.setdefault(place, []).append(user)
        spread = {place: reason for place, reason in reasons.items() if place not in exempt}
        todo = list(spread)
        for place in todo:  # grows during the loop
            for user in users.get(place, ()):
                if user not in spread and user not in exempt:
                    spread[user] = spread[place]
                    todo.append(user)
        return spread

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
        if (source := spec.source) is None:
            return set()
        function = self.known.get((source.module, source.call))
        callee = _only_call(source.call if function is None else function.text)
        places = [] if callee is None else self.of_text(callee, source.module)
        homes = (self.known[place].origin or place for place in places if place in self.known)  # follows an import
        return {place for place in homes if place in self.known and self.known[place].kind == "function"}

    def _uses(self, place: GlobalName) -> list[GlobalName]:
        """Return the places that the definition at a place uses directly."""
        if (part := self.known.get(place)) is None:
            return []
        if part.kind == "module":
            return [used for text in _effects(part) for used in self.of_text(text, part.module)]
        # `uses` lacks what the statements of a file use, and the members that a function imports in its body.
        is_from_file = (part.module, _WHOLE_FILE) in self.known
        if part.kind != "import" and (is_from_file or "import" in part.text):
            return [*part.uses, *self.of_text(part.text, part.module)]
        return list(part.uses)

    def _follow(self, module: str, path: tuple[str, ...]) -> Iterator[GlobalName]:
        """Yield the places on a path of attributes from a module, and go on into each module that it leads to."""
        if not path or path[0] == "*" or path[0].startswith("__"):  # any name may be used, as through `__dict__`
            yield from ((home, name) for home, name in self.known if home == module)
            return
        name, rest = path[0], path[1:]
        yield module, name
        definition = self.known.get((module, name))
        if definition is not None and definition.origin is not None:
            origin, member = definition.origin
            imported = f"{origin}.{member}" if member else origin
            if not member or imported in self._modules:  # it imports a module
                yield from self._follow(imported, rest)
                return
        if f"{module}.{name}" in self._modules:
            yield from self._follow(f"{module}.{name}", rest)


@lru_cache(maxsize=1000)
def _paths(text: str, module: str) -> tuple[_Path, ...]:
    """Return the paths of attributes that a text reads from its own module, and from those that it imports."""
    try:
        tree, names = ast.parse(text), names_in(text)
    except (SyntaxError, ValueError, RecursionError):
        return ()
    lookups = lookups_in(tree)
    global_chains = [chain for chain in lookups.chains if chain[0] in names.used and not chain[0].startswith("__")]
    imports = [target for target in lookups.imports if target.path != IMPORTED]
    # `from package import module` runs the module's file, even if the text uses none of its names.
    imports += [target.then((_WHOLE_FILE,)) for _, target in aliases_in(list(ast.walk(tree))) if target.path]
    return (
        *((module, chain) for chain in global_chains),
        *((module, (name,)) for name in sorted(names.mentioned | lookups.names)),  # named in strings
        *((imported, target.path) for target in imports for imported in _modules_meant(target, module)),
    )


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
    """Return the top-level statements of a file, without those that have no effect."""
    body = body_of(file.text)
    spans = [range(first_line(node) - 1, node.end_lineno or node.lineno) for node in body]
    statements_on = Counter(line for span in spans for line in span)

    def name_defined(node: ast.stmt, span: range) -> str | None:
        is_definition = isinstance(node, Function | ast.ClassDef) or assigned(node) is not None
        has_own_lines = all(statements_on[line] == 1 for line in span)
        return bound_by(node)[0] if is_definition and has_own_lines else None

    return tuple(
        _FileStatement(name_defined(node, span), span, ast.unparse(node))
        for node, span in zip(body, spans, strict=True)
        if not has_no_effect(node)
    )


def _statements(file: Definition) -> Iterator[Definition]:
    """Yield a definition for each name that a module's file imports or defines."""
    for text in _effects(file):
        for name, target in aliases_in(list(ast.parse(text).body)):
            if modules := _modules_meant(target, file.module):
                yield import_of(file.module, name, origin=(modules[0], target.path[0] if target.path else ""))
    texts_by_name: dict[str, list[str]] = {}
    for statement in _split(file):
        if statement.name is not None:
            texts_by_name.setdefault(statement.name, []).append(statement.text)
    for name, texts in texts_by_name.items():
        is_code = isinstance(ast.parse(texts[-1]).body[0], Function | ast.ClassDef)
        yield Definition(file.module, name, "function" if is_code else "constant", "\n".join(texts))


def _effects(file: Definition) -> list[str]:
    """Return the text of each statement in a file that is no plain definition, such as an import or a call."""
    return [statement.text for statement in _split(file) if statement.name is None]


def file_without(file: Definition, places: Container[GlobalName]) -> Definition:
    """Return a module's file without the statements that define some places. Other lines keep their numbers."""
    removed = [statement for statement in _split(file) if statement.name and (file.module, statement.name) in places]
    if not (gone := {line for statement in removed for line in statement.lines}):
        return file
    lines = ("" if number in gone else line for number, line in enumerate(python_lines(file.text)))
    return file._replace(text="\n".join(lines))
