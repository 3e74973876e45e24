"""Writes a graph as one Python module that runs without the lab's stored history.

The source of a node is a list of `Definition`s, here called `part`s: each is the text that binds one name in one
module, such as a function, a constant or an import. What a text "lacks" is what it leaves out, such as a secret. An
`Entry` is a node's `spec` with its `wires`, the edges into it.

The exported file stands for one of the user's modules, the "top" module. It holds the others as strings, which it
unpacks into a temporary folder. Two nodes can have seen different values of one name, such as a helper before and
after an edit. One of them then gets a copy of its module, such as "main_2".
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
from typing import Any, NamedTuple, Protocol

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.typed import Typed
from hexdag_lab.core.base.wording import first_few, natural
from hexdag_lab.core.dag.code.secrets import masked
from hexdag_lab.core.dag.code.source.definitions import Definition, NodeSource, file_text, import_of, needed
from hexdag_lab.core.dag.code.source.literals import Literals, bracketed, node_call, node_options, quoted
from hexdag_lab.core.dag.code.source.text_nodes import full_source, own_data
from hexdag_lab.core.dag.code.syntax import bindings, body_of, compiled, packages_in, parsed
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.shown_tasks import shown_params
from hexdag_lab.core.dag.structure.entry import Entry
from hexdag_lab.core.dag.tasks import TEXT, TITLE, VERSION, is_task, task_name
from hexdag_lab.core.dag.wiring import wire

from .exported_answers import IsTaken
from .exported_clients import is_client, runnable_client
from .statements import readable
from .text_diff import NO_SOURCE, ONLY_FUNCTION, FunctionText, source_or_note

HOW_TO_RUN = "Import `dag` from this file, and run it"  #: in the exported files of all releases
_FUTURE = re.compile(r"^from __future__ import .*\n?", re.MULTILINE)
_LAZY_ANNOTATIONS = "from __future__ import annotations"  # so that a name in an annotation need not be defined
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


_OWN_NAMES = ("dag", "inputs", "hx", "Wire")  #: which the exported file binds itself


class AnswerAsFunction(Protocol):
    """Returns a node with its answer as an ordinary function; None if it has none. See `exported_answers`."""

    def __call__(self, name: str, *, is_taken: IsTaken, module: str) -> Entry | None: ...


class ExportedModule(NamedTuple):
    """The text of a module, and a warning if its model clients need an edit before it runs."""

    text: str
    warning: str = ""


def module_text(
    dag: Dag,
    *,
    title: str,
    inputs: Mapping[str, str],
    lacks: Iterable[str],
    files: Iterable[str],
    earlier: FunctionText | None,
    as_function: AnswerAsFunction = lambda name, **_: None,
    goal: str = "",
    setup: Sequence[str] = (),
) -> ExportedModule:
    """Return a module that defines `dag`.

    Args:
        dag: The graph.
        title: The first line of its docstring.
        inputs: The expressions for the run's inputs, by name.
        lacks: What the module lacks for other reasons than its code.
        files: The files that the nodes have read.
        earlier: Finds the functions of nodes that earlier releases have stored.
        as_function: Makes an ordinary function of an agent's answer. By default, its node stays a task.
        goal: The run's goal, without keys.
        setup: The lines of the docstring that follow its command.
    """
    upstream_first = sorted(dag, key=lambda name: (dag.level(name), natural(name)))
    entries = _with_answers_as_functions([dag.entries[name] for name in upstream_first], as_function)
    functions = [entry for entry in entries if not is_task(entry.spec)]
    sources = {entry.spec.name: readable(source_or_note(entry.spec, earlier)) for entry in functions}
    project = _Project(_top_module(list(sources.values())))

    calls = project.add_nodes(entries, sources)
    clients_lack = project.write_clients()
    statements = [_dag_statement(dag, entries, calls, project)]
    if inputs:
        items = [f"{quoted(name)}: {text}" for name, text in sorted(inputs.items())]
        imports = "import pathlib\n\n" if any("pathlib.Path(" in item for item in items) else ""
        statements.append(imports + bracketed("inputs = {", items, "}", depth=0))
    goal_variable = project.free_name("goal") if goal else ""
    if goal:
        statements.append(f"{goal_variable} = {quoted(goal)}")

    command = start_command("dag", "inputs" if inputs else "", goal_variable)
    docstring = _docstring(
        [title, "", f"{HOW_TO_RUN}: {command}", *setup],
        lacks=[*project.lacks, *clients_lack, *_not_stored(sources), *lacks],
        packages=project.packages(),
        files=sorted(set(files)),
    )
    text = "\n\n\n".join([f"{docstring}\n\n{_LAZY_ANNOTATIONS}", *project.blocks(), *statements]) + "\n"
    if not clients_lack:
        return ExportedModule(text)
    return ExportedModule(text, f"this code is incomplete ({'; '.join(clients_lack)}); fill that in before you run it")


def _with_answers_as_functions(entries: Sequence[Entry], as_function: AnswerAsFunction) -> list[Entry]:
    """Return the nodes with each answer as a function of the top module, whose helpers clash with no other name."""
    if all(entry.spec.answer is None for entry in entries):
        return list(entries)
    specs = [entry.spec for entry in entries]
    sources = [source for spec in specs if not is_task(spec) and (source := full_source(spec))]
    top = _top_module(sources)
    texts_by_name = dict.fromkeys([*_OWN_NAMES, *(spec.name for spec in specs)], "")
    for part in (part for source in sources for part in source.definitions if part.module == top):
        texts_by_name |= _texts_by_name(part)

    def is_taken(name: str, text: str) -> bool:
        return texts_by_name.get(name, text) != text

    functions = []
    for entry in entries:
        name = entry.spec.name
        # A function named "max" or "dag" would hide that name from all other code of the top module.
        module = f"answer_{name}" if name in _OWN_NAMES or hasattr(builtins, name) else top
        function = as_function(name, is_taken=is_taken, module=module)
        if function is not None and function.spec.source is not None:
            texts_by_name |= _texts_by_name(function.spec.source.definitions[-1])
        functions.append(function or entry)
    return functions


def _not_stored(sources: Mapping[str, NodeSource]) -> Iterator[str]:
    """Yield phrases that name the nodes whose code an earlier release did not store in full. `sources` is by node.

    Such a source has a comment in place of what is missing: `NO_SOURCE` or `ONLY_FUNCTION`."""
    for comment, missing in ((NO_SOURCE, "the code"), (ONLY_FUNCTION, "the helpers, constants and imports")):
        nodes = [node for node, source in sources.items() if any(part.text == comment for part in source.definitions)]
        if nodes:
            yield f"{missing} of {', '.join(nodes)}, which an earlier release did not store"


def _top_module(sources: Sequence[NodeSource]) -> str:
    """Return the module that the exported file stands for: the one with the most nodes.

    If other code imports that module, it needs a file of its own. The result is then "", for a new module."""
    node_counts = Counter(source.module for source in sources)
    commonest = max(node_counts, key=lambda module: node_counts[module], default="__main__")
    imported = {module for source in sources for part in source.definitions for module in _modules_imported(part)}
    return "" if commonest in imported else commonest


def _modules_imported(part: Definition) -> Iterator[str]:
    """Yield the modules that must be importable for a definition to run, as far as they may be the user's own."""
    if part.origin:  # an import at the top of a module
        from_module, _member = part.origin
        yield from_module
    if part.kind == "module":  # a whole file, which a function imports in its body
        yield part.module
    if part.kind == "proposed":  # text that somebody has proposed, with imports of its own
        yield from packages_in(parsed(part.text))


