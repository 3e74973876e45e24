"""Writes a graph as one Python module that needs no store.

The nodes of a version can have seen different values of one name, such as a helper before and after an edit. Such
nodes get a copy of their module. The exported file stands for the "top" module, and holds the others as strings, which
it unpacks into a temporary folder. A `part` is a `Definition`: the statements that bind one name.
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

from ....base.safe_text import safe_line
from ....base.typed import Typed
from ....base.wording import first_few, natural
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

    # The sources of nodes from earlier releases carry a note on what is missing.
    for note, what in ((NO_SOURCE, "the code"), (ONLY_FUNCTION, "the helpers, constants and imports")):
        noted = {source for source in modules if any(part.text == note for part in source.definitions)}
        if names := [entry.spec.name for entry, source in zip(entries, sources, strict=True) if source in noted]:
            project.lacks.append(f"{what} of {', '.join(names)}, which an earlier release did not store")
    head = _head(title, [*project.lacks, *lacks], project.packages(), sorted(set(files)), bool(inputs))
    return "\n\n\n".join([f"{head}\n\n{_LAZY}", *project.blocks(), *statements]) + "\n"


def _top_module(sources: Sequence[NodeSource]) -> str:
    """Return the module that the exported file stands for: the one with the most nodes.

    If other code imports that module, it needs a file of its own, and the top module is a new one without a name."""
    node_counts = Counter(source.module for source in sources)
    commonest = max(node_counts, key=node_counts.__getitem__, default="__main__")
    parts = [part for source in sources for part in source.definitions]
    imported = {
        *(part.origin[0] for part in parts if part.origin),  # by an import at the top of a module
        *(part.module for part in parts if part.kind == "module"),  # inside a function
        *(name for part in parts if part.kind == "proposed" for name in packages_in(parsed(part.text))),
    }
    return "" if commonest in imported else commonest


def _graph(dag: Dag, entries: Sequence[Entry], calls: Sequence[str], project: _Project) -> str:
    """Return the statement `dag = …`. `calls` has the expression that makes the node of each entry."""
    # `Dag.of` wires each node by the names of its parameters. It will do if that gives the same edges.
    if all(wire(spec, [up for up, _ in wires], dag.__contains__) == wires for spec, wires in entries):
        return "dag = hx.Dag.of(\n" + "".join(f"    {call},\n" for call in calls) + ")"
    # Later changes have left edges that the names of the parameters would not give.
    project.import_package("Wire", "from hexdag_lab.core.dag.wiring import Wire")
    wires = ["".join(f"Wire({up!r}, {param!r}), " for up, param in entry.wires) for entry in entries]
    rows = "".join(f"    ({call}, ({text.rstrip()})),\n" for call, text in zip(calls, wires, strict=True))
    return f"dag = hx.Dag.from_entries([\n{rows}])"


def _head(title: str, lacks: Sequence[str], packages: Sequence[str], files: Sequence[str], has_inputs: bool) -> str:
    """Return the docstring of the exported file: how to run it, what it needs, and what it lacks."""
    start = "lab.start(dag, inputs=inputs)" if has_inputs else "lab.start(dag)"
    lines = [
        title,
        "",
        f"Import `dag` from this file, and run it: {start}.wait()",
        f"It needs the packages {', '.join(packages)}.",
    ]
    if files:
        lines += [f"It reads {first_few(files, 10)}."]
    if lacks:
        lines += ["", "It lacks:", *(f"- {what}" for what in dict.fromkeys(lacks))]
    text = "\n".join(safe_line(line).replace("\\", "\\\\").replace('"', "'") for line in lines)
    return f'"""{text}\n"""'


class _Project:
    """The modules that the nodes need. `top` is the one that the file itself stands for."""

    def __init__(self, top: str) -> None:
        self._top = top
        self._modules: dict[str, dict[str, Definition]] = {top: {}}  # definitions by their text
        self._bound: dict[tuple[str, str], str] = {}  # the text that binds each name, by module and name
        self.lacks: list[str] = []

    def add(self, source: NodeSource) -> str:
        """Add the definitions of a node, and return the name of the module that has its function.

        If a definition clashes with that of an earlier node, all of its module's definitions go into a copy."""
        new_names = {"__main__": "main"} if self._top != "__main__" else {}  # `__main__` cannot be imported
        if all(part.kind == "import" and part.origin is None for part in source.definitions):
            new_names = {source.module: self._top}  # a function of a package needs no module of its own
        own_modules = {part.module for part in source.definitions}
        while True:  # a copy changes the imports of it, which may clash in turn
            clashing = {part.module for part in source.definitions if self._clashes(_renamed(part, new_names))}
            if not (copyable := {module for module in clashing if "." not in module}):  # a submodule keeps its name
                break
            for module in copyable:
                new_names[module] = self._name_for_copy(module, taken={*own_modules, *new_names.values()})
        self.lacks += [f"the other version of {module} that some nodes use" for module in sorted(clashing)]
        for part in source.definitions:
            self._define(_renamed(part, new_names))
        return new_names.get(source.module, source.module)

    def _clashes(self, part: Definition) -> bool:
        """Return whether a definition binds a name that its module already binds with another text."""
        return any(self._bound.get((part.module, name), text) != text for name, text in _texts_by_name(part).items())

    def _name_for_copy(self, module: str, taken: set[str]) -> str:
        names = (f"{module.strip('_')}_{number}" for number in count(2))
        return next(name for name in names if name not in self._modules and name not in taken)

    def _define(self, part: Definition) -> None:
        """Add a definition to its module, and note in `lacks` what keeps it from running."""
        self._modules.setdefault(part.module, {}).setdefault(part.text, part)
        self._bound |= {(part.module, name): text for name, text in _texts_by_name(part).items()}
        if part.lacks and part.text not in (NO_SOURCE, ONLY_FUNCTION):
            self.lacks.append(f"{part.name or part.module}: {part.lacks}")
        # A closure with `nonlocal` does not compile without the function around it.
        if part.kind == "function" and "nonlocal" in part.text and not compiled(ast.Module(body_of(part.text), [])):
            self.lacks.append(f"{part.name}: the function around it, whose variables it changes")

    def import_package(self, name: str, text: str) -> None:
        self._define(Definition(self._top, name, "import", text))

    def call(self, entry: Entry, source: NodeSource, module: str) -> str:
        """Return the text `hx.NodeSpec(…)` for the top module, for a node whose definitions are in `module`."""

        def seen_from_top(expression: str) -> str:
            if module == self._top:
                return expression
            self._define(import_of(self._top, module, (module, "")))
            if not expression.isidentifier():  # it needs its module's names, so it is assigned to a name there
                name = f"_expression_{len(self._modules.setdefault(module, {}))}"
                self._define(Definition(module, name, "constant", f"{name} = {expression}"))
                expression = name
            return f"{module}.{expression}"

        def name_of(value: Any) -> str | None:
            if isinstance(value, Typed):
                return seen_from_top(value.name)
            return self._imported(value) if isinstance(value, type | ModuleType) else None

        unmasked = own_data(entry.spec)
        params = {name: masked(name, value) for name, value in unmasked.items()}
        secrets = [name for name in unmasked if params[name] is not unmasked[name]]
        self.lacks += [f"the parameter {name} of {entry.spec.name}: a secret" for name in secrets]
        options = {name: seen_from_top(text) for name, text in source.options}
        return node_call(
            entry.spec,
            seen_from_top(source.call),
            params=params,
            options=options,
            wires=entry.wires,
            writer=Literals(name_of),
            depth=1,
        )

    def _imported(self, value: Any) -> str:
        """Import a library's class or module into the top module, and return the name that it has there."""
        if isinstance(value, ModuleType):
            module, member = value.__name__, ""
        else:
            module, member = value.__module__.partition("._")[0], value.__name__  # without private submodules
        name = member or module
        if module != "builtins" and hasattr(builtins, name):  # NumPy's `bool` would hide Python's
            name += "_"
        while self._clashes(part := import_of(self._top, name, (module, member))._replace(origin=None)):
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
        """Yield the blocks of the exported file: the code that unpacks the other modules, then its own definitions."""
        others = self._modules.keys() - {self._top}
        packages = {module.rsplit(".", up)[0] for module in others for up in range(1, module.count(".") + 1)}
        files = []
        for module in sorted(others | packages):
            path = module.replace(".", "/") + ("/__init__.py" if module in packages else ".py")
            text = _text(self._modules[module].values() if module in others else ())
            files.append(f"{quoted(path)}: " + quoted(f"{_LAZY}\n\n{text}\n"))
        if files:
            yield _UNPACK
            yield bracketed("_folder = _unpack({", files, "})", 0)
        yield _text(self._modules[self._top].values())


