"""Writes a graph as one Python module that needs no store.

The nodes of a version can have seen different values of one name, such as a helper before and after an edit. Such
nodes get a copy of their module.
"""

from __future__ import annotations

import ast
import builtins
import re
import sys
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import count
from types import ModuleType
from typing import Any

from ....base.natural_order import natural
from ....base.safe_text import safe_line
from ....base.typed import Typed
from ....base.wording import first_few
from ...dag import Dag
from ...structure.entry import Entry
from ...wiring import wire
from ..secrets import masked
from ..source.definitions import Definition, NodeSource, file_text, import_of, needed
from ..source.literals import Literals, bracketed, node_call, quoted
from ..source.text_nodes import own_data
from ..syntax import bindings, body_of, compiled, packages_in, parsed
from .text_diff import NO_SOURCE, ONLY_FUNCTION, FunctionText, source_or_note

_FUTURE = re.compile(r"^from __future__ import .*\n?", re.MULTILINE)
_LAZY = "from __future__ import annotations"  # so that a name in an annotation need not be defined
_UNPACK = '''\
def _unpack(modules):
    """Make the project's own modules importable, as they were in this version."""
    import pathlib, sys, tempfile

    folder = tempfile.TemporaryDirectory()
    for name, text in modules.items():
        path = pathlib.Path(folder.name, name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, "utf-8")
    sys.path.insert(0, folder.name)
    return folder'''


def module_text(
    dag: Dag,
    *,
    title: str,
    inputs: Mapping[str, str],
    lacks: Iterable[str],
    files: Iterable[str],
    earlier: FunctionText | None,
) -> str:
    """Return a module that defines `dag`.

    Args:
        dag: The graph.
        title: The first line of its docstring.
        inputs: The expressions for the run's inputs, by name.
        lacks: What the module lacks for other reasons than its code.
        files: The files that the nodes have read.
        earlier: Finds the functions of nodes that earlier releases have stored.
    """
    entries = [dag.entries[name] for name in sorted(dag, key=lambda name: (dag.level(name), natural(name)))]
    sources = [source_or_note(entry.spec, earlier) for entry in entries]
    project = _Project(_top_module(sources))
    modules = {source: project.add(source) for source in dict.fromkeys(sources)}
    project.import_package("hx", "import hexdag_lab as hx")
    calls = [project.call(entry, source, modules[source]) for entry, source in zip(entries, sources, strict=True)]
    statements = [_graph(dag, entries, calls, project)]
    if inputs:
        items = [f"{quoted(name)}: {text}" for name, text in sorted(inputs.items())]
        statements.append(bracketed("inputs = {", items, "}", 0))

    for note, what in ((NO_SOURCE, "the code"), (ONLY_FUNCTION, "the helpers, constants and imports")):
        noted = {source for source in modules if any(part.text == note for part in source.definitions)}
        if names := [entry.spec.name for entry, source in zip(entries, sources, strict=True) if source in noted]:
            project.lacks.append(f"{what} of {', '.join(names)}, which an earlier release did not store")
    head = _head(title, [*project.lacks, *lacks], project.packages(), sorted(set(files)), bool(inputs))
    return "\n\n\n".join([f"{head}\n\n{_LAZY}", *project.blocks(), *statements]) + "\n"


def _top_module(sources: Sequence[NodeSource]) -> str:
    """Return the module of most nodes, which the file stands for; "" if other code has to import that module."""
    home = next((module for module, _ in Counter(source.module for source in sources).most_common(1)), "__main__")
    parts = [part for source in sources for part in source.definitions]
    imported = {part.origin[0] for part in parts if part.origin}
    imported |= {part.module for part in parts if part.kind == "module"}
    imported |= {name for part in parts if part.kind == "proposed" for name in packages_in(parsed(part.text))}
    return "" if home in imported else home