def _dag_statement(dag: Dag, entries: Sequence[Entry], calls: Sequence[str], project: _Project) -> str:
    """Return the statement `dag = …`, and add what it imports to `project`.

    `calls` has the text `hx.NodeSpec(…)` for each entry."""
    if all(_has_default_wires(entry, dag) for entry in entries):
        rows = [f"    {call},\n" for call in calls]
        return f"dag = hx.Dag.of(\n{''.join(rows)})"
    # Later changes have left edges that `Dag.of` would not infer, so spell out all edges.
    project.import_package("Wire", "from hexdag_lab.core.dag.wiring import Wire")
    rows = []
    for call, entry in zip(calls, entries, strict=True):
        wires = " ".join(f"Wire({up!r}, {param!r})," for up, param in entry.wires)
        rows.append(f"    ({call}, ({wires})),\n")
    return f"dag = hx.Dag.from_entries([\n{''.join(rows)}])"


def _has_default_wires(entry: Entry, dag: Dag) -> bool:
    """Return whether a node has the edges that `Dag.of` infers from the names of its function's parameters."""
    upstreams = [up for up, _param in entry.wires]
    return wire(entry.spec, upstreams, dag.__contains__) == entry.wires


def start_command(dag: str, inputs: str, goal: str) -> str:
    """Return the call that runs a graph. Each argument is an expression; an empty one is left out."""
    options = [f"{name}={value}" for name, value in (("inputs", inputs), ("goal", goal)) if value]
    return f"lab.start({', '.join([dag, *options])}).wait()"


