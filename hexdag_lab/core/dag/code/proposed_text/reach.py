"""Follows code to the owner's definitions that it reaches: by name, through her modules, and by imports."""

from __future__ import annotations

import ast
from collections import Counter
from collections.abc import Container, Iterable, Iterator, Mapping
from functools import lru_cache

from ....base.safe_text import python_lines
from ...node import NodeSpec
from ..lookups import IMPORTED, Import, absolute, aliases_in, lookups_in
from ..source.definitions import Definition, GlobalName, import_of
from ..syntax import Function, assigned, body_of, bound_by, first_line, has_no_effect, names_in

_Path = tuple[str, tuple[str, ...]]
"""A module, and the attributes that are read from it in a row. Without any, all of it is used."""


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
        sources = {id(spec.source): spec.source for spec in specs if spec.source}.values()
        reached = set[GlobalName]()
        new = {part.place for source in sources for part in source.definitions}
        while new:
            reached |= new
            new = {used for place in new for used in self._uses(place)} - reached
        return reached

    def with_users(self, reasons: Mapping[GlobalName, str], exempt: Container[GlobalName]) -> dict[GlobalName, str]:
        """Return some places and all that reaches them, except through `exempt`. Each passes its reason on."""
        users: dict[GlobalName, list[GlobalName]] = {}
        for user in self.known if reasons else ():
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
        """Return the places that a text in a module names itself."""
        return [place for path in _paths(text, module) for place in self._follow(*path)]

    def functions_of(self, spec: NodeSpec) -> set[GlobalName]:
        """Return the places that have a node's function: its own, a name for its lambda, or what has made it."""
        places = {(spec.code.module, spec.code.name.partition(".")[0])}
        if (source := spec.source) is not None:
            places.add((source.module, source.call))
        if source is not None and not source.call.isidentifier():
            places.update(place for place, part in self.known.items() if part.text == f"{part.name} = {source.call}")
        return {place for place in places if place in self.known and self.known[place].kind != "import"}

    def wrapped_by(self, spec: NodeSpec) -> set[GlobalName]:
        """Return the helper that gives a node's result without any of its inputs, as in `return read("test")`."""
        if (source := spec.source) is None:
            return set()
        function = self.known.get((source.module, source.call))
        places = self.of_text(_only_call(source.call if function is None else function.text), source.module)
        homes = (self.known[place].origin or place for place in places if place in self.known)
        return {place for place in homes if place in self.known and self.known[place].kind == "function"}

    def _uses(self, place: GlobalName) -> list[GlobalName]:
        part = self.known.get(place)
        if part is None:
            return []
        if part.kind == "module":
            return [used for text in _effects(part) for used in self.of_text(text, part.module)]
        is_statement = (part.module, "") in self.known  # those of a file come without their uses
        if part.kind != "import" and (is_statement or "import" in part.text):
            return [*part.uses, *self.of_text(part.text, part.module)]
        return list(part.uses)

    def _follow(self, module: str, path: tuple[str, ...]) -> Iterator[GlobalName]:
        """Yield the places on a path of attributes from a module. An empty path uses all of the module."""
        if not path or path[0] == "*" or path[0].startswith("__"):
            yield from (place for place in self.known if place[0] == module)
            return
        name, rest = path[0], path[1:]
        part = self.known.get((module, name))
        yield module, name
        if part is not None and part.origin is not None and not part.origin[1]:
            yield from self._follow(part.origin[0], rest)
        elif part is not None and part.origin is not None and ".".join(part.origin) in self._modules:
            yield from self._follow(".".join(part.origin), rest)
        elif f"{module}.{name}" in self._modules:
            yield from self._follow(f"{module}.{name}", rest)