def _graph(dag: Dag, entries: Sequence[Entry], calls: Sequence[str], project: _Project) -> str:
    if all(wire(spec, [up for up, _ in wires], dag.__contains__) == wires for spec, wires in entries):
        return "dag = hx.Dag.of(\n" + "".join(f"    {call},\n" for call in calls) + ")"
    # Later changes have left edges that the names of the parameters would not give.
    project.import_package("Wire", "from hexdag_lab.core.dag.wiring import Wire")
    wires = ["".join(f"Wire({up!r}, {param!r}), " for up, param in entry.wires) for entry in entries]
    rows = "".join(f"    ({call}, ({text.rstrip()})),\n" for call, text in zip(calls, wires, strict=True))
    return f"dag = hx.Dag.from_entries([\n{rows}])"


def _head(title: str, lacks: Sequence[str], packages: Sequence[str], files: Sequence[str], has_inputs: bool) -> str:
    start = "lab.start(dag, inputs=inputs)" if has_inputs else "lab.start(dag)"
    lines = [title, "", f"Import `dag` from this file, and run it: {start}.wait()"]
    lines += [f"It needs the packages {', '.join(packages)}."]
    lines += [f"It reads {first_few(files, 10)}."] * bool(files)
    lines += ["", "It lacks:", *(f"- {what}" for what in dict.fromkeys(lacks))] if lacks else []
    text = "\n".join(safe_line(line).replace("\\", "\\\\").replace('"', "'") for line in lines)
    return f'"""{text}\n"""'


class _Project:
    """The modules that the nodes need. `top` is the one that the file itself stands for."""

    def __init__(self, top: str) -> None:
        self._top = top
        self._modules: dict[str, dict[str, Definition]] = {top: {}}  # definitions by their text
        self._bound: dict[tuple[str, str], str] = {}
        self.lacks: list[str] = []

    def add(self, source: NodeSource) -> str:
        """Add the definitions of a node, and return the name of its module. A module that clashes is copied."""
        new_names = {"__main__": "main"} if self._top != "__main__" else {}
        if all(part.kind == "import" and part.origin is None for part in source.definitions):
            new_names = {source.module: self._top}  # a function of a package
        own_modules = {part.module for part in source.definitions}
        while True:
            parts = [(part.module, _renamed(part, new_names)) for part in source.definitions]
            clashing = {module for module, part in parts if self._clashes(part)}
            if not (movable := {module for module in clashing if "." not in module}):
                break
            for module in movable:
                new_names[module] = self._copy_of(module, {*own_modules, *new_names.values()})
        self.lacks += [f"the other version of {module} that some nodes use" for module in sorted(clashing)]
        for _, part in parts:
            self._define(part)
        return new_names.get(source.module, source.module)

    def _clashes(self, part: Definition) -> bool:
        return any(self._bound.get((part.module, name), text) != text for name, text in _bound_by(part).items())

    def _copy_of(self, module: str, taken: Iterable[str]) -> str:
        used = {*self._modules, *taken}
        return next(name for number in count(2) if (name := f"{module.strip('_')}_{number}") not in used)

    def _define(self, part: Definition) -> None:
        self._modules.setdefault(part.module, {}).setdefault(part.text, part)
        self._bound |= {(part.module, name): text for name, text in _bound_by(part).items()}
        if part.lacks and part.text not in (NO_SOURCE, ONLY_FUNCTION):
            self.lacks.append(f"{part.name or part.module}: {part.lacks}")
        if part.kind == "function" and "nonlocal" in part.text and not compiled(ast.Module(body_of(part.text), [])):
            self.lacks.append(f"{part.name}: the function around it, whose variables it changes")

    def import_package(self, name: str, text: str) -> None:
        self._define(Definition(self._top, name, "import", text))

    def call(self, entry: Entry, source: NodeSource, module: str) -> str:
        """Return the call that makes a node whose definitions are in a module."""

        def in_module(expression: str) -> str:
            if module == self._top:
                return expression
            self._define(import_of(self._top, module, (module, "")))
            if not expression.isidentifier():
                name = f"_expression_{len(self._modules.setdefault(module, {}))}"
                self._define(Definition(module, name, "constant", f"{name} = {expression}"))
                expression = name
            return f"{module}.{expression}"

        def name_of(value: Any) -> str | None:
            if isinstance(value, Typed):
                return in_module(value.name)
            return self._imported(value) if isinstance(value, type | ModuleType) else None

        given = own_data(entry.spec)
        params = {name: masked(name, value) for name, value in given.items()}
        secrets = [name for name in given if params[name] is not given[name]]
        self.lacks += [f"the parameter {name} of {entry.spec.name}: a secret" for name in secrets]
        options = {name: in_module(text) for name, text in source.options}
        return node_call(
            entry.spec,
            in_module(source.call),
            params=params,
            options=options,
            wires=entry.wires,
            writer=Literals(name_of),
            depth=1,
        )

    def _imported(self, value: Any) -> str:
        """Return a name for a class of the standard library or of a package, and import it."""
        module = value.__name__ if isinstance(value, ModuleType) else value.__module__.partition("._")[0]
        origin = (module, "" if isinstance(value, ModuleType) else value.__name__)
        name = origin[1] or module
        if module != "builtins" and hasattr(builtins, name):  # as NumPy's `bool`
            name += "_"
        while self._clashes(part := import_of(self._top, name, origin)._replace(origin=None)):
            name += "_"
        self._define(part)
        return name

    def packages(self) -> list[str]:
        """Return the installed packages that the modules import."""
        texts = (part.text for parts in self._modules.values() for part in parts.values() if "import" in part.text)
        imported = {package for text in texts for statement in body_of(text) for package in packages_in(statement)}
        own = {module.partition(".")[0] for module in self._modules}
        return sorted(imported - own - sys.stdlib_module_names)

    def blocks(self) -> Iterator[str]:
        """Yield the other modules as texts that the file unpacks, and then its own definitions."""
        others = {
            module: list(parts.values()) for module, parts in sorted(self._modules.items()) if module != self._top
        }
        parents = {module.rsplit(".", up)[0] for module in others for up in range(1, module.count(".") + 1)}
        files = [
            f"{quoted(module.replace('.', '/') + ('/__init__.py' if module in parents else '.py'))}: "
            + quoted(f"{_LAZY}\n\n{_text(others.get(module, ()))}\n")
            for module in sorted({*others, *parents})
        ]
        if files:
            yield _UNPACK
            yield bracketed("_folder = _unpack({", files, "})", 0)
        yield _text(self._modules[self._top].values())