def docstring_line(text: str) -> str:
    """Escape a line, so that no backslash or quote in a user's text can end the docstring."""
    return safe_line(text).replace("\\", "\\\\").replace('"""', r"\"\"\"")


def _docstring(head: Sequence[str], *, lacks: Sequence[str], packages: Sequence[str], files: Sequence[str]) -> str:
    """Return the docstring of the exported file: how to run it, what it needs, and what it lacks."""
    lines = [*head, f"It needs the packages {', '.join(packages)}."]
    if files:
        lines += [f"It reads {first_few(files, 10)}."]
    if lacks:
        lines += ["", "It lacks:", *(f"- {what}" for what in dict.fromkeys(lacks))]
    text = "\n".join(map(docstring_line, lines))
    return f'"""{text}\n"""'


class _Project:
    """The modules that the nodes need. `top` is the one that the file itself stands for."""

    def __init__(self, top: str) -> None:
        self._top = top
        self._modules: dict[str, dict[str, Definition]] = {top: {}}  # definitions by their text
        self._bound: dict[tuple[str, str], str] = {}  # the text that binds each name, by module and name
        self.lacks: list[str] = []

    def add_nodes(self, entries: Sequence[Entry], sources: Mapping[str, NodeSource]) -> list[str]:
        """Add the definitions of all nodes, and return the text `hx.NodeSpec(…)` for each. `sources` is by node."""
        module_of = {source: self._add_source(source) for source in dict.fromkeys(sources.values())}
        self.import_package("hx", "import hexdag_lab as hx")
        calls = []
        for entry in entries:
            if is_task(entry.spec):
                calls.append(self._task_call(entry))
                continue
            source = sources[entry.spec.name]
            calls.append(self._node_call(entry, source, module_of[source]))
        return calls

    def write_clients(self) -> list[str]:
        """Replace each model client by the statements that make it. Returns what they still lack."""
        lacks: list[str] = []
        for parts_by_text in self._modules.values():
            parts = list(parts_by_text.values())
            for client in filter(is_client, parts):
                written = runnable_client(client, parts)
                parts_by_text[client.text] = written
                lacks += _obstacles(written)
        return lacks

    def _add_source(self, source: NodeSource) -> str:
        """Add the definitions of a node, and return the name of the module that has its function.

        If one gives a name another meaning than an earlier node did, those of its module go into a copy of it."""
        new_names = self._initial_module_names(source)  # for each module that is renamed
        own_modules = {part.module for part in source.definitions}
        while True:  # renaming a module changes the imports of it, which may clash in turn
            clashing = {part.module for part in source.definitions if self._clashes(_renamed(part, new_names))}
            copyable = {module for module in clashing if "." not in module}  # a submodule cannot be renamed
            if not copyable:
                break
            for module in copyable:
                new_names[module] = self._name_for_copy(module, taken={*own_modules, *new_names.values()})
        self.lacks += [f"the other version of {submodule} that some nodes use" for submodule in sorted(clashing)]
        for part in source.definitions:
            self._define(_renamed(part, new_names))
        return new_names.get(source.module, source.module)

    def _initial_module_names(self, source: NodeSource) -> dict[str, str]:
        """Return the new names that a node's modules need even if nothing clashes, by their old names."""
        only_imports_libraries = all(part.kind == "import" and part.origin is None for part in source.definitions)
        if only_imports_libraries:  # it needs no module of its own
            return {source.module: self._top}
        if self._top != "__main__":  # the exported file could not import a module of that name
            return {"__main__": "main"}
        return {}

    def _clashes(self, part: Definition) -> bool:
        """Return whether a definition binds a name that its module already binds with another text."""
        return any(self._bound.get((part.module, name), text) != text for name, text in _texts_by_name(part).items())

    def _name_for_copy(self, module: str, taken: set[str]) -> str:
        names = (f"{module.strip('_')}_{number}" for number in count(2))
        return next(name for name in names if name not in self._modules and name not in taken)

    def _define(self, part: Definition) -> None:
        """Add a definition to its module, unless it is there. What keeps it from running is listed in `self.lacks`."""
        parts_by_text = self._modules.setdefault(part.module, {})
        parts_by_text.setdefault(part.text, part)
        for name, text in _texts_by_name(part).items():
            self._bound[part.module, name] = text  # for `_clashes` to compare later definitions with
        if not is_client(part):
            self.lacks += _obstacles(part)

    def free_name(self, name: str) -> str:
        """Return a name like this one that the top module does not bind."""
        while (self._top, name) in self._bound:
            name += "_"
        return name

    def import_package(self, name: str, text: str) -> None:
        self._define(Definition(self._top, name, "import", text))

    def _node_call(self, entry: Entry, source: NodeSource, module: str) -> str:
        """Return the text `hx.NodeSpec(…)` for the top module, for a node whose definitions are in `module`."""

        def name_of_class(value: Any) -> str | None:
            if isinstance(value, Typed):  # a stored object of one of the user's classes
                return self._seen_from_top(module, value.name)
            if isinstance(value, type | ModuleType):
                return self._import_from_library(value)
            return None

        params = self._masked_params(entry)
        options = {name: self._seen_from_top(module, expression) for name, expression in source.options}
        options |= _hiding_option(entry.spec)
        return node_call(
            entry.spec,
            function=self._seen_from_top(module, source.call),
            params=params,
            options=options,
            wires=entry.wires,
            writer=Literals(name_of=name_of_class),
            depth=1,
        )

    def _task_call(self, entry: Entry) -> str:
        """Return the text `hx.task(…)`."""
        spec, params, writer = entry.spec, self._masked_params(entry), Literals()
        title = str(params[TITLE])
        arguments = [quoted(spec.agent or ""), writer.write(params[TEXT], 2), f"title={quoted(title)}"]
        if spec.name != task_name(title):
            arguments.append(f"name={quoted(spec.name)}")
        implied = (f"agent={quoted(spec.agent or '')}", f"version={quoted(VERSION)}")
        arguments += [option for option in node_options(spec, _hiding_option(spec), writer, 1) if option not in implied]
        if entry.wires:
            arguments.append(f"deps={writer.write([wire.up for wire in entry.wires], 2)}")
        return bracketed("hx.task(", arguments, ")", depth=1)

    def _masked_params(self, entry: Entry) -> dict[str, Any]:
        """Return a node's parameters with their secrets masked, and list each secret in `self.lacks`."""
        params = {}
        task_words = shown_params(entry.spec) if is_task(entry.spec) else {}
        for name, value in own_data(entry.spec).items():
            params[name] = masked(name, task_words.get(name, value))
            if params[name] is not value and params[name] != value:
                self.lacks.append(f"the parameter {name} of {entry.spec.name}: a secret")
        return params

    def _seen_from_top(self, module: str, expression: str) -> str:
        """Return how the top module refers to an expression of `module`: "helpers.fit" for "fit". Adds the import."""
        if module == self._top:
            return expression
        self._define(import_of(self._top, name=module, origin=(module, "")))
        if expression.isidentifier():
            return f"{module}.{expression}"
        # A lambda or a call uses the globals of its module, so it is assigned to a new name there.
        unused_number = len(self._modules.setdefault(module, {}))
        name = f"_expression_{unused_number}"
        self._define(Definition(module, name, kind="constant", text=f"{name} = {expression}"))
        return f"{module}.{name}"

    def _import_from_library(self, value: Any) -> str:
        """Import a library's class or module into the top module, and return the name that it has there."""
        if isinstance(value, ModuleType):
            module, member = value.__name__, ""
        else:
            module = value.__module__.partition("._")[0]  # "sklearn.svm" for "sklearn.svm._classes"
            member = value.__name__
        name = member or module
        if module != "builtins" and hasattr(builtins, name):  # NumPy's `bool` would hide Python's
            name += "_"
        while True:
            # Only an import from the user's own modules has an origin.
            statement = import_of(self._top, name, origin=(module, member))._replace(origin=None)
            if not self._clashes(statement):
                self._define(statement)
                return name
            name += "_"

    def packages(self) -> list[str]:
        """Return the installed packages that the modules import."""
        texts = (part.text for parts in self._modules.values() for part in parts.values() if "import" in part.text)
        imported = {package for text in texts for statement in body_of(text) for package in packages_in(statement)}
        own = {module.partition(".")[0] for module in self._modules}
        return sorted(imported - own - sys.stdlib_module_names)

    def blocks(self) -> Iterator[str]:
        """Yield the blocks of the exported file: the code that unpacks the other modules, then its own definitions."""
        files = self._other_files()
        if files:
            items = [f"{quoted(path)}: {quoted(text)}" for path, text in files.items()]
            yield _UNPACK  # the text of the function `_unpack`
            yield bracketed("_folder = _unpack({", items, "})", depth=0)
        yield _module_body(self._modules[self._top].values())

    def _other_files(self) -> dict[str, str]:
        """Return the text of each module but the top one, by path. Each of their packages gets an `__init__.py`."""
        modules = self._modules.keys() - {self._top}
        packages = {package for module in modules for package in _parent_packages(module)}
        files = {}
        for module in sorted(modules | packages):
            stem = module.replace(".", "/")
            path = f"{stem}/__init__.py" if module in packages else f"{stem}.py"
            body = _module_body(self._modules[module].values()) if module in modules else ""
            files[path] = f"{_LAZY_ANNOTATIONS}\n\n{body}\n"
        return files