@lru_cache(maxsize=1000)
def _paths(text: str, module: str) -> tuple[_Path, ...]:
    """Return what a text uses of its own module, and of those that it imports."""
    try:
        tree, names = ast.parse(text), names_in(text)
    except (SyntaxError, ValueError, RecursionError):
        return ()
    lookups = lookups_in(tree)
    chains = [chain for chain in lookups.chains if chain[0] in names.used and not chain[0].startswith("__")]
    chains += [(name,) for name in sorted(names.mentioned | lookups.names)]
    members = [target for _, target in aliases_in(list(ast.walk(tree))) if target.path]
    used = [target for target in lookups.imports if target.path != IMPORTED]
    paths = [(module, chain) for chain in chains]
    paths += [(name, target.path) for target in used for name in _modules_meant(target, module)]
    # To import a module from a package uses its file, "", and none of its names yet.
    paths += [(name, (*target.path, "")) for target in members for name in _modules_meant(target, module)]
    return tuple(paths)


def _only_call(function: str) -> str:
    """Return what a function calls, if it only returns that call or a part of it, and all arguments are literals."""
    match body_of(function):
        case [ast.Expr(ast.Lambda(body=result)), *_]:
            return _called(result)
        case [
            ast.FunctionDef(body=[ast.Return(ast.expr() as result)] | [ast.Expr(), ast.Return(ast.expr() as result)]),
            *_,
        ]:
            return _called(result)
    return ""


def _called(call: ast.expr) -> str:
    while isinstance(call, ast.Subscript | ast.Attribute):
        call = call.value
    if not isinstance(call, ast.Call):
        return ""
    arguments = [*call.args, *(keyword.value for keyword in call.keywords)]
    return ast.unparse(call.func) if all(isinstance(part, ast.Constant) for part in arguments) else ""


def _modules_meant(target: Import, module: str) -> list[str]:
    """A relative import has two meanings, because a text does not say whether it is a package's `__init__.py`."""
    return list(dict.fromkeys(filter(None, (absolute(target, base) for base in (module.rpartition(".")[0], module)))))


@lru_cache(maxsize=100)
def _split(file: Definition) -> tuple[tuple[str, range, str], ...]:
    """Return the name, the lines and the text of each statement of a file. The name is "" if it may do more."""
    body = body_of(file.text)
    spans = [range(first_line(part) - 1, part.end_lineno or part.lineno) for part in body]
    statements_on = Counter(line for span in spans for line in span)
    return tuple(
        (_defined(part) if all(statements_on[line] == 1 for line in span) else "", span, ast.unparse(part))
        for part, span in zip(body, spans, strict=True)
        if not has_no_effect(part)
    )


def _defined(statement: ast.stmt) -> str:
    """Return the name of a `def`, a `class` or a `name = …`; "" for any other statement."""
    is_definition = isinstance(statement, Function | ast.ClassDef) or assigned(statement) is not None
    return bound_by(statement)[0] if is_definition else ""


def _statements(file: Definition) -> Iterator[Definition]:
    """Yield a definition for each name that a module's file imports or defines."""
    texts: dict[str, list[str]] = {}
    for name, _, text in _split(file):
        texts.setdefault(name, []).append(text)
    for text in texts.pop("", ()):
        for name, target in aliases_in(list(ast.parse(text).body)):
            for module in _modules_meant(target, file.module)[:1]:
                yield import_of(file.module, name, (module, "".join(target.path[:1])))
    for name, statements in texts.items():
        is_code = isinstance(ast.parse(statements[-1]).body[0], Function | ast.ClassDef)
        yield Definition(file.module, name, "function" if is_code else "constant", "\n".join(statements))


def _effects(file: Definition) -> list[str]:
    """Return the statements of a file that every import of it needs."""
    return [text for name, _, text in _split(file) if not name]


def file_without(file: Definition, places: Container[GlobalName]) -> Definition:
    """Return a module's file without the statements that define some places. Other lines keep their numbers."""
    gone = {line for name, span, _ in _split(file) if name and (file.module, name) in places for line in span}
    if not gone:
        return file
    lines = ("" if number in gone else line for number, line in enumerate(python_lines(file.text)))
    return file._replace(text="\n".join(lines))