def _text(parts: Iterable[Definition]) -> str:
    """Return the text of a module. Constants follow its whole file, since they may have changed since its import."""
    listed = list(parts)
    whole = [part for part in listed if part.kind == "module"]
    shown = whole + [part for part in listed if part.kind == "constant"] if whole else _with_registries(listed)
    return _FUTURE.sub("", file_text(shown))


def _with_registries(parts: list[Definition]) -> list[Definition]:
    """Let a container that decorators fill begin empty, and have its value when its functions are defined."""
    known = {part.name: part for part in parts}
    by_place = {place: known[place[1]] for part in parts for place in part.uses if place[1] in known}
    empty, late = [], []
    for part in parts:
        bracket = part.text.removeprefix(f"{part.name} = ")[:1]
        if part.kind == "constant" and bracket in ("{", "[") and part in needed(part.uses, by_place):
            empty.append(part._replace(text=f"{part.name} = {'{}' if bracket == '{' else '[]'}"))
            late.append(part)
    return [*empty, *(part for part in parts if part not in late), *late]


def _bound_by(part: Definition) -> Mapping[str, str]:
    return bindings(part.text) if part.kind == "proposed" else {part.name: part.text}


def _renamed(part: Definition, names: Mapping[str, str]) -> Definition:
    module = names.get(part.module, part.module)
    if part.origin is not None and part.origin[0] in names:
        return import_of(module, part.name, (names[part.origin[0]], part.origin[1]))
    return part._replace(module=module)