def _parent_packages(module: str) -> list[str]:
    """Return ["a", "a.b"] for "a.b.c"."""
    path = module.split(".")
    return [".".join(path[:length]) for length in range(1, len(path))]


def _obstacles(part: Definition) -> Iterator[str]:
    """Yield a phrase for each thing that a definition needs to run, but that its text leaves out."""
    if part.lacks and part.text not in (NO_SOURCE, ONLY_FUNCTION):  # `_not_stored` reports those two
        yield f"{part.name or part.module}: {part.lacks}"
    # A closure with `nonlocal` does not compile without the function around it.
    if part.kind == "function" and "nonlocal" in part.text and not compiled(ast.Module(body_of(part.text), [])):
        yield f"{part.name}: the function around it, whose variables it changes"


def _module_body(definitions: Iterable[Definition]) -> str:
    """Return the text of a module with these definitions, without `__future__` imports.

    If its whole file is among them, only the constants are added, since they may have changed after its import."""
    parts = list(definitions)
    if whole_file := [part for part in parts if part.kind == "module"]:
        return _FUTURE.sub("", file_text(whole_file + [part for part in parts if part.kind == "constant"]))
    return _FUTURE.sub("", file_text(_with_registries(parts)))


def _with_registries(parts: list[Definition]) -> list[Definition]:
    """Return the definitions of a module in an order that runs, even if some are registries.

    A registry, such as `MODELS = {"tree": tree}`, holds functions whose decorators add them to it. It is needed both
    before and after these functions, so it comes first as `MODELS = {}`, and last in full."""
    by_name = {part.name: part for part in parts}
    # Looked up by name alone, since `uses` still has the old name of a module that was renamed.
    by_place = {(module, name): by_name[name] for part in parts for module, name in part.uses if name in by_name}
    empty_registries, full_registries = [], []
    for part in parts:
        empty = _empty_container(part)
        if empty is not None and part in needed(part.uses, by_place):  # what it holds uses it in turn
            empty_registries.append(part._replace(text=f"{part.name} = {empty}"))
            full_registries.append(part)
    others = [part for part in parts if part not in full_registries]
    return [*empty_registries, *others, *full_registries]


def _empty_container(part: Definition) -> str | None:
    """Return "{}" for a constant `name = {…}`, "[]" for `name = […]`, and None for any other definition."""
    if part.kind != "constant":
        return None
    value = part.text.removeprefix(f"{part.name} = ")
    return {"{": "{}", "[": "[]"}.get(value[:1])


def _texts_by_name(part: Definition) -> Mapping[str, str]:
    return bindings(part.text) if part.kind == "proposed" else {part.name: part.text}


def _renamed(part: Definition, new_names: Mapping[str, str]) -> Definition:
    """Return a definition as it reads once some modules have new names: its own, or the one that it imports from."""
    module = new_names.get(part.module, part.module)
    match part.origin:
        case (from_module, member) if from_module in new_names:
            return import_of(module, part.name, (new_names[from_module], member))
    return part._replace(module=module)


def _hiding_option(spec: NodeSpec) -> dict[str, str]:
    """No digest covers `preview=False`, but exported code that lacked it would show the result."""
    return {"preview": "False"} if spec.hides_result else {}