def _text(definitions: Iterable[Definition]) -> str:
    """Return the text of a module with these definitions, without `__future__` imports.

    If its whole file is among them, only the constants are added, since they may have changed after its import."""
    parts = list(definitions)
    if whole_file := [part for part in parts if part.kind == "module"]:
        return _FUTURE.sub("", file_text(whole_file + [part for part in parts if part.kind == "constant"]))
    return _FUTURE.sub("", file_text(_with_registries(parts)))


def _with_registries(parts: list[Definition]) -> list[Definition]:
    """Return definitions in an order that runs, with each registry first as an empty container and last in full.

    A registry is a dict or list that needs itself: it holds functions whose decorators add them to it."""
    by_name = {part.name: part for part in parts}
    used = {(module, name): by_name[name] for part in parts for module, name in part.uses if name in by_name}
    empty, registries = [], []
    for part in parts:
        bracket = part.text.removeprefix(f"{part.name} = ")[:1]
        if part.kind == "constant" and bracket in ("{", "[") and part in needed(part.uses, used):
            empty.append(part._replace(text=f"{part.name} = {'{}' if bracket == '{' else '[]'}"))
            registries.append(part)
    return [*empty, *(part for part in parts if part not in registries), *registries]


def _texts_by_name(part: Definition) -> Mapping[str, str]:
    return bindings(part.text) if part.kind == "proposed" else {part.name: part.text}


def _renamed(part: Definition, new_names: Mapping[str, str]) -> Definition:
    """Return a definition as it reads once some modules have new names: its own, or the one that it imports from."""
    module = new_names.get(part.module, part.module)
    match part.origin:
        case (from_module, member) if from_module in new_names:
            return import_of(module, part.name, (new_names[from_module], member))
    return part._replace(module=module)
